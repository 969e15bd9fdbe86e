//! Buffers of children: the updates of a commit are put into a few buffers, each child always into the same one, and another rule
//! folds the buffers' means. So no child can fill more than its own, however often it sends (Yang, Li: BASGD: Buffered Asynchronous
//! SGD for Byzantine Learning, arXiv 2003.00937). The policy `basgd` commits as soon as no buffer is empty.

use super::robust::by_means;
use super::{FoldRow, FoldRule, Origin, Slice};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, OptionError, Pick, Tables, options};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "by_child",
    summary: "assigns each client to a buffer, then applies another aggregator to the buffer means (BASGD)",
    example: "{name: by_child, buffers: 5, then: median}",
    positional: &["buffers", "then"],
    options: options::<Options>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of buffers (B); a server's client i uses buffer i mod B. Use more than twice the number of Byzantine clients.
    buffers: usize,
    /// The aggregator applied to the buffer means: a choice (`hcddl list aggregators`).
    then: Pick<dyn FoldRule>,
}

impl Default for Options {
    fn default() -> Self {
        Self { buffers: 5, then: Pick::text("median") }
    }
}

#[derive(Debug)]
struct ByChild {
    buffers: usize,
    then: Arc<dyn FoldRule>,
}

fn build(choice: &Choice, tables: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    let Options { buffers, then } = choice.options()?;
    OptionError::check(buffers > 0, "buffers", buffers, "1 or more")?;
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
    Ok(Arc::new(ByChild { buffers, then: inner }))
}

impl FoldRule for ByChild {
    fn name(&self) -> &'static str {
        "by_child"
    }

    fn is_by_value(&self) -> bool {
        self.then.is_by_value()
    }

    fn knows_children(&self) -> bool {
        true
    }

    fn is_robust(&self) -> bool {
        self.then.is_robust()
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        inputs.iter().map(|input| input.weight).collect()
    }

    fn fold_from(
        &self,
        origin: &Origin<'_>,
        inputs: &[Slice<'_>],
        base: &[f32],
        state: &mut [Vec<f32>],
        out: &mut [f32],
    ) {
        let mut buffers: BTreeMap<usize, Vec<Slice<'_>>> = BTreeMap::new();
        for (place, input) in origin.places.iter().zip(inputs).filter(|(_, input)| input.weight != 0.0) {
            buffers.entry(place % self.buffers).or_default().push(*input);
        }
        by_means(&*self.then, buffers.into_values(), base, state, out);
    }

    fn slots(&self) -> usize {
        self.then.slots()
    }

    fn first(&self, slot: usize, base: &[f32]) -> Vec<f32> {
        self.then.first(slot, base)
    }

    fn least(&self) -> usize {
        self.then.least().min(self.buffers)
    }

    fn passes(&self, inputs: usize) -> f64 {
        1.0 + self.then.passes(self.buffers.min(inputs))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::fold::table;
    use serde_json::json;

    /// Three buffers; child 4, a liar, has sent three times and fills buffer 1 with child 1 alone: the means are 2, 67.75 and 4.
    #[test]
    fn a_child_fills_one_buffer() {
        let choice = Choice::from_value(&json!({"name": "by_child", "buffers": 3})).unwrap();
        let rule = build(&choice, &table()).unwrap();
        let (places, values) =
            ([0, 1, 2, 3, 4, 4, 4], [1.0, 1.0, 4.0, 3.0, 90.0, 90.0, 90.0].map(|value| [value]));
        let inputs = values.each_ref().map(|values: &[f32; 1]| Slice { values, weight: 1.0, snapshot: None });
        let mut out = [9.0];
        let origin = Origin { places: &places, by: hcddl_domain::NodeId(0) };
        rule.fold_from(&origin, &inputs, &[0.0], &mut [], &mut out);
        assert_eq!(out, [4.0]);
    }
}
