//! Networks and batches for the gradient tests of this crate and of `hcddl-candle`.

use super::{DataShape, Init, Input, Network, NetworkBuilder, Output, Workspace, table};
use crate::batch::{Batch, IGNORE, Targets};
use crate::layer::{Activation, Conv2d, PoolShape, Role, Tensor};
use hcddl_domain::{Choice, Stream};
use hcddl_kernels::Isa;
use serde_json::json;
use std::ops::Range;

pub fn network(name: &str, shape: &DataShape, options: serde_json::Value) -> Network {
    let options = options.as_object().unwrap().clone();
    let choice = Choice { name: name.into(), options, positional: vec![] };
    (table().get(name).unwrap().build)(&choice, &crate::model::parts(), shape).unwrap()
}

pub fn images() -> DataShape {
    DataShape::images(1, 28, 28, 10)
}

/// Models of plain layers, some in orders that no row has.
pub fn plain_networks() -> Vec<(&'static str, Network)> {
    let small = DataShape::images(2, 9, 11, 4);
    let uneven = NetworkBuilder::new(&small).conv2d(5, 3, Activation::Tanh).unwrap().max_pool(2).unwrap();
    let uneven = uneven.conv2d(3, 2, Activation::Identity).unwrap().avg_pool(2).unwrap();
    let pooled_first = NetworkBuilder::new(&small).max_pool(3).unwrap();
    let pooled_first = pooled_first.linear(7, Activation::Tanh).unwrap();
    let of = |name| (name, network(name, &images(), json!({})));
    let mut all: Vec<_> = ["softmax", "mlp", "lenet", "cnn"].into_iter().map(of).collect();
    all.push(("mlp tanh", network("mlp", &images(), json!({"hidden": [20, 15], "activation": "tanh"}))));
    all.push(("uneven", uneven.head(Init::Torch).unwrap()));
    all.push(("pooled first", pooled_first.head(Init::GlorotUniform).unwrap()));
    all.extend(strided_padded_and_grouped());
    all.push(of("geomx_cnn"));
    all
}

/// Convolutions and pools with strides, padding, groups and overlaps.
fn strided_padded_and_grouped() -> Vec<(&'static str, Network)> {
    let small = DataShape::images(4, 9, 11, 4);
    let start = || NetworkBuilder::new(&small);
    let strided = start().conv2d_with(6, 5, |plain| Conv2d { stride: 3, padding: 4, ..plain }).unwrap();
    let strided = strided.max_pool_with(3, |plain| PoolShape { stride: 2, padding: 1, ..plain }).unwrap();
    let no_bias = |plain| Conv2d { bias: false, padding: 1, activation: Activation::Tanh, ..plain };
    let grouped = start().conv2d_with(6, 3, |plain| Conv2d { groups: 2, ..no_bias(plain) }).unwrap();
    let grouped = grouped.avg_pool_with(3, |plain| PoolShape { stride: 1, padding: 1, ..plain }).unwrap();
    let depthwise = |network: NetworkBuilder, groups, stride| {
        let network = network.conv2d_with(groups, 3, |plain| Conv2d { groups, stride, ..no_bias(plain) });
        network.unwrap().conv2d(5, 1, Activation::Relu).unwrap()
    };
    let separable = depthwise(depthwise(depthwise(start(), 4, 1), 5, 2), 5, 1);
    let multiplied = start().conv2d_with(8, 2, |plain| Conv2d { groups: 4, stride: 2, ..plain }).unwrap();
    // Large weights on small images: samples side by side, in two parts for a batch of 33.
    let wide =
        start().conv2d_with(32, 3, |plain| Conv2d { stride: 2, padding: 1, ..no_bias(plain) }).unwrap();
    let wide = wide.conv2d_with(32, 3, |plain| Conv2d { padding: 1, ..plain }).unwrap();
    let wide = wide.conv2d(260, 1, Activation::Relu).unwrap().max_pool(2).unwrap();
    vec![
        ("wide", wide.head(Init::Torch).unwrap()),
        ("strided", strided.head(Init::Torch).unwrap()),
        ("grouped", grouped.head(Init::Torch).unwrap()),
        ("separable", separable.head(Init::Torch).unwrap()),
        ("multiplied", multiplied.head(Init::Torch).unwrap()),
    ]
}

pub struct Sample {
    pub params: Vec<f32>,
    pub batch: Batch,
}

/// A batch of random samples; sequences are 5 steps long, and every seventh tag is not to count.
pub fn sample(network: &Network, samples: usize) -> Sample {
    let shape = network.shape();
    let mut stream = Stream::new(11, "gradient test", 0, 0);
    let steps = if shape.sequence { 5 } else { 1 };
    let rows = samples * steps;
    let mut input = || match shape.input {
        Input::Values { .. } => stream.normal() as f32,
        Input::Token { vocabulary } => stream.below(vocabulary as u64) as f32,
    };
    let x = (0..rows * shape.row_len()).map(|_| input()).collect();
    let width = shape.output_len();
    let class = |stream: &mut Stream| stream.below(width as u64) as u32;
    let targets = match shape.output {
        Output::Classes(_) => Targets::Classes((0..samples).map(|_| class(&mut stream)).collect()),
        Output::Tags(_) => {
            let tag = |row| if row % 7 == 6 { IGNORE } else { class(&mut stream) };
            Targets::Classes((0..rows).map(tag).collect())
        }
        Output::Probabilities(_) => {
            Targets::Values((0..rows * width).map(|_| stream.uniform() as f32).collect())
        }
        Output::Numbers(_) => Targets::Values((0..rows * width).map(|_| stream.normal() as f32).collect()),
    };
    Sample { params: start(network), batch: Batch { x, targets, samples, steps } }
}

/// Initial parameters; those that would start at a constant are moved a little, so that nothing is 0 by chance.
fn start(network: &Network) -> Vec<f32> {
    let mut params = network.init(3);
    let mut stream = Stream::new(11, "moved", 0, 0);
    for (range, tensor) in ranges(network) {
        // Shifts lie around 1, so that fewer values are near the kink of a ReLU and no channel is dead.
        let shift = if tensor.role == Role::Shift { 1.0 } else { 0.0 };
        if matches!(tensor.role, Role::Scale | Role::Shift | Role::Uniform(0.0)) {
            params[range].iter_mut().for_each(|p| *p += shift + 0.3 * stream.normal() as f32);
        }
    }
    params
}

pub(super) fn ranges(network: &Network) -> Vec<(Range<usize>, Tensor)> {
    let mut offset = 0;
    let ranged = |tensor: Tensor| {
        let range = offset..offset + tensor.len();
        offset = range.end;
        (range, tensor)
    };
    network.parameters().into_iter().map(ranged).collect()
}

/// Mean loss while training and its gradient; random numbers are the same in every call.
pub fn ours(network: &Network, params: &[f32], batch: &Batch, isa: Isa) -> (f64, Vec<f32>) {
    let mut gradient = vec![f32::NAN; network.params_len()];
    let loss = network.gradient(&mut Workspace::new(isa), params, batch, 77, &mut gradient);
    (loss.mean(), gradient)
}
