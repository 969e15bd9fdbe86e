//! A development build says what it is where speed matters, and a release build does not.

use super::run;
use std::fs;

const NOTICE: &str = "development build";
const IS_SLOW: bool = cfg!(debug_assertions);

#[test]
fn doctor_and_profile_name_the_build() {
    let dir = tempfile::tempdir().unwrap();
    for (command, code) in [("doctor", 0), ("profile --device --out missing/device.json", 2)] {
        let notes = run(dir.path(), &format!("$0 {command} 2>&1 >/dev/null"), code, &[]);
        assert_eq!(notes.contains(NOTICE), IS_SLOW, "{command}: {notes}");
    }
}

fn with_scenario() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let scenario =
        "topology: flat(2)\nmodel: softmax\ndataset: blobs\ntraining: {rounds: 20, local: {steps: 1}}";
    fs::write(dir.path().join("s.yml"), scenario).unwrap();
    dir
}

#[test]
fn a_short_run_names_the_build_only_if_its_times_are_measured() {
    let dir = with_scenario();
    for (command, is_named) in [
        ("deploy s.yml --local --out run", IS_SLOW),
        ("profile run", IS_SLOW),
        ("deploy s.yml --local --quiet --out quiet", false),
        ("sim s.yml", false),
    ] {
        let said = run(dir.path(), &format!("$0 {command} 2>&1"), 0, &[]);
        assert_eq!(said.matches(NOTICE).count(), usize::from(is_named), "{command}: {said}");
    }
}

#[cfg(debug_assertions)]
#[test]
#[ignore = "gate: takes many seconds"]
fn a_long_simulation_names_the_build_while_it_runs() {
    let dir = with_scenario();
    let log = dir.path().join("log");
    let mut simulation = std::process::Command::new(env!("CARGO_BIN_EXE_hcddl"))
        .args(["sim", "s.yml", "--threads=1", "--no-timeline", "--set=training.rounds=10000000"])
        .current_dir(&dir)
        .stderr(fs::File::create(&log).unwrap())
        .spawn()
        .unwrap();
    let said = || fs::read_to_string(&log).unwrap();
    let _ = crate::common::eventually(|| said().contains(NOTICE) || simulation.try_wait().unwrap().is_some());
    simulation.kill().and_then(|()| simulation.wait()).unwrap();
    assert!(said().contains(NOTICE), "{}", said());
}
