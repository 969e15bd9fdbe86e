//! What a table's reader must know of the rest of the scenario: the model, and the model file that training starts from.

use super::encoding::Encoding;
use super::merged::Merged;
use super::options::{ColumnSettings, Scalar};
use super::schema::{Feature, Kind, TableSchema, is_default};
use super::snapshot::Snapshot;
use super::vocabulary::Lookup;
use hcddl_domain::Choice;
use hcddl_domain::behaviour::Behaviour;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// It travels to the sites with the dataset's other options.
const OPTION: &str = "needs of the model";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ModelNeeds {
    #[serde(rename = "is_former")]
    pub behaviour: Behaviour,
    pub has_embeddings: bool,
    /// The schema of `training.init_from`.
    pub inherited: Option<TableSchema>,
    /// The model reads the window of a log as one row.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_dense: bool,
    /// The rows that a run began with, for each site.
    #[serde(default, skip_serializing_if = "is_default")]
    pub snapshots: Vec<Snapshot>,
}

impl ModelNeeds {
    pub fn put(self, data: &mut Choice) {
        data.options.extend((self != Self::default()).then(|| (OPTION.to_owned(), json!(self))));
    }

    pub fn take(data: &mut Choice) -> Self {
        data.options.shift_remove(OPTION).and_then(|value| Self::deserialize(value).ok()).unwrap_or_default()
    }

    /// A column as the initial model reads it, with its new categories after the known ones.
    pub(super) fn feature(
        &self,
        column: &Merged<'_>,
        settings: Option<&ColumnSettings>,
    ) -> Option<(Feature, Encoding)> {
        let schema = self.inherited.as_ref()?;
        let known = &schema.features
            [Lookup::new(schema.features.iter().map(|feature| &feature.name)).find(column.name)?];
        let (mut feature, encoding) = (known.clone(), schema.encoding(known).clone());
        if feature.kind != Kind::Categorical {
            feature.indicator |=
                settings.and_then(|settings| settings.indicator).unwrap_or(column.missing() > 0);
        } else if encoding.words == 0 {
            let written = settings
                .and_then(|settings| Some(settings.categories.as_ref()?.iter().map(Scalar::text).collect()));
            let found = written.unwrap_or_else(|| {
                column.categories(encoding.embedded || settings.is_some(), &mut Vec::new())
            });
            feature.categories = extended(&known.categories, found);
        }
        Some((feature, encoding))
    }

    /// The initial model's classes and the new ones. Without a class in common, the task is another one.
    pub(super) fn classes(&self, found: Vec<String>) -> Vec<String> {
        let known = self.inherited.as_ref().map_or(&[][..], |schema| &schema.classes);
        let all = extended(known, found.clone());
        if all.len() < known.len() + found.len() { all } else { found }
    }
}

impl ColumnSettings {
    pub(super) fn contradict(&self, feature: &Feature, encoding: &Encoding) -> bool {
        let numbers = [
            (self.mean, feature.mean),
            (self.std, feature.std),
            (self.fill, feature.fill.unwrap_or(feature.mean)),
        ];
        numbers.iter().any(|(written, known)| written.is_some_and(|written| written as f32 != *known as f32))
            || self.kind.is_some_and(|kind| kind != feature.kind)
            || self.periods.as_ref().is_some_and(|periods| *periods != feature.periods)
            || self.trend.is_some_and(|trend| trend != encoding.trend.unwrap_or(true))
            || self.words.is_some_and(|words| words != encoding.words)
    }
}

fn extended(known: &[String], found: Vec<String>) -> Vec<String> {
    let lookup = Lookup::new(known);
    // A spelling of a known name is that name, unless the new rows keep the two apart.
    let is_new =
        |name: &&String| lookup.find(name).is_none_or(|at| known[at] != **name && found.contains(&known[at]));
    known.iter().chain(found.iter().filter(is_new)).cloned().collect()
}
