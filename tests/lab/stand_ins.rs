//! The nodes are stand-ins (`node.sh`): what is tested is everything around them.

use super::hosts::Lab;
use crate::common::eventually;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn from_check_to_results_and_nothing_left() {
    let lab = Lab::up(3);
    let (code, said, problems) = lab.deploy(&["check", "scenario.yml", "-i", &lab.inventory()]);
    assert_eq!((code, said.matches("ok ").count()), (0, 3), "{said}{problems}");
    assert!(said.contains("h2  local1") && said.contains("reaches 1 other node"), "{said}");
    let (code, said, problems) = lab.deploy(&["plan", "scenario.yml", "-i", &lab.inventory()]);
    assert_eq!(code, 0, "{problems}");
    assert!(said.contains(&format!("h3    worker1  worker         local1  {}.13:7700", lab.net())), "{said}");
    // Twice in a row: the check has left the program, which one host has lost.
    lab.lab(&["exec", "h2", "rm", "-r", "/home/pi/.hcddl/bin"]);
    for (out, pushed) in [("first", "pushed to 1"), ("second", "pushed to 0")] {
        let (code, said, notes) = lab.deploy_run(&["--out", out]);
        assert_eq!(code, 0, "{said}{notes}");
        assert!(notes.contains(pushed), "{notes}");
        assert_eq!(said.matches("finished").count(), 3, "{said}");
        for (node, host) in [("global", "h1"), ("local1", "h2"), ("worker1", "h3")] {
            let log = fs::read_to_string(lab.work.path().join(out).join("nodes").join(node).join("log.txt"))
                .unwrap();
            assert_eq!(log, format!("{node} begins\n{node} ends\n"));
            let samples =
                fs::read_to_string(lab.work.path().join(out).join("hosts").join(host).join("host.csv"))
                    .unwrap();
            assert!(samples.contains(",host,"), "{samples}");
            assert_eq!(lab.left_on(host), "", "{host}");
        }
    }
    // Secrets are files of the hosts alone.
    assert!(!lab.work.path().join("first/tls").exists());
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn one_run_at_a_time_and_a_detached_one_is_found_again() {
    let lab = Lab::up(3);
    lab.rounds(10_000);
    let (code, said, notes) = lab.deploy_run(&["--detach"]);
    assert_eq!(code, 0, "{said}{notes}");
    let dir = said.trim().to_owned();
    let run = Path::new(&dir).file_name().unwrap().to_str().unwrap().to_owned();
    let (code, _, notes) = lab.deploy_run(&["--out", "other"]);
    assert_eq!(code, 1, "{notes}");
    assert!(notes.contains(&format!("is in use by the run `{run}`")), "{notes}");
    std::thread::sleep(Duration::from_secs(3));
    // On a busy machine nodes may take longer than the lease to begin.
    let all_run =
        crate::common::eventually(|| lab.deploy(&["status", &run]).1.contains("3 nodes: 3 running"));
    let (code, said, notes) = lab.deploy(&["status", &run]);
    assert_eq!(code, 0, "a detached run has no lease: {said}{notes}");
    assert!(all_run, "{said}");
    let (code, said, _) = lab.deploy(&["logs", &dir, "worker"]);
    assert_eq!((code, said.as_str()), (0, "worker1 begins\n"));
    let (code, said, notes) = lab.deploy(&["check", "scenario.yml", "-i", &lab.inventory()]);
    assert_eq!(code, 1, "{notes}");
    assert_eq!(said.matches(&format!("the run `{run}` is on it")).count(), 3, "{said}");
    assert_eq!(lab.deploy(&["stop", &dir]).0, 0);
    assert_eq!(lab.deploy(&["fetch", &dir]).0, 0);
    let log = fs::read_to_string(Path::new(&dir).join("nodes/global/log.txt")).unwrap();
    assert!(log.starts_with("global begins\n") && log.ends_with("global was told to stop\n"), "{log}");
    assert_eq!(lab.deploy(&["clean", &dir, "--cache"]).0, 0);
    for host in ["h1", "h2", "h3"] {
        assert_eq!(lab.left_on(host), "", "{host}");
        assert_eq!(lab.lab(&["exec", host, "ls", "-A", "/home/pi/.hcddl"]), "lock\n");
    }
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn a_run_ends_with_its_controller_when_the_lease_is_over() {
    let lab = Lab::up(3);
    lab.rounds(10_000);
    let arguments = lab.run(&["--out", "lost"]);
    let mut controller =
        lab.command(&arguments.iter().map(String::as_str).collect::<Vec<_>>()).spawn().unwrap();
    assert!(eventually(|| lab.progress("h3", "worker1", "commits") > 0), "the run does not start");
    assert!(lab.left_on("h3").contains("node.sh"));
    controller.kill().unwrap();
    controller.wait().unwrap();
    // A lease of 2 s, where the default would be 30; then the files alone are left.
    let deadline = Instant::now() + Duration::from_secs(25);
    while lab.left_on("h3").contains("node.sh") {
        assert!(Instant::now() < deadline, "the nodes go on without a controller: {}", lab.left_on("h3"));
        std::thread::sleep(Duration::from_millis(200));
    }
    let (_, said, _) = lab.deploy(&["status", "lost", "--json"]);
    assert!(said.contains("lease_expired"), "{said}");
    assert_eq!(lab.deploy(&["clean", "lost"]).0, 0);
    assert!(eventually(|| lab.left_on("h3").is_empty()), "h3 still has: {}", lab.left_on("h3"));
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn hosts_that_cannot_take_part_are_named_before_anything_starts() {
    let lab = Lab::up(3);
    let fake = lab.shared.path().join("uname");
    fs::write(&fake, "#!/bin/sh\n[ \"$1\" = -m ] && echo armv7l || echo Linux\n").unwrap();
    lab.shell("chmod", &["755", fake.to_str().unwrap()]);
    lab.lab(&["exec", "h2", "mount", "--bind", fake.to_str().unwrap(), "/usr/bin/uname"]);
    let (code, _, notes) = lab.deploy_run(&["--out", "mismatch"]);
    assert_eq!(code, 2, "{notes}");
    assert!(notes.contains("`h2` is armv7l") && notes.contains("hcddl deploy build armv7"), "{notes}");
    lab.lab(&["crash", "h3"]);
    let (code, said, _) = lab.deploy(&["check", "scenario.yml", "-i", &lab.inventory(), "--timeout", "2s"]);
    assert_eq!(code, 1, "{said}");
    assert!(said.contains("FAIL h3") && said.contains("`h3` cannot be reached"), "{said}");
    let (code, _, notes) = lab.deploy_run(&["--out", "unreachable", "--timeout", "2s"]);
    assert_eq!(code, 1, "{notes}");
    assert!(notes.contains("1 of 3 hosts cannot be used; nothing was started"), "{notes}");
    assert_eq!(lab.left_on("h1"), "");
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn the_inventory_alone_stops_a_lost_run_and_spares_that_of_another_user() {
    let lab = Lab::up(3);
    lab.rounds(10_000);
    let (code, dir, notes) = lab.deploy_run(&["--detach"]);
    assert_eq!(code, 0, "{notes}");
    let as_root = |line: &str| {
        lab.lab(&[
            "exec",
            "h1",
            "env",
            "HOME=/run",
            "sh",
            "-c",
            &format!("cd && {line}"),
            env!("CARGO_BIN_EXE_hcddl"),
        ])
    };
    as_root(
        "echo h1 ansible_connection=local hcddl_program=$0 >hosts && \
         echo '{topology: flat(1), model: softmax, data: blobs, training: {rounds: 9000}, devices: {workers: fixed(1s)}, \
         deploy: {paced: true, port: 7900, placement: {global: h1, worker1: h1}}}' >s.yml && $0 deploy s.yml -i hosts --detach",
    );
    fs::remove_dir_all(dir.trim()).unwrap();

    let by_inventory = |command: &str| {
        let (code, said, notes) = lab.deploy(&[command, "-i", &lab.inventory()]);
        assert_eq!(code, 0, "{said}{notes}");
        said
    };
    assert_eq!(by_inventory("status").matches(": running").count(), 3);
    assert!(!by_inventory("stop").contains(": running"));
    by_inventory("clean");
    assert!(as_root("$0 deploy status -i hosts").contains(": running"));
    as_root("$0 deploy stop -i hosts");
    for host in ["h1", "h2", "h3"] {
        assert!(eventually(|| lab.left_on(host).is_empty()), "{host}: {}", lab.left_on(host));
    }
}
