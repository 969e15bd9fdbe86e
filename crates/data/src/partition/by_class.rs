//! Samples sorted by class and cut into contiguous equal parts: HiPS' split by class; with ten classes and ten
//! nodes, DiNNO's one class for each node.

use super::{BuildPartition, Partitioner, by_class, contiguous, enough};
use crate::dataset::Overview;
use hcddl_domain::{OptionError, Row, options};
use serde::Deserialize;

#[derive(Debug, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct ByClass {
    /// Whether each class goes entirely to one node. Shard sizes then follow the class sizes.
    whole: bool,
}

impl Partitioner for ByClass {
    fn split(&self, samples: Overview<'_>, shards: usize, _: u64) -> Result<Vec<Vec<u32>>, OptionError> {
        enough(samples.len, shards, 1)?;
        let classes: Vec<Vec<u32>> = by_class(samples.classes()?);
        if !self.whole {
            return Ok(contiguous(&classes.concat(), shards));
        }
        let held: Vec<Vec<u32>> = classes.into_iter().filter(|class| !class.is_empty()).collect();
        if held.len() < shards {
            let message = format!("{} classes for {shards} nodes", held.len());
            return Err(OptionError::new(
                "whole",
                message,
                "at most as many nodes as classes, or `whole: false`",
            ));
        }
        let count = held.len();
        Ok((0..shards).map(|i| held[i * count / shards..(i + 1) * count / shards].concat()).collect())
    }
}

/// Its row.
pub fn row() -> Row<BuildPartition> {
    Row {
        name: "by_class",
        summary: "non-IID: sorts samples by class and gives each node a contiguous part",
        example: "{name: by_class, whole: false}",
        positional: &[],
        options: options::<ByClass>,
        build: |choice, _| Ok(Box::new(choice.options::<ByClass>()?)),
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::build;
    use crate::dataset::Overview;
    use serde_json::json;

    #[test]
    fn by_hand() {
        let split = build("by_class", json!({})).split(Overview::of_classes(&[1, 0, 1, 0]), 2, 9).unwrap();
        assert_eq!(split, [vec![1, 3], vec![0, 2]]);
        // Three samples of class 0 and one of class 1.
        let split =
            build("by_class", json!({"whole": true})).split(Overview::of_classes(&[0, 1, 0, 0]), 2, 9);
        assert_eq!(split.unwrap(), [vec![0, 2, 3], vec![1]]);
    }
}
