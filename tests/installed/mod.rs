//! The program outside a checkout: examples, man pages, `doctor`, and too little memory.

mod doctor;
mod examples;
mod memory;
mod slow_build;

use std::fs;
use std::path::Path;
use std::process::Command;

/// Runs a shell command in which `$0` is the program, checks that it says all `parts`, and returns its standard output.
#[track_caller]
fn run(dir: &Path, command: &str, code: i32, parts: &[&str]) -> String {
    let output = Command::new("sh")
        .args(["-c", command, env!("CARGO_BIN_EXE_hcddl")])
        .current_dir(dir)
        .env("HOME", dir)
        .output()
        .unwrap();
    let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert_eq!(output.status.code(), Some(code), "{command}: {out}{err}");
    for part in parts {
        assert!(out.contains(part) || err.contains(part), "{command} lacks `{part}`: {out}{err}");
    }
    out
}

#[test]
fn every_command_has_a_man_page() {
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        "$0 man man/man1 && cat man/man1/hcddl-deploy-run.1",
        0,
        &["\\-\\-detach", ".SH EXAMPLES"],
    );
    let commands: Vec<_> = include_str!("../../src/cli/examples.txt")
        .lines()
        .filter_map(|line| line.strip_prefix('['))
        .collect();
    for command in &commands {
        assert!(
            dir.path().join("man/man1").join(command.replace(' ', "-").replace(']', ".1")).is_file(),
            "{command}"
        );
    }
    assert_eq!(fs::read_dir(dir.path().join("man/man1")).unwrap().count(), commands.len());
}
