//! Data that stays on its hosts.

use super::hosts::Lab;
use crate::common::{end_of, eventually};
use crate::sites::{SCENARIO, table, write};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

impl Lab {
    pub fn put(&self, host: &str, path: &str, bytes: impl AsRef<[u8]>) {
        write(&self.path_on(host, "/home/pi").unwrap().join(path), bytes);
    }

    /// Without `sites`, the controller has no way to a sample.
    fn deploy_heart(&self, run: &str, more: &[&str]) {
        self.hcddl(
            &[&["deploy", "heart.yml", "-i", &self.inventory(), "--set=sites=null", "--out", run], more]
                .concat(),
        );
    }
}

/// Runs a command that must succeed or not, and returns what it said.
pub fn outcome(command: &mut Command, succeeds: bool) -> String {
    let output = command.output().unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.success(), succeeds, "{said}");
    said
}

/// The UCI Heart Disease data (Janosi, Steinbrunn, Pfisterer and Detrano), with a hospital on each host but the first.
/// The scenario is that of `init`.
fn hospitals() -> (Lab, PathBuf) {
    let heart = Path::new(&std::env::var_os("HCDDL_DATA").expect("HCDDL_DATA is set")).join("heart");
    let lab = Lab::up(5);
    lab.install();
    for (host, site) in [("h2", "cleveland"), ("h3", "hungarian"), ("h4", "switzerland"), ("h5", "va")] {
        for file in ["train.csv", "test.csv"].map(|file| format!("{site}/{file}")) {
            lab.put(host, &file, fs::read(heart.join(&file)).unwrap());
        }
        lab.add_to_inventory(&format!("[pool]\n{host} hcddl_data=~/{site}\n"));
    }
    lab.hcddl(&["init", "heart.yml", "--data", heart.to_str().unwrap(), "--label", "disease"]);
    (lab, heart)
}

fn assert_useful(lab: &Lab, run: &str) {
    let (accuracy, metrics) = (lab.summary(run, "accuracy"), lab.summary(run, "metrics"));
    println!("{run}: accuracy {accuracy}, AUROC {}", metrics["auroc"]);
    assert_eq!(lab.summary(run, "evaluation")["samples"], 307, "{run}");
    assert!(accuracy.as_f64() >= Some(0.77) && metrics["auroc"].as_f64() >= Some(0.84), "{run}");
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft; and `heart` in HCDDL_DATA"]
fn four_hospitals_train_the_model_of_their_simulation() {
    let (lab, heart) = hospitals();
    let tree = [
        "--set=topology={name: tree, fanout: [2, 2]}",
        "--set=tiers.local.policy=fedavg",
        "--set=deploy.placement={global: h1, local1: h1, local2: h1}",
    ];
    let secure = ["--set=tiers.global.secure={threshold: 0.6}"];
    for (run, sets) in [("flat", &[][..]), ("tree", &tree[..]), ("secure", &secure[..])] {
        let sim = format!("{run}-sim");
        lab.deploy_heart(run, sets);
        lab.hcddl(&[&["sim", "heart.yml", "--out", &sim], sets].concat());
        assert_useful(&lab, run);
        assert_eq!(lab.summary(run, "weight_digest"), lab.summary(&sim, "weight_digest"), "{run}");
    }
    let said = lab.hcddl(&["replay", "flat", "--data-dir", heart.to_str().unwrap()]);
    assert!(said.contains("have the digests of the run"), "{said}");
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft; and `heart` in HCDDL_DATA"]
fn four_hospitals_resume_after_a_power_cut() {
    let (lab, _) = hospitals();
    let slow = ["--set=deploy.paced=true", "--set=devices.workers={name: fixed, step_time: 20ms}"];
    lab.deploy_heart("run", &[slow, ["--set=deploy.checkpoint_every=2", "--detach"]].concat());
    assert!(eventually(|| lab.progress("h1", "global", "commits") >= 4));
    for step in ["crash", "boot"] {
        for host in ["h1", "h2", "h3", "h4", "h5"] {
            lab.lab(&[step, host]);
        }
    }
    lab.hcddl(&["deploy", "run", "--resume", "run"]);
    assert!(lab.work.path().join("run/nodes/global/life1").exists(), "the run ended before the power cut");
    let hosts = fs::read(lab.work.path().join("run/live/hosts.json")).unwrap();
    let hosts: [serde_json::Value; 5] = serde_json::from_slice(&hosts).unwrap();
    assert!(
        hosts.iter().all(|host| host["restarts"].as_u64() > Some(0) && host["memory_bytes"].is_u64()),
        "{hosts:?}"
    );
    assert_useful(&lab, "run");
}

/// Stands before ssh in PATH, and keeps a copy of all that the hosts answer.
const RECORDING_SSH: &str = r#"#!/bin/bash
PATH=${PATH#*:}
case " $* " in *" -M "*) exec ssh "$@" ;; esac
exec ssh "$@" > >(tee "$HOME/ssh/$$.out") 2> >(tee "$HOME/ssh/$$.err" >&2)
"#;

/// Writes a host's frames, except those of SSH, to a file until its input ends.
const CAPTURE: &str = r"
import select, socket, sys
wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3))
wire.setsockopt(socket.SOL_SOCKET, 33, 1 << 27)  # SO_RCVBUFFORCE, so that no frame is dropped
with open(sys.argv[1], 'wb') as out:
    while wire in select.select([wire, sys.stdin], [], [])[0]:
        frame = wire.recv(1 << 17)
        if b'\0\x16' not in (frame[34:36], frame[36:38]):
            out.write(frame)
";

fn contains(path: &Path, bytes: &[u8]) -> bool {
    match fs::read_dir(path) {
        Ok(mut entries) => entries.any(|entry| contains(&entry.unwrap().path(), bytes)),
        Err(_) => fs::read(path).unwrap().windows(bytes.len()).any(|window| window == bytes),
    }
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft; and python3"]
fn a_marker_in_one_row_never_leaves_its_site() {
    const MASS: f64 = 41.738_291;
    let (lab, row) = (Lab::up(3), format!("{MASS},20.5,zqmarker,dog\n"));
    let (work, marked) = (lab.work.path(), table(60, ["cat", "dog"], "curly") + &row);
    for file in ["data/train.csv", "data/test.csv"] {
        lab.put("h2", file, &marked);
        lab.put("h3", file, table(40, ["dog", "fox"], "long"));
    }
    lab.add_to_inventory("[pool:vars]\nhcddl_data=~/data\n");
    let inventory = lab.inventory();
    lab.write("s.yml", SCENARIO);
    write(&work.join("ssh/ssh"), RECORDING_SSH);
    lab.shell("chmod", &["+x", work.join("ssh/ssh").to_str().unwrap()]);
    let path = format!("{}/ssh:{}", work.display(), std::env::var("PATH").unwrap());
    let deploy = |more: &[&str], succeeds| {
        let arguments = [more, &["s.yml", "-i", &inventory, "--set=deploy.tls=false"]].concat();
        outcome(lab.command(&arguments).env("PATH", &path), succeeds)
    };
    let frames = lab.shared.path().join("frames");
    let mut capture = lab
        .script()
        .args(["exec", "h2", "python3", "-c", CAPTURE])
        .arg(&frames)
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    assert!(eventually(|| frames.exists()));

    deploy(&["run", "--out", "run"], true);
    lab.put("h2", "data/train.csv", marked + "5.5,20.5,curly,zqmarker\n");
    let said = deploy(&["check"], false);
    assert!(["h2", "train.csv", "`kind`"].iter().all(|text| said.contains(text)), "{said}");
    drop(capture.stdin.take());
    assert!(end_of(&mut capture).unwrap().success());

    // The recordings are readable: they show a frequent category, and the final weights.
    let model = fs::read(work.join("run/model.safetensors")).unwrap();
    assert!(contains(&work.join("ssh"), b"curly") && contains(&work.join("run"), b"curly"));
    assert!(contains(&frames, &model[model.len() - 8..]));
    let record: serde_json::Value =
        serde_json::from_slice(&fs::read(work.join("run/sites.json")).unwrap()).unwrap();
    let [mean, std] =
        ["mean", "std"].map(|key| record["schema"]["table"]["schema"]["features"][0][key].as_f64().unwrap());
    let [single, scaled] = [MASS, (MASS - mean) / std].map(|value| (value as f32).to_le_bytes());
    for marker in [&b"zqmarker"[..], b"41.73829", &MASS.to_le_bytes(), &MASS.to_be_bytes(), &single, &scaled]
    {
        for place in [&work.join("ssh"), &frames, &work.join("run")] {
            assert!(!contains(place, marker), "{marker:?} in {}", place.display());
        }
    }
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn a_data_directory_must_be_the_same_on_all_hosts() {
    let lab = Lab::up(3);
    lab.install();
    let inventory = lab.inventory();
    lab.write("s.yml", &SCENARIO.replace("sites: farms\n", "").replace("data: local", "data: /home/pi/data"));
    let deploy =
        |command: &str, succeeds| outcome(&mut lab.command(&[command, "s.yml", "-i", &inventory]), succeeds);
    let fill = |host, kinds| {
        lab.put(host, "data/train.csv", table(40, kinds, "long"));
        lab.put(host, "data/test.csv", table(10, kinds, "long"));
    };
    let said = deploy("check", false);
    assert_eq!(said.matches("there is no folder `/home/pi/data`").count(), 3, "{said}");
    // The same numbers under another class name.
    fill("h1", ["cow", "dog"]);
    fill("h2", ["cat", "dog"]);
    fill("h3", ["cat", "dog"]);
    let said = deploy("run", false);
    assert!(said.contains("`h1`: the data in") && said.matches("differs from").count() == 1, "{said}");
    fill("h1", ["cat", "dog"]);
    deploy("run", true);
}
