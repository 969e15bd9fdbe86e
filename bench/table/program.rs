//! The program as its user meets it: how soon it starts, what memory it takes.

use crate::measure::{least, median, peak_rss_mib, timed};
use crate::{Line, in_child};
use hcddl::learn::kernels::Isa;
use hcddl::registry::Registry;
use std::process::{Command, Stdio};

const PROGRAM: &str = env!("CARGO_BIN_EXE_hcddl");
const RUNS: usize = 21;

pub fn start_up() -> Vec<Line> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = folder.path().join("tiny.yml");
    let tiny = "topology: flat(2)\nmodel: softmax\ntraining: {rounds: 1}\n";
    std::fs::write(&file, tiny).expect("a temporary file");
    let scenario = file.display().to_string();
    let time = |arguments: &[&str]| {
        let millis: Vec<f64> = (0..RUNS)
            .map(|i| {
                let out = folder.path().join(format!("{}{i}", arguments[0])).display().to_string();
                let mut command = Command::new(PROGRAM);
                command.args(arguments).stdout(Stdio::null()).stderr(Stdio::null());
                if arguments[0] == "sim" {
                    command.args(["--out", &out]);
                }
                let (status, cost) = timed(|| command.status().expect("the program starts"));
                assert!(status.success());
                cost.wall_s * 1e3
            })
            .collect();
        format!("{:.1} ms, at best {:.1} ms", median(millis.clone()), least(&millis))
    };
    vec![
        Line::new("hcddl --version", time(&["--version"]), "goal 50 ms"),
        Line::new("hcddl check, two workers", time(&["check", &scenario]), ""),
        Line::new("hcddl sim, two workers, one round, digits", time(&["sim", &scenario]), ""),
    ]
}

pub fn memory() -> Vec<Line> {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/scenarios/quickstart.yml");
    let numbers = in_child(&["sim", file]);
    let measured = format!("{:.0} MiB, {:.2} s", numbers[1], numbers[0]);
    vec![Line::new("hcddl sim scenarios/quickstart.yml", measured, "goal 100 MiB, 10 s")]
}

/// Seconds and peak MiB of `hcddl sim` on a file.
pub fn sim_child(file: &str) -> Vec<f64> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let out = folder.path().join("run").display().to_string();
    let line = ["hcddl", "sim", file, "--out", &out, "--quiet"];
    let (code, cost) = timed(|| hcddl::cli::run(line.map(Into::into), &Registry::default()));
    assert_eq!(format!("{code:?}"), format!("{:?}", std::process::ExitCode::SUCCESS));
    println!();
    vec![cost.wall_s, peak_rss_mib()]
}

/// Python with what `bench/peers/setup.sh` installs for a peer, some of which have an environment of their own; without it the system's.
pub fn python(peer: &str) -> std::path::PathBuf {
    let peers = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("target/peers");
    let installed = [peers.join(peer), peers].map(|environment| environment.join("bin/python"));
    installed.into_iter().find(|python| python.is_file()).unwrap_or_else(|| "python3".into())
}

/// Seconds of processor time and peak MiB of a command of the program, which must succeed.
fn costs(arguments: &[&str]) -> [f64; 2] {
    // From a small process: the peak of what starts another one counts as that one's.
    let arguments: Vec<&str> = ["costs"].into_iter().chain(arguments.iter().copied()).collect();
    in_child(&arguments).try_into().expect("the child measures two things")
}

/// As [`costs`], of a child of this process.
pub fn costs_child(arguments: &[String]) -> Vec<f64> {
    let status = Command::new(PROGRAM).args(arguments).stdout(Stdio::null()).stderr(Stdio::null()).status();
    assert!(status.expect("the program starts").success(), "{arguments:?} fails");
    let mut usage = std::mem::MaybeUninit::<libc::rusage>::zeroed();
    // SAFETY: the call fills one rusage at the address of one; zeros are valid too.
    let usage = unsafe {
        assert_eq!(libc::getrusage(libc::RUSAGE_CHILDREN, usage.as_mut_ptr()), 0);
        usage.assume_init()
    };
    let seconds = |time: libc::timeval| time.tv_sec as f64 + time.tv_usec as f64 / 1e6;
    vec![seconds(usage.ru_utime) + seconds(usage.ru_stime), usage.ru_maxrss as f64 / 1024.0]
}

/// A study of 500 short runs of an MLP on the digits with eight workers.
pub fn study() -> Vec<Line> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let out = folder.path().join("study").display().to_string();
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/scenarios/studies/latency_tolerance.yml");
    let [seconds, _] = costs(&["study", file, "--threads", "1", "--quiet", "--out", &out]);
    vec![Line::new("500 runs, one thread", format!("{:.0} runs/s", 500.0 / seconds), "goal 57")]
}

/// A report of a million commits.
pub fn report() -> Vec<Line> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (file, out) = (folder.path().join("long.yml"), folder.path().join("run").display().to_string());
    let text = "timing_only: true\ntopology: flat(100)\nmodel: softmax\ntiers: {global: {policy: async}}\n\
                training: {rounds: 1000000, local: {steps: 1}}\nnetwork: {contention: none}\n";
    std::fs::write(&file, text).expect("a temporary file");
    let file = file.display().to_string();
    costs(&["sim", &file, "--runner", "direct", "--threads", "1", "--quiet", "--no-timeline", "--out", &out]);
    let [seconds, mib] = costs(&["report", &out]);
    vec![Line::new("a million commits", format!("{seconds:.1} s, {mib:.0} MiB"), "goal 100 MiB")]
}

/// What a processor without fused multiply-add needs for the same weights.
pub fn portable() -> Vec<Line> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = folder.path().join("mlp.yml").display().to_string();
    let text = "topology: flat(1)\ndata: digits\nmodel: {name: mlp, hidden: [256, 256]}\nevaluation: {every: 0}\n\
                training: {rounds: 1, local: {epochs: 40}}\ntiers: {global: {policy: fedavg}}\n";
    std::fs::write(&file, text).expect("a temporary file");
    let time = |kernels: &str| {
        let out = folder.path().join(kernels).display().to_string();
        costs(&["sim", &file, "--kernels", kernels, "--threads", "1", "--quiet", "--out", &out])[0]
    };
    let (own, portable) = (time(Isa::best().name()), time("portable"));
    let measured = format!("{portable:.1} s, {:.0} times {}", portable / own, Isa::best().name());
    vec![Line::new("40 epochs of an MLP of 2 x 256, digits", measured, "goal 6 times")]
}
