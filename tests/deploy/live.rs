//! The folder `live/` of simulations, studies and deployments, and reports on runs that have not finished.

use super::site::{Site, signal};
use crate::common::{self, eventually};
use hcddl::deploy::controller::{HostState, Record};
use hcddl::deploy::live::Mirror;
use hcddl::measure::outcome::EvaluationRow;
use hcddl::record::live::{self, State, Status, Tail};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::fs;
use std::io::Write;

fn text(site: &Site, name: &str) -> String {
    fs::read_to_string(site.path("run").join(name)).unwrap_or_default()
}

fn read(site: &Site, name: &str) -> Value {
    serde_json::from_str(&text(site, name)).unwrap_or_default()
}

fn state(site: &Site) -> Option<State> {
    Status::read(&site.path("run/live")).unwrap().map(|status| status.state)
}

fn rows(site: &Site, name: &str) -> Vec<EvaluationRow> {
    live::evaluations(&text(site, name)).collect()
}

fn history(site: &Site, list: &str) -> Vec<Value> {
    read(site, "live/history.json")[list].as_array().cloned().unwrap_or_default()
}

fn append(site: &Site, name: &str, bytes: &[u8]) {
    fs::File::options().append(true).open(site.path(name)).unwrap().write_all(bytes).unwrap();
}

fn report(site: &Site) -> String {
    site.expect(0, "report run");
    text(site, "report/report.html")
}

#[test]
fn a_simulation_leaves_a_bounded_history_and_the_digests_of_an_unobserved_one() {
    let site = Site::new("");
    append(&site, "s.yml", b"faults: {events: [{at: 5s, crash: worker1}, {at: 15s, restart: worker1}]}\n");
    site.expect(0, "sim s.yml --set training.rounds=300 --threads 1 --tensorboard --out run");
    let summary = read(&site, "summary.json");
    let unobserved = common::digests(&common::scenario(&site.path("s.yml"), &["training.rounds=300"]).run());
    assert_eq!(json!([summary["trace_digest"], summary["weight_digest"]]), json!(unobserved));
    assert_eq!(state(&site), Some(State::Ended));
    assert_eq!(read(&site, "live/nodes.json")["parents"], json!([null, 0, 0]));
    let faults: Vec<Value> =
        history(&site, "events").iter().map(|it| json!([it["time_s"], it["kind"], it["node"]])).collect();
    assert_eq!(json!(faults), json!([[5.0, "crash", 1], [15.0, "restart", 1]]));
    let frames = history(&site, "frames");
    assert!((128..=512).contains(&frames.len()), "{}", frames.len());
    assert_eq!(frames.last().unwrap()["time_s"], summary["virtual_time_s"]);
    for frame in &frames {
        let is_down = (5.0..15.0).contains(&frame["time_s"].as_f64().unwrap());
        assert_eq!(frame["states"].as_str().unwrap().contains('l'), is_down, "{frame}");
    }
    assert!(["wcc", "wlc"].iter().all(|states| frames.iter().any(|frame| frame["states"] == *states)));
}

#[test]
fn a_run_is_reported_while_it_runs_and_after_a_kill() {
    let site = Site::new("");
    let has_rows = |count| eventually(|| rows(&site, "metrics.csv").len() >= count);
    let first = site.spawn(
        "home",
        "sim s.yml --set training.rounds=1000000 --set evaluation.every=1 --threads 1 --out run",
    );
    assert!(has_rows(3));
    first.interrupt();
    let before = rows(&site, "metrics.csv").len();
    // The summary of the interruption stays in the directory.
    let second = site.spawn("home", "sim --resume run --threads 1");
    assert!(has_rows(before + 3));
    second.suspend();
    assert!(report(&site).contains("Not finished (running)"));
    assert!(site.expect(2, "sim --resume run").contains("is still running"));
    drop(second);
    for name in ["run/metrics.csv", "run/commits.csv", "run/timeline.json"] {
        append(&site, name, b"7,\xc3");
    }
    let page = report(&site);
    assert!(page.contains("Not finished (killed)") && page.contains("latest accuracy"));
    fs::write(site.path("run/live/status.json"), "{\"format\": 2}").unwrap();
    assert!(site.expect(2, "report run").contains("status.json"));
    // As after a power cut.
    fs::write(site.path("run/live/status.json"), "").unwrap();
    fs::remove_file(site.path("run/summary.json")).unwrap();
    assert!(report(&site).contains("Not finished (incomplete)"));
    fs::write(site.path("run/metrics.csv"), "Version,Accuracy\n1,0.5\n").unwrap();
    assert!(site.expect(2, "report run").contains("has no column `version`"));
}

#[test]
fn a_study_shows_its_runs_in_progress() {
    let site = Site::new("");
    fs::write(
        site.path("study.yml"),
        "scenario: s.yml\naxes: {training.rounds: [2, 1000000]}\nseeds: {data: 1, init: 1, interleaving: 1}",
    )
    .unwrap();
    let study = site.spawn("home", "study study.yml --threads 1 --out run");
    assert!(eventually(|| read(&site, "live/1/now.json")["commits"].as_u64() > Some(0)));
    assert!(!rows(&site, "live/1/metrics.csv").is_empty() && !site.path("run/live/0").exists());
    assert_eq!(state(&site), Some(State::Running));
    study.interrupt();
    assert!(!site.path("run/live").exists());
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_deployment_shows_curves_hosts_and_a_worker_that_comes_back() {
    let site = Site::new("");
    let mirrored = || rows(&site, "live/metrics.csv");
    site.expect(0, "deploy s.yml --set evaluation.every=2 --local --out run --detach");
    assert_eq!(state(&site), Some(State::Detached));
    let unwatched = mirrored().len();
    let watcher = site.spawn("watcher", "deploy watch run");
    assert!(eventually(|| mirrored().len() > unwatched && text(&site, "live/now.json").contains("wcc")));
    assert!(report(&site).contains("Not finished (running)"));
    signal(&site.json("run/local", "agent.json")["nodes"][1]["pid"], Signal::KILL);
    assert!(eventually(|| history(&site, "events").iter().any(|event| event["text"] == "worker1 is back")));
    assert!(
        history(&site, "frames").iter().any(|frame| frame["states"].as_str().unwrap().find('l') == Some(1))
    );
    let host = &read(&site, "live/hosts.json")[0];
    assert!(host["restarts"] == 1 && host["memory_bytes"].as_u64() > Some(0), "{host}");
    assert!(host["log"].to_string().contains("restarting worker1"), "{host}");
    drop(watcher);
    assert_eq!(state(&site), Some(State::Killed));
    let before = mirrored().len();
    let controller = site.spawn("controller", "deploy run --resume run");
    assert!(eventually(|| mirrored().len() > before + 2));
    let during = mirrored();
    controller.interrupt();
    assert_eq!(state(&site), Some(State::Ended));
    let (exact, after) = (rows(&site, "metrics.csv"), mirrored());
    assert!(
        during.iter().zip(&exact).all(|(a, b)| (a.version, a.at, &a.values) == (b.version, b.at, &b.values))
    );
    for rows in [&during, &after] {
        assert!(rows.is_sorted_by(|a, b| a.bytes <= b.bytes && a.energy_j <= b.energy_j));
        assert!(rows.last().is_some_and(|row| row.bytes > Some(0) && row.energy_j > Some(0.0)));
    }
    assert!(after.into_iter().map(|row| EvaluationRow { energy_j: None, ..row }).eq(exact));
}

#[test]
fn peers_are_averaged_and_a_host_speaks_only_for_its_own_nodes() {
    let site = Site::new("");
    let plan =
        common::inline("topology: complete(2)\nmodel: softmax\ndata: blobs\npeers: {algorithm: d_psgd}").plan;
    let mut record = Record::read(&crate::compat::stored("8a7e745", "deployed/finished/sync")).unwrap();
    record.hosts = vec![record.hosts[0].clone(); 2];
    for (host, node) in record.hosts.iter_mut().zip(&plan.nodes) {
        host.nodes = vec![node.name.to_string()];
    }
    let mirror = Mirror::new(&site.path("run"), &plan);
    mirror.start(&record);
    for (host, node, rows) in
        [(0, 0, "1,1,,,,0.25,9\n2,2,,,,1,9\n"), (1, 1, "x\n1,3,,,,0.75,9\n"), (0, 1, "1,1,,,,0,9\n")]
    {
        let csv = format!("version,virtual_time_s,updates,bytes,energy_j,accuracy,=cmd\n{rows}");
        let item =
            json!({"evaluations": {"node": plan.nodes[node].name.as_str(), "incarnation": 0, "csv": csv}});
        mirror.receive(host, &record.hosts[host], &format!("live {item}"));
    }
    let line = json!({"log": {"source": "supervisor", "text": "x".repeat(2000)}});
    (0..500).for_each(|_| mirror.receive(0, &record.hosts[0], &format!("live {line}")));
    mirror.update(&record, &[HostState::default(), HostState::default()]);
    let rows: Vec<Value> =
        rows(&site, "live/metrics.csv").iter().map(|row| json!([row.at.seconds(), row.values])).collect();
    assert_eq!(rows, [json!([3.0, {"accuracy": 0.5}])]);
    assert!((80_000..90_000).contains(&text(&site, "live/hosts.json").len()));
}

#[test]
fn a_tail_waits_for_whole_lines_and_notices_a_rewrite() {
    let (file, mut tail) = (tempfile::NamedTempFile::new().unwrap(), Tail::default());
    for (content, new, is_first) in [
        ("a\n1", "a\n", true),
        ("a\n12\n", "12\n", false),
        ("a,b\n12,\n", "a,b\n12,\n", true),
        ("a\n", "a\n", true),
    ] {
        fs::write(&file, content).unwrap();
        assert_eq!(tail.read(file.path()), (new.to_owned(), is_first));
    }
    fs::write(&file, "a\nskipped\nlast\n").unwrap();
    assert_eq!(tail.read_latest(file.path(), 8), "last\n");
}
