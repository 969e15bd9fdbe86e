//! Rules under the two schedules: their options, state and client sides.

use super::damped::Damped;
use super::{assert_fails, assert_same_model, flat};
use crate::common::Case;
use hcddl::policy::prelude::*;
use hcddl::test::{Laws, Sim};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
enum Bug {
    #[default]
    None,
    Rule,
    Length,
    Client,
    Name,
    NoClient,
    Start,
}

#[derive(Default, Serialize, Deserialize)]
struct Scaffold {
    bug: Bug,
    control: Weights,
}

impl Rule for Scaffold {
    fn job(&mut self, _: NodeId, _: &Context) -> Job {
        Job::default().with(if self.bug == Bug::Name { "control" } else { "c" }, self.control.clone())
    }

    fn client(&self) -> Local {
        match self.bug {
            Bug::NoClient => Local::default(),
            Bug::Client => Local::from_fn(|_| Err(AlgorithmError::Other("no battery".into()))),
            _ => Local::from_fn(|job| {
                let own = job.state.weights("c").unwrap_or_default();
                let shift = job.extra.weights("c")? - &own;
                let trained = job.train(&Training::default().with_shift(&shift))?;
                let control = (&job.model - &trained) / (job.steps as f32 * job.lr) - shift;
                job.report.set("dc", &control - own);
                job.state.set("c", control);
                Ok(trained)
            }),
        }
    }

    fn declare(&self, abilities: &mut Abilities) {
        abilities.uses_start = self.bug != Bug::Start;
    }

    fn next(&mut self, _: &Weights, updates: &[RuleUpdate], server: &Context) -> Result<Weights> {
        for update in updates {
            self.control += update.extra().weights("dc")? / server.clients() as f32;
        }
        match self.bug {
            Bug::Rule => average(updates[..0].iter().map(RuleUpdate::model)),
            Bug::Length => Ok(Weights::new(vec![1.0], None)),
            _ => average(updates.iter().map(RuleUpdate::model)),
        }
    }
}

fn register(registry: &mut hcddl::Registry) {
    registry.policy::<Rounds<Scaffold>>("own");
    registry.policy::<Buffered<Damped>>("damped");
    registry.policy::<Rounds<Damped>>("in_rounds");
    registry.policy::<Buffered<Unusual>>("unusual");
}

fn with(policy: &str) -> Sim {
    flat().register(register).set("tiers.global.policy", policy)
}

#[test]
fn a_client_side_with_values_equals_the_built_in_scaffold() {
    assert_same_model(with("own"), with("scaffold"));
    assert_ne!(with("own").run().unwrap().weights, with("fedavg").run().unwrap().weights);
    Laws::of::<Rounds<Scaffold>>().schedules(1).check().unwrap();
}

#[test]
fn errors_of_rules_clients_and_values_end_the_run_with_their_cause() {
    for (bug, expected) in [
        ("Rule", "the policy's rule failed: cannot average 0 items"),
        ("Length", "expected a model of 4 values, found 1"),
        ("Client", "the policy's client side failed: no battery"),
        ("Name", "no value `c` of that type; the values are [\"control\"]"),
        ("NoClient", "sends values to a client that cannot read them"),
        ("Start", "set `uses_start`"),
    ] {
        assert_fails(with(&format!("{{name: own, bug: {bug}}}")), expected);
    }
}

#[test]
fn options_reach_the_schedule_and_the_rule() {
    assert_same_model(with("{name: in_rounds, clients: 4, beta: 0}"), with("fedavg"));
    for (policy, size) in [("damped", 2), ("damped(3)", 3), ("own(3)", 3), ("own", 4)] {
        assert!(
            with(policy).run().unwrap().commits.iter().all(|commit| commit.contributors.len() == size),
            "{policy}"
        );
    }
    let staleness = |policy| with(policy).run().unwrap().summary.staleness.max;
    assert!(staleness("{name: damped, concurrency: 1}") == 0 && staleness("damped") > 0);
    assert_fails(with("damped(0)"), "a whole number from 1");
    assert_fails(with("{name: damped, beta: much}"), "a value like its default, 0.5");
    assert_fails(with("{name: damped, momentum: 0.9}"), "size, concurrency, beta");
    assert_fails(with("{name: unusual, rate: -1}"), "above 0");
}

/// JSON could hold neither its infinity nor its keys.
#[derive(Serialize, Deserialize)]
struct Unusual {
    rate: f32,
    bound: f32,
    last: BTreeMap<(NodeId, bool), Weights>,
}

impl Default for Unusual {
    fn default() -> Self {
        Self { rate: 0.1, bound: f32::INFINITY, last: BTreeMap::new() }
    }
}

impl Rule for Unusual {
    fn next(&mut self, model: &Weights, updates: &[RuleUpdate], _: &Context) -> Result<Weights> {
        for update in updates {
            self.last.insert((update.child, update.staleness > 0), update.delta()?);
        }
        Ok(model + self.rate.min(self.bound) * average(self.last.values())?)
    }

    fn check(&self) -> Result<(), OptionError> {
        OptionError::check(self.rate > 0.0, "rate", self.rate, "above 0")
    }
}

#[test]
fn a_large_tree_that_loses_a_local_server_resumes_to_the_same_digest() {
    let line = "{topology: {name: tree, fanout: [5, 20]}, learner: {name: quadratic, dimensions: 4}, training: {rounds: 60, local: {steps: 2}}, \
        tiers: {global: {policy: damped}, local: {policy: {name: unusual, rate: 0.5, size: 3, concurrency: 8}}}, \
        devices: {workers: {name: fixed, step_time: 'lognormal(10ms, 1)'}}, \
        faults: {detection: 5ms, events: [{at: 40ms, crash: local2}, {at: 90ms, restart: local2}]}}";
    let mut registry = hcddl::Registry::default();
    register(&mut registry);
    let written = hcddl::scenario::load::parse("tree.yml", line, &[]).unwrap();
    let plan = hcddl::scenario::resolve(&written, &registry).unwrap();
    let learner = written.learner(&plan, &registry).unwrap();
    let run = Case { line: line.to_owned(), plan, registry, learner }.repeats(30);
    assert!(run.summary.commits == 60 && run.summary.virtual_time_s > 0.1);
}

#[derive(Default, Deserialize)]
struct NeverSaved;

impl Serialize for NeverSaved {
    fn serialize<S: serde::Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
        panic!("the state was encoded")
    }
}

impl Rule for NeverSaved {
    fn next(&mut self, _: &Weights, updates: &[RuleUpdate], _: &Context) -> Result<Weights> {
        updates[0].model()
    }
}

#[test]
fn state_is_encoded_only_for_a_checkpoint() {
    let sim = flat().policy::<Rounds<NeverSaved>>();
    sim.run().unwrap();
    assert_fails(sim.crash("global", "100ms").restart("global", "120ms"), "the state was encoded");
}
