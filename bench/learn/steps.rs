//! The models that are timed, and what is timed of them. `bench/torch` has the same.

use hcddl::domain::{Choice, Stream};
use hcddl::learn::batch::{Batch, Targets};
use hcddl::learn::model::{self, DataShape, Input, Network, Output, Workspace};
use hcddl::learn::optimizer::{self, Step};
use hcddl::learn::tables::LearnTables;
use hcddl::learn::team::Sharing;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// A row of the table of models on samples of one shape.
pub struct Case {
    pub name: &'static str,
    model: &'static str,
    options: Value,
    shape: DataShape,
    pub batches: &'static [usize],
    /// Time steps of a sample.
    pub steps: usize,
}

/// The models of `bench/torch/models.py`, under the same names.
pub fn cases() -> Vec<Case> {
    let case =
        |name, model, options, shape| Case { name, model, options, shape, batches: &[32, 64], steps: 1 };
    let (mnist, cifar) = (DataShape::images(1, 28, 28, 10), DataShape::images(3, 32, 32, 10));
    let sequence =
        |vocabulary, output| DataShape { input: Input::Token { vocabulary }, sequence: true, output };
    let (tags, characters) = (sequence(8867, Output::Tags(18)), sequence(90, Output::Classes(90)));
    let separable = json!([
        {"name": "depthwise", "kernel": 3, "padding": 1, "bias": false}, "batch_norm", "relu",
        {"name": "conv2d", "filters": 64, "kernel": 1, "bias": false}, "batch_norm", "relu",
        "global_avg_pool", {"name": "linear", "outputs": "classes"},
    ]);
    let points = DataShape { output: Output::Probabilities(1), ..DataShape::features(2, 2) };
    vec![
        case("softmax", "softmax", json!({}), mnist),
        case("mlp", "mlp", json!({}), mnist),
        case("mlp2", "mlp", json!({"hidden": [256, 128]}), mnist),
        case("cnn", "cnn", json!({}), mnist),
        case("cnn8", "cnn", json!({"filters": 8}), mnist),
        case("lenet", "lenet", json!({}), mnist),
        case("alexnet", "alexnet", json!({}), cifar),
        case("depthwise", "layers", json!({"layers": separable}), DataShape::images(32, 16, 16, 10)),
        case("mobilenet", "mobilenet", json!({}), cifar),
        Case {
            batches: &[8, 32],
            ..case("resnet18_gn", "resnet18_gn", json!({}), DataShape::images(3, 24, 24, 100))
        },
        case("resnet56", "resnet56", json!({}), cifar),
        Case { steps: 25, ..case("gru_tagger", "gru_tagger", json!({}), tags) },
        Case { steps: 25, ..case("lstm_tagger", "gru_tagger", json!({"cell": "lstm"}), tags) },
        Case { steps: 80, ..case("char_lstm", "char_lstm", json!({}), characters) },
        Case { batches: &[1250], ..case("fourier", "fourier", json!({}), points) },
    ]
}

impl Case {
    /// Nothing if this crate has no such model.
    pub fn network(&self) -> Option<Network> {
        let options = self.options.as_object().cloned().unwrap_or_default();
        let choice = Choice { name: self.model.into(), options, positional: vec![] };
        let build = model::table().get(self.model).ok()?.build;
        build(&choice, &LearnTables::default(), &self.shape)
            .map_err(|error| println!("{:>12}: {error}", self.name))
            .ok()
    }

    pub fn batch(&self, samples: usize) -> Batch {
        let mut stream = Stream::new(1, "bench", 3, samples as u64);
        let rows = samples * self.steps;
        let x = match self.shape.input {
            Input::Token { vocabulary } => {
                (0..rows).map(|_| 1.0 + stream.below(vocabulary as u64 - 1) as f32).collect()
            }
            Input::Values { .. } => {
                (0..rows * self.shape.row_len()).map(|_| stream.normal() as f32).collect()
            }
        };
        let targets = match self.shape.output {
            Output::Classes(n) => Targets::Classes((0..samples).map(|i| (i % n) as u32).collect()),
            Output::Tags(n) => Targets::Classes((0..rows).map(|i| (i % n) as u32).collect()),
            Output::Probabilities(n) | Output::Numbers(n) => {
                Targets::Values((0..rows * n).map(|i| (i % 2) as f32).collect())
            }
        };
        Batch { x, targets, samples, steps: self.steps }
    }
}

/// How a run shares out steps of this batch among the threads that are offered.
pub fn sharing(network: &Network, batch: &Batch, offered: usize) -> Sharing {
    Sharing::new(&network.cost(batch.samples, batch.steps as f64), offered)
}

/// A gradient step: forward, backward, plain SGD.
pub fn step(network: &Network, batch: &Batch, time: Duration, offered: usize) -> Duration {
    let (mut work, mut params) = (Workspace::default(), network.init(1));
    let mut sharing = sharing(network, batch, offered);
    let (mut gradient, mut key) = (vec![0.0; params.len()], 0);
    let (sgd, start) = (optimizer::sgd(0.01), params.clone());
    median(time, || {
        key += 1;
        sharing.step(batch.rows(), |threads| {
            work.threads = threads;
            network.gradient(&mut work, &params, batch, key, &mut gradient)
        });
        let (isa, lr, x, moments) = (work.isa, sgd.lr(), &mut params[..], Default::default());
        let step =
            Step { isa, lr, number: key, proximal: 0.0, x, gradient: &gradient, start: &start, moments };
        step.take(sgd.as_ref(), work.threads);
    })
}

/// Median time of a call, over at least this time and 5 calls.
pub fn median(time: Duration, mut call: impl FnMut()) -> Duration {
    call();
    let (start, mut times) = (Instant::now(), Vec::new());
    while start.elapsed() < time || times.len() < 5 {
        let before = Instant::now();
        call();
        times.push(before.elapsed());
    }
    times.sort_unstable();
    times[times.len() / 2]
}
