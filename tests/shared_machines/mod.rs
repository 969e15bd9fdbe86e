//! What clusters do to a study: hang up, refuse locks, and lose tasks. `engines.rs` uses a real Slurm.

use crate::common::{end_of, eventually, file};
use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

const ENDLESS: &str = "--set=training.rounds=100000000";

fn study(dir: &Path, options: &str) -> Command {
    let text = "scenario: {topology: flat(2), model: softmax, training: {rounds: 2}}\nseeds: {data: 4, init: 1, interleaving: 1}";
    fs::write(dir.join("study.yml"), text).unwrap();
    let mut command = Command::new("nohup");
    command
        .args([env!("CARGO_BIN_EXE_hcddl"), "study", "study.yml", "--out=out"])
        .args(options.split(' '))
        .current_dir(dir);
    command
}

fn running(dir: &Path, command: &mut Command) -> Child {
    let child = command.arg("--threads=1").stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    assert!(eventually(|| dir.join("out/live/status.json").exists()));
    child
}

#[test]
fn nohup_protects_a_study() {
    let dir = tempfile::tempdir().unwrap();
    let mut child = running(dir.path(), &mut study(dir.path(), ENDLESS));
    let id = child.id().to_string();
    for signal in ["-HUP", "-HUP", "-HUP", "-TERM"] {
        std::thread::sleep(std::time::Duration::from_millis(300));
        assert!(child.try_wait().unwrap().is_none());
        Command::new("kill").args([signal, &id]).status().unwrap();
    }
    assert_eq!(end_of(&mut child).unwrap().code(), Some(130));
}

#[test]
#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn without_flock_a_study_has_one_writer_until_it_is_killed() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path();
    fs::write(
        dir.join("refuse.c"),
        "#include <errno.h>\nint flock(int file, int how) { errno = ENOSYS; return -1; }",
    )
    .unwrap();
    assert!(
        Command::new("cc")
            .args(["-shared", "-fPIC", "-orefuse.so", "refuse.c"])
            .current_dir(dir)
            .status()
            .unwrap()
            .success()
    );
    let mut first = running(dir, study(dir, ENDLESS).env("LD_PRELOAD", dir.join("refuse.so")));
    let second = study(dir, ENDLESS).env("LD_PRELOAD", dir.join("refuse.so")).output().unwrap();
    first.kill().unwrap();
    first.wait().unwrap();
    assert!(String::from_utf8_lossy(&second.stderr).contains("another process"), "{second:?}");
    assert!(
        dir.join("out/.finished.jsonl.leases").exists()
            && !hcddl::files::lock::is_held(&dir.join("out/finished.jsonl"))
    );
}

/// The output, the options of each sbatch, and the number of results. The first sbatch times out.
fn on_slurm(node: &str) -> (String, Vec<String>, usize) {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path();
    for name in ["scontrol", "sacct", "squeue", "sbatch", "scancel"] {
        std::os::unix::fs::symlink(file("tests/shared_machines/slurm.sh"), dir.join(name)).unwrap();
    }
    fs::write(dir.join("node.sh"), node).unwrap();
    let output = study(dir, "--on=slurm --sbatch=--exclude=mine")
        .env("PATH", format!("{}:/usr/bin:/bin", dir.display()))
        .output()
        .unwrap();
    let lines = |name: &str| {
        fs::read_to_string(dir.join(name)).unwrap().lines().map(str::to_owned).collect::<Vec<_>>()
    };
    (String::from_utf8(output.stderr).unwrap(), lines("submitted"), lines("out/finished.jsonl").len())
}

#[test]
fn each_lost_task_gets_its_own_remedy() {
    let (said, jobs, results) =
        on_slurm("case $job$index in 10) unmounted ;; 11) end OUT_OF_MEMORY ;; 12) end TIMEOUT ;; esac");
    let memory =
        |job: &String| job.split_once("--mem=").unwrap().1.split('M').next().unwrap().parse::<u32>().unwrap();
    assert!(
        jobs[1].contains("--exclude=mine,n10")
            && memory(&jobs[0]) > 256
            && memory(&jobs[2]) == 2 * memory(&jobs[0]),
        "{jobs:?}"
    );
    assert!(
        results == 4 && said.matches("its task").count() == 1 && said.contains("reached its time limit"),
        "{said}"
    );
}

#[test]
fn an_error_on_every_node_stops_the_study() {
    let (said, jobs, results) = on_slurm("unmounted");
    assert!((jobs.len(), results) == (1, 0) && said.contains("error: Slurm task 1_3 failed"), "{said}");
}
