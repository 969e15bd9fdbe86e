//! Run directories and device tables of earlier releases open, and new runs record what decided them.

use super::{RELEASES, Restored, json, names, stored};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;

pub fn edit(path: &Path, change: impl FnOnce(&mut Value)) {
    let mut value = json(path);
    change(&mut value);
    fs::write(path, value.to_string()).unwrap();
}

pub fn assert_mentions(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "expected {parts:?} in:\n{text}");
}

/// Twenty samples of two classes; `flip` swaps the labels.
pub fn samples(flip: usize) -> String {
    (0..20).fold("x,label\n".to_owned(), |text, i| text + &format!("{i},{}\n", (i + flip) % 2))
}

/// A run of today's program, with `d.csv` beside it.
fn fresh(scenario: &str) -> Restored {
    let run = Restored::new(RELEASES[0], "finished/sync");
    fs::remove_dir_all(&run.dir).unwrap();
    fs::write(run.dir.with_file_name("s.yml"), format!("model: softmax\n{scenario}")).unwrap();
    fs::write(run.dir.with_file_name("d.csv"), samples(0)).unwrap();
    run.succeeds(&["sim", "s.yml", "--set", "training.rounds=4", "--out", "run"]);
    run
}

#[test]
fn finished_runs_replay_to_their_digests_and_report() {
    for release in RELEASES {
        for name in names(release, "finished") {
            let run = Restored::new(release, &format!("finished/{name}"));
            let replay = ["replay", "run", "--threads", "1"];
            match (release, name.as_str()) {
                ("ee39709", "compressed_tree" | "residuals") => {
                    assert_mentions(&run.fails(&replay), &["decompression time", "the digest of the run"])
                }
                ("ee39709", "outage") => assert_mentions(&run.fails(&replay), &["cut link"]),
                _ => drop(run.succeeds(&replay)),
            }
            run.succeeds(&["report", "run"]);
            run.succeeds(&["export", "run", "--format", "jsonl"]);
        }
    }
}

#[test]
fn a_resumed_run_continues_its_tables_and_keeps_its_origin() {
    for release in RELEASES {
        let (run, whole) = (Restored::new(release, "interrupted/sync"), stored(release, "finished/sync"));
        run.succeeds(&["sim", "--resume", "run"]);
        // Times may move where transfers were restarted.
        for (file, keys) in [("metrics.csv", 1), ("commits.csv", 2)] {
            let rows = |dir: &Path| -> Vec<(String, usize)> {
                let row = |line: &str| (line.split(',').take(keys).collect(), line.split(',').count());
                fs::read_to_string(dir.join(file)).unwrap().lines().map(row).collect()
            };
            assert_eq!(rows(&run.dir), rows(&whole), "{release}: {file}");
        }
        let provenance = run.json("provenance.json");
        assert!(provenance["commit"] == release || provenance["hcddl_version"] == release, "{provenance}");
        run.succeeds(&["report", "run"]);
    }
}

#[test]
fn a_run_records_its_version_and_the_defaults_of_keys_and_components() {
    let run = fresh("topology: flat(2)\ntraining: {batch: 8}");
    let provenance = run.json("provenance.json");
    let commit = provenance["commit"].as_str().map_or(String::new(), |commit| format!(" ({commit})"));
    let version = provenance["hcddl_version"].as_str().unwrap();
    assert_eq!(run.succeeds(&["--version"]), format!("hcddl {version}{commit}\n"));
    let defaults = &provenance["scenarios"][0]["defaults"];
    assert_eq!(defaults["network.contention"]["name"], "tcp");
    assert_eq!(defaults["devices.default"]["gflops"].as_f64(), Some(22.0));
    assert_eq!(defaults["tiers.global.policy"]["backup"], 0);
    assert_eq!(defaults["training.local.steps"], 1);
    assert_eq!(defaults.get("training.batch"), None, "it was written");
}

/// A setting moves from the scenario into the record, as if it had been the default of the run's day.
#[test]
fn recorded_defaults_win_over_those_of_today() {
    const TREE: &str = "topology: {name: tree, fanout: [2, 2]}\n";
    for (written, left, key, value) in [
        ("seed: 5", "", "seed", json!(5)),
        ("tiers: {global: {traffic: pull}}", "", "tiers.global.traffic", json!("pull")),
        ("tiers: {local: {uplink: {send: delta}}}", "", "tiers.local.uplink.send", json!("delta")),
        (
            "devices: {default: {name: pc, gflops: 1}}",
            "devices: {default: pc}",
            "devices.default",
            json!({"name": "pc", "gflops": 1}),
        ),
    ] {
        let run = fresh(&format!("{TREE}{written}"));
        fs::write(run.dir.join("plan.yml"), format!("{TREE}model: softmax\ntraining: {{rounds: 4}}\n{left}"))
            .unwrap();
        run.fails(&["replay", "run"]);
        edit(&run.dir.join("provenance.json"), |file| file["scenarios"][0]["defaults"][key] = value);
        run.succeeds(&["replay", "run"]);
    }
}

#[test]
fn changed_data_is_refused() {
    let run = fresh("topology: flat(2)\ndata: {name: csv, train: d.csv, label: label, test_rows: 4}");
    run.succeeds(&["replay", "run"]);
    fs::write(run.dir.with_file_name("d.csv"), samples(1)).unwrap();
    assert_mentions(&run.fails(&["replay", "run"]), &["data", "changed since"]);

    let interrupted = Restored::new("8a7e745", "interrupted/sync");
    let record = interrupted.dir.join("provenance.json");
    fs::copy(run.dir.join("provenance.json"), &record).unwrap();
    edit(&record, |file| file["scenarios"][0]["defaults"] = json!({}));
    assert_mentions(&interrupted.fails(&["sim", "--resume", "run"]), &["data", "changed since"]);
    assert!(interrupted.dir.join("checkpoint.bin").is_file());
}

#[test]
fn an_unreachable_digest_names_both_versions_and_the_correction() {
    let run = Restored::new("ee39709", "corrected/unequal_shards");
    let own = run.succeeds(&["--version"]);
    assert_mentions(&run.fails(&["replay", "run"]), &["0.1.0 (ee39709)", own.trim(), "shard size"]);
}

#[test]
fn every_reader_refuses_a_run_of_a_newer_release() {
    let run = Restored::new("8a7e745", "interrupted/sync");
    fs::write(run.dir.join("provenance.json"), r#"{"format": 99, "hcddl_version": "9.0.0"}"#).unwrap();
    for command in
        ["sim --resume run", "replay run", "report run", "export run --format jsonl", "compare run run"]
    {
        let text = run.fails(&command.split(' ').collect::<Vec<_>>());
        assert_mentions(&text, &["provenance.json", "newer release", "9.0.0"]);
    }
}

#[test]
fn device_tables_open_unless_they_are_newer() {
    let table = Restored::new("8a7e745", "device.json");
    let scenario = "topology: flat(2)\nmodel: softmax\ndevices: {default: {name: pc, efficiency: run}}";
    fs::write(table.dir.with_file_name("s.yml"), scenario).unwrap();
    let before = table.succeeds(&["check", "s.yml"]);
    let measured = serde_json::from_value(json(&table.dir)).unwrap();
    fs::write(&table.dir, hcddl::scenario::device_table::to_json(&measured)).unwrap();
    assert_eq!(table.succeeds(&["check", "s.yml"]), before);
    edit(&table.dir, |file| file["format"] = 99.into());
    assert_mentions(&table.fails(&["check", "s.yml"]), &["newer release", "format 99"]);
}
