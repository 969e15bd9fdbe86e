//! `cargo test` and the Python module reuse the build of `cargo run`. One added feature would compile a package again, and all
//! that depends on it.

use std::collections::BTreeSet;
use std::process::Command;

/// Each package of a build, with its features.
fn packages(selection: &[&str]) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--prefix=none", "--format={p} [{f}]", "--color=never"])
        .args(selection)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout).unwrap();
    text.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

fn assert_reuses_the_program(selection: &[&str]) {
    let program = packages(&["--package=hcddl", "--edges=no-dev"]);
    assert!(program.iter().any(|package| package.starts_with("bytemuck ")), "{program:?}");
    let changed = &program - &packages(selection);
    assert!(changed.is_empty(), "see `cargo tree --edges features --invert NAME` for each of {changed:#?}");
}

#[test]
fn the_tests_add_no_feature_to_the_program() {
    assert_reuses_the_program(&["--edges=normal,build,dev"]);
}

#[test]
#[ignore = "needs the Python module's crates, which cargo downloads"]
fn the_python_module_adds_no_feature_to_the_program() {
    assert_reuses_the_program(&["--package=hcddl-python", "--edges=no-dev"]);
}
