//! All that a private site sends is covered or declared. `settings/audit/sensitivity.rs` checks the bounds.

use super::{Farms, PRIVATE, SCHEMA, write};
use hcddl::stats::privacy::{Accountant, gaussian_epsilon};
use hcddl::study::dir::{StudyDir, StudyJson};
use serde_json::Value;
use std::fs;

const EXACT: &str = "--set=evaluation.noise_multiplier=0";

fn metric(summary: &Value, name: &str) -> f64 {
    summary["metrics"][name].as_f64().unwrap_or_else(|| panic!("no {name}: {summary}"))
}

impl Farms {
    fn private(&self, command: &str, out: &str, more: &[&str]) -> Value {
        let local = if command == "deploy" { &["--local"][..] } else { &[] };
        self.train(command, out, &[&[PRIVATE, SCHEMA], local, more].concat())
    }
}

#[test]
fn scores_are_noisy_and_charged_unless_declared_public() {
    let farms = Farms::new();
    let exact = farms.private("sim", "exact", &[EXACT]);
    let noisy = farms.private("sim", "noisy", &["--set=evaluation={every: 2, noise_multiplier: 3}"]);
    assert_eq!(exact["weight_digest"], noisy["weight_digest"]);
    assert_ne!(exact["loss"], noisy["loss"]);
    assert_eq!(metric(&noisy, "epsilon"), Accountant::Rdp.composed(0.25, 1.0, 16, 2.0 / 9.0, 1e-5));
    assert_eq!([&exact, &noisy].map(|run| run["privacy"].to_string().contains("scores")), [true, false]);
    farms.run(&["sim", "exact/plan.yml", "--out", "again"], true, &["public: test and validation scores"]);
    let said = farms.run(
        &["sim", "noisy/plan.yml", "--set=training.target_accuracy=0.9"],
        true,
        &["by three of its standard deviations"],
    );
    assert!(said.lines().any(|line| line.contains("west") && line.contains('±')), "{said}");

    let clients = ["check", "s.yml", SCHEMA, "--set=tiers.global.aggregator=dp_fedavg"];
    farms.run(&clients, false, &["evaluation.noise_multiplier", "cannot hide"]);
    farms.run(&[&clients[..], &[EXACT]].concat(), true, &[]);
}

#[test]
fn full_batches_and_evaluations_are_one_gaussian_mechanism() {
    let exact = gaussian_epsilon(1.0, 5.0 / 16.0 + 0.25, 1e-5);
    assert!((Accountant::Pld.composed(1.0, 4.0, 5, 0.25, 1e-5) / exact - 1.0).abs() < 1e-3);
    assert!(
        (Accountant::Rdp.composed(1.0, 4.0, 5, 0.25, 1e-5) - Accountant::Rdp.epsilon(1.0, 4.0, 9, 1e-5))
            .abs()
            < 1e-9
    );
}

#[test]
#[ignore = "gate: takes many seconds"]
fn the_noise_on_a_score_has_the_stated_size_and_no_bias() {
    let farms = Farms::new();
    let still = "--set=training={rounds: 400, local: {steps: 1}, optimizer: {learning_rate: 1.0e-12}, privacy: {noise: 1}}";
    let exact = metric(&farms.private("sim", "exact", &[still, EXACT]), "loss");
    let noisy = farms.private("sim", "noisy", &[still, "--set=evaluation={every: 1, noise_multiplier: 0.5}"]);
    // Two sites with three statistics each, 20 test rows, and a loss between 0 and ln 3 + 3.
    let stated = metric(&noisy, "loss_noise_std");
    assert!((stated - 0.5 * 6f64.sqrt() * 2.0493 / 20.0).abs() < 1e-4, "{stated}");
    let table = fs::read_to_string(farms.path("noisy/metrics.csv")).unwrap();
    let errors: Vec<f64> = hcddl_files::columns::read(&table, ["loss"])
        .map(|[loss]| (loss.parse::<f64>().unwrap() - exact) / stated)
        .collect();
    let (mean, variance) =
        (errors.iter().sum::<f64>() / 400.0, errors.iter().map(|error| error * error).sum::<f64>() / 400.0);
    assert!(mean.abs() < 0.2 && (0.75..1.25).contains(&variance), "{mean} {variance}");
}

#[test]
fn with_little_noise_every_metric_is_near_the_exact_one() {
    let regression = "--set=dataset={name: table, schema: {targets: [{name: tail, mean: 25, std: 15}], features: [{name: mass, mean: 15, std: 10}]}}";
    for (data, names) in [(SCHEMA, "accuracy, f1, balanced_accuracy, auroc"), (regression, "loss, mae, r2")] {
        let farms = Farms::new();
        let [exact, noisy] = ["0", "0.00001"].map(|noise| {
            farms.private(
                "sim",
                noise,
                &[data, &format!("--set=evaluation={{metrics: [{names}], noise_multiplier: {noise}}}")],
            )
        });
        for name in names.split(", ") {
            let (gap, most) =
                (metric(&exact, name) - metric(&noisy, name), if name == "auroc" { 0.1 } else { 0.001 });
            assert!(gap.abs() < most, "{name}: {gap}");
        }
    }
}

#[test]
#[ignore = "gate: a real deployment"]
fn deployed_sites_spend_what_their_simulation_does() {
    let peers = ["--set=topology=complete(2)", "--set=tiers={}"];
    for more in [&[][..], &["--set=deploy.data=push"], &peers] {
        let farms = Farms::new();
        let sets = [
            "--set=dataset.validation=0.3",
            "--set=dataset.group=tail",
            "--set=evaluation={every: 2, at_start: true, noise_multiplier: 0.5}",
        ];
        let sets = [&sets, more].concat();
        let (simulated, secret) =
            (farms.private("sim", "sim", &sets), farms.private("deploy", "secret", &sets));
        let seeded = farms.private("deploy", "seeded", &[&sets[..], &["--set=deploy.noise=seeded"]].concat());
        assert_eq!(metric(&seeded, "epsilon"), metric(&simulated, "epsilon"), "{more:?}");
        for name in ["loss", "val_loss"] {
            // Deployed peers score their own models, which on a complete graph are close to the mean.
            if more == peers {
                assert!(seeded["metrics"][name].is_null(), "{seeded}");
                assert!((metric(&seeded, &format!("own_{name}")) - metric(&simulated, name)).abs() < 0.2);
            } else {
                assert_eq!(metric(&seeded, name), metric(&simulated, name), "{name} {more:?}");
            }
        }
        assert_eq!(metric(&secret, "epsilon"), metric(&simulated, "epsilon"), "{more:?}");
        assert_eq!(secret["privacy"]["epsilon"]["unit"], "group by tail");
        let first = |run: &str| {
            let table = fs::read_to_string(farms.path(run).join("metrics.csv")).unwrap();
            hcddl_files::columns::read(&table, ["loss"]).next().unwrap()[0].to_string()
        };
        assert_ne!(first("secret"), first("seeded"), "the untrained model is the same, and its noise is not");
    }
}

#[test]
fn a_budget_covers_the_last_evaluation() {
    for command in ["sim", "deploy"] {
        let sets = ["--set=training.rounds=99", "--set=training.privacy={noise: 6, epsilon: 1}"];
        let summary = Farms::new().private(command, "run", &sets);
        assert!((0.9..=1.0).contains(&metric(&summary, "epsilon")), "{summary}");
        assert_eq!(
            (&summary["evaluation"]["version"], &summary["evaluation"]["samples"]),
            (&summary["commits"], &20.into())
        );
    }
}

/// Two peers, of which the faster has finished one round more at the time limit.
const CUT_SHORT: [&str; 6] = [
    "--set=topology=complete(2)",
    "--set=tiers={}",
    "--set=peers={algorithm: d_psgd}",
    "--set=devices={workers: fixed(10ms), slowdown: {peer2: 3}}",
    "--set=training.max_time=80ms",
    "--set=evaluation.every=1",
];

#[test]
fn private_peers_score_the_model_that_they_save() {
    let farms = Farms::new();
    let [exact, noisy] = ["0", "0.00001"].map(|noise| {
        let set = format!("--set=evaluation.noise_multiplier={noise}");
        farms.private("sim", noise, &[&CUT_SHORT[..], &[&set]].concat())
    });
    assert_eq!(exact["weight_digest"], noisy["weight_digest"]);
    let [exact, noisy] = [exact, noisy].map(|run| metric(&run, "loss"));
    assert!((exact - noisy).abs() < 1e-4, "{exact} {noisy}");
}

#[test]
fn the_second_score_of_a_round_has_its_own_noise_and_is_charged() {
    let farms = Farms::new();
    let sets = [
        "--set=training.optimizer.learning_rate=1.0e-5",
        "--set=training.privacy.epsilon=50",
        "--set=evaluation.noise_multiplier=0.5",
        "--set=evaluation.metrics=[loss, epsilon]",
    ];
    farms.private("sim", "run", &[&CUT_SHORT[..], &sets].concat());
    let table = fs::read_to_string(farms.path("run/metrics.csv")).unwrap();
    let rows: Vec<[f64; 3]> = hcddl_files::columns::read(&table, ["version", "loss", "epsilon"])
        .map(|row| row.map(|cell| cell.parse().unwrap()))
        .collect();
    let [first, second] = rows.last_chunk().unwrap();
    assert_eq!(first[0], second[0], "{table}");
    // The models barely move, so the same noise would give the same loss.
    assert!((first[1] - second[1]).abs() > 1e-3, "{table}");
    assert!(second[2] > gaussian_epsilon(0.5, rows.len() as f64, 1e-5), "{table}");
}

#[test]
fn a_site_that_cannot_be_asked_is_charged_in_full() {
    let farms = Farms::new();
    let spent = metric(&farms.private("deploy", "run", &[]), "epsilon");
    let run = crate::common::scenario(&farms.path("run/plan.yml"), &[]);
    let assert_charged = || {
        let summary =
            hcddl::deploy::gather::gather(&farms.path("run"), &run.plan, Some(run.learner.as_ref()))
                .unwrap()
                .summary;
        assert!((spent..2.0 * spent).contains(&summary.metrics["epsilon"]), "{spent}: {:?}", summary.metrics);
        assert_eq!(summary.privacy["epsilon"].charged_in_full, ["worker2"]);
    };
    // The smaller site, first as an early fetch left it.
    fs::remove_dir_all(farms.path("run/nodes/worker2/life0")).unwrap();
    let mut ledger = farms.json("run/nodes/worker2/ledger.json");
    ledger["ledger"]["dp_sgd"]["steps"] = 1.into();
    write(&farms.path("run/nodes/worker2/ledger.json"), ledger.to_string());
    assert_charged();
    fs::remove_dir_all(farms.path("run/nodes/worker2")).unwrap();
    assert_charged();
}

#[test]
fn steps_that_tie_records_together_are_refused() {
    let farms = Farms::new();
    write(&farms.path("commas.csv"), "mass;kind\n1,5;cat\n2,5;dog\n");
    write(&farms.path("gap.csv"), "mass,pet,kind\n1,Rex,cat\n2,,dog\n");
    write(
        &farms.path("c.yml"),
        "topology: flat(2)\nmodel: softmax\ndataset: {name: table, train: farms/east/train.csv, label: kind}",
    );
    for (sets, expected) in [
        (&["dataset.schema=null"][..], "write `schema`"),
        (&["dataset.limit_train=9"], "`limit_train: 9`"),
        (&["dataset.test_rows=9"], "`test_rows: 9`"),
        (&["training.shard_limit=9"], "`shard_limit: 9`"),
        (&["partition=slices"], "this partitioner"),
        (&["partition=dirichlet"], "`balance: false`"),
        (&["dataset.train=commas.csv"], "set `decimal: ','`"),
        (&["dataset.train=gap.csv", "dataset.group=pet"], "no group in row 3"),
    ] {
        let sets = sets.iter().flat_map(|set| ["--set", set]);
        farms.run(
            &["check", "c.yml", PRIVATE, SCHEMA].into_iter().chain(sets).collect::<Vec<_>>(),
            false,
            &[expected],
        );
    }
}

#[test]
fn a_study_and_its_report_state_each_epsilon() {
    let farms = Farms::new();
    let epsilon = metric(&farms.private("sim", "run", &[]), "epsilon");
    write(
        &farms.path("study.yml"),
        "scenario: run/plan.yml\naxes: {evaluation.noise_multiplier: [10, 1]}\nseeds: {data: 1, init: 1, interleaving: 1}",
    );
    farms.run(
        &["study", "study.yml", "--out", "study"],
        true,
        &[&format!("{epsilon:.4} (delta 1e-5, record)")],
    );
    farms.run(&["report", "study", "--out", "page"], true, &[]);
    let read = |name: &str| fs::read_to_string(farms.path(name)).unwrap();
    assert_eq!(read("study/runs.csv").matches(&format!("{epsilon},1e-5,record")).count(), 1);
    assert!(read("page/report.html").matches("(delta 1e-5, record)").count() >= 4);
}

#[test]
fn other_seeds_give_other_client_noise_from_one_model() {
    let farms = Farms::new();
    farms.train("sim", "first", &[SCHEMA]);
    let only_noise = "--set=tiers.global.aggregator=dp_ftrl(1.0e-30, 1.0e30)";
    let [a, b] = ["2", "3"].map(|seed| {
        farms.train(
            "sim",
            seed,
            &[SCHEMA, EXACT, only_noise, "--set=training.init_from=first/model.safetensors", "--seed", seed],
        )
    });
    assert_ne!(a["weight_digest"], b["weight_digest"]);
}

#[test]
fn only_a_study_of_0_2_0_continues_with_a_setting_that_is_now_refused() {
    let farms = Farms::new();
    write(&farms.path("study.yml"), "scenario: s.yml\nseeds: {data: 1, init: 1, interleaving: 2}");
    let sets = [PRIVATE, SCHEMA, "--set=dataset.limit_train=30"];
    let command = [&["study", "study.yml", "--out", "study"][..], &sets].concat();
    farms.run(&command, false, &["`limit_train: 30`"]);

    // Without provenance.json, the directory counts as one of an earlier release.
    let (registry, sets) = (hcddl::Registry::default(), sets.map(|set| set["--set=".len()..].to_owned()));
    let written = hcddl::study::file::read(&farms.path("study.yml"), &sets).unwrap();
    let options = hcddl::study::design::StudyOptions { timing_only: false, runs_max: 2 };
    let study = hcddl::study::design::Study::new(written, options, &registry).unwrap();
    StudyDir::open(&farms.path("study"), StudyJson::of(&study, None), &[]).unwrap();
    farms.run(&command, true, &["may be too low"]);
}
