//! Goes on from the classifier of a base that has one.

use super::files::Source;
use super::model::FineTuned;
use super::refusal;
use super::settings::Pooled;
use hcddl_domain::OptionError;
use hcddl_learn::data::readers::listed;
use hcddl_pretrained::{Pooling, Tuning};
use std::collections::BTreeMap;

pub(super) fn pooling(source: &Source, tuning: &Tuning) -> Result<Pooling, OptionError> {
    match source.settings.pooling {
        Some(_) if *tuning != Tuning::Head || source.config.image().is_some() => {
            Err(refusal("pooling", "only a head on text has a choice of pooling", "remove it"))
        }
        Some(Pooled::Model) => Ok(Pooling::Model),
        None if source.is_classifier() => Ok(Pooling::Model),
        _ => Ok(Pooling::Mean),
    }
}

/// The place of each class among a classifier's labels: by name, or by number as in transformers.
fn places(classes: &[String], labels: &[String]) -> Vec<Option<usize>> {
    let named = |class: &String| {
        labels
            .iter()
            .position(|label| label == class)
            .or_else(|| labels.iter().position(|label| label.eq_ignore_ascii_case(class)))
    };
    let numbered = |class: &String| class.parse().ok().filter(|number| *number < labels.len());
    let are_numbers = classes.len() == labels.len()
        && classes.iter().all(|class| numbered(class).is_some() && named(class).is_none());
    classes.iter().map(|class| if are_numbers { numbered(class) } else { named(class) }).collect()
}

impl FineTuned {
    /// peft stores a classifier in the order of its base's labels.
    pub(super) fn reorder(&self, loaded: &mut BTreeMap<String, Vec<f32>>) -> Option<String> {
        let is_last = |name: &str| {
            name.rsplit_once('.').is_some_and(|(layer, _)| {
                ["classifier", "classifier.out_proj", "score", "fc"].contains(&layer)
            })
        };
        for (_, values) in loaded.iter_mut().filter(|(name, _)| is_last(name)) {
            let Some(places) = self
                .trained_classes
                .as_ref()
                .filter(|places| places.len() == self.source.config.labels().len())
            else {
                return Some("`training.init_from` names no classes, so its classifier is taken to have those of the data in their order; `dataset.classes` sets that order".to_owned());
            };
            let rows: Vec<&[f32]> = values.chunks(values.len() / places.len()).collect();
            *values = places
                .iter()
                .flat_map(|place| place.map_or(vec![0.0; rows[0].len()], |row| rows[row].to_vec()))
                .collect();
        }
        None
    }

    /// Finds the data's classes in the base's classifier, and returns a warning if any starts untrained.
    pub(super) fn match_classes(&mut self, classes: &[String]) -> Option<String> {
        if !self.source.is_classifier() || classes.is_empty() {
            return None;
        }
        let (labels, new) = (self.source.config.labels(), "the classifier is new");
        if self.model.pooling() == Pooling::Mean {
            return Some(format!("{new}: that of `model.from` does not read the mean of the tokens"));
        }
        let places = places(classes, labels);
        let unknown: Vec<_> = classes
            .iter()
            .zip(&places)
            .filter(|(_, place)| place.is_none())
            .map(|(class, _)| class)
            .collect();
        if unknown.len() == classes.len() {
            return Some(format!("{new}: that of `model.from` has other classes ({})", listed(labels, 4)));
        }
        if let Err(error) = self.model.load_classifier(&mut vec![0.0; self.model.size()], &places) {
            return Some(format!("{new}: {error}"));
        }
        self.trained_classes = Some(places);
        (!unknown.is_empty()).then(|| {
            format!(
                "the classifier of `model.from` lacks {}; these classes start untrained",
                listed(&unknown, 10)
            )
        })
    }
}
