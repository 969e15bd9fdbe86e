//! FedAvg on the digits with 10, 100 and 1,000 clients, beside the same job in NumPy, JAX and three frameworks of federated learning.

use crate::Line;
use crate::common::Ready;
use crate::measure::{least, median, timed};
use crate::program::python;
use hcddl::measure::outcome::RunnerKind;
use std::path::Path;
use std::process::Command;

const RUNS: usize = 5;
/// Clients, those sampled in a round, rounds of the others.
const JOBS: [(usize, usize, usize); 3] = [(10, 10, 60), (100, 100, 30), (1000, 100, 30)];

/// Scripts of `bench/peers`, how often they run, and by what their rounds are divided: frameworks take long to start and to run.
const PEERS: [(&str, usize, usize); 5] =
    [("numpy", 3, 1), ("jax", 3, 1), ("pfl", 1, 2), ("appfl", 1, 3), ("flower", 1, 5)];

pub fn fits() -> Vec<Line> {
    let mut lines = Vec::new();
    for (clients, sampled, rounds) in JOBS {
        let file = format!("{}/bench/scenarios/fedavg_digits_{clients}.yml", env!("CARGO_MANIFEST_DIR"));
        let load = || Ready::file(Path::new(&file), &[]).expect("the scenario is right");
        let ready = load();
        let mut best = Vec::new();
        for (name, runner, threads) in [
            ("actors", RunnerKind::Actors, 1),
            ("direct", RunnerKind::Direct, 1),
            ("actors", RunnerKind::Actors, 2),
            ("direct", RunnerKind::Direct, 2),
        ] {
            let mut rates = Vec::new();
            let mut with_start = Vec::new();
            for _ in 0..RUNS {
                let (result, cost) = timed(|| ready.run(runner, threads));
                let fits = result.summary.client_fits as f64;
                rates.push(fits / cost.wall_s);
                with_start.push(fits / timed(|| load().run(runner, threads)).1.wall_s);
            }
            let top = rates.iter().copied().fold(0.0, f64::max);
            best.push(top);
            lines.push(Line::new(
                format!("{clients} clients, {name}, threads: {threads}"),
                format!("{:.0} fits/s (best {top:.0}), {:.0} with start", median(rates), median(with_start)),
                "twice as fast as the others",
            ));
        }
        let ratios = format!("{:.2} on one thread, {:.2} on two", best[0] / best[1], best[2] / best[3]);
        lines.push(Line::new(format!("{clients} clients, actors against direct"), ratios, "goal .9"));
        for (peer, runs, fewer) in PEERS {
            lines.push(beside(peer, runs, [clients, sampled, rounds / fewer], best[0]));
        }
    }
    lines
}

/// The same job by a script of `bench/peers`, if Python has what it needs.
fn beside(peer: &str, runs: usize, job: [usize; 3], ours: f64) -> Line {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let script = root.join(format!("bench/peers/fedavg_{peer}.py"));
    let seconds = |_| {
        let mut command = Command::new(python(peer));
        command.env("OPENBLAS_NUM_THREADS", "1").arg(&script).args(job.map(|number| number.to_string()));
        let text = String::from_utf8_lossy(&command.output().ok()?.stdout).into_owned();
        text.split_whitespace().next()?.parse::<f64>().ok()
    };
    let times: Option<Vec<f64>> = (0..runs).map(seconds).collect();
    let [clients, sampled, rounds] = job;
    let what = format!("{clients} clients, {peer}");
    let Some(times) = times else {
        return Line::new(what, "skipped: bench/peers/setup.sh installs it", "");
    };
    let fits = (sampled * rounds) as f64;
    let top = fits / least(&times);
    let measured = format!("{:.0} fits/s (best {top:.0})", fits / median(times));
    Line::new(what, measured, format!("one thread of ours: {:.1} times the best", ours / top))
}
