//! Hospitals behind NAT routers and a proxy, and a controller behind one forwarded port.

use super::hosts::Lab;
use crate::common::{end_of, eventually};
use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

const SITES: [(&str, &str); 4] =
    [("h2", "cleveland"), ("h3", "hungarian"), ("h4", "switzerland"), ("h5", "va")];

impl Lab {
    /// A shell command in a host's home, in which `$0` is the program.
    fn at(&self, host: &str, line: &str) -> Command {
        let mut command = self.script();
        command
            .args(["exec", host, "sh", "-c", &format!("cd; {line}")])
            .arg(self.shared.path().join("hcddl"))
            .env("HOME", "/home/pi");
        command
    }

    #[track_caller]
    pub fn must(&self, host: &str, line: &str) -> String {
        super::sites::outcome(&mut self.at(host, line), true)
    }

    fn get(&self, host: &str, path: &str) -> String {
        fs::read_to_string(self.path_on(host, "/home/pi").unwrap().join(path)).unwrap()
    }

    fn join(&self, host: &str, site: &str) -> Child {
        self.must("h1", &format!("$0 deploy token tokens --device {site}"));
        self.put(host, "token", self.get("h1", &format!("tokens/{site}.token")));
        self.put(host, "policy.yml", "min_count: 5");
        let (way, proxy) =
            if host == "h5" { ("proxy", "http://site:p%40ss@192.168.1.1:3128") } else { ("out", "") };
        self.lab(&["nat", host, way]);
        // One site may try direct connections, which its router drops.
        let terms = if host == "h3" { "--own-program" } else { "--policy policy.yml" };
        let line = format!(
            "https_proxy={proxy} no_proxy=- $0 node --join {}.11:443 --token token --data-dir {site} {terms}",
            self.net()
        );
        self.at(host, &line).stderr(Stdio::null()).spawn().unwrap()
    }
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft; and `heart` in HCDDL_DATA"]
fn four_hospitals_federate_through_one_port() {
    let (heart, lab) = (Path::new(&std::env::var_os("HCDDL_DATA").unwrap()).join("heart"), Lab::up(6));
    lab.install();
    lab.lab(&["nat", "h1", "forward"]);
    let read = |site: &str, file: &str| fs::read_to_string(heart.join(site).join(file)).unwrap();
    let mut devices = Vec::new();
    for (host, site) in SITES {
        ["train.csv", "test.csv"]
            .into_iter()
            .for_each(|file| lab.put(host, &format!("{site}/{file}"), read(site, file)));
        devices.push(lab.join(host, site));
    }
    lab.hcddl(&["init", "heart.yml", "--data", heart.to_str().unwrap(), "--label", "disease"]);
    lab.put("h1", "heart.yml", fs::read(lab.work.path().join("heart.yml")).unwrap());
    let on = "heart.yml --set sites=null --join 0.0.0.0:7600 --token tokens/controller.token --patience 1min";
    let summary = |run: &str| {
        serde_json::from_str::<serde_json::Value>(&lab.get("h1", &format!("{run}/summary.json"))).unwrap()
    };
    let tree = [
        "--set=topology={name: tree, fanout: [2, 2]}",
        "--set=tiers.local.policy=fedavg",
        "--set=deploy.placement={local1: cleveland, worker1: cleveland}",
    ];
    for (run, sets) in [("flat", &[][..]), ("tree", &tree), ("secure", &["--set=tiers.global.secure={}"])] {
        lab.hcddl(&[&["sim", "heart.yml", "--out", run], sets].concat());
        let sets: String = sets.iter().map(|set| format!(" '{set}'")).collect();
        if run == "tree" {
            lab.must("h1", &format!("$0 deploy check {on}{sets}"));
        }
        lab.must("h1", &format!("$0 deploy {on} --out {run}{sets}"));
        assert_eq!(summary(run)["weight_digest"], lab.summary(run, "weight_digest"), "{run}");
        for (at, (host, site)) in SITES.into_iter().enumerate() {
            let said = lab.must(
                host,
                &format!("$0 predict $(ls -d .hcddl/site/runs/* | tail -1) {site}/test.csv --out p.csv"),
            );
            let accuracy = summary(run)["evaluation"]["sites"][at]["metrics"]["accuracy"].as_f64();
            // Its scores would count its three healthy test patients.
            assert_eq!(accuracy.is_none(), site == "switzerland");
            assert!(accuracy.is_none_or(|own| said.contains(&format!("accuracy {own:.4}"))), "{said}");
        }
    }

    let rows = read("va", "train.csv");
    lab.put("h5", "va/train.csv", format!("{rows}{}", rows.split_once('\n').unwrap().1));
    lab.put("h6", "zurich/train.csv", read("cleveland", "train.csv"));
    devices.push(lab.join("h6", "zurich"));
    lab.must(
        "h1",
        &format!(
            "$0 deploy {on} --from flat --out second '--set=topology=flat(5)' --set evaluation.at_start=true"
        ),
    );
    let table = lab.get("h1", "second/metrics.csv");
    let [start] = hcddl_files::columns::read(&table, ["site_loss[va]"]).next().unwrap();
    assert!(
        (start.parse::<f64>().unwrap() - summary("flat")["metrics"]["site_loss[va]"].as_f64().unwrap()).abs()
            < 1e-5,
        "{table}"
    );
    assert_eq!(summary("second")["evaluation"]["sites"][4]["name"], "zurich");
    drop(lab);
    devices.into_iter().for_each(|mut device| _ = device.wait());
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn the_initial_model_travels_over_ssh() {
    let lab = Lab::up(3);
    lab.install();
    lab.hcddl(&["sim", "scenario.yml", "--out", "first"]);
    lab.must("h2", &format!("[ ! -e {}/first ]", lab.work.path().display()));
    lab.hcddl(&[
        "deploy",
        "--from",
        "first",
        "-i",
        &lab.inventory(),
        "--out",
        "second",
        "--set=training.freeze=[linear1.bias]",
    ]);
    assert!(lab.summary("second", "loss").as_f64() < lab.summary("first", "loss").as_f64());
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn a_server_is_found_again_at_a_new_address() {
    let lab = Lab::up(3);
    lab.install();
    // SSH's own configuration stands in for DNS.
    let (config, net) = (lab.work.path().join("ssh_config"), lab.net());
    let publish = |last| {
        fs::write(
            &config,
            format!("Host hub\nHostName {net}.{last}\nHostKeyAlias {net}.11\nServerAliveInterval 1\n"),
        )
        .unwrap()
    };
    publish(11);
    lab.add_to_inventory(&format!(
        "[pool]\nh1 ansible_host=hub ansible_ssh_extra_args='-F {}'\n",
        config.display()
    ));
    let sets = [
        "--set=training.rounds=150",
        "--set=devices.workers=fixed(2ms)",
        "--set=deploy={paced: true, detection: 3s, heartbeat: 300ms}",
    ];
    let mut controller =
        lab.command(&["scenario.yml", "-i", &lab.inventory(), "--out", "run"]).args(sets).spawn().unwrap();
    assert!(eventually(|| lab
        .at("h1", "ls .hcddl/runs/*/nodes/global/checkpoint.bin")
        .output()
        .unwrap()
        .status
        .success()));
    lab.lab(&["crash", "h1"]);
    lab.lab(&["power", "h1"]);
    lab.must("h1", &format!("ip addr flush eth0; ip addr add {net}.51/24 dev eth0"));
    publish(51);
    assert!(end_of(&mut controller).unwrap().success());
    assert_eq!(lab.summary("run", "commits"), 150);
    assert!(
        fs::read_to_string(lab.work.path().join("run/deployment.json"))
            .unwrap()
            .contains(&format!("{net}.51"))
    );
}
