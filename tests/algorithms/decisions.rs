//! The server validates and obeys a decision in one way, whatever its policy declares.

use super::{assert_fails, assert_same_model, flat, tree};
use hcddl::domain::UpdateId;
use hcddl::policy::prelude::*;
use hcddl::policy::{Assignment, ServerView};
use hcddl::test::{Laws, Sim};
use serde::{Deserialize, Serialize};

fn in_rounds(view: &ServerView) -> Verdict {
    match (view.children.busy_count(), view.pending.len()) {
        (0, 0) => Verdict::nothing().reply(view.free()),
        (0, _) => Verdict { fold: view.pending.keys().map(|id| (*id, 1.0)).collect(), ..Verdict::nothing() },
        _ => Verdict::nothing(),
    }
}

/// Rounds, with one change to their decisions.
#[derive(Default, Serialize, Deserialize)]
struct Changed {
    change: String,
    declares: bool,
}

impl Policy for Changed {
    serde_state!();

    fn abilities(&self) -> Option<Abilities> {
        self.declares.then(Abilities::default)
    }

    fn decide(&mut self, _: Event, server: &Context) -> Decision {
        assert!(
            server
                .pending()
                .filter(|update| update.current)
                .all(|update| update.duration > Span::ZERO && update.dataset_size > 0)
        );
        let mut decision = Decision::from(in_rounds(server.view));
        let (verdict, mut busy) = (&mut decision.verdict, server.view.children.busy());
        match self.change.as_str() {
            "steps" => verdict.replies.values_mut().for_each(|job| job.steps = 50),
            "half" => verdict.replies.values_mut().for_each(|job| job.part = 500_000),
            "collect" => decision.collect.extend(busy),
            "busy" if server.view.version.0 == 0 && server.view.pending.len() == 1 => {
                verdict.replies.insert(busy.next().unwrap(), Assignment::default());
            }
            "collect_stranger" => decision.collect = [NodeId(99)].into(),
            "reply_stranger" => verdict.replies.insert(NodeId(99), Assignment::default()),
            "cancel_stranger" => verdict.cancel = [NodeId(99)].into(),
            "unknown" => verdict.fold.push((UpdateId(99), 1.0)),
            "twice" => verdict.dropped.extend(verdict.fold.first().map(|(id, _)| (*id, Why::Late))),
            "push" => decision.push = Some(Values::new()),
            _ => {}
        }
        decision
    }
}

fn changed(sim: Sim, tier: &str, options: &str) -> Sim {
    sim.register(|registry| registry.policy::<Changed>("changed"))
        .set(&format!("tiers.{tier}.policy"), format!("{{name: changed, change: {options}}}"))
}

#[test]
fn work_that_is_assigned_to_local_servers_reaches_their_workers() {
    for (change, steps) in [("steps", 50), ("half", 1)] {
        let [plain, declared] = [false, true].map(|declares| {
            changed(tree(), "global", &format!("{change}, declares: {declares}")).run().unwrap()
        });
        assert_eq!(plain.summary.gradient_steps, 6 * 4 * steps);
        assert_eq!(
            (plain.summary.trace_digest, plain.weights),
            (declared.summary.trace_digest, declared.weights)
        );
    }
}

#[test]
fn a_collection_needs_no_declaration() {
    assert_eq!(changed(flat(), "global", "collect").run().unwrap().summary.gradient_steps, 6 * (3 * 2 + 1));
}

#[test]
fn a_decision_that_cannot_be_obeyed_ends_the_run() {
    for (change, expected) in [
        ("reply_stranger", "this server has no child 99"),
        ("cancel_stranger", "this server has no child 99"),
        ("unknown", "update 99 is not pending"),
        ("twice", "update 1 is named twice"),
        ("push", "pushes at the root"),
        ("collect, declares: true", "has not set `collects`"),
    ] {
        assert_fails(changed(flat(), "global", change), expected);
    }
    assert_fails(changed(tree(), "local", "push"), "has not set `decides_pushes`");
}

#[test]
fn what_earlier_releases_tolerated_draws_one_warning() {
    for (change, expected) in
        [("busy", "child 1 is busy"), ("collect_stranger", "no child 99 to collect from")]
    {
        let sim = changed(flat(), "global", change);
        // A user's wrapper sees only the released effects.
        for sim in [sim.clone(), sim.register(|registry| registry.around = Some(|_, node| node))] {
            let run = sim.run().unwrap();
            let count =
                run.warnings.iter().filter(|text| text.contains(expected) && text.contains("global")).count();
            assert_eq!((run.summary.commits, count), (6, 1), "{:?}", run.warnings);
        }
    }
}

/// Moves half of the way to the clients' mean.
#[derive(Default, Serialize, Deserialize)]
struct Halfway<const DECLARES: bool>;

impl<const DECLARES: bool> Policy for Halfway<DECLARES> {
    serde_state!();

    fn abilities(&self) -> Option<Abilities> {
        DECLARES.then(Abilities::default)
    }

    fn on(&mut self, _: PolicyEvent, view: &ServerView) -> Verdict {
        in_rounds(view)
    }

    fn rule(&mut self, _: &Weights, updates: &[RuleUpdate], _: &Context) -> Result<Weights> {
        Ok(updates[0].start()? + 0.5 * average(updates.iter().map(RuleUpdate::delta))?)
    }
}

#[test]
fn a_rule_is_never_ignored_silently() {
    assert_same_model(
        flat().policy::<Halfway<false>>(),
        flat().set("tiers.global", "{policy: fedavg, optimizer: sgd(0.5)}"),
    );
    Laws::of::<Halfway<false>>().schedules(1).check().unwrap();
    let warnings = flat().policy::<Halfway<true>>().run().unwrap().warnings;
    assert!(warnings.concat().contains("`rule` has no effect"), "{warnings:?}");
}

/// Local servers push after as many rounds as the root asks for, and report that number.
#[derive(Default, Serialize, Deserialize)]
struct Pushing {
    rounds: f64,
}

impl Rule for Pushing {
    fn declare(&self, abilities: &mut Abilities) {
        abilities.decides_pushes = true;
    }

    fn job(&mut self, _: NodeId, server: &Context) -> Job {
        if server.is_root { Job::default().with("rounds", 3.0) } else { Job::default() }
    }

    fn decide(&mut self, _: Event, server: &Context) -> Option<Decision> {
        (!server.is_root && self.rounds >= server.extra.number("rounds").unwrap_or(1.0)).then(|| {
            let mut decision = Decision::default();
            decision.push.get_or_insert_default().set("rounds", std::mem::take(&mut self.rounds));
            decision
        })
    }

    fn next(&mut self, _: &Weights, updates: &[RuleUpdate], server: &Context) -> Result<Weights> {
        assert!(!server.is_root || updates.iter().all(|update| update.metrics["rounds"] == 3.0));
        self.rounds += 1.0;
        average(updates.iter().map(RuleUpdate::model))
    }
}

#[test]
fn pushes_and_their_values_give_hierfavg() {
    let local = tree().set("tiers.global.policy", "fedavg").local_policy::<Rounds<Pushing>>();
    let built_in =
        tree().set("tiers", "{global: {policy: hierfavg}, local: {policy: {name: hierfavg, kappa2: 3}}}");
    assert_same_model(local.clone().policy::<Rounds<Pushing>>(), built_in);
    assert_fails(local, "pushes values that the parent's policy cannot read");
}
