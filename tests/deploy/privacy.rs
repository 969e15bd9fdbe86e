//! Deployed noise is secret and fresh, and no restart forgets what was spent.

use super::{Logs, Registry, Run, end_of, eventually, replay};
use crate::privacy::spy;
use hcddl::stats::privacy::epsilon;
use hcddl_domain::sweep;
use std::fs;
use std::process::{Child, Command};

/// The run's directory and the node, when this test program is to act as that node.
const SPY: [&str; 2] = ["HCDDL_TEST_SPY_RUN", "HCDDL_TEST_SPY_NODE"];

fn finished(text: &str) -> Run {
    let run = Run::new(text);
    run.wait(run.start_all());
    run
}

fn read(run: &Run, name: &str) -> String {
    fs::read_to_string(run.dir.path().join(name)).unwrap_or_default()
}

#[test]
#[ignore = "gate: a real deployment"]
fn two_deployments_differ_unless_their_noise_is_seeded() {
    // Noise of 0 or 1e-60 changes no f32, which leaves the sampling as the only difference.
    for (privacy, tier) in sweep::sample(
        2,
        [
            (", batch: 2000, privacy: {noise: 1}", ""),
            (", privacy: {noise: 0}", ""),
            ("", "fold: private"),
            ("", "fold: dp_ftrl"),
            ("", "policy: {name: sync, clients: 1}, fold: 'private(1, 1.0e-60)'"),
            ("", "policy: {name: sync, clients: 1}, select: poisson, fold: 'private(1, 1.0e-60)'"),
        ],
    ) {
        let text = format!(
            "topology: flat(2)\nmodel: softmax\ntraining: {{rounds: 24{privacy}}}\ntiers: {{global: {{{tier}}}}}\n"
        );
        let runs = [finished(&text), finished(&text), finished(&format!("{text}deploy: {{noise: seeded}}"))];
        let [first, second, seeded] = runs.each_ref().map(|run| run.gather().summary);
        let simulated = runs[0].simulated().summary;
        assert_ne!(first.weight_digest, second.weight_digest, "{text}");
        assert_eq!(
            (&seeded.weight_digest, &seeded.privacy),
            (&simulated.weight_digest, &simulated.privacy),
            "{text}"
        );
        assert_eq!(runs[2].replayed(), 24);
        for name in simulated.privacy.keys() {
            assert!(first.privacy[name].secret_noise && !seeded.privacy[name].secret_noise, "{text}");
            assert_eq!(first.metrics[name], simulated.metrics[name], "{text}");
        }
        let Run { dir, plan, registry, learner } = &runs[0];
        let logs = Logs::read(dir.path(), plan).unwrap();
        let error = replay(plan, registry, learner.clone(), &logs, 1, None).unwrap_err();
        assert!(error.to_string().contains("deploy.noise=seeded"), "{error}");
    }
}

fn start_spy(run: &Run, node: &str) -> Child {
    let open =
        |name: String| fs::File::options().create(true).append(true).open(run.dir.path().join(name)).unwrap();
    Command::new(std::env::current_exe().unwrap())
        .args([
            "--exact",
            "deploy::privacy::no_noise_or_mask_repeats_across_a_kill",
            "--ignored",
            "--nocapture",
        ])
        .env(SPY[0], run.dir.path())
        .env(SPY[1], node)
        .stdout(open("spy.txt".to_owned()))
        .stderr(open(format!("{node}.txt")))
        .spawn()
        .unwrap()
}

#[test]
#[ignore = "gate: a real deployment"]
fn no_noise_or_mask_repeats_across_a_kill() {
    if let [Some(dir), Some(node)] = SPY.map(std::env::var_os) {
        let registry = Registry {
            around: Some(|_, node| spy::around(node, |line| println!("\n{line}"))),
            ..Registry::default()
        };
        let arguments: [std::ffi::OsString; 4] = ["hcddl".into(), "node".into(), dir, node];
        std::process::exit(hcddl::cli::run_code(arguments, &registry).into());
    }
    for (text, victim) in sweep::sample(3, spy::scenarios()) {
        std::thread::scope(|scope| {
            scope.spawn(|| kill_and_resume(&text, victim, "seeded"));
            kill_and_resume(&text, victim, "secret");
        });
    }
}

fn kill_and_resume(text: &str, victim: &str, noise: &str) {
    let run =
        Run::new(&format!("{text}deploy: {{paced: true, threads: 1, checkpoint_every: 10, noise: {noise}}}"));
    let mut children: Vec<Child> = run.plan.nodes.iter().map(|node| start_spy(&run, &node.name)).collect();
    // Past a checkpoint, so that versions are repeated.
    let log = run.dir.path().join("nodes").join(&run.plan.nodes[0].name).join("order.log");
    let is_past =
        |entry: &super::Entry| matches!(entry.what, super::What::Commit { version, .. } if version.0 >= 13);
    assert!(
        eventually(|| hcddl::record::order::read(&log).is_ok_and(|log| log.1.iter().any(is_past))),
        "{}",
        run.logs()
    );
    let child = &mut children[run.plan.nodes.iter().position(|node| node.name == victim).unwrap()];
    child.kill().unwrap();
    child.wait().unwrap();
    *child = start_spy(&run, victim);
    run.wait(children);

    let used = spy::assert_fresh(text, read(&run, "spy.txt").lines()) as u64;
    let summary = run.gather().summary;
    assert_eq!(summary.commits, 40, "{}", run.logs());
    if text.contains("fold") {
        let file: serde_json::Value = read(&run, &format!("nodes/{victim}/ledger.json")).parse().unwrap();
        let periods = file["ledger"]["aggregator"]["periods"].as_array().unwrap();
        let releases: u64 = periods.iter().map(|period| period["releases"].as_u64().unwrap()).sum();
        assert!(periods.len() == 2 && releases >= used, "{used}: {file}");
    }
    if noise == "seeded" {
        assert!(run.replayed() >= 40);
    }
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_killed_node_is_counted_and_does_not_restart_without_its_ledger() {
    let run = Run::new(
        "topology: flat(1)\nmodel: softmax\ntraining: {rounds: 100000, batch: 8, privacy: {noise: 1}}\n\
         tiers: {global: {fold: private}}\ndevices: {default: fixed(10ms)}\ndeploy: {paced: true}\n",
    );
    let children = run.start_all();
    run.reach("global", 5);
    for mut child in children {
        child.kill().unwrap();
        child.wait().unwrap();
    }
    let gather = || super::gather::gather(run.dir.path(), &run.plan, None).unwrap();
    let metrics = gather().summary.metrics;
    assert!(metrics["epsilon"] >= epsilon(8.0 / 1437.0, 1.0, 5, 1e-5));
    assert!(metrics["epsilon_clients"] >= epsilon(1.0, 1.0, 5, 1e-5));
    let progress: serde_json::Value = read(&run, "nodes/worker1/progress.json").parse().unwrap();
    assert!(progress["loss"].is_null(), "the loss has no noise: {progress}");

    for node in ["global", "worker1"] {
        let path = run.dir.path().join("nodes").join(node).join("ledger.json");
        for content in [Some(""), Some("{}"), Some("{\"format\": 2}"), None] {
            content.map_or_else(|| fs::remove_file(&path), |content| fs::write(&path, content)).unwrap();
            fs::remove_file(run.dir.path().join(format!("{node}.txt"))).unwrap();
            assert!(!end_of(&mut run.start(node)).unwrap().success());
            assert!(read(&run, &format!("{node}.txt")).contains("ledger.json"), "{}", run.logs());
            assert!(
                gather()
                    .warnings
                    .iter()
                    .any(|warning| warning.contains("may have done") && warning.contains(node))
            );
        }
    }
}
