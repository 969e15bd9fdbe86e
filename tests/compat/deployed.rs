//! Deployed runs, pushed data and tokens of earlier releases.

use super::{RELEASES, Restored, json, names, stored};
use crate::common::{end_of, scenario};
use hcddl::deploy::join::Token;
use hcddl::learn::portion::Portion;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

fn edit(path: &Path, change: impl FnOnce(&mut Value)) {
    let mut value = json(path);
    change(&mut value);
    fs::write(path, value.to_string()).unwrap();
}

/// The run's directory on its only host.
pub fn on_host(dir: &Path) -> PathBuf {
    dir.join("local/runs").join(json(dir.join("deploy.json"))["run"].as_str().unwrap())
}

/// An interrupted run on ports that are free now, without the pacing that made it slow enough to interrupt.
fn interrupted(release: &str, name: &str) -> Restored {
    unpaced(Restored::new(release, &format!("deployed/interrupted/{name}")))
}

pub fn with_free_ports(run: &Restored) {
    edit(&run.dir.join("deployment.json"), |deployment| {
        let nodes = deployment["nodes"].as_array_mut().unwrap();
        let ports = hcddl::transport::free_ports(nodes.len()).unwrap();
        nodes.iter_mut().zip(ports).for_each(|(node, port)| node["port"] = json!(port));
    });
}

pub fn unpaced(run: Restored) -> Restored {
    with_free_ports(&run);
    let path = run.dir.join("deployment.json");
    edit(&path, |deployment| deployment["settings"]["paced"] = json!(false));
    fs::copy(path, on_host(&run.dir).join("deployment.json")).unwrap();
    run
}

fn assert_replays(run: &Restored) {
    let text = run.succeeds(&["replay", "run", "--threads", "1"]);
    let summary = run.json("summary.json");
    assert!(
        text.contains(summary["weight_digest"].as_str().unwrap()) && !text.contains("not executed"),
        "{text}"
    );
}

#[test]
fn finished_runs_are_replayed_reported_and_gathered_again() {
    for release in RELEASES {
        for name in names(release, "deployed/finished") {
            let run = Restored::new(release, &format!("deployed/finished/{name}"));
            assert_replays(&run);
            run.succeeds(&["report", "run"]);
            assert!(fs::read_to_string(run.dir.join("report/report.html")).unwrap().contains("<svg"));
            assert!(run.succeeds(&["deploy", "status", "run"]).contains("finished"));
            let before = run.json("summary.json");
            run.succeeds(&["deploy", "fetch", "run"]);
            for key in ["reason", "commits", "accuracy", "weight_digest", "trace_digest"] {
                assert_eq!(run.json("summary.json")[key], before[key], "{key} of {release} {name}");
            }
            // Rewritten records must not hide which release made the run.
            run.succeeds(&["deploy", "clean", "run"]);
            assert_replays(&run);
        }
    }
}

#[test]
fn interrupted_runs_end_as_under_their_own_release() {
    for release in RELEASES {
        for name in names(release, "deployed/interrupted") {
            let run = interrupted(release, &name);
            run.succeeds(&["deploy", "--resume", "run"]);
            let log = fs::read_to_string(run.dir.join("nodes/global/log.txt")).unwrap();
            assert!(log.contains("continues from checkpoint"), "{release} {name}: {log}");
            let expected = json(stored(release, &format!("deployed/resumed/{name}/summary.json")));
            // Real timing decides the model of an asynchronous run; the replay checks that one.
            let digest = (!name.starts_with("async")).then_some("weight_digest");
            for key in ["reason", "commits"].into_iter().chain(digest) {
                assert_eq!(run.json("summary.json")[key], expected[key], "{key} of {release} {name}");
            }
            assert_replays(&run);
        }
    }
}

/// As under systemd, where only the program is replaced.
#[test]
fn nodes_without_a_controller_keep_the_defaults_of_their_release() {
    for release in RELEASES {
        let run = interrupted(release, "async_tree");
        let host = on_host(&run.dir);
        let start = |node: &Value| {
            let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
            command
                .arg("node")
                .arg(&host)
                .arg(node["name"].as_str().unwrap())
                .stderr(Stdio::null())
                .spawn()
                .unwrap()
        };
        let mut nodes: Vec<_> =
            run.json("deployment.json")["nodes"].as_array().unwrap().iter().map(start).collect();
        let root = end_of(&mut nodes[0]);
        for mut node in nodes {
            node.kill().unwrap();
            node.wait().unwrap();
        }
        assert!(root.unwrap().success(), "{release}");
        fs::rename(host.join("nodes"), run.dir.join("nodes")).unwrap();
        let result = run.json("nodes/global/life1/result.json");
        assert!(
            run.succeeds(&["replay", "run"]).contains(result["weight_digest"].as_str().unwrap()),
            "{release}"
        );
    }
}

#[test]
fn pushed_data_holds_the_samples_of_its_shard() {
    for release in RELEASES {
        let host = on_host(&stored(release, "deployed/interrupted/sync"));
        let case = scenario(&host.join("scenario.yml"), &[]);
        let mut bytes = fs::read(host.join("data/worker1.bin")).unwrap();
        let holdings =
            Portion::from_bytes(&bytes).unwrap().holdings(&case.plan.learning, &case.registry.learn).unwrap();
        let samples = case.learner.shard_len(hcddl::domain::NodeId(1));
        assert_eq!((holdings.data.train.len(), holdings.sizes[0] as usize), (samples, samples), "{release}");
        assert!((0..bytes.len()).all(|len| Portion::from_bytes(&bytes[..len]).is_err()));
        bytes[0] = 99;
        let error = Portion::from_bytes(&bytes).unwrap_err();
        assert!(error.contains("format 99") && error.contains("newer release"), "{error}");
    }
}

#[test]
fn tokens_keep_their_identities() {
    for release in RELEASES {
        for of in ["controller", "device"] {
            let path = stored(release, &format!("tokens/{of}.token"));
            let (identity, file) = (Token::read(&path, of).unwrap().identity(), json(&path));
            let read = [identity.authority, identity.certificate, identity.key];
            assert_eq!(read, ["authority", "certificate", "key"].map(|key| file[key].as_str().unwrap()));
        }
    }
}

#[test]
fn files_of_a_newer_release_are_refused_by_name_and_kept() {
    let newer = json!({"format": 99, "hcddl_version": "9.1.0"}).to_string().into_bytes();
    let mut log = fs::read(stored("8a7e745", "deployed/finished/sync/nodes/global/order.log")).unwrap();
    log[16] = 99;
    log[24..29].copy_from_slice(b"9.1.0");
    let join = ["node", "--join", "127.0.0.1:0", "--token", "run/device.token"];
    for (file, bytes, args) in [
        ("deploy.json", &newer, &["deploy", "clean", "run"][..]),
        ("deployment.json", &newer, &["deploy", "--resume", "run"][..]),
        ("deployment.json", &newer, &["node", "run", "global"][..]),
        ("nodes/global/order.log", &log, &["replay", "run"][..]),
        ("device.token", &newer, &join[..]),
    ] {
        let run = Restored::new("8a7e745", "deployed/finished/sync");
        fs::write(run.dir.join(file), bytes).unwrap();
        let text = run.fails(args);
        for expected in [file, "format 99", "hcddl 9.1.0", "upgrade"] {
            assert!(text.contains(expected), "{args:?}: {text}");
        }
        assert_eq!(&fs::read(run.dir.join(file)).unwrap(), bytes);
    }
}
