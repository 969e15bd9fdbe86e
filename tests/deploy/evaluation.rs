//! Evaluation at the sites gives a deployment the results of its simulation.

use super::Run;
use crate::common::eventually;
use hcddl::measure::outcome::Summary;
use hcddl::node::Reason;
use std::fs;

/// Four sites of unequal size. The last has too few test rows for histograms.
fn sites(rest: &str) -> (Run, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    for (site, test_rows) in [("east", 30), ("north", 12), ("south", 20), ("west", 3)] {
        fs::create_dir(dir.path().join(site)).unwrap();
        for (file, rows) in [("train.csv", 100..140 + test_rows), ("test.csv", test_rows..2 * test_rows)] {
            let row = |i: u32| {
                let (a, b) = (i * 7 % 19, i * 5 % 13);
                format!("{a}.5,{b}.5,{}\n", if a + i % 5 > b + 5 { "ill" } else { "well" })
            };
            let rows: String = rows.map(row).collect();
            fs::write(dir.path().join(site).join(file), format!("a,b,y\n{rows}")).unwrap();
        }
    }
    let data = "{name: table, train: train.csv, test: test.csv, label: y}";
    let data = if rest.contains("keep: best") { &data.replace('}', ", validation: 0.3}") } else { data };
    (Run::new(&format!("sites: {:?}\ndata: {data}\nmodel: softmax\n{rest}", dir.path())), dir)
}

fn assert_as_simulated(run: &Run) -> Summary {
    let (deployed, simulated) = (run.gather().summary, run.simulated().summary);
    let mut expected = simulated.evaluation.unwrap();
    expected.pooled.clear();
    for site in &mut expected.sites {
        site.pooled.clear();
        site.alone_overall.clear();
        assert_eq!(site.alone.contains_key("accuracy"), run.plan.evaluation.baselines);
        assert_eq!(site.confusion_matrix.is_empty(), site.name == "west");
    }
    assert_eq!(expected.samples, Some(65));
    assert_eq!(deployed.evaluation, Some(expected), "{}", run.logs());
    assert_eq!(deployed.weight_digest, simulated.weight_digest);
    let csv = fs::read_to_string(run.dir.path().join("metrics.csv")).unwrap();
    for name in ["accuracy", "loss", "auroc", "f1", "site_auroc[north]"] {
        let column = csv.lines().next().unwrap().split(',').position(|column| column == name).unwrap();
        let last: f64 = csv.lines().last().unwrap().split(',').nth(column).unwrap().parse().unwrap();
        assert_eq!([deployed.metrics[name], last], [simulated.metrics[name]; 2], "{name}");
    }
    deployed
}

#[test]
#[ignore = "gate: a real deployment"]
fn trees_and_secure_aggregation_give_the_simulated_results() {
    for rest in [
        "topology: {name: tree, fanout: [2, 2]}",
        "topology: flat(4)\ntiers: {global: {policy: fedavg, secure: {}}}",
        "topology: {name: flat, workers: 4, servers: 2}\ntiers: {global: {whole_below: 1}}",
    ] {
        let (run, _data) =
            sites(&format!("{rest}\ntraining: {{rounds: 5}}\nevaluation: {{every: 2, baselines: true}}"));
        run.wait(run.start_all());
        assert_as_simulated(&run);
        assert!(rest.contains("secure") || run.replayed() >= 5);
    }
}

#[test]
fn peers_give_the_simulated_scores_of_their_own_models() {
    let (run, _data) = sites(
        "topology: ring(4)\npeers: {algorithm: d_psgd}\ntraining: {rounds: 5}\nevaluation: {every: 2, baselines: true}",
    );
    run.wait(run.start_all());
    let (deployed, simulated) = (run.gather().summary, run.simulated().summary);
    assert_eq!(deployed.weight_digest, simulated.weight_digest);
    for name in ["accuracy", "loss", "auroc", "f1", "site_auroc[north]"] {
        assert_eq!(deployed.metrics[name], simulated.metrics[&format!("own_{name}")], "{name}");
    }
    let alone = |summary: Summary| {
        Vec::from_iter(summary.evaluation.unwrap().sites.into_iter().map(|site| site.alone))
    };
    assert_eq!(alone(deployed), alone(simulated));
    assert!(run.replayed() >= 5);
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_target_stops_the_run_at_the_simulated_version() {
    let (run, _data) =
        sites("topology: flat(4)\ntraining: {rounds: 500, target_accuracy: 0.8}\nevaluation: {every: 2}");
    run.wait(run.start_all());
    let summary = assert_as_simulated(&run);
    let commits = summary.commits + summary.metrics["commits_after_target"] as u64;
    assert_eq!((summary.reason, run.replayed()), (Reason::Target, commits));
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_resumed_root_evaluates_and_names_the_site_that_is_gone() {
    let (run, _data) = sites(
        "topology: flat(4)\ntraining: {rounds: 60}\ndevices: {default: fixed(20ms)}\n\
         deploy: {paced: true, checkpoint_every: 5, start_timeout: 5s}",
    );
    let mut children = run.start_all();
    assert!(eventually(|| run.dir.path().join("nodes/global/checkpoint.bin").is_file()), "{}", run.logs());
    for mut child in [children.pop().unwrap(), children.remove(0)] {
        child.kill().unwrap();
        child.wait().unwrap();
    }
    children.push(run.start("global"));
    run.wait(children);
    let summary = hcddl::deploy::gather::gather(run.dir.path(), &run.plan, None).unwrap().summary;
    assert!(hcddl::report::terminal::table(&summary).contains("did not answer: west"), "{summary:?}");
    let evaluation = summary.evaluation.unwrap();
    assert_eq!((evaluation.version.0, evaluation.samples), (60, Some(62)));
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_run_that_resumes_after_its_last_commit_only_evaluates() {
    let (run, _data) = sites("topology: flat(4)\ntraining: {rounds: 5}\ndeploy: {checkpoint_every: 5}");
    run.wait(run.start_all());
    for node in &run.plan.nodes {
        fs::remove_file(run.dir.path().join(format!("nodes/{}/life0/result.json", node.name))).unwrap();
    }
    run.wait(run.start_all());
    assert_eq!((assert_as_simulated(&run).commits, run.replayed()), (5, 5));
}

#[test]
#[ignore = "gate: a real deployment"]
fn scores_of_different_sites_do_not_compete_for_the_best_model() {
    // The loss falls all the time, but by less than it rises without the lost site.
    let (run, _data) = sites(
        "topology: flat(4)\ntraining: {rounds: 60}\ntiers: {global: {optimizer: sgd(0.00001)}}\ndevices: {default: fixed(20ms)}\n\
         evaluation: {every: 2, keep: best, min_site_share: 0.7}\ndeploy: {paced: true, detection: 2s}",
    );
    let mut children = run.start_all();
    run.reach("global", 6);
    let mut lost = children.remove(1);
    lost.kill().unwrap();
    lost.wait().unwrap();
    run.wait(children);
    let summary = hcddl::deploy::gather::gather(run.dir.path(), &run.plan, None).unwrap().summary;
    let table = fs::read_to_string(run.dir.path().join("metrics.csv")).unwrap();
    let losses = Vec::from_iter(
        hcddl::files::columns::read(&table, ["val_loss"]).filter_map(|[loss]| loss.parse::<f64>().ok()),
    );
    let best = summary.best.unwrap();
    assert!(best.version.0 > 50 && best.val_loss > losses[1], "{best:?}: {losses:?}");
}
