//! What a resumed run knows before its next commit, and runs that are resumed after Ctrl-C.

use super::Run;
use crate::common::{end_of, eventually};
use hcddl::deploy::result::NodeResult;
use hcddl::record::order::{self, What};
use rustix::process::{Pid, Signal, kill_process};
use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

const PACED: &str = "devices: {default: fixed(10ms)}\nevaluation: {every: 5}\n\
                     deploy: {noise: seeded, paced: true, threads: 1, checkpoint_every: 5}\n";

fn interrupt(child: &mut Child) -> Option<i32> {
    kill_process(Pid::from_child(child), Signal::INT).unwrap();
    end_of(child).unwrap().code()
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn a_node_that_ends_before_its_next_commit_has_the_model_and_metrics_of_its_checkpoint() {
    for (topology, training, rest) in [
        ("flat(1)", "", ""),
        ("flat(1)", ", split: 1", ""),
        ("{name: flat, workers: 1, servers: 2}", "", "tiers: {global: {whole_below: 1}}"),
        ("ring(3)", "", "peers: {algorithm: d_psgd}"),
    ] {
        let text = format!(
            "topology: {topology}\nmodel: {{name: mlp, hidden: [4]}}\ntraining: {{rounds: 100000{training}}}\n{PACED}{rest}"
        );
        let run = Run::new(&text);
        let name = run.plan.nodes[0].name.as_str();
        let own = run.dir.path().join("nodes").join(name);
        let children = run.start_all();
        assert!(eventually(|| own.join("checkpoint.bin").is_file()), "{}", run.logs());
        for mut child in children.into_iter().rev() {
            child.kill().unwrap();
            child.wait().unwrap();
        }
        let mut alone = run.start(name);
        assert!(eventually(|| own.join("life1").is_dir()), "{}", run.logs());
        interrupt(&mut alone);

        let result: NodeResult =
            serde_json::from_slice(&fs::read(own.join("life1/result.json")).unwrap()).unwrap();
        let (_, log) = order::read(&own.join("order.log")).unwrap();
        let committed = log.iter().find_map(|entry| match entry.what {
            What::Commit { version, digest } if version.0 == result.version => Some(digest),
            _ => None,
        });
        let model =
            hcddl::learn::safetensors::load(&own.join("life1/model.safetensors"), &run.learner.tensors())
                .unwrap();
        assert_eq!(Some(hcddl::domain::digest::of_values(&model)), committed, "{text}");
        let test = hcddl::learn::Split::Test;
        let parts = (0..run.learner.eval_parts(test)).map(|part| run.learner.evaluate(&model, test, part));
        let (loss, count) = parts.fold((0.0, 0), |sum, part| (sum.0 + part.loss_sum, sum.1 + part.count));
        assert_eq!(result.metrics["loss"], loss / count as f64, "{text}");
    }
}

#[test]
fn a_root_that_resumes_after_its_last_commit_makes_no_more() {
    let run =
        Run::new("topology: flat(2)\nmodel: softmax\ntraining: {rounds: 5}\ndeploy: {checkpoint_every: 5}");
    run.wait(run.start_all());
    let result = |node: &str, life: u32| run.dir.path().join(format!("nodes/{node}/life{life}/result.json"));
    run.plan.nodes.iter().for_each(|node| fs::remove_file(result(&node.name, 0)).unwrap());
    run.wait(run.start_all());
    let root: NodeResult =
        serde_json::from_slice(&fs::read(result(&run.plan.nodes[0].name, 1)).unwrap()).unwrap();
    assert_eq!((root.version, run.replayed()), (5, 5));
}

fn write_samples(folder: &Path, scale: u32) {
    let rows: Vec<String> = (0..60).map(|i| format!("{},{},{}", i * scale % 7, i % 2, i % 2)).collect();
    fs::write(folder.join("samples.csv"), format!("a,b,label\n{}\n", rows.join("\n"))).unwrap();
}

#[test]
#[ignore = "gate: a real deployment"]
fn after_ctrl_c_a_run_is_resumed_on_the_same_data_only() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let scenario = format!(
        "topology: flat(2)\nmodel: softmax\ndata_dir: .\ndata: {{name: csv, train: samples.csv, test: samples.csv, label: label}}\n\
         training: {{rounds: 300, batch: 8, privacy: {{noise: 0.5}}}}\n{PACED}"
    );
    fs::write(folder.join("s.yml"), scenario).unwrap();
    write_samples(folder, 1);
    let command = |args: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
        command.args(args).current_dir(folder).stdout(Stdio::null());
        command
    };
    let ends_with = |args: &[&str], code: i32| {
        let output = command(args).output().unwrap();
        let notes = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{args:?}: {notes}");
        notes
    };
    ends_with(&["check", "s.yml"], 0);
    let mut controller =
        command(&["deploy", "s.yml", "--local", "--out", "run"]).stderr(Stdio::null()).spawn().unwrap();
    assert!(eventually(|| {
        let mut runs = fs::read_dir(folder.join("run/local/runs")).into_iter().flatten().flatten();
        runs.any(|run| run.path().join("nodes/global/checkpoint.bin").is_file())
    }));
    assert_eq!(interrupt(&mut controller), Some(130));

    write_samples(folder, 2);
    let notes = ends_with(&["deploy", "--resume", "run"], 2);
    assert!(notes.contains("fingerprint"), "{notes}");
    write_samples(folder, 1);
    let notes = ends_with(&["deploy", "--resume", "run"], 0);
    assert!(notes.contains(": 0 commits since its last checkpoint are lost"), "{notes}");
    let read = |name: &str| fs::read_to_string(folder.join("run").join(name)).unwrap();
    let file: serde_json::Value = read("nodes/worker1/ledger.json").parse().unwrap();
    assert!(file["ledger"]["dp_sgd"]["steps"].as_u64().unwrap() >= 300, "the privacy budget began anew");
    assert!(ends_with(&["replay", "run"], 0).contains(" 300 commits have the digests"));
}

#[test]
fn a_restarted_node_refuses_other_samples() {
    let text =
        format!("topology: flat(1)\nmodel: softmax\ndata: blobs\ntraining: {{rounds: 100000}}\n{PACED}");
    let (run, other) = (Run::new(&text), Run::new(&format!("{text}seed: 2")));
    let children = run.start_all();
    run.reach("worker1", 1);
    for mut child in children {
        interrupt(&mut child);
    }
    fs::copy(other.dir.path().join("data/worker1.bin"), run.dir.path().join("data/worker1.bin")).unwrap();
    assert!(!end_of(&mut run.start("worker1")).unwrap().success());
    assert!(run.logs().contains("data has changed since the run began"), "{}", run.logs());
}
