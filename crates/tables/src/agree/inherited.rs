//! Keeps the columns and classes of the model that training starts from.

use super::merged::Merged;
use crate::cell::vocabulary::Lookup;
use crate::options::{ColumnSettings, Scalar};
use crate::schema::encoding::Encoding;
use crate::schema::{Feature, Kind};
use hcddl_data::dataset::ModelNeeds;

/// What the schema of an initial model decides.
pub(crate) trait Inherited {
    /// A column as the initial model reads it, with its new categories after the known ones.
    fn feature(&self, column: &Merged<'_>, settings: Option<&ColumnSettings>) -> Option<(Feature, Encoding)>;

    /// The initial model's classes and the new ones. Without a class in common, the task is another one.
    fn classes(&self, found: Vec<String>) -> Vec<String>;
}

impl Inherited for ModelNeeds {
    fn feature(&self, column: &Merged<'_>, settings: Option<&ColumnSettings>) -> Option<(Feature, Encoding)> {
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
                let limit = if settings.is_some() {
                    usize::MAX
                } else {
                    column.categories_max(self, encoding.embedded)
                };
                column.categories(limit, &mut Vec::new())
            });
            feature.categories = extended(&known.categories, found);
        }
        Some((feature, encoding))
    }

    fn classes(&self, found: Vec<String>) -> Vec<String> {
        let known = self.inherited.as_ref().map_or(&[][..], |schema| &schema.classes);
        let all = extended(known, found.clone());
        if all.len() < known.len() + found.len() { all } else { found }
    }
}

impl ColumnSettings {
    pub(crate) fn contradict(&self, feature: &Feature, encoding: &Encoding) -> bool {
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
