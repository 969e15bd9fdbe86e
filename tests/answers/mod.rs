//! A study answers its question on defaults.

mod devices;
mod intervals;
mod statistics;

use crate::prediction::folder;
use crate::sites::Farms;
use hcddl::files::columns;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;

const STUDY: &str = "
scenario:
  topology: flat(4)
  model: softmax
  dataset: {name: digits, limit_test: 100}
  training: {max_time: 20s, target_accuracy: 0.8, local: {steps: 5}}
  devices: {workers: fixed(10ms), slowdown: {worker4: 5}}
seeds: {data: 4, init: 1, interleaving: 1}
";
const POLICIES: &str = "tiers.global.policy: [fedavg, fedbuff(2)]";

fn study(axes: &str, more: &str) -> Farms {
    folder(&format!("{STUDY}axes: {{{axes}}}\n{more}"))
}

fn run(farms: &Farms, out: &str, more: &[&str], expected: &[&str]) -> String {
    farms.run(&[&["study", "s.yml", "--out", out], more].concat(), true, expected)
}

fn column(farms: &Farms, file: &str, name: &str) -> Vec<String> {
    columns::read(&fs::read_to_string(farms.path(file)).unwrap(), [name])
        .map(|[cell]| cell.to_string())
        .collect()
}

fn numbers(farms: &Farms, file: &str, name: &str) -> Vec<f64> {
    column(farms, file, name).iter().map(|cell| cell.parse().unwrap_or(f64::INFINITY)).collect()
}

fn answer(farms: &Farms, dir: &str) -> Value {
    hcddl::report::study::Answer::of(&hcddl::report::read::Study::read(&farms.path(dir)).unwrap()).json()
}

#[test]
fn terminal_and_report_say_where_the_winner_changes() {
    let methods = "method: {a_1 & <b>: {tiers.global.policy: fedbuff(2)}, long|50%: {tiers.global.policy: fedavg, training.local.steps: 50}}";
    let farms = study(&format!("{methods}, network.lan.latency: [1s, 1ms]"), "");
    let said = run(
        &farms,
        "out",
        &["--set=training.max_time=2min"],
        &["The winner changes from a_1 & <b> to long|50% between latency 1ms and 1s."],
    );
    let times = numbers(&farms, "out/runs.csv", "time_to_target_s");
    let factor = (0..4).map(|seed| times[seed] / times[8 + seed]).product::<f64>().sqrt().sqrt();
    assert!(said.contains(&format!("With latency = 1s: long|50% wins. It is {factor:.2} [")), "{said}");
    farms.run(&["report", "out"], true, &[]);
    let [page, latex, markdown] = ["report.html", "answer.tex", "answer.md"]
        .map(|name| fs::read_to_string(farms.path(&format!("out/report/{name}"))).unwrap());
    let open = page.split("<summary><h2>").next().unwrap();
    assert!(open.contains("from a_1 &amp; &lt;b&gt; to") && open.contains("time to target against latency"));
    assert_eq!(open.matches("<figure>").count(), 2);
    assert!(page.contains("at method=long|50%: The policy is fedavg"), "the card describes the levels");
    assert!(latex.contains(r"a\_1 \& $<$b$>$") && latex.contains(r"long$|$50\%"), "{latex}");
    assert!(markdown.contains(r"| a\_1 &amp; &lt;b> |") && markdown.contains(r"long\|50%"), "{markdown}");
}

#[test]
fn an_unfair_comparison_says_so() {
    let farms = study(POLICIES, "");
    run(&farms, "fine", &[], &["fedbuff(2) wins"]);
    run(
        &farms,
        "coarse",
        &["--set=evaluation.every=30"],
        &["Undecided. The evaluations are too coarse", "only upper bounds"],
    );
    run(&farms, "rounds", &["--set=training.rounds=5"], &["No method reaches the target", "unequal work"]);
    run(&farms, "one", &["--set=seeds.data=1"], &["One seed cannot tell"]);
}

#[test]
fn a_tuned_axis_is_chosen_on_other_seeds() {
    let farms =
        study(&format!("{POLICIES}, training.optimizer: [sgd(0.5), sgd(0.1)]"), "tuned: training.optimizer");
    let said = run(&farms, "out", &[], &["is sgd(0.5), at the edge of its range", "add a larger level"]);
    assert_eq!(column(&farms, "out/runs.csv", "tuned.training.optimizer"), ["sgd(0.5)"; 8]);
    assert!(numbers(&farms, "out/tuning/runs.csv", "data_seed").iter().all(|seed| *seed > 4.0));
    let by_hand = study(POLICIES, "");
    run(&by_hand, "out", &["--set=training.optimizer=sgd(0.5)"], &[]);
    assert_eq!(
        column(&farms, "out/runs.csv", "weight_digest"),
        column(&by_hand, "out/runs.csv", "weight_digest")
    );
    run(&farms, "out", &[], &["16 of 16 runs are done", "8 of 8 runs are done"]);
    farms.run(
        &["study", "merge", "out", "--out", "merged"],
        true,
        &[said.lines().nth(3).unwrap(), "at the edge"],
    );
    study(POLICIES, "tuned: [lr]").run(&["study", "s.yml"], false, &["s.yml:10", "no axis `lr`"]);
}

#[test]
fn hardware_has_its_own_seed_and_share_of_the_variance() {
    let farms = folder(
        "scenario: {topology: flat(3), model: softmax, timing_only: true, devices: {workers: fixed(1s), heterogeneity: lognormal(1)}, \
        training: {rounds: 3}, network: {lan: {latency: 'uniform(0ms, 1ms)'}}}\nseeds: {data: 2, init: 1, interleaving: 3}",
    );
    let share = |out: &str, more: &[&str], seed: &str| {
        run(&farms, out, more, &[]);
        farms.run(&["report", out], true, &[]);
        let file = format!("{out}/report/data/variance.csv");
        numbers(&farms, &file, "total")
            [column(&farms, &file, "seed").iter().position(|name| name == seed).expect(seed)]
    };
    assert!(share("mixed", &[], "interleaving and hardware") > 0.99);
    assert!(share("apart", &["--set=seeds.hardware=3"], "hardware") > 0.99);
    assert!(share("apart", &["--set=seeds.hardware=3"], "interleaving") < 0.01);
    let [mixed, apart] = ["mixed", "apart"]
        .map(|out| BTreeSet::from_iter(column(&farms, &format!("{out}/runs.csv"), "trace_digest")));
    assert!(mixed.is_subset(&apart), "the default is the interleaving seed");
}

#[test]
fn timing_only_runs_that_end_by_the_clock_are_compared_by_their_work() {
    // Three workers take 100 steps a second and one takes 20. In rounds, all take 20.
    let expected = ["By the time per gradient step", "fedbuff(2) wins. It is 4.0"];
    run(&study(POLICIES, ""), "out", &["--timing-only", "--set=devices.servers=instant"], &expected);
}
