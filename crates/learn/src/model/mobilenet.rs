//! The MobileNet of FedML (python/fedml/model/cv/mobilenet.py): Howard et al., MobileNets, 2017, for 32x32 images:
//! the first convolution has stride 1. Pointwise convolutions have a bias, depthwise ones have none. 3,223,178
//! parameters for 3 channels and 10 classes, and 21,888 running statistics.

use super::alexnet::Variant;
use super::init::scheme;
use super::{BuildModel, Init, Network, NetworkBuilder};
use crate::layer::Activation::Relu;
use crate::layer::{Conv2d, Statistics};
use crate::model::DataShape;
use hcddl_domain::{OptionError, Pick, Row, Tables, options};
use serde::Deserialize;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Width multiplier for the number of channels.
    width: f64,
    /// `cifar` is FedML's. `imagenet` is the paper's and HiPS': the first stride is 2, and no convolution has a bias.
    variant: Variant,
    /// The statistics used during evaluation.
    statistics: Statistics,
    /// Weight initialisation.
    init: Pick<Init>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            width: 1.0,
            variant: Variant::Cifar,
            statistics: Statistics::default(),
            init: Pick::text("torch"),
        }
    }
}

/// Channels that come out of each separable block, and the stride of its depthwise convolution.
const BLOCKS: [(usize, usize); 13] = [
    (64, 1),
    (128, 2),
    (128, 1),
    (256, 2),
    (256, 1),
    (512, 2),
    (512, 1),
    (512, 1),
    (512, 1),
    (512, 1),
    (512, 1),
    (1024, 2),
    (1024, 1),
];

fn build(options: Options, tables: &dyn Tables, shape: &DataShape) -> Result<Network, OptionError> {
    let Options { width, variant, statistics, init } = options;
    OptionError::check((0.03125..=8.0).contains(&width), "width", width, "0.03125 to 8")?;
    let scaled = |channels: usize| (channels as f64 * width) as usize;
    let is_small = variant == Variant::Cifar;
    let stem = |plain| Conv2d { stride: if is_small { 1 } else { 2 }, padding: 1, bias: false, ..plain };
    let network = NetworkBuilder::new(shape).conv2d_with(scaled(32), 3, stem)?;
    let mut network = network.batch_norm(statistics)?.activation(Relu)?;
    for (filters, stride) in BLOCKS {
        let groups = network.image()?.0;
        let depthwise = |plain| Conv2d { stride, padding: 1, groups, bias: false, ..plain };
        network = network.conv2d_with(groups, 3, depthwise)?.batch_norm(statistics)?.activation(Relu)?;
        network = network
            .conv2d_with(scaled(filters), 1, |plain| Conv2d { bias: is_small, ..plain })?
            .batch_norm(statistics)?
            .activation(Relu)?;
    }
    network.global_avg_pool()?.head(scheme(&init, tables)?)
}

/// Its row.
pub fn row() -> Row<BuildModel> {
    Row {
        name: "mobilenet",
        summary: "MobileNet with batch norm: variant cifar (FedML's) or imagenet (HiPS'); width multiplies the channels",
        example: "{name: mobilenet, width: 1.0, variant: cifar, statistics: aggregated, init: torch}",
        positional: &["width"],
        options: options::<Options>,
        build: |choice, tables, shape| build(choice.options()?, tables, shape),
    }
}
