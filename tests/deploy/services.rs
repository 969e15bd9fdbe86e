//! `--autostart` for a hub and a site, under a real systemd.

use std::process::Command;

fn finishes_after_a_bad_boot(seconds_late: &str) {
    let folder = tempfile::tempdir().unwrap();
    let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/deploy/systemd.sh"));
    let output =
        script.arg(env!("CARGO_BIN_EXE_hcddl")).arg(folder.path()).arg(seconds_late).output().unwrap();
    let said = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
    assert!(output.status.success(), "{said}");
    let summary: serde_json::Value =
        serde_json::from_slice(&std::fs::read(folder.path().join("run/summary.json")).expect(&said)).unwrap();
    assert_eq!(summary["commits"], 60);
}

#[test]
#[ignore = "needs root: systemd in namespaces"]
fn units_finish_a_run_after_a_power_cut_and_a_rename() {
    finishes_after_a_bad_boot("2");
}

#[test]
#[ignore = "slow: waits for four minutes, and needs root"]
fn units_wait_for_a_slow_router_and_a_slower_disk() {
    finishes_after_a_bad_boot("120");
}
