//! ResNet-18 (He et al., Deep residual learning for image recognition, 2016). With batch norm it is torchvision's with
//! `zero_init_residual`, which FedML builds under the name `resnet18_gn`. HiPS turns normalisation off.

use super::blocks::{Norm, resnet18};
use super::init::scheme;
use super::{BuildModel, Init};
use crate::layer::Statistics;
use hcddl_domain::{OptionError, Pick, Row, options};
use serde::Deserialize;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Filters of the first stage; the others have 2, 4 and 8 times as many.
    width: usize,
    /// Whether each convolution is followed by batch normalisation.
    batch_norm: bool,
    /// The statistics used during evaluation.
    statistics: Statistics,
    /// Weight initialisation.
    init: Pick<Init>,
}

impl Default for Options {
    fn default() -> Self {
        Self { width: 64, batch_norm: true, statistics: Statistics::default(), init: Pick::text("resnet") }
    }
}

pub(super) fn row() -> Row<BuildModel> {
    Row {
        name: "resnet18",
        summary: "ResNet-18 with batch norm (torchvision's and FedML's) or without normalisation (HiPS')",
        example: "{name: resnet18, width: 64, batch_norm: true, statistics: aggregated, init: resnet}",
        positional: &[],
        options: options::<Options>,
        build: |choice, tables, shape| {
            let Options { width, batch_norm, statistics, init } = choice.options()?;
            OptionError::check((1..=1024).contains(&width), "width", width, "1 to 1024")?;
            OptionError::check(
                batch_norm || statistics == Statistics::default(),
                "statistics",
                "batch",
                "only with `batch_norm`",
            )?;
            resnet18(shape, width, if batch_norm { Norm::Batch(statistics) } else { Norm::None })?
                .head(scheme(&init, tables)?)
        },
    }
}
