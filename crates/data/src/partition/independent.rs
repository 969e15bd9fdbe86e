//! Partitions under differential privacy: each unit draws its shard by itself.

use super::{Partitioner, enough};
use crate::dataset::Samples;
use crate::dataset::unit::draw;
use hcddl_domain::{OptionError, Stream};

/// As [`Partitioner::split`]. The first sample of a unit decides for all of it.
pub(crate) fn split(
    partitioner: &dyn Partitioner,
    samples: &mut Samples,
    shards: usize,
    seed: u64,
) -> Result<Vec<Vec<u32>>, OptionError> {
    enough(samples.len(), shards, 1)?;
    let draws: Vec<f64> =
        samples.ensure_units().keys.iter().map(|key| draw(*key, seed, "partition")).collect();
    let chosen = partitioner.assign_independently(samples.overview(), &draws, shards, seed)?;
    let mut split = vec![Vec::new(); shards];
    for unit in samples.by_unit(&samples.indexes()) {
        let shard = chosen.get(unit[0] as usize).and_then(|shard| split.get_mut(*shard));
        let invalid = || {
            OptionError::new(
                "",
                format!("sample {} is assigned to no shard", unit[0]),
                format!("0 to {}", shards - 1),
            )
        };
        shard.ok_or_else(invalid)?.extend(&unit);
    }
    Ok(split)
}

/// Shares of the shards from a symmetric Dirichlet distribution, as running sums.
pub(super) struct Shares(Vec<f64>);

impl Shares {
    pub fn new(concentration: f64, shards: usize, mut stream: Stream) -> Self {
        let add = |sum: &mut f64, _| {
            *sum += stream.gamma(concentration);
            Some(*sum)
        };
        Self((0..shards).scan(0.0, add).collect())
    }

    pub fn shard(&self, draw: f64) -> usize {
        let last = self.0.len() - 1;
        self.0[..last].partition_point(|sum| *sum <= draw * self.0[last])
    }
}

/// Refuses a small shard. Drawing again would let one record move all others.
pub(super) fn with_min_size(
    chosen: Vec<usize>,
    shards: usize,
    min_size: usize,
) -> Result<Vec<usize>, OptionError> {
    let mut sizes = vec![0; shards];
    chosen.iter().for_each(|shard| sizes[*shard] += 1);
    let Some(small) = sizes.iter().position(|size| *size < min_size) else { return Ok(chosen) };
    let message = format!(
        "shard {small} gets {} samples instead of {min_size}, and a private partition is drawn only once",
        sizes[small]
    );
    let hint = "use a smaller min_size, fewer workers or another data seed".to_owned();
    Err(OptionError { hint, ..OptionError::new("min_size", message, "") })
}
