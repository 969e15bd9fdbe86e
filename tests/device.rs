//! `hcddl profile --device` from its start to a simulation with what it found. It is meant for small machines, so its memory is watched.

use crate::common::eventually;
use std::fs::{self, File};
use std::process::Command;

/// The most memory that a running process has held, in MiB.
fn peak_mib(process: u32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some(line.split_whitespace().next()?.parse::<u64>().ok()? >> 10)
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn a_machine_with_a_gigabyte_can_measure_itself_and_be_simulated() {
    let dir = tempfile::tempdir().unwrap();
    let hcddl = |words: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
        command.args(words.split(' ')).current_dir(&dir);
        command
    };
    let [scenario, notes] = ["scenario.yml", "notes.txt"].map(|name| dir.path().join(name));
    let mut measuring = hcddl("profile --device --passes 1")
        .stdout(File::create(&scenario).unwrap())
        .stderr(File::create(&notes).unwrap())
        .spawn()
        .unwrap();
    let mut peak = None;
    let has_ended = eventually(|| {
        peak = peak.max(peak_mib(measuring.id()));
        measuring.try_wait().unwrap().is_some()
    });
    if !has_ended {
        measuring.kill().unwrap();
    }
    let (status, notes) = (measuring.wait().unwrap(), fs::read_to_string(notes).unwrap());
    assert!(status.success() && notes.contains("median error"), "{notes}");
    if cfg!(target_os = "linux") {
        assert!(peak.is_some_and(|peak| peak < 700), "it took {peak:?} MiB");
    }

    let device = fs::read_to_string(&scenario).unwrap();
    assert!(device.contains("efficiency: device.json"), "{device}");
    let rest = "topology: flat(2)\ndata: digits\nmodel: mlp\ntraining: {rounds: 2}\n";
    fs::write(&scenario, format!("{device}{rest}")).unwrap();
    let simulated = hcddl("sim scenario.yml --out run").output().unwrap();
    assert!(simulated.status.success(), "{device}{}", String::from_utf8_lossy(&simulated.stderr));
    assert_eq!(hcddl("profile --device").output().unwrap().status.code(), Some(2), "the table is kept");
}

#[test]
fn a_table_that_cannot_be_written_is_refused_by_name_before_the_work() {
    let dir = tempfile::tempdir().unwrap();
    let words = ["profile", "--device", "--out", "missing/device.json"];
    let output = Command::new(env!("CARGO_BIN_EXE_hcddl")).args(words).current_dir(&dir).output().unwrap();
    let text = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{text}");
    assert!(
        text.contains("error: cannot write `missing/device.json`") && !text.contains("measuring"),
        "{text}"
    );
}
