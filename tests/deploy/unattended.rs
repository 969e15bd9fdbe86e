//! Runs that recover without a command, and commands that leave a run alone.

use super::site::{Site, signal};
use crate::common::eventually;
use hcddl::deploy::agent::restart::Exit;
use hcddl::deploy::agent::watching::{Deed, Told, Watch};
use hcddl::domain::{Digest, NodeId, Span, Time, Version};
use hcddl::record::order::{self, Entry, OrderLog, What};
use rustix::process::Signal;
use std::fs;
use std::os::unix::fs::PermissionsExt;

const BASE: &str = "run/local";

#[test]
#[ignore = "gate: a real deployment"]
fn crashed_nodes_and_supervisors_come_back() {
    let site = Site::new("");
    let controller = site.spawn("controller", "deploy s.yml --local --out run");
    site.reach(BASE, "global", 0, 22);
    let (_, log) = order::read(&site.run_dir(BASE).unwrap().join("nodes/global/order.log")).unwrap();
    let checkpoints = log.iter().filter(|entry| matches!(entry.what, What::Checkpoint { .. }));
    assert!(checkpoints.is_sorted_by(|first, next| next.now.since(first.now).seconds() >= 5.0));
    let agent = || site.json(BASE, "agent.json");
    signal(&agent()["nodes"][1]["pid"], Signal::KILL);
    site.reach(BASE, "worker1", 1, 2);
    signal(&agent()["nodes"][0]["pid"], Signal::KILL);
    let mut version = site.reach(BASE, "global", 1, 15);
    // A crash, and a shutdown.
    for (incarnation, how) in [(2, Signal::KILL), (3, Signal::TERM)] {
        signal(&agent()["pid"], how);
        version = site.reach(BASE, "global", incarnation, version + 5);
    }
    controller.interrupt();
    site.replays("run");
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_stopped_run_is_not_called_finished_and_its_log_ends() {
    let site = Site::new("");
    site.expect(0, "deploy s.yml --local --out run --detach");
    site.reach(BASE, "global", 0, 2);
    let log = site.spawn("home", "deploy logs run -f");
    site.expect(0, "deploy stop run");
    let said = site.expect(0, "deploy status run");
    assert!(said.lines().any(|line| line.starts_with("global") && line.contains("stopped")), "{said}");
    log.exits(0);
}

#[test]
fn restarts_slow_down_and_end_unless_the_node_makes_progress() {
    let delays = |commits: [u64; 5]| {
        let mut watch = Watch::new(Time::ZERO, Span::ZERO, false, 1).with_restarts(3);
        watch.on(Time::ZERO, Told::Begin);
        let crashes = (1..).map(|minute| Time(minute * 60_000_000_000)).zip(commits);
        let delays = crashes.map_while(|(at, commits)| {
            watch.on(at, Told::Failed { node: 0, exit: Exit::Crashed, commits });
            (0..5000).find(|ms| watch.on(at + Span::from_millis(*ms), Told::Time) == [Deed::Start(0)])
        });
        delays.collect::<Vec<_>>()
    };
    assert_eq!(delays([7; 5]), [250, 500, 1000]);
    assert_eq!(delays([1, 2, 3, 4, 5]), [250; 5]);
}

/// Checks that a fetched model is the one that the root committed as the summary's version; returns that version.
fn fetched_version(site: &Site, dir: &str) -> u64 {
    let read = |name: &str| fs::read(site.path(dir).join(name)).unwrap();
    let version = serde_json::from_slice::<serde_json::Value>(&read("summary.json")).unwrap()["commits"]
        .as_u64()
        .unwrap();
    let tensors = super::Run::new(&fs::read_to_string(site.path("s.yml")).unwrap()).learner.tensors();
    let model = hcddl::learn::safetensors::load(&site.path(dir).join("model.safetensors"), &tensors).unwrap();
    let commit = What::Commit { version: Version(version), digest: hcddl::domain::digest::of_values(&model) };
    let (_, log) = order::read(&site.path(dir).join("nodes/global/order.log")).unwrap();
    assert!(log.iter().any(|entry| entry.what == commit), "{commit:?}");
    version
}

#[test]
#[ignore = "gate: a real deployment"]
fn watching_and_fetching_leave_a_run_alone() {
    let site = Site::new("checkpoint_interval: 1h");
    let controller = site.spawn("controller", "deploy s.yml --local --out run");
    site.reach(BASE, "global", 0, 22);
    let mut watcher = site.spawn("watcher", "deploy watch run");
    watcher.says("3 running");
    watcher.interrupt();
    let said = site.expect(0, "deploy fetch run");
    assert!(said.contains("still running") && !said.contains("no result"), "{said}");
    let version = fetched_version(&site, "run/snapshot");
    assert!(version >= 22, "the model is newer than the only checkpoint");
    let (_, log) = order::read(&site.path("run/snapshot/nodes/global/order.log")).unwrap();
    assert_eq!(log.iter().filter(|entry| matches!(entry.what, What::Checkpoint { .. })).count(), 1);
    let logs = site.expect(0, "deploy logs run");
    assert!(logs.contains("global version ") && logs.contains("worker1 update "), "{logs}");
    site.reach(BASE, "global", 0, version + 5);
    assert_eq!(site.json(BASE, "agent.json")["nodes"][0]["starts"], 1);
    controller.interrupt();
}

#[test]
fn a_dead_root_gives_the_model_of_its_checkpoint() {
    let site = Site::new("restarts: 0, checkpoint_interval: 1h");
    site.expect(0, "deploy s.yml --local --out run --detach");
    assert!(eventually(|| site.run_dir(BASE).unwrap().join("nodes/global/checkpoint.bin").exists()));
    signal(&site.json(BASE, "agent.json")["nodes"][0]["pid"], Signal::KILL);
    assert!(site.expect(1, "deploy watch run").contains("the run was stopped or has failed"));
    site.expect(0, "deploy fetch run");
    assert_eq!(fetched_version(&site, "run"), 10);
}

#[test]
fn default_checkpoints_stay_below_a_gigabyte_a_day() {
    // LeNet has 61,706 weights. A checkpoint holds several models under some policies.
    for (models, writers) in [(1, 1), (3, 1), (40, 1), (4, 3), (2, 32)] {
        let bytes = 61_706 * 4 * models;
        let interval = hcddl::deploy::node::checkpoint::default_interval(bytes, writers);
        assert!(86_400.0 / interval.seconds() * bytes as f64 * (writers as f64) < 1e9, "{models} {writers}");
    }
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_host_comes_back_without_a_controller_until_it_is_cleaned() {
    const OWN: &str = "0 3 * * * backup\n";
    for kind in ["cron", "systemd"] {
        let site = Site::new(&format!("autostart: {kind}"));
        fs::create_dir(site.path("bin")).unwrap();
        let crontab = "if [ $1 = -l ]; then cat ~/../table; else cat >~/../table; fi";
        for (name, script) in [("bin/crontab", crontab), ("bin/loginctl", "echo Linger=yes")] {
            fs::write(site.path(name), format!("#!/bin/sh\n{script}\n")).unwrap();
            fs::set_permissions(site.path(name), fs::Permissions::from_mode(0o755)).unwrap();
        }
        fs::write(site.path("table"), OWN).unwrap();
        let entries = || -> String {
            let units = fs::read_dir(site.path("home/.config/systemd/user/default.target.wants"));
            let paths =
                units.into_iter().flatten().map(|unit| unit.unwrap().path()).chain([site.path("table")]);
            paths.map(|path| fs::read_to_string(path).unwrap()).collect()
        };
        site.expect(0, "deploy s.yml --local --out run --detach");
        site.reach(BASE, "global", 0, 1);
        signal(&site.json(BASE, "agent.json")["pid"], Signal::TERM);
        assert!(eventually(|| !hcddl::files::lock::is_held(&site.path("run/local/lock"))));
        let installed = entries();
        let entry = installed
            .lines()
            .find_map(|line| line.strip_prefix("@reboot").or(line.strip_prefix("ExecStart=")));
        let mut booted =
            std::process::Command::new("/bin/sh").args(["-c", entry.unwrap()]).env_clear().spawn().unwrap();
        site.reach(BASE, "worker1", 1, 2);
        site.expect(0, "deploy clean run");
        assert!(booted.wait().unwrap().success());
        assert_eq!(entries(), OWN);
    }
}

#[test]
fn an_order_log_is_read_up_to_its_torn_tail_and_again_from_the_restart() {
    let folder = tempfile::tempdir().unwrap();
    let commit =
        |i| Entry { now: Time(i), what: What::Commit { version: Version(i), digest: Digest(u128::MAX) } };
    let restart = Entry { now: Time(0), what: What::Born { life: 1, checkpoint: None } };
    // The twelfth record lies across the first two sectors.
    for (i, (lost, byte, kept)) in
        [(512..2040, 0, 11), (512..1024, 0, 11), (400..2040, 3, 9)].into_iter().enumerate()
    {
        let path = folder.path().join(i.to_string());
        let mut log = OrderLog::open(&path, NodeId(0)).unwrap();
        (0..50).for_each(|i| log.push(&commit(i)).unwrap());
        let mut bytes = fs::read(&path).unwrap();
        bytes[lost].fill(byte);
        fs::write(&path, bytes).unwrap();
        let mut expected: Vec<Entry> = (0..kept).map(commit).collect();
        assert_eq!(order::read(&path).unwrap().1, expected);
        OrderLog::open(&path, NodeId(0)).unwrap().push(&restart).unwrap();
        expected.push(restart.clone());
        assert_eq!(order::read(&path).unwrap().1, expected);
    }
}
