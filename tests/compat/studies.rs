//! Studies of earlier releases continue with the defaults that they began with.

use super::runs::{assert_mentions, edit, samples};
use super::{RELEASES, Restored, SINCE_0_4, SINCE_0_5};
use std::fs;

const CONTINUE: [&str; 6] = ["study", "run/study.yml", "--threads", "1", "--out", "run/half"];

#[test]
fn a_half_finished_study_ends_as_it_would_have() {
    for release in RELEASES {
        let study = Restored::new(release, "study");
        study.succeeds(&["report", "run/half"]);
        // The second time reads the provenance that the first has written.
        for _ in 0..2 {
            assert_mentions(&study.succeeds(&CONTINUE), &["continued"]);
        }
        let digests = |name: &str| -> Vec<String> {
            let table = fs::read_to_string(study.dir.join(name).join("runs.csv")).unwrap();
            hcddl::files::columns::read(&table, ["trace_digest", "weight_digest"])
                .map(|row| row.join(" "))
                .collect()
        };
        assert_eq!(digests("half").len(), 6);
        assert_eq!(digests("half"), digests("whole"), "{release}");
        study.succeeds(&["study", "merge", "run/half", "--out", "run/merged"]);
        assert_eq!(study.json("merged/provenance.json"), study.json("half/provenance.json"));
    }
}

#[test]
fn a_tuned_study_keeps_its_levels_and_ends_as_it_would_have() {
    for release in SINCE_0_4 {
        let study = Restored::new(release, "tuned");
        let read = |path: &str| fs::read_to_string(study.dir.join(path)).unwrap();
        let tuning = read("half/tuning/finished.jsonl");
        assert_mentions(&study.succeeds(&["study", "run/tuned.yml", "--out", "run/half"]), &["continued"]);
        assert_eq!(read("half/tuning/finished.jsonl"), tuning, "{release}: the tuning ran again");
        let results = |name: &str| -> Vec<String> {
            let columns = ["trace_digest", "weight_digest", "time_to_target_s"];
            hcddl::files::columns::read(&read(&format!("{name}/runs.csv")), columns)
                .map(|row| row.join(" "))
                .collect()
        };
        assert_eq!(results("half").len(), 6);
        assert_eq!(results("half"), results("whole"), "{release}");
        study.succeeds(&["report", "run/half"]);
    }
}

#[test]
fn a_grown_study_keeps_its_runs_and_grows_again() {
    for release in SINCE_0_5 {
        let study = Restored::new(release, "grown");
        let read = |path: &str| fs::read_to_string(study.dir.join(path)).unwrap();
        let results = || -> Vec<String> {
            // A run that was repeated would have another wall time.
            let runs = read("whole/finished.jsonl");
            let runs = runs.lines().map(|line| line.parse::<serde_json::Value>().unwrap());
            runs.map(|run| format!("{} {}", run["summary"]["weight_digest"], run["wall_time_s"])).collect()
        };
        let (stored, command) = (results(), ["study", "run/tuned.yml", "--out", "run/whole"]);
        study.succeeds(&command);
        assert_eq!((stored.len(), &stored), (12, &results()), "{release}");
        fs::write(
            study.dir.join("tuned.yml"),
            read("tuned.yml").replace("fedasync]", "fedasync, fedbuff(1)]"),
        )
        .unwrap();
        study.succeeds(&command);
        let grown = results();
        assert!(grown.len() == 16 && stored.iter().all(|run| grown.contains(run)), "{release}: {grown:?}");
        study.succeeds(&["report", "run/whole"]);
    }
}

#[test]
fn a_changed_study_is_refused() {
    for release in RELEASES {
        let study = Restored::new(release, "study");
        for set in ["training.batch=9", "tiers.global.max_norm=5"] {
            assert_mentions(&study.fails(&[&CONTINUE[..], &["--set", set]].concat()), &["changed"]);
        }
    }
}

/// The study's own digest does not cover the files of the data directory.
#[test]
fn changed_data_is_refused_when_continuing_and_merging() {
    let study = Restored::new(RELEASES[0], "study");
    let text = "scenario: {topology: flat(2), model: softmax, training: {rounds: 2}, data_dir: run, \
                data: {name: csv, train: d.csv, label: label, test_rows: 4}}\nseeds: {data: 1, init: 2, interleaving: 1}";
    fs::write(study.dir.with_file_name("s.yml"), text).unwrap();
    for (flip, shard, out) in [(0, "1/2", "a"), (1, "2/2", "b")] {
        fs::write(study.dir.join("d.csv"), samples(flip)).unwrap();
        study.succeeds(&["study", "s.yml", "--shard", shard, "--out", out]);
    }
    assert_mentions(&study.fails(&["study", "s.yml", "--shard", "1/2", "--out", "a"]), &["changed since"]);
    assert_mentions(&study.fails(&["study", "merge", "a", "b", "--out", "c"]), &["defaults or data"]);
}

#[test]
fn every_reader_refuses_a_study_of_a_newer_release() {
    let study = Restored::new("8a7e745", "study");
    edit(&study.dir.join("half/study.json"), |file| file["format"] = 99.into());
    for command in [&CONTINUE[..], &["report", "run/half"], &["study", "merge", "run/half", "--out", "all"]] {
        assert_mentions(&study.fails(command), &["study.json", "newer release", "format 99"]);
    }
}
