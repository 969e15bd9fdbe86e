//! Bucketing: updates are mixed at random, the means of `size` at a time take their place, and another rule folds these. Where
//! children have different data, robust rules take honest ones for liars; means of several differ less (Karimireddy, He, Jaggi:
//! Byzantine-Robust Learning on Heterogeneous Datasets via Bucketing, arXiv 2006.09365, algorithm 1).
//!
//! A fold is a pure function of its inputs, so the order is drawn from the bits of the server's model, which differ from commit to
//! commit.

use super::robust::{by_means, counted};
use super::{FoldRow, FoldRule, Slice};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, NodeId, OptionError, Pick, Stream, Tables, options, rng};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "bucketing",
    summary: "averages random buckets of updates, then applies another aggregator to the bucket means",
    example: "{name: bucketing, size: 2, then: median}",
    positional: &["size", "then"],
    options: options::<Options>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Updates per bucket (s). The inner aggregator must tolerate an s times larger Byzantine fraction.
    size: usize,
    /// The aggregator applied to the bucket means: a choice (`hcddl list aggregators`).
    then: Pick<dyn FoldRule>,
}

impl Default for Options {
    fn default() -> Self {
        Self { size: 2, then: Pick::text("median") }
    }
}

#[derive(Debug)]
struct Bucketing {
    size: usize,
    then: Arc<dyn FoldRule>,
}

fn build(choice: &Choice, tables: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let Options { size, then } = choice.options()?;
    OptionError::check(size > 0, "size", size, "1 or more")?;
    let inner = then.build(tables).map_err(|error| error.below("then"))?;
    super::private::check_not_nested(inner.as_ref())?;
    if inner.needs_snapshots() || inner.knows_children() {
        let message = format!("`{}` needs individual updates, not their means", inner.name());
        return Err(OptionError::new(
            "then",
            message,
            "an aggregator that needs only the values, such as median",
        ));
    }
    Ok(Arc::new(Bucketing { size, then: inner }))
}

/// A stream that depends on the bits of these values.
pub(super) fn drawn_from(values: &[f32], purpose: &str, by: NodeId) -> Stream {
    let key = values.iter().fold(0, |key, value| rng::derived(key, u64::from(value.to_bits())));
    Stream::new(key, purpose, u64::from(by.0), 0)
}

impl FoldRule for Bucketing {
    fn name(&self) -> &'static str {
        "bucketing"
    }

    fn is_by_value(&self) -> bool {
        false
    }

    fn is_robust(&self) -> bool {
        self.then.is_robust()
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|input| input.weight).collect()
    }

    fn fold(&self, inputs: &[Slice<'_>], base: &[f32], state: &mut [Vec<f32>], out: &mut [f32]) {
        let mut mixed = counted(inputs);
        drawn_from(base, "buckets", NodeId(0)).shuffle(&mut mixed);
        let buckets = mixed.chunks(self.size).map(|bucket| bucket.iter().map(|input| **input).collect());
        by_means(&*self.then, buckets, base, state, out);
    }

    fn slots(&self) -> usize {
        self.then.slots()
    }

    fn first(&self, slot: usize, base: &[f32]) -> Vec<f32> {
        self.then.first(slot, base)
    }

    fn least(&self) -> usize {
        // The last bucket may have fewer.
        self.size * self.then.least().saturating_sub(1) + 1
    }

    fn passes(&self, inputs: usize) -> f64 {
        1.0 + self.then.passes(inputs.div_ceil(self.size)) / self.size as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::fold::table;
    use serde_json::json;

    /// Two buckets of two: whichever way 1, 2, 3, 6 fall, the mean of their means is 3; and another model mixes them otherwise.
    #[test]
    fn buckets_are_means_and_drawn_anew() {
        let table = table();
        let choice = Choice::from_value(&json!({"name": "bucketing", "size": 2, "then": "median"})).unwrap();
        let rule = build(&choice, &table).unwrap();
        let values = [[1.0], [2.0], [3.0], [6.0]];
        let inputs = values.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let fold = |inputs: &[Slice<'_>], model: f32| {
            let mut out = [9.0];
            rule.fold(inputs, &[model], &mut [], &mut out);
            out[0]
        };
        assert!((0..9).all(|model| fold(&inputs, model as f32) == 3.0));
        // Three buckets, the last of one: their median depends on who is with whom.
        let values = [[1.0], [2.0], [4.0], [8.0], [16.0]];
        let inputs = values.each_ref().map(|values| Slice { values, weight: 1.0, snapshot: None });
        let found: std::collections::BTreeSet<u32> =
            (0..9).map(|model| fold(&inputs, model as f32).to_bits()).collect();
        assert!(found.len() > 2, "{found:?}");
        assert_eq!(rule.least(), 5);
    }
}
