//! The positive class and the weights of the classes.

use crate::cell::vocabulary::{Level, Lookup};
use crate::error::{Result, TableError, listed, quoted};
use crate::options::{ClassWeights, TableOptions};
use crate::schema::TableSchema;
use hcddl_domain::OptionError;

/// Orders and weights the classes of a schema.
pub(crate) trait Classes {
    fn class(&self, key: &str, name: &str) -> Result<usize>;

    /// `levels` are the counted labels, of which a written schema has none.
    fn arrange_classes(&mut self, options: &TableOptions, levels: &[Level]) -> Result<()>;
}

impl Classes for TableSchema {
    fn class(&self, key: &str, name: &str) -> Result<usize> {
        Lookup::new(&self.classes).find(name).ok_or_else(|| {
            TableError::new(
                key,
                format!("there is no class {}", quoted(name)),
                format!("choose from {}", listed(&self.classes, 20)),
            )
        })
    }

    fn arrange_classes(&mut self, options: &TableOptions, levels: &[Level]) -> Result<()> {
        // A model that has gained a third class has macro averages.
        let has_grown = self.classes.len() > 2 && options.needs.inherited.is_some();
        if let Some(positive) = options.agree.positive.as_ref().filter(|_| !has_grown) {
            if self.classes.len() != 2 {
                let message =
                    format!("only one of two classes can be positive, and there are {}", self.classes.len());
                return Err(TableError::new("positive", message, "remove it"));
            }
            let at = self.class("positive", &positive.text())?;
            self.classes.swap(at, 1);
        }
        let (key, mut weights) = ("class_weights", vec![1.0; self.classes.len()]);
        match &options.agree.class_weights {
            None => weights.clear(),
            Some(ClassWeights::ByName(written)) => {
                for (name, weight) in written {
                    OptionError::check(*weight > 0.0 && weight.is_finite(), key, weight, "weights above 0")?;
                    weights[self.class(key, name)?] = *weight;
                }
            }
            Some(ClassWeights::Rule(_)) if levels.is_empty() => {
                return Err(TableError::new(
                    key,
                    "with a written `schema`, the classes are not counted",
                    "write the weights, as in `{rare: 5}`",
                ));
            }
            Some(ClassWeights::Rule(rule)) => {
                let (mean, lookup) = (
                    levels.iter().map(|level| level.rows as f32).sum::<f32>() / levels.len() as f32,
                    Lookup::new(&self.classes),
                );
                for level in levels {
                    lookup
                        .find(&level.spellings[0])
                        .into_iter()
                        .for_each(|at| weights[at] = rule.weight(mean / level.rows.max(1) as f32));
                }
            }
        }
        self.class_weights = weights;
        Ok(())
    }
}
