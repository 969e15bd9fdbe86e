//! Attacks: what nodes do that lie, or whose data lie. Policies and folds are compared by what these can do to them.
//!
//! There are three ways to lie, and an attack may use each. It may train on samples that it has changed ([`Poison`]). It may
//! change what it sends, knowing only its own ([`Attack::forge`]). And it may know what the honest children of its server send
//! in the same commit, and agree with the other liars on one update ([`Attack::collude`]): the worst case, so that is decided
//! where the updates meet, in the server's fold, and no message about it has to be sent. All of it is pure arithmetic inside
//! jobs: a simulation and a deployment do the same, and a replay repeats it.
//!
//! Sending late on purpose is an injection, and who answers nothing has crashed: neither is an attack here.

mod alie;
mod backdoor;
mod free_rider;
mod inner_product;
mod label_flip;
mod mimic;
mod min_max;
mod noise;
mod sign_flip;
#[cfg(test)]
mod tests;

pub use hcddl_domain::poison::{Poison, Trigger};
use hcddl_domain::{Build, Choice, NodeId, Pluggable, Row, Stream, Table};
use std::sync::Arc;

/// What a liar does. Pure.
pub trait Attack: Send + Sync + std::fmt::Debug {
    /// What it makes of the samples that it trains on.
    fn poison(&self) -> Option<Poison> {
        None
    }
    /// What it makes of the update that it has computed: a gradient, or how far its steps went.
    fn forge(&self, update: &mut [f32], stream: &mut Stream) {
        let _ = (update, stream);
    }
    /// Whether what liars agree on depends on whole updates, and not on each value by itself.
    fn measures_updates(&self) -> bool {
        false
    }
    /// What all liars of this attack send, if they agree on it: a gradient, or what is subtracted from the model.
    fn collude(&self, known: &Known<'_>) -> Option<Vec<f32>> {
        let _ = known;
        None
    }
}

/// What liars know who have agreed.
#[derive(Clone, Copy, Debug)]
pub struct Known<'a> {
    /// What the honest ones send, in order of the nodes: gradients, or what their steps subtracted from the model. Where a commit has
    /// none of them, what the liars would have sent themselves; there is always one.
    pub honest: &'a [&'a [f32]],
    /// Updates in the commit.
    pub all: usize,
    /// Of these, how many are the liars'.
    pub liars: usize,
}

impl Known<'_> {
    /// The mean of what is known.
    fn mean(&self) -> Vec<f32> {
        let mut sums = vec![0.0f64; self.honest[0].len()];
        for update in self.honest {
            sums.iter_mut().zip(*update).for_each(|(sum, value)| *sum += f64::from(*value));
        }
        sums.iter().map(|sum| (sum / self.honest.len() as f64) as f32).collect()
    }

    /// How far what is known lies apart around its mean, value by value; 0 where only one is known.
    fn deviation(&self, mean: &[f32]) -> Vec<f32> {
        let mut sums = vec![0.0f64; mean.len()];
        for update in self.honest {
            for (sum, (value, mean)) in sums.iter_mut().zip(update.iter().zip(mean)) {
                *sum += f64::from(value - mean).powi(2);
            }
        }
        let others = self.honest.len().saturating_sub(1).max(1) as f64;
        sums.iter().map(|sum| (sum / others).sqrt() as f32).collect()
    }
}

/// An attack of some nodes, for a while.
#[derive(Clone, Debug)]
pub struct Lie {
    /// What they do.
    pub attack: Arc<dyn Attack>,
    /// The same as the scenario names it.
    pub choice: Choice,
    /// Who, ascending.
    pub liars: Vec<NodeId>,
    /// On which versions of their server's model (of peers: rounds).
    pub versions: std::ops::Range<u64>,
}

impl Lie {
    /// Whether a node lies about what it makes of this version.
    #[must_use]
    pub fn is_told(&self, node: NodeId, version: u64) -> bool {
        self.versions.contains(&version) && self.liars.binary_search(&node).is_ok()
    }
}

/// Whether the liars of an attack agree on what they send: then they must know what others do.
#[must_use]
pub fn agrees(attack: &dyn Attack) -> bool {
    attack.collude(&Known { honest: &[&[0.0]], all: 1, liars: 1 }).is_some()
}

/// Makes an attack from its options.
pub type BuildAttack = Build<Arc<dyn Attack>>;

impl Pluggable for dyn Attack {
    type Build = BuildAttack;
    const KIND: &'static str = "attack";
    const LIST: &'static str = "attacks";
}

type AttackRow = Row<BuildAttack>;

/// All attacks.
#[must_use]
pub fn table() -> Table<BuildAttack> {
    Table::new::<dyn Attack>(vec![
        label_flip::ROW,
        backdoor::ROW,
        sign_flip::ROW,
        noise::ROW,
        free_rider::ROW,
        alie::ROW,
        inner_product::ROW,
        min_max::ROW,
        mimic::ROW,
    ])
}
