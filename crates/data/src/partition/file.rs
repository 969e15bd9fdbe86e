//! By a list that says for each training sample which node holds it.

use super::{BuildPartition, Partitioner, enough};
use crate::dataset::Overview;
use hcddl_domain::{OptionError, Row, options};
use serde::Deserialize;

#[derive(Debug, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Listed {
    /// A CSV file that assigns samples to nodes, relative to the scenario file, instead of `nodes`.
    file: Option<String>,
    /// The node index of each sample, or -1 to leave it unused. Nodes that hold samples are counted from 0, without attackers
    /// that have `samples: drawn`.
    nodes: Vec<i64>,
}

const NEXT: &str = "`hcddl data show` lists the nodes that hold samples in their order; the first is 0";

impl Partitioner for Listed {
    fn split(&self, samples: Overview<'_>, shards: usize, _: u64) -> Result<Vec<Vec<u32>>, OptionError> {
        enough(samples.len, shards, 1)?;
        let refuse = |message: String, allowed: String| OptionError {
            hint: NEXT.to_owned(),
            ..OptionError::new("nodes", message, allowed)
        };
        // The list is about the samples as they were read, of which some may have been left out since.
        let place = |i: usize| samples.places.map_or(i, |places| places.of[i] as usize);
        let read = samples.places.map_or(samples.len, |places| places.read);
        if self.nodes.len() != read {
            let message =
                format!("the list assigns {} samples, but the training set has {read}", self.nodes.len());
            return Err(refuse(message, "a number for each training sample".to_owned()));
        }
        let mut split = vec![Vec::new(); shards];
        for sample in 0..samples.len as u32 {
            let node = &self.nodes[place(sample as usize)];
            if *node == -1 {
                continue;
            }
            let shard = usize::try_from(*node).ok().and_then(|node| split.get_mut(node));
            let Some(shard) = shard else {
                let message = format!("sample {} belongs to node {node}", place(sample as usize));
                return Err(refuse(
                    message,
                    format!("0 to {}, or -1 for an unused sample", shards.saturating_sub(1)),
                ));
            };
            shard.push(sample);
        }
        if let Some(empty) = split.iter().position(Vec::is_empty) {
            let message = format!("node {empty} of {shards} gets no samples");
            return Err(refuse(message, "1 or more samples for each node".to_owned()));
        }
        Ok(split)
    }

    fn covers(&self) -> bool {
        self.nodes.iter().all(|node| *node != -1)
    }
}

/// Its row.
pub fn row() -> Row<BuildPartition> {
    Row {
        name: "file",
        summary: "explicit assignment from `nodes` or a CSV `file` (`sample,node`, or one node per line); indices start at 0, and -1 means unused",
        example: "{name: file, nodes: [0, 1, 1, 0]}",
        positional: &["file"],
        options: options::<Listed>,
        build: |choice, _| {
            let listed: Listed = choice.options()?;
            if let Some(file) = &listed.file {
                let message = format!("the nodes in `{file}` have not been read");
                return Err(OptionError::new(
                    "file",
                    message,
                    "`{name: file, file: FILE}` in a scenario file",
                ));
            }
            Ok(Box::new(listed))
        },
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::build;
    use crate::dataset::{Overview, Places};
    use serde_json::json;

    #[test]
    fn by_hand() {
        let split = |nodes: serde_json::Value, shards| {
            build("file", json!({ "nodes": nodes })).split(Overview::of_classes(&[0; 5]), shards, 1)
        };
        assert_eq!(split(json!([1, 0, 1, -1, 0]), 2).unwrap(), [vec![1, 4], vec![0, 2]]);
        for (nodes, shards, part) in [
            (json!([0, 1]), 2, "assigns 2 samples, but the training set has 5"),
            (json!([0, 1, 2, 0, 0]), 2, "sample 2 belongs to node 2; allowed: 0 to 1"),
            (json!([0, -2, 1, 0, 0]), 2, "sample 1 belongs to node -2"),
            (json!([0, 0, 0, 0, 0]), 2, "node 1 of 2 gets no samples"),
            (json!([0, 0, 0, 0, 0]), 0, "no training nodes"),
        ] {
            let error = split(nodes, shards).unwrap_err().to_string();
            assert!(error.contains(part), "{part}: {error}");
        }
    }

    /// Two of five samples were taken out, and the others have changed places.
    #[test]
    fn the_list_is_about_the_samples_as_they_were_read() {
        let mut kept = Overview::of_classes(&[0; 3]);
        let places = Places { read: 5, of: vec![4, 0, 3] };
        kept.places = Some(&places);
        let split = |nodes: serde_json::Value| build("file", json!({ "nodes": nodes })).split(kept, 2, 1);
        assert_eq!(split(json!([1, 0, 0, 1, 0])).unwrap(), [vec![0], vec![1, 2]]);
        assert!(split(json!([1, 0, 0])).is_err());
    }
}
