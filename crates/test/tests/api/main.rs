//! `hcddl-test` as users call it. This program links no addition.

// The how-to shows this file.
mod barrier;

use hcddl_test::policy::{Policy, PolicyEvent, ServerView, StateError, Verdict};
use hcddl_test::{Error, Failure, Sim, check};
use std::fs;

const SMALL: &str = "{topology: flat(3), model: softmax, training: {rounds: 5}}";

#[track_caller]
fn failure<T: std::fmt::Debug>(result: Result<T, Error>) -> Failure {
    match result {
        Err(Error::Failed(failure)) => failure,
        other => panic!("{other:?}"),
    }
}

#[track_caller]
fn assert_invalid<T: std::fmt::Debug>(result: Result<T, Error>, parts: &[&str]) {
    let Err(Error::Invalid(error)) = result else { panic!("{result:?}") };
    assert!(parts.iter().all(|part| error.to_string().contains(part)), "{error}");
}

#[test]
fn the_readme_has_the_digest_of_its_scenario() {
    let run = check("../../scenarios/async_tree.yml");
    assert!(fs::read_to_string("../../README.md").unwrap().contains(&run.summary.weight_digest));
}

#[test]
fn a_run_has_its_commits_evaluations_and_weights() {
    let run = check("../../scenarios/quickstart.yml");
    assert_eq!(run.commits.iter().filter(|commit| run.nodes[commit.node.index()] == "global").count(), 40);
    assert_eq!(run.evaluations.last().unwrap().values.get("accuracy"), run.summary.accuracy.as_ref());
    assert_eq!(run.weights.len(), 65 * 64 + 65 * 10);
}

#[test]
#[should_panic(expected = "commits is 5, expected at least 6\nrepeat: sim.seed(1).run()")]
fn check_panics_when_an_expectation_fails() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, SMALL.replace("model", "expect: {commits_min: 6}, model")).unwrap();
    check(&file);
}

#[test]
fn exploring_finds_a_bug_that_one_run_misses_and_its_schedule_repeats_it() {
    let sim = barrier::sim();
    sim.run().unwrap();
    let found = failure(sim.explore(50));
    assert_eq!(found.reasons, ["not true: no update is stale"]);
    let schedule = found.schedule.as_deref().unwrap();
    assert!((1..=4).contains(&schedule.matches('{').count()), "{schedule}");
    assert_eq!(failure(sim.clone().seed(found.seed.unwrap()).replay(schedule)), found);
    let mended = sim.set("tiers.global.policy", "sync");
    assert_eq!(mended.replay(schedule).unwrap().commits, 5);
    assert_eq!(mended.explore(50).unwrap().schedules, 50);
}

#[test]
fn the_first_failing_seed_is_named_and_repeats() {
    let sim = barrier::sim().latency("lan", "uniform(1ms, 20ms)");
    let found = failure(sim.seeds(1..200));
    assert_eq!(found.seed, (1..200).find(|seed| sim.clone().seed(*seed).run().is_err()));
    assert_eq!(failure(sim.seed(found.seed.unwrap()).run()), found);
}

#[test]
fn seeds_replace_those_of_the_file_but_not_one_that_the_test_fixes() {
    let sim = Sim::yaml(SMALL.replace("model", "seed: 8, seeds: {init: 9}, model")).set("seeds.data", 7);
    let seeds: Vec<_> = sim.seeds([3, 2]).unwrap().iter().map(|run| run.summary.seeds).collect();
    assert_eq!(seeds, [[7, 3, 3], [7, 2, 2]]);
    assert_eq!(sim.run().unwrap().summary.seeds, [7, 9, 8]);
}

#[derive(Default)]
struct Panicking(barrier::Barrier);

impl Policy for Panicking {
    fn on(&mut self, event: PolicyEvent, server: &ServerView<'_>) -> Verdict {
        let verdict = self.0.on(event, server);
        assert!(matches!(verdict.fold.len(), 0 | 3), "an incomplete round");
        verdict
    }

    fn save(&self) -> String {
        String::new()
    }

    fn load(&mut self, _: &str) -> Result<(), StateError> {
        Ok(())
    }
}

#[test]
fn panics_and_stalls_are_failures() {
    let sim = barrier::sim().policy::<Panicking>();
    let found = failure(sim.explore(50));
    assert!(found.reasons[0].ends_with("an incomplete round"), "{found}");
    assert_eq!(failure(sim.replay(found.schedule.as_deref().unwrap())), found);
    assert_eq!(
        failure(sim.inject("{where: worker1, add: 1s}").run()).reasons,
        ["panicked: an incomplete round"]
    );
    let stalled = failure(barrier::sim().crash("worker3", "30ms").run());
    assert!(stalled.reasons[0].starts_with("training stopped early"), "{stalled}");
}

#[test]
fn faults_and_latency_add_to_the_scenario() {
    let slow = "{at: 0s, slow_down: {node: worker1, factor: 3}}";
    let base = Sim::yaml(SMALL).set("devices.workers", "fixed(1s)").set("faults.events", format!("[{slow}]"));
    let built = base.clone().crash("worker2", "2s").restart("worker2", "7s").message_loss(0.1);
    let built = built.latency("lan", "9ms").inject("{where: worker3, add: 1s}");
    let events = format!("[{slow}, {{at: 2s, crash: worker2}}, {{at: 7s, restart: worker2}}]");
    let written = base.clone().set("faults", format!("{{events: {events}, messages: [{{loss: 0.1}}]}}"));
    let written =
        written.set("network", "{lan: {latency: 9ms}}").set("injections", "[{where: worker3, add: 1s}]");
    let [base, built, written] = [base, built, written].map(|sim| sim.run().unwrap().summary.trace_digest);
    assert!(built == written && built != base);
}

#[test]
fn mistakes_and_tests_of_nothing_are_refused() {
    let sim = || Sim::yaml(SMALL);
    assert_invalid(sim().set("training.round", 3).run(), &["the test's change training.round=3", "rounds"]);
    assert_invalid(sim().crash("worker9", "1s").run(), &["worker9"]);
    assert_invalid(sim().seeds([]), &["nothing would be tested"]);
    assert_invalid(sim().max_delay("3").explore(5), &["max_delay", "x3"]);
    assert_invalid(
        sim().replay("decisions: [{job: 1, node: nobody, duration: 1s}]"),
        &["the schedule", "nobody"],
    );
    let constant = sim().set("devices.default", "fixed(1ms)").latency("lan", "1ms");
    assert_invalid(constant.explore(0), &["no other order was tested"]);
    assert!(constant.explore(5).unwrap().virtual_time_s_max > constant.run().unwrap().summary.virtual_time_s);
    constant.max_delay("x3").explore(5).unwrap();
}

#[test]
#[cfg(not(any(feature = "formats", feature = "pretrained")))]
fn a_component_of_the_full_product_is_refused_with_the_way_to_add_it() {
    let folder = tempfile::tempdir().unwrap();
    let sim = Sim::yaml(SMALL).set("data_dir", folder.path().display());
    for (file, start, dataset) in [
        ("t.parquet", "PAR1\x15", "{name: table, train: t.parquet, label: y}"),
        ("t.xlsx", "PK\x03\x04", "{name: table, train: t.xlsx, label: y}"),
        ("t.npz", "", "npz(t.npz)"),
        (
            "photos/cat/1.png photos/cat/2.png photos/dog/1.png photos/dog/2.png",
            "",
            "{name: folders, directory: photos}",
        ),
        ("cifar-10-batches-py/data_batch_1", "", "cifar10"),
    ] {
        for path in file.split(' ').map(|file| folder.path().join(file)) {
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, start).unwrap();
        }
        assert_invalid(sim.clone().set("dataset", dataset).run(), &[r#"features = ["formats"]"#]);
    }
    let model = "{name: pretrained, from: base, lora: {rank: 2}}";
    assert_invalid(sim.set("model", model).run(), &["model", r#"features = ["pretrained"]"#]);
}

#[test]
#[ignore = "gate: takes many seconds"]
fn no_built_in_policy_is_accused() {
    let policies = hcddl_protocol::policy::trials().concat();
    let accusations: Vec<String> = (policies.iter().step_by(hcddl_domain::sweep::size(12, 1)))
        .filter_map(|policy| {
            let laws = hcddl_test::Laws::named(policy).schedules(hcddl_domain::sweep::size(9, 200));
            Some(format!("{policy}: {}", laws.check().err()?))
        })
        .collect();
    assert!(accusations.is_empty(), "{}", accusations.join("\n"));
}

#[test]
fn a_failure_in_the_queue_of_a_busy_server_breaks_no_slack() {
    // All messages of a round arrive at one instant, and wait while the server aggregates the first.
    let sim = Sim::yaml(
        "{topology: flat(4), tiers: {global: {policy: ssp(0)}}, learner: quadratic, training: {rounds: 60}, faults: {dropout: 0.2},
          devices: {default: fixed(20ms)}, network: {contention: none, lan: {profile: ideal}}}",
    );
    assert_eq!(sim.replay("decisions: []").unwrap().commits, 60);
}
