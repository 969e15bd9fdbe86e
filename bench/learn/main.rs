//! Time of gradient steps, of matrix products and of clients' fits: `cargo bench --bench learn`.
//!
//! A step is the forward and backward pass and plain SGD over one batch of random inputs, as `bench/torch/bench.py`
//! times it; the figure is the median of a second of steps. Options, after `--`: `--models a,b` (only these),
//! `--seconds 3`, `--threads 2` (of a step; 1), `--candle` (candle's autograd too, where it knows the layers), `--json FILE` (a line
//! {"model", "batch", "ms_median", "params"} for each row, to be joined with PyTorch's).
//!
//! The columns of the gemm crate and of candle need `cargo bench --profile peers --features peers --bench learn`.

mod steps;

use hcddl::domain::{Choice, NodeId, Params, Seeds, Stream};
use hcddl::learn::batch::Batch;
use hcddl::learn::engine;
use hcddl::learn::kernels::{self, Isa, View};
use hcddl::learn::model::Network;
use hcddl::learn::reference;
use hcddl::learn::tables::LearnTables;
use hcddl::node::{Train, work::UpdateKind};
use hcddl::plan::{LearningPlan, LocalWork};
use serde_json::json;
use std::fs::File;
use std::io::Write;
use std::time::Duration;
use steps::median;

/// As the program builds them, the other libraries are far from their best, and a comparison would be unfair.
const HAS_PEERS: bool = cfg!(feature = "peers");

struct Arguments {
    models: Option<Vec<String>>,
    time: Duration,
    threads: usize,
    candle: bool,
    json: Option<File>,
}

fn arguments() -> Result<Arguments, Box<dyn std::error::Error>> {
    let time = Duration::from_secs(1);
    let mut result = Arguments { models: None, time, threads: 1, candle: false, json: None };
    let mut rest = std::env::args().skip(1);
    while let Some(argument) = rest.next() {
        let mut value = || rest.next().ok_or(format!("{argument} needs a value"));
        match argument.as_str() {
            "--models" => result.models = Some(value()?.split(',').map(str::to_owned).collect()),
            "--seconds" => result.time = Duration::from_secs_f64(value()?.parse()?),
            "--threads" => result.threads = value()?.parse::<usize>()?.max(1),
            "--candle" if !HAS_PEERS => return Err("--candle needs --profile peers --features peers".into()),
            "--candle" => result.candle = true,
            "--json" => result.json = Some(File::create(value()?)?),
            "--bench" => {}
            other => {
                let known = "--models, --seconds, --threads, --candle, --json";
                return Err(format!("{other}: there are {known}").into());
            }
        }
    }
    Ok(result)
}

/// That of the program.
#[cfg(target_pointer_width = "64")]
#[path = "../../src/allocator.rs"]
mod allocator;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments = arguments()?;
    println!("kernels: {}", Isa::best().name());
    let peak = products(arguments.time.mul_f64(0.3));
    models(arguments, peak)?;
    fits();
    Ok(())
}

fn random(len: usize, salt: u64) -> Vec<f32> {
    let mut stream = Stream::new(1, "bench", salt, 0);
    (0..len).map(|_| stream.uniform() as f32 - 0.5).collect()
}

/// Returns the speed of the fastest own product, in GFLOP/s.
fn products(time: Duration) -> f64 {
    let mut peak = 0f64;
    println!("\n{:>18} {:>10} {:>12} {:>12}", "matrix product", "us", "GFLOP/s", "gemm crate");
    let small = [(32, 128, 64), (32, 128, 784), (784, 128, 32), (6, 576, 25), (16, 64, 150)];
    // Of the convolutions of alexnet, resnet18_gn and mobilenet.
    let large = [(192, 512, 1600), (384, 128, 1728), (64, 288, 576), (512, 512, 512), (1024, 128, 1024)];
    for (m, n, k) in small.into_iter().chain(large) {
        let (a, b, mut c) = (random(m * k, 1), random(k * n, 2), vec![0f32; m * n]);
        let isa = Isa::best();
        let own =
            median(time, || kernels::gemm(isa, m, n, k, View::rows(&a, k), View::rows(&b, n), &mut c, false))
                .as_secs_f64();
        // SAFETY: the three slices hold the matrices that their sizes and strides describe.
        let other = || unsafe {
            let (n_, k_) = (n as isize, k as isize);
            let none = ::gemm::Parallelism::None;
            let to = c.as_mut_ptr();
            ::gemm::gemm(
                m,
                n,
                k,
                to,
                1,
                n_,
                false,
                a.as_ptr(),
                1,
                k_,
                b.as_ptr(),
                1,
                n_,
                1.0,
                1.0,
                false,
                false,
                false,
                none,
            );
        };
        let gflop = 2e-9 * (m * n * k) as f64;
        peak = peak.max(gflop / own);
        let shape = format!("{m}x{n}x{k}");
        let other = if HAS_PEERS {
            format!("{:.1}", gflop / median(time, other).as_secs_f64())
        } else {
            "-".to_owned()
        };
        println!("{shape:>18} {:>10.2} {:>12.1} {other:>12}", own * 1e6, gflop / own);
    }
    peak
}

fn models(mut arguments: Arguments, peak: f64) -> std::io::Result<()> {
    println!(
        "\n{:>12} {:>6} {:>10} {:>10} {:>8} {:>10}",
        "step", "batch", "ms", "GFLOP/s", "of peak", "candle ms"
    );
    for case in steps::cases() {
        if arguments.models.as_ref().is_some_and(|models| !models.iter().any(|name| name == case.name)) {
            continue;
        }
        let Some(network) = case.network() else { continue };
        for &samples in case.batches {
            let batch = case.batch(samples);
            let own = steps::step(&network, &batch, arguments.time, arguments.threads).as_secs_f64();
            let flops = network.cost(samples, case.steps as f64).forward_flops;
            let speed = 3e-9 * samples as f64 * flops / own;
            let candle = arguments.candle.then(|| candle(&network, &batch, arguments.time)).flatten();
            let candle = candle.map_or(String::new(), |time| format!("{:.3}", time.as_secs_f64() * 1e3));
            let (name, ms, share) = (case.name, own * 1e3, 100.0 * speed / peak);
            println!("{name:>12} {samples:>6} {ms:>10.3} {speed:>10.1} {share:>6.0} % {candle:>10}");
            if let Some(file) = arguments.json.as_mut() {
                let params = network.params_len();
                writeln!(
                    file,
                    "{}",
                    json!({"model": name, "batch": samples, "ms_median": ms, "params": params})
                )?;
            }
        }
    }
    Ok(())
}

/// Nothing where candle has no counterpart of a layer.
fn candle(network: &Network, batch: &Batch, time: Duration) -> Option<Duration> {
    let params = network.init(1);
    let gradient = || reference::gradient(network, &params, batch, candle_core::DType::F32);
    gradient().ok()?;
    Some(median(time, || assert!(gradient().is_ok())))
}

fn fits() {
    println!("\n{:>18} {:>10} {:>12}", "clients", "us/fit", "fits/s");
    for clients in [10, 100] {
        let (model, data) = (Choice::named("mlp"), Choice::named("digits"));
        let plan = LearningPlan { local: LocalWork::Epochs(1), ..LearningPlan::new(model, data, clients) };
        let shards: Vec<Option<u32>> = (0..clients as u32).map(Some).collect();
        let Ok(learner) = engine::build(&plan, Seeds::all(1), &LearnTables::default(), &shards) else {
            continue;
        };
        let model = Params::new(learner.init(1));
        let (mut client, mut round) = (0, 0);
        let time = median(Duration::from_millis(300), || {
            let node = NodeId(client as u32);
            let steps = learner.batches_per_epoch(node);
            let cursor = round * steps;
            let output = UpdateKind::Delta;
            let job = Train { cursor, ..Train::new(model.clone(), steps, output) };
            assert!(learner.train(node, &job).is_ok());
            client = (client + 1) % clients;
            round += u64::from(client == 0);
        });
        println!("{clients:>18} {:>10.1} {:>12.0}", time.as_secs_f64() * 1e6, 1.0 / time.as_secs_f64());
    }
}
