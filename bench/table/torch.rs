//! Gradient steps and evaluations beside PyTorch's, model by model in turn.

use crate::Line;
use crate::measure::median;
use crate::program::python;
use crate::steps::{self, Case};
use hcddl::learn::batch::Batch;
use hcddl::learn::kernels::{Isa, View, gemm};
use hcddl::learn::model::{Network, Workspace};
use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

const TIME: Duration = Duration::from_millis(500);

pub fn gradients() -> Vec<Line> {
    let all = steps::cases();
    all.iter().flat_map(|case| beside(case, case.batches, &[], "goal .8", one_thread)).collect()
}

pub fn two_threads() -> Vec<Line> {
    let time = |network: &Network, batch: &Batch| {
        let step = |threads| steps::step(network, batch, TIME / 3, threads);
        if steps::sharing(network, batch, 2).team() == 1 {
            return (step(2), "too small for a team, ".to_owned());
        }
        // In turns: the host moves the cores of a virtual machine, and others use their caches.
        let mut pairs = [(); 5].map(|()| (step(2), step(1)));
        let ratio = median(pairs.iter().map(|(two, one)| two.div_duration_f64(*one)).collect());
        pairs.sort_unstable();
        (pairs[pairs.len() / 2].0, format!("{ratio:.2} of one thread's time, "))
    };
    let batch = |case: &Case| if case.batches.contains(&32) { [32] } else { [case.batches[0]] };
    let all = steps::cases();
    all.iter()
        .flat_map(|case| beside(case, &batch(case), &["--threads", "2"], "goal .9 and 1", time))
        .collect()
}

pub fn evaluations() -> Vec<Line> {
    let time = |network: &Network, batch: &Batch| {
        let (mut work, params) = (Workspace::default(), network.init(1));
        let time = steps::median(TIME, || {
            std::hint::black_box(network.predict(&mut work, &params, batch));
        });
        (time, String::new())
    };
    let all = steps::cases();
    all.iter().flat_map(|case| beside(case, &[1, 32, 64], &["--forward"], "goal .8", time)).collect()
}

/// How much of the speed of a large matrix product whole steps reach. A step counts as three forward passes, padding included.
pub fn share_of_peak() -> Vec<Line> {
    const SIDE: usize = 384;
    let (factor, mut result) = (vec![0.5; SIDE * SIDE], vec![0.0; SIDE * SIDE]);
    let factor = View::rows(&factor, SIDE);
    let large = ["lenet", "alexnet", "depthwise", "mobilenet", "resnet18_gn", "resnet56", "char_lstm"];
    let line = |case: &Case| {
        let network = case.network().expect("the models of a bench are right");
        let flops = 3.0 * 32.0 * network.cost(32, case.steps as f64).forward_flops;
        let own = flops / one_thread(&network, &case.batch(32)).0.as_secs_f64();
        let product = || gemm(Isa::best(), SIDE, SIDE, SIDE, factor, factor, &mut result, false);
        let peak = 2.0 * SIDE.pow(3) as f64 / steps::median(TIME, product).as_secs_f64();
        Line::new(case.name, format!("{:.0} % of {:.0} GFLOP/s", 100.0 * own / peak, peak / 1e9), "goal 75 %")
    };
    steps::cases().iter().filter(|case| large.contains(&case.name)).map(line).collect()
}

fn one_thread(network: &Network, batch: &Batch) -> (Duration, String) {
    (steps::step(network, batch, TIME, 1), String::new())
}

/// A line for each batch; `time` may add a remark.
fn beside(
    case: &Case,
    batches: &[usize],
    options: &[&str],
    goal: &str,
    time: impl Fn(&Network, &Batch) -> (Duration, String),
) -> Vec<Line> {
    let network = case.network().expect("the models of a bench are right");
    let own: Vec<_> = batches.iter().map(|batch| time(&network, &case.batch(*batch))).collect();
    let theirs = torch(case.name, batches, options).unwrap_or_default();
    let lines = batches.iter().zip(own).map(|(batch, (own, remark))| {
        let own = own.as_secs_f64() * 1e3;
        let ratio = match theirs.get(batch) {
            Some(torch) => format!("{:.2} of PyTorch's {torch:.3}", own / torch),
            None => "PyTorch: bench/peers/setup.sh installs it".to_owned(),
        };
        Line::new(format!("{}, batch {batch}", case.name), format!("{own:.3} ms, {remark}{ratio}"), goal)
    });
    lines.collect()
}

/// PyTorch's milliseconds by batch.
fn torch(model: &str, batches: &[usize], options: &[&str]) -> Option<BTreeMap<usize, f64>> {
    let file = tempfile::NamedTempFile::new().ok()?;
    let batches = batches.iter().map(usize::to_string).collect::<Vec<_>>().join(",");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/bench/torch/bench.py");
    let mut command = Command::new(python("torch"));
    command.args([script, "--models", model, "--batch", &batches, "--seconds", "0.5"]).args(options);
    let output = command.arg("--json").arg(file.path()).output().ok()?;
    output.status.success().then_some(())?;
    let rows = std::fs::read_to_string(file.path()).ok()?;
    let row = |line: &str| {
        let row: serde_json::Value = serde_json::from_str(line).ok()?;
        Some((row["batch"].as_u64()? as usize, row["ms_median"].as_f64()?))
    };
    Some(rows.lines().filter_map(row).collect())
}
