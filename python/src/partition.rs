//! Partitioners in Python.

use crate::rows;
use hcddl::domain::{Choice, OptionError, Tables};
use hcddl::learn::data::Overview;
use hcddl::learn::partition::Partitioner;
use pyo3::prelude::*;

#[derive(Debug)]
struct InPython {
    name: String,
    object: Py<PyAny>,
}

/// Makes a partitioner of something that is called with the classes of all samples (or their number, where they have none), the
/// number of shards and a seed, and returns the samples of each shard.
pub fn build(choice: &Choice, _: &dyn Tables) -> Result<Box<dyn Partitioner>, OptionError> {
    Ok(Box::new(InPython { name: choice.name.clone(), object: rows::make("partitions", choice)? }))
}

impl Partitioner for InPython {
    fn split(&self, samples: Overview<'_>, shards: usize, seed: u64) -> Result<Vec<Vec<u32>>, OptionError> {
        let refuse = |message: String| {
            OptionError::new("", message, "a non-empty list of sample indices per shard, without duplicates")
        };
        let split: Vec<Vec<u32>> = Python::attach(|py| {
            let object = self.object.bind(py);
            let split = match samples.classes() {
                Ok(classes) => object.call1((numpy::PyArray1::from_slice(py, classes), shards, seed)),
                Err(_) => object.call1((samples.len, shards, seed)),
            };
            // Arrays as well as lists.
            let split = split.and_then(|split| {
                split
                    .try_iter()?
                    .map(|shard| shard?.try_iter()?.map(|sample| sample?.extract()).collect())
                    .collect()
            });
            split
                .map_err(|error: PyErr| refuse(format!("`{}` failed: {}", self.name, rows::told(py, &error))))
        })?;
        if split.len() != shards {
            return Err(refuse(format!("`{}` made {} shards for {shards} nodes", self.name, split.len())));
        }
        let mut taken = vec![false; samples.len];
        for (shard, own) in split.iter().enumerate() {
            if own.is_empty() {
                return Err(refuse(format!("`{}` left shard {shard} empty", self.name)));
            }
            for sample in own {
                match taken.get_mut(*sample as usize) {
                    None => {
                        let message = format!("`{}` named sample {sample} of {}", self.name, samples.len);
                        return Err(refuse(message));
                    }
                    Some(true) => {
                        return Err(refuse(format!("`{}` assigned sample {sample} twice", self.name)));
                    }
                    Some(taken) => *taken = true,
                }
            }
        }
        Ok(split)
    }

    fn covers(&self) -> bool {
        false
    }
}
