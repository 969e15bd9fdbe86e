//! How often the answer is right.

use super::{answer, folder, numbers, run};
use hcddl::Registry;
use hcddl::app::{self, Context, StudyOptions};
use hcddl::domain::{Choice, OptionError, Row, Stream, Tables, math, options};
use hcddl::learn::data::{DataContext, DataSet, ImageOptions};
use hcddl_domain::sweep;

const POLICIES: [&str; 8] =
    ["sync", "async", "ssp(3)", "fedavg", "fedasync", "fedbuff(2)", "fedbuff(4)", "{name: sync, backup: 1}"];

#[test]
#[ignore = "gate: takes many seconds"]
fn the_default_names_the_winner_of_evaluating_every_commit() {
    let mut clear = 0;
    let mut undecided = 0;
    for case in 0..sweep::size(3, 60) {
        let mut stream = Stream::new(case, "pair", 0, 0);
        let mut policies = POLICIES;
        stream.shuffle(&mut policies);
        let farms = folder(&format!(
            "scenario: {{topology: flat({}), model: softmax, training: {{max_time: 5min, target_accuracy: 0.85, local: {{steps: {}}}}}, \
             network: {{lan: {{latency: {}ms}}}}, devices: {{workers: fixed(10ms), heterogeneity: 'uniform(1, {})'}}}}\n\
             axes: {{tiers.global.policy: {{a: {}, b: {}}}}}\nseeds: {{data: 5, init: 1, interleaving: 1}}",
            4 + stream.below(5),
            1 + stream.below(3),
            1 << stream.below(7),
            2 + stream.below(4),
            policies[0],
            policies[1]
        ));
        run(&farms, "default", &[], &[]);
        run(&farms, "exact", &["--set=evaluation.every=1"], &[]);
        let times = numbers(&farms, "exact/runs.csv", "time_to_target_s");
        let log_ratio = (0..5).map(|seed| math::ln(times[seed] / times[5 + seed])).sum::<f64>() / 5.0;
        if log_ratio.abs() >= math::ln(1.25) {
            clear += 1;
            match answer(&farms, "default")["verdicts"][0]["winner"].as_str() {
                Some(winner) => assert_eq!(winner, if log_ratio < 0.0 { "a" } else { "b" }, "case {case}"),
                None => undecided += 1,
            }
        }
    }
    println!("{undecided} of {clear} clear pairs are undecided");
    assert!(clear >= sweep::size(2, 30) && 5 * undecided <= clear);
}

/// Levels share their seeds, so a twin gets other samples through a dataset of its own.
fn blobs<const SALT: u64>(
    _: &Choice,
    tables: &dyn Tables,
    context: &DataContext,
) -> Result<DataSet, OptionError> {
    let mut context = context.clone();
    context.seed =
        Stream::new(context.seed, "twin", SALT, CASE.load(std::sync::atomic::Ordering::SeqCst)).word();
    let choice = Choice::from_value(
        &serde_json::json!({"name": "blobs", "classes": 4, "features": 16, "samples": 120, "test_samples": 100, "spread": 1.0}),
    )?;
    (hcddl::learn::data::table().get("blobs")?.build)(&choice, tables, &context)
}

/// Tuning has the same seeds in every study, and must meet other samples in each.
static CASE: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn identical_methods_on_other_seeds_are_seldom_called_different() {
    let mut registry = Registry::default();
    for (name, build) in [("one", blobs::<1> as hcddl::learn::data::BuildData), ("two", blobs::<2>)] {
        registry.learn.data.add(Row {
            name,
            summary: "",
            example: name,
            positional: &[],
            options: options::<ImageOptions>,
            build,
        });
    }
    for rates in ["[sgd(0.05)]}", "[sgd(0.04), sgd(0.05), sgd(0.06)]}\ntuned: tiers.global.optimizer"] {
        let mut different = 0;
        for case in 0..200 {
            CASE.store(case, std::sync::atomic::Ordering::SeqCst);
            let seeds = ["data: 3, init: 1", "data: 5, init: 1", "data: 2, init: 2"][case as usize % 3];
            let farms = folder(&format!(
                "scenario: {{topology: flat(2), model: softmax, training: {{rounds: 200, target_accuracy: 0.8, batch_size: 8}}}}\n\
                 seeds: {{{seeds}, interleaving: 1}}\naxes: {{dataset: [one, two], tiers.global.optimizer: {rates}"
            ));
            let mut options = StudyOptions::new(farms.path("s.yml"));
            options.out = Some(farms.path("out"));
            app::study(&Context::new(&registry), &options).unwrap();
            different += u32::from(answer(&farms, "out")["verdicts"][0]["winner"].is_string());
        }
        println!("{different} of 200 differ with {rates:?}");
        // None at all would mean that the twins are one run.
        assert!((1..=16).contains(&different));
    }
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn twelve_identical_methods_seldom_have_a_winner() {
    // Each slows another of twelve workers, which the data seed makes exchangeable.
    let methods =
        Vec::from_iter((1..=12).map(|own| format!("m{own}: {{devices.slowdown: {{worker{own}: 20}}}}")))
            .join(", ");
    let (mut winners, mut first_is_beaten) = (0, 0);
    for case in 0..100 {
        let farms = folder(&format!(
            "scenario: {{topology: flat(12), model: softmax, tiers: {{global: {{policy: fedasync}}}}, training: {{rounds: 40}}, \
             evaluation: {{every: 0, objective: loss}}}}\nseeds: {{repeats: {:?}}}\naxes: {{method: {{{methods}}}}}",
            Vec::from_iter((10 * case..).take(3 + case % 3))
        ));
        run(&farms, "out", &[], &[]);
        let (losses, answer) = (numbers(&farms, "out/runs.csv", "loss"), answer(&farms, "out"));
        assert!(!losses[1..].contains(&losses[0]), "the methods are one run");
        winners += u32::from(answer["verdicts"][0]["winner"].is_string());
        first_is_beaten += u32::from(
            !answer["overview"]["tables"][0]["rows"][0][1].as_str().unwrap().starts_with(['*', '=']),
        );
    }
    println!("{winners} of 100 name a winner, and {first_is_beaten} call the first method beaten");
    assert!(winners <= 8 && first_is_beaten <= 8);
}
