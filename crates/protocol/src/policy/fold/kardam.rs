//! Kardam: asynchronous updates come one by one, so that none can be compared with others of the same commit. What each child has
//! said before takes their place (Damaskinos, El Mhamdi, Guerraoui, Patra, Taziki: Asynchronous Byzantine Machine Learning (the case
//! of SGD), ICML 2018, arXiv 1802.07928).
//!
//! Lipschitz filter: between two gradients of a child, the model has moved too; k = |g - g'| / |x - x'| says how steep the loss
//! would be. An update counts if its k is no greater than the (n - f)-th smallest of all n children. Frequency filter: of 2f + 1
//! updates that are accepted one after another any f children have f at most, so that honest ones are always the majority.
//!
//! The paper's weight by staleness is that of the policy: `staleness_aware`, `fedasync`.

use super::{FoldRow, FoldRule, Origin, Slice, linear};
use hcddl_domain::work::FoldInput;
use hcddl_domain::{Choice, OptionError, Tables, options};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) const ROW: FoldRow = FoldRow {
    name: "kardam",
    summary: "Byzantine-robust, asynchronous: filters updates by their Lipschitz estimate and their sender's frequency (Kardam)",
    example: "{name: kardam, liars: 1}",
    positional: &["liars"],
    options: options::<Kardam>,
    build,
};

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Kardam {
    /// Number of Byzantine clients to tolerate (f). Needs more than 3f clients.
    liars: usize,
}

impl Default for Kardam {
    fn default() -> Self {
        Self { liars: 1 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn FoldRule>, OptionError> {
    Ok(Arc::new(choice.options::<Kardam>()?))
}

/// What is kept of the children: in `state[0]` who was accepted last, and for each child its place and its steepness; in `state[1]`
/// for each the gradient that it sent last and the model that this was computed at.
struct Memory {
    accepted: Vec<usize>,
    steepness: BTreeMap<usize, Option<f32>>,
}

impl Memory {
    fn read(book: &[f32]) -> Self {
        let Some((count, rest)) = book.split_first() else {
            return Self { accepted: Vec::new(), steepness: BTreeMap::new() };
        };
        let (accepted, children) = rest.split_at(*count as usize);
        let child = |pair: &[f32]| (pair[0] as usize, (pair[1] >= 0.0).then_some(pair[1]));
        Self {
            accepted: accepted.iter().map(|place| *place as usize).collect(),
            steepness: children.chunks_exact(2).map(child).collect(),
        }
    }

    fn write(&self, book: &mut Vec<f32>) {
        book.clear();
        book.push(self.accepted.len() as f32);
        book.extend(self.accepted.iter().map(|place| *place as f32));
        let children = self.steepness.iter();
        book.extend(children.flat_map(|(place, steep)| [*place as f32, steep.unwrap_or(-1.0)]));
    }

    /// Whether this child's steepness is among those of the n - f least steep ones. Of who speaks for the first time nothing is known.
    fn is_calm(&self, place: usize, liars: usize) -> bool {
        let Some(own) = self.steepness[&place] else { return true };
        let mut known: Vec<f32> = self.steepness.values().flatten().copied().collect();
        known.sort_by(f32::total_cmp);
        known.len().checked_sub(liars + 1).is_none_or(|last| own <= known[last])
    }

    /// Whether any f children would still have f of the last 2f + 1 accepted updates at most.
    fn is_rare(&self, place: usize, liars: usize) -> bool {
        let mut counts: BTreeMap<usize, usize> = BTreeMap::new();
        let last = self.accepted.iter().rev().take(2 * liars).copied();
        last.chain([place]).for_each(|place| *counts.entry(place).or_default() += 1);
        let mut counts: Vec<usize> = counts.into_values().collect();
        counts.sort_by(|a, b| b.cmp(a));
        counts.iter().take(liars).sum::<usize>() <= liars
    }
}

fn distance(a: &[f32], b: &[f32]) -> f64 {
    a.iter().zip(b).map(|(a, b)| f64::from(a - b).powi(2)).sum::<f64>().sqrt()
}

impl FoldRule for Kardam {
    fn name(&self) -> &'static str {
        "kardam"
    }

    fn is_by_value(&self) -> bool {
        false
    }

    fn needs_snapshots(&self) -> bool {
        true
    }

    fn knows_children(&self) -> bool {
        true
    }

    fn judges_alone(&self) -> bool {
        true
    }

    fn keeps_wholes(&self) -> bool {
        true
    }

    fn least(&self) -> usize {
        self.liars.saturating_mul(3).saturating_add(1)
    }

    fn is_robust(&self) -> bool {
        true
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
        self.fold_judging(origin, inputs, base, state, out);
    }

    fn fold_judging(
        &self,
        origin: &Origin<'_>,
        inputs: &[Slice<'_>],
        base: &[f32],
        state: &mut [Vec<f32>],
        out: &mut [f32],
    ) -> Vec<usize> {
        let mut rejected = Vec::new();
        let len = out.len();
        let (book, last) = state.split_at_mut(1);
        let (book, last) = (&mut book[0], &mut last[0]);
        let mut memory = Memory::read(book);
        let mut kept = Vec::new();
        for (place, (index, input)) in
            origin.places.iter().zip(inputs.iter().enumerate()).filter(|(_, (_, input))| input.weight != 0.0)
        {
            let model = input.snapshot.unwrap_or(base);
            let order = memory.steepness.keys().position(|known| known == place);
            match order {
                None => {
                    memory.steepness.insert(*place, None);
                    let at = memory.steepness.keys().position(|known| known == place).unwrap_or_default();
                    last.splice(2 * len * at..2 * len * at, input.values.iter().chain(model).copied());
                }
                Some(at) => {
                    let before = &mut last[2 * len * at..2 * len * (at + 1)];
                    let (turned, moved) =
                        (distance(input.values, &before[..len]), distance(model, &before[len..]));
                    // On the same model it says nothing new about the loss, but other samples do.
                    if moved > 0.0 {
                        memory.steepness.insert(*place, Some((turned / moved) as f32));
                    }
                    before[..len].copy_from_slice(input.values);
                    before[len..].copy_from_slice(model);
                }
            }
            if memory.is_calm(*place, self.liars) && memory.is_rare(*place, self.liars) {
                memory.accepted.push(*place);
                let forgotten = memory.accepted.len().saturating_sub(2 * self.liars);
                memory.accepted.drain(..forgotten);
                kept.push(*input);
            } else {
                rejected.push(index);
            }
        }
        memory.write(book);
        let count = kept.len() as f32;
        kept.iter_mut().for_each(|input| input.weight /= count);
        linear(&kept, out);
        rejected
    }

    /// The book, and a gradient and a model of each child.
    fn slots(&self) -> usize {
        2
    }

    fn first(&self, _: usize, _: &[f32]) -> Vec<f32> {
        Vec::new()
    }

    fn passes(&self, _: usize) -> f64 {
        5.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_domain::NodeId;

    struct Server {
        rule: Kardam,
        state: Vec<Vec<f32>>,
    }

    impl Server {
        /// What comes of an update of one value, computed at a model.
        fn hear(&mut self, place: usize, gradient: f32, model: f32) -> f32 {
            let (values, model, mut out) = ([gradient], [model], [9.0]);
            let input = Slice { values: &values, weight: 1.0, snapshot: Some(&model) };
            self.rule.fold_from(
                &Origin { places: &[place], by: NodeId(0) },
                &[input],
                &model,
                &mut self.state,
                &mut out,
            );
            out[0]
        }
    }

    /// Honest gradients of x^2 / 2 are x: whatever the model, k is 1. The liar at place 3 says the opposite of ten times that: k is 10.
    #[test]
    fn who_changes_its_mind_too_fast_is_not_heard() {
        let mut server = Server { rule: Kardam { liars: 1 }, state: vec![Vec::new(); 2] };
        // Of the first update of each nothing is known.
        for place in 0..4 {
            assert_ne!(server.hear(place, 8.0, 8.0), 0.0, "{place}");
        }
        for round in 1..5 {
            let model = 8.0 - round as f32;
            for place in 0..4 {
                let gradient = if place == 3 { -10.0 * model } else { model };
                let expected = if place == 3 { 0.0 } else { model };
                assert_eq!(server.hear(place, gradient, model), expected, "round {round}, child {place}");
            }
        }
        let memory = Memory::read(&server.state[0]);
        assert_eq!((memory.steepness[&0], memory.steepness[&3]), (Some(1.0), Some(10.0)));
        assert_eq!((memory.accepted, server.state[1].len()), (vec![1, 2], 8));
    }

    /// With one liar among four, of three accepted updates no child has two.
    #[test]
    fn nobody_is_heard_too_often() {
        let mut server = Server { rule: Kardam { liars: 1 }, state: vec![Vec::new(); 2] };
        let heard: Vec<bool> = [0, 0, 1, 0, 2, 0, 1].map(|place| server.hear(place, 1.0, 1.0) != 0.0).into();
        assert_eq!(heard, [true, false, true, false, true, true, true]);
    }
}
