//! The `hcddl` command with the Rust twins of the classes in `python/tests/test_rust_twins.py`.

use hcddl::policy::prelude::*;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The README's CA²FL.
#[derive(Default, Serialize, Deserialize)]
struct Cached {
    last: BTreeMap<NodeId, Weights>,
}

impl Rule for Cached {
    fn next(&mut self, model: &Weights, updates: &[RuleUpdate], server: &Context) -> Result<Weights> {
        let known = self.last.values().sum::<Weights>() / server.clients() as f32;
        let last = |u: &RuleUpdate| self.last.get(&u.child).cloned().unwrap_or_default();
        let news = average(updates.iter().map(|u| Ok(u.delta()? - last(u))))?;
        for update in updates {
            self.last.insert(update.child, update.delta()?);
        }
        Ok(model + 0.5 * (known + news))
    }
}

/// Each mask chooses by position among the pending updates, or among the busy or idle clients.
#[derive(Clone, Serialize, Deserialize)]
struct Line {
    fold: u8,
    drop: u8,
    cancel: u8,
    collect: u8,
    reply: u8,
    reply_busy: u8,
    weight: f32,
    steps: u64,
    timer_ms: u64,
    push: bool,
}

/// Answers each event with the next line of its script.
#[derive(Default, Serialize, Deserialize)]
struct Scripted {
    script: Vec<Line>,
    pushes: bool,
    events: usize,
}

fn chosen<T>(mask: u8, items: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
    items.enumerate().filter(move |(place, _)| mask >> (place % 8) & 1 == 1).map(|(_, item)| item)
}

impl Policy for Scripted {
    serde_state!();

    fn abilities(&self) -> Option<Abilities> {
        let mut abilities = Abilities::default();
        (abilities.decides_pushes, abilities.hears_parent, abilities.collects) = (true, true, true);
        self.pushes.then_some(abilities)
    }

    fn decide(&mut self, _: Event, server: &Context) -> Decision {
        let line = &self.script[self.events % self.script.len()];
        self.events += 1;
        let (busy, pending) = (|| server.view.children.busy(), || server.pending().map(|update| update.id));
        let job = if line.steps == 0 { Job::default() } else { Job::steps(line.steps) };
        let replies = chosen(line.reply, server.view.free()).chain(chosen(line.reply_busy, busy()));
        let mut decision = Decision::aggregate(chosen(line.fold, pending()).map(|id| (id, line.weight)))
            .assign(replies.map(|child| (child, job.clone())));
        decision.verdict.dropped.extend(chosen(line.drop, pending()).map(|id| (id, Why::Late)));
        decision.verdict.cancel.extend(chosen(line.cancel, busy()));
        decision.verdict.timer = Some(TimerRequest::After(Span(line.timer_ms * 1_000_000)));
        decision.collect.extend(chosen(line.collect, busy()));
        decision.push = (self.pushes && line.push).then(Values::new);
        decision
    }
}

fn main() -> std::process::ExitCode {
    let mut registry = hcddl::Registry::default();
    registry.policy::<Buffered<Cached>>("twin_buffered");
    registry.policy::<Rounds<Cached>>("twin_rounds");
    registry.policy::<Scripted>("twin_scripted");
    hcddl::cli::main_with(&registry)
}
