//! So many classes for each node and equal parts of each class for its holders: `#C = k` of NIID-Bench (Li et al., Federated
//! Learning on Non-IID Data Silos, 2022, section 4.1), from our own random streams.
//!
//! Shard u holds class u modulo the number of classes and `per_node - 1` others at random. A class that nobody holds is left out.

use super::{BuildPartition, Partitioner, by_class, contiguous, enough};
use crate::dataset::Overview;
use hcddl_domain::{OptionError, Row, Stream, options};
use serde::Deserialize;

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Classes {
    /// Number of classes per node.
    per_node: usize,
}

impl Default for Classes {
    fn default() -> Self {
        Self { per_node: 2 }
    }
}

impl Partitioner for Classes {
    fn split(&self, samples: Overview<'_>, shards: usize, seed: u64) -> Result<Vec<Vec<u32>>, OptionError> {
        enough(samples.len, shards, self.per_node)?;
        let mut by_class = by_class(samples.classes()?);
        by_class.retain(|class| !class.is_empty());
        let classes = by_class.len();
        OptionError::check(self.per_node <= classes, "per_node", self.per_node, &format!("1 to {classes}"))?;
        let mut holders = vec![Vec::new(); classes];
        for shard in 0..shards {
            let first = shard % classes;
            let mut others: Vec<usize> = (0..classes).filter(|class| *class != first).collect();
            Stream::new(seed, "partition", 2, shard as u64).shuffle(&mut others);
            let held = std::iter::once(first).chain(others).take(self.per_node);
            held.for_each(|class| holders[class].push(shard));
        }
        let mut split = vec![Vec::new(); shards];
        for (class, (mut samples, holders)) in by_class.into_iter().zip(holders).enumerate() {
            if samples.len() < holders.len() {
                return Err(short(class, samples.len(), holders.len()));
            }
            Stream::new(seed, "partition", 3, class as u64).shuffle(&mut samples);
            let parts = contiguous(&samples, holders.len().max(1));
            holders.iter().zip(parts).for_each(|(shard, part)| split[*shard].extend(part));
        }
        Ok(split)
    }

    fn covers(&self) -> bool {
        false
    }
}

fn short(class: usize, samples: usize, holders: usize) -> OptionError {
    let message = format!(
        "{samples} training samples of class {class} are too few for the {holders} shards that hold it"
    );
    let hint = "use fewer workers, more data or a smaller `per_node`".to_owned();
    OptionError { hint, ..OptionError::new("", message, format!("{holders} or more")) }
}

/// Its row.
pub fn row() -> Row<BuildPartition> {
    Row {
        name: "classes",
        summary: "non-IID: `per_node` classes per node, each split equally among its nodes (NIID-Bench's #C = k)",
        example: "{name: classes, per_node: 2}",
        positional: &["per_node"],
        options: options::<Classes>,
        build: |choice, _| {
            let options: Classes = choice.options()?;
            OptionError::check(options.per_node > 0, "per_node", options.per_node, "1 or more")?;
            Ok(Box::new(options))
        },
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::build;
    use crate::dataset::Overview;
    use serde_json::json;
    use std::collections::BTreeMap;

    #[test]
    fn exactly_so_many_classes_and_equal_parts_of_each() {
        let labels: Vec<u16> = (0..1200).map(|i| i % 10).collect();
        for (per_node, seed) in [(1, 1), (2, 1), (3, 2), (10, 3)] {
            let p = build("classes", json!({"per_node": per_node}));
            let split = p.split(Overview::of_classes(&labels), 10, seed).unwrap();
            let mut parts: BTreeMap<u16, Vec<usize>> = BTreeMap::new();
            for (u, shard) in split.iter().enumerate() {
                let mut held: BTreeMap<u16, usize> = BTreeMap::new();
                shard.iter().for_each(|i| *held.entry(labels[*i as usize]).or_default() += 1);
                assert_eq!(held.len(), per_node, "seed {seed}, shard {u}: {held:?}");
                assert!(held.contains_key(&(u as u16)), "seed {seed}, shard {u}: {held:?}");
                held.into_iter().for_each(|(class, count)| parts.entry(class).or_default().push(count));
            }
            for (class, parts) in parts {
                assert_eq!(parts.iter().sum::<usize>(), 120, "class {class}");
                assert!(parts.iter().max().unwrap() - parts.iter().min().unwrap() <= 1, "{parts:?}");
            }
        }
    }

    #[test]
    fn more_classes_than_there_are_and_a_rare_one_are_refused() {
        let labels: Vec<u16> = (0..500).map(|i| u16::from(i == 7)).collect();
        let error = build("classes", json!({"per_node": 3})).split(Overview::of_classes(&labels), 2, 1);
        assert_eq!(error.unwrap_err().key, "per_node");
        let error = build("classes", json!({})).split(Overview::of_classes(&labels), 2, 1).unwrap_err();
        assert!(error.to_string().contains("1 training samples of class 1"), "{error}");
    }
}
