//! Studies on real Ray and Slurm clusters. The cases are in `engines/`.

use crate::common::file;
use std::process::Command;

fn passes_on(engine: &str) {
    let python = crate::python::interpreter(&file(""));
    assert!(crate::python::module().is_file(), "the sandbox links to it");
    let mut command = Command::new(file(&format!("tests/engines/{engine}.sh")));
    command.arg(python).args(["-Bm", "pytest", "-q"]).arg(file(&format!("tests/engines/test_{engine}.py")));
    let output = command.env("HCDDL_BIN", env!("CARGO_BIN_EXE_hcddl")).output().unwrap();
    let text = [&output.stdout[..], &output.stderr[..]].map(String::from_utf8_lossy).concat();
    assert!(output.status.success(), "{text}");
}

#[test]
#[ignore = "needs root and Python"]
fn studies_run_on_ray() {
    passes_on("ray");
}

#[test]
#[ignore = "needs root, Python and Slurm"]
fn studies_run_on_slurm() {
    passes_on("slurm");
}

#[test]
fn wrong_options_and_missing_clients_are_named() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(
        folder.path().join("study.yml"),
        "scenario: {topology: flat(2), model: softmax, training: {rounds: 2}}",
    )
    .unwrap();
    for (flags, expected) in [
        ("--address auto", "`--address` needs `--on ray`"),
        ("--on ray --sbatch=-pshort", "`--sbatch` needs `--on slurm`"),
        ("--on ray --ship absent", "`absent` does not exist"),
        ("--on ray --cpus-per-run 0", "expected 1 to 1024, found 0"),
        ("--on ray --gpus-per-run 1.5", "found 1.5"),
        ("--on slurm --gpus-per-run 0.5", "found 0.5"),
        ("--on slurm --sbatch time=5", "found `time=5`"),
        ("--on slurm --sbatch --arr=0-3", "--threads"),
        ("--on slurm --sbatch=-olog", "slurm/logs"),
        ("--on slurm --sbatch=--wait-all-nodes=1", "cannot start `scontrol`"),
        ("--on ray", "cannot start `python3`"),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
        command.args(["study", "study.yml"]).args(flags.split(' '));
        let output = command.current_dir(&folder).env("PATH", folder.path()).output().unwrap();
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && text.contains(expected), "{flags}: {text}");
    }
}
