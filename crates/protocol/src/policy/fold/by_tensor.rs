//! Rules that look at each tensor of a model by itself.

use super::{FoldRule, Slice};
use hcddl_domain::work::FoldInput;
use std::sync::Arc;

/// A rule for a model whose tensors have so many values, in their order: one that [looks at tensors](FoldRule::is_by_tensor) folds
/// them one by one, any other stays as it is.
#[must_use]
pub fn fitted(rule: Arc<dyn FoldRule>, tensors: &Arc<[usize]>) -> Arc<dyn FoldRule> {
    if rule.is_by_tensor() { Arc::new(ByTensor { rule, tensors: Arc::clone(tensors) }) } else { rule }
}

/// Around a rule without a state of its own.
#[derive(Debug)]
struct ByTensor {
    rule: Arc<dyn FoldRule>,
    tensors: Arc<[usize]>,
}

impl FoldRule for ByTensor {
    fn name(&self) -> &'static str {
        self.rule.name()
    }

    fn is_robust(&self) -> bool {
        self.rule.is_robust()
    }

    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32> {
        self.rule.weights(inputs)
    }

    fn fold(&self, inputs: &[Slice<'_>], base: &[f32], state: &mut [Vec<f32>], out: &mut [f32]) {
        if self.tensors.iter().sum::<usize>() != out.len() {
            return self.rule.fold(inputs, base, state, out);
        }
        let mut from = 0;
        for len in self.tensors.iter() {
            let range = from..from + len;
            let parts = inputs.iter().map(|slice| Slice {
                values: &slice.values[range.clone()],
                snapshot: slice.snapshot.map(|values| &values[range.clone()]),
                ..*slice
            });
            let parts: Vec<Slice<'_>> = parts.collect();
            self.rule.fold(&parts, base.get(range.clone()).unwrap_or(&[]), state, &mut out[range.clone()]);
            from = range.end;
        }
    }
}
