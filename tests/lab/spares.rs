//! Hosts that are dead when a run starts or resumes.

use super::hosts::Lab;
use crate::common::{end_of, eventually};
use rustix::process::{Pid, Signal, kill_process};
use std::process::{Child, Stdio};

fn interrupt(mut controller: Child) {
    kill_process(Pid::from_child(&controller), Signal::INT).unwrap();
    assert_eq!(end_of(&mut controller).unwrap().code(), Some(130));
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn spares_and_late_hosts_take_the_places_of_dead_ones() {
    let lab = Lab::up(5);
    lab.install();
    lab.write(
        "s.yml",
        "topology: flat(2)\nmodel: softmax\ndata: blobs\ntraining: {rounds: 5000, batch: 4, local: {steps: 1}}\n\
         devices: {workers: fixed(100ms)}\ndeploy: {paced: true, threads: 1, start_timeout: 5s}\n",
    );
    let trains = |host, node, incarnation| {
        let does =
            || lab.progress(host, node, "birth") >= incarnation && lab.progress(host, node, "commits") >= 2;
        assert!(eventually(does), "{node} does not train on {host}");
    };
    for host in ["h1", "h3", "h5"] {
        lab.lab(&["crash", host]);
    }
    let (code, _, said) = lab.deploy(&["s.yml", "-i", &lab.inventory(), "--set", "deploy.min_workers=2"]);
    assert!(code == 1 && said.contains("1 of 2 workers can take part"), "{said}");
    let controller = lab
        .command(&["s.yml", "-i", &lab.inventory(), "--out", "run", "-q"])
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    trains("h4", "global", 0);
    lab.lab(&["boot", "h3"]);
    trains("h3", "worker2", 0);
    lab.lab(&["crash", "h2"]);
    lab.lab(&["crash", "h3"]);
    interrupt(controller);

    lab.lab(&["boot", "h5"]);
    let controller = lab.command(&["--resume", "run", "-q"]).stdout(Stdio::null()).spawn().unwrap();
    trains("h5", "worker1", 1);
    // It has the keys from before the resume.
    lab.lab(&["boot", "h3"]);
    trains("h3", "worker2", 1);
    interrupt(controller);
    lab.lab(&["boot", "h2"]);
    lab.hcddl(&["deploy", "clean", "run"]);
    for host in ["h2", "h3", "h4", "h5"] {
        assert!(eventually(|| lab.left_on(host).is_empty()), "{}", lab.left_on(host));
    }
}
