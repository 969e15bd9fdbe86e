//! A deployed run leads a simulation, by its order or by its durations.

use super::Run;
use hcddl::domain::NodeId;
use hcddl::measure::outcome::{Silent, SimOptions};
use hcddl::plan::Plan;
use hcddl::replay::again::{Again, Keep, again};
use hcddl::replay::{Logs, Until};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

impl Run {
    /// Simulates the run, led by its logs.
    fn again(&self, keep: &Keep, changed: Option<&Plan>) -> Result<Again, hcddl::replay::ReplayError> {
        let logs = Logs::read(self.dir.path(), &self.plan).unwrap();
        let (options, interrupt) = (SimOptions::default(), Arc::new(AtomicBool::new(false)));
        let (registry, learner) = (&self.registry, &self.learner);
        again(&self.plan, changed, registry, learner, &logs, keep, &options, &mut Silent, &interrupt)
    }
}

/// What a real run did decides the order, and the models of the scenario the time, or the other way round.
#[test]
#[ignore = "gate: a real deployment"]
fn a_run_leads_a_simulation() {
    let text = "name: led\ntopology: flat(3)\nmodel: softmax\ntraining: {rounds: 60, batch: 8}\n\
                tiers: {global: {policy: async}}\nnetwork: {lan: {latency: 5ms, rate: 10mbit}}\n\
                devices: {workers: {name: fixed, step_time: 30ms}, servers: instant}\n";
    let run = Run::new(text);
    run.wait(run.start_all());
    let deployed = run.gather().summary;
    let order = Keep { order: true, ..Keep::default() };

    // The order of the run, so its weights; the times of the scenario, which are longer.
    let kept = run.again(&order, None).unwrap();
    assert_eq!(kept.result.summary.weight_digest, deployed.weight_digest, "{}", run.logs());
    assert_eq!((kept.kept.commits, kept.result.summary.commits), (60, 60));
    let seconds = kept.result.summary.virtual_time_s;
    assert!(seconds > 60.0 * 0.030 / 3.0, "three workers, 30 ms a step: {seconds} s");

    // Its durations; the order follows.
    let emergent = run.again(&Keep { durations: true, ..Keep::default() }, None).unwrap();
    assert_eq!(emergent.result.summary.commits, 60);
    let (led, real) = (emergent.result.summary.virtual_time_s, deployed.virtual_time_s);
    // On a busy machine the run took longer than its durations: processes waited for a core between them.
    assert!(led > 0.0 && led < 1.5 * real, "{led} s with the durations of a run of {real} s");

    // Its order until the root's 40th input, then another policy in another network.
    let until = Until { node: NodeId(0), inputs: 40 };
    let here = Keep { until: Some(until), ..order };
    let other = text.replace("async", "sync").replace("5ms", "50ms");
    let written = hcddl::scenario::parse("scenario.yml", &other, &[]).unwrap();
    let other = hcddl::scenario::resolve(&written, &run.registry).unwrap();
    let tried = run.again(&here, Some(&other)).unwrap();
    assert_eq!((tried.kept.inputs > 40, tried.result.summary.commits), (true, 60), "{:?}", tried.kept);
    assert!(tried.kept.commits > 5 && tried.kept.commits < 60, "{:?}", tried.kept);
    assert!(tried.result.summary.virtual_time_s > seconds, "rounds over slow links take longer");
    // The same again, to the bit; and without a change it goes on as the scenario says.
    let twice = run.again(&here, Some(&other)).unwrap();
    assert_eq!(twice.result.summary.trace_digest, tried.result.summary.trace_digest);
    assert_eq!(run.again(&here, None).unwrap().result.summary.commits, 60);

    // With its durations, whatever is new in the other plan acts on top of them; nothing is ignored.
    let timed = Keep { durations: true, ..here };
    let took = |text: &str| {
        let written = hcddl::scenario::parse("scenario.yml", text, &[]).unwrap();
        let plan = hcddl::scenario::resolve(&written, &run.registry).unwrap();
        run.again(&timed, Some(&plan)).unwrap().result.summary.virtual_time_s
    };
    let as_it_was = took(text);
    for (what, other) in [
        ("injected latency", text.to_owned() + "injections: [{where: all, add: 100ms}]\n"),
        ("an injected latency instead", text.to_owned() + "injections: [{where: all, replace: 150ms}]\n"),
        ("slow nodes", text.to_owned() + "injections: [{where: all, slow_down: 50}]\n"),
        ("delayed messages", text.to_owned() + "faults: {messages: [{delay: 100ms}]}\n"),
        ("another link", text.replace("5ms", "150ms")),
        ("lost messages", text.to_owned() + "faults: {messages: [{loss: 0.4}]}\n"),
    ] {
        let seconds = took(&other);
        assert!(seconds > 1.2 * as_it_was, "{what}: {seconds} s, without it {as_it_was} s");
    }

    let more = hcddl::scenario::parse("scenario.yml", &text.replace("flat(3)", "flat(4)"), &[]).unwrap();
    let more = hcddl::scenario::resolve(&more, &run.registry).unwrap();
    let refused = run.again(&here, Some(&more)).unwrap_err().to_string();
    assert!(refused.contains("nodes and their placement"), "{refused}");
}
