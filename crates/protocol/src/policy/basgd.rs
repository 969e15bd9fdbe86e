//! BASGD: each child's gradients go into one of B buffers, always the same, and as soon as none is empty the median of their means
//! makes the next version; nobody ever waits (Yang, Li: Buffered Asynchronous SGD for Byzantine Learning, arXiv 2003.00937,
//! algorithm 1). Withstands fewer than B/2 liars. A buffer all of whose children are lost is not waited for.

use super::{
    Claims, Composition, Local, Policy, PolicyEvent, PolicyRow, ServerView, Verdict, choice, state_is_self,
};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, NodeId, OptionError, Row, Tables, options};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "basgd",
        summary: "Byzantine-robust asynchronous SGD: assigns workers to buffers and commits the median of the buffers (BASGD)",
        example: "{name: basgd, buffers: 5}",
        positional: &["buffers"],
        options: options::<Options>,
        build,
    },
    trials: &["basgd(3)", "basgd(1)"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of buffers (B). Use more than twice the number of Byzantine workers.
    buffers: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self { buffers: 5 }
    }
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let Options { buffers } = options.options()?;
    OptionError::check(buffers > 0, "buffers", buffers, "1 or more")?;
    let mut fold = choice("by_child", Some(("buffers", 0.0)));
    fold.options.insert("buffers".to_owned(), buffers.into());
    Ok(Composition {
        policy: Box::new(Basgd { buffers, waits: None, filled: BTreeSet::new() }),
        update: UpdateKind::Gradient,
        fold,
        optimizer: choice("sgd", Some(("lr", 0.1))),
        local: Local::default(),
        rounds: false,
        claims: Claims { sequential: buffers == 1, repeats: true, gathers: buffers > 1, ..Claims::default() },
    })
}

#[derive(Debug, Serialize, Deserialize)]
struct Basgd {
    buffers: usize,
    /// Whose update has filled the last buffer: it is answered with the new model.
    waits: Option<NodeId>,
    /// The buffers that have got something since the last fold.
    filled: BTreeSet<usize>,
}

impl Basgd {
    /// Folds everything once each buffer that somebody can still fill has something.
    fn maybe_fold(&mut self, view: &ServerView<'_>) -> Option<Verdict> {
        let children = |buffer| view.children.as_slice().iter().skip(buffer).step_by(self.buffers);
        let is_awaited =
            |buffer| !self.filled.contains(&buffer) && children(buffer).any(|(_, child)| child.alive);
        let is_full =
            !self.filled.is_empty() && !(0..self.buffers.min(view.children.count())).any(is_awaited);
        is_full.then(|| {
            self.filled.clear();
            Verdict { fold: view.pending.keys().map(|id| (*id, 1.0)).collect(), ..Verdict::nothing() }
        })
    }
}

impl Policy for Basgd {
    super::reads_only_view!();

    fn counts(&self) -> Vec<(&'static str, usize)> {
        vec![("buffers", self.buffers)]
    }

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        match event {
            PolicyEvent::Start => Verdict::nothing().reply(view.free()),
            PolicyEvent::Update(id) => {
                let from = view.pending[&id].from;
                self.filled.extend(view.children.place(from).map(|place| place % self.buffers));
                let fold = self.maybe_fold(view);
                self.waits = fold.is_some().then_some(from);
                fold.unwrap_or_else(|| Verdict::nothing().reply([from]))
            }
            PolicyEvent::Folded => Verdict::nothing().reply(self.waits.take()),
            PolicyEvent::Joined(child) => {
                self.waits.take_if(|waits| *waits == child);
                Verdict::nothing().reply([child])
            }
            PolicyEvent::Lost(child) => {
                self.waits.take_if(|waits| *waits == child);
                self.maybe_fold(view).unwrap_or_default()
            }
            PolicyEvent::Timer => Verdict::nothing(),
        }
    }

    state_is_self!();
}
