//! Simulations that a release left interrupted resume with today's program.

use super::{RELEASES, Restored, json, names, stored};
use std::fs;

/// The release that wrote format 3. Its transfers in flight restart, so its timing is not reproduced.
const FORMAT_3: &str = "ee39709";
const RESUME: [&str; 5] = ["sim", "--resume", "run", "--threads", "1"];

/// Resumes a run, and compares parts of its summary with the release's own uninterrupted run.
fn resume(release: &str, scenario: &str, equal: &[&str]) -> (Restored, String) {
    let run = Restored::new(release, &format!("interrupted/{scenario}"));
    let expected = json(stored(release, &format!("finished/{scenario}/summary.json")));
    assert_ne!(run.json("summary.json")["commits"], expected["commits"], "{scenario} is not interrupted");
    let output = run.succeeds(&RESUME);
    let summary = run.json("summary.json");
    for key in equal {
        assert_eq!(summary.get(key), Some(&expected[key]), "`{key}` of {scenario} from {release}");
    }
    (run, output)
}

#[test]
fn from_format_26_on_a_resumed_run_has_the_digests_of_an_uninterrupted_one() {
    for release in RELEASES.into_iter().filter(|release| *release != FORMAT_3) {
        for scenario in names(release, "interrupted") {
            resume(release, &scenario, &["weight_digest", "trace_digest", "virtual_time_s", "energy_j"]);
        }
    }
}

#[test]
fn the_privacy_spent_before_a_checkpoint_without_a_ledger_counts() {
    let (run, _) = resume("8a7e745", "private", &["commits"]);
    run.succeeds(&["sim", "run/plan.yml", "--out", "run/whole"]);
    for name in ["epsilon", "epsilon_clients"] {
        let [resumed, whole] = ["summary.json", "whole/summary.json"]
            .map(|file| run.json(file)["metrics"][name].as_f64().unwrap());
        assert_eq!(resumed, whole, "{name}");
    }
}

/// Timing cannot change these weights, but a lost model, optimiser state, residual or data cursor would.
#[test]
fn format_3_keeps_all_training_state() {
    for scenario in ["sync", "residuals", "compressed_tree", "peers", "ring"] {
        let (_, output) = resume(FORMAT_3, scenario, &["weight_digest", "commits", "gradient_steps"]);
        assert!(output.contains("transfers in flight restarted"), "{output}");
    }
}

#[test]
fn asynchronous_runs_of_format_3_finish() {
    for scenario in ["async_tree", "defaults"] {
        let (run, _) = resume(FORMAT_3, scenario, &["commits"]);
        let expected = json(stored(FORMAT_3, &format!("finished/{scenario}/summary.json")));
        let [loss, expected] =
            [run.json("summary.json"), expected].map(|summary| summary["loss"].as_f64().unwrap());
        assert!((loss - expected).abs() < 0.05, "{scenario}: {loss} against {expected}");
    }
}

#[test]
fn workers_that_were_unreachable_in_format_3_contribute_again() {
    let (run, output) = resume(FORMAT_3, "outage", &["commits"]);
    assert!(output.contains("failing links reset: 2"), "{output}");
    let commits = fs::read_to_string(run.dir.join("commits.csv")).unwrap();
    let last = commits.lines().last().unwrap();
    assert!(last.contains("worker1") && last.contains("worker2"), "{last}");
}

#[test]
fn a_damaged_checkpoint_is_refused_and_the_run_directory_is_left_as_it_is() {
    for release in RELEASES {
        let run = Restored::new(release, "interrupted/sync");
        let files = || -> std::collections::BTreeMap<_, _> {
            let paths = fs::read_dir(&run.dir).unwrap().map(|entry| entry.unwrap().path());
            paths.filter(|path| path.is_file()).map(|path| (path.clone(), fs::read(path).unwrap())).collect()
        };
        let path = run.dir.join("checkpoint.bin");
        let whole = fs::read(&path).unwrap();
        let mut flipped = whole.clone();
        flipped[whole.len() / 2] ^= 4;
        for (bytes, problem) in
            [(&whole[..0], "truncated"), (&whole[..500], "truncated"), (&flipped[..], "damaged")]
        {
            fs::write(&path, bytes).unwrap();
            let before = files();
            let output = run.fails(&RESUME);
            assert!(output.contains(&format!("checkpoint.bin` is {problem}")), "{output}");
            assert!(files() == before, "{release}: the directory has changed");
        }
    }
}
