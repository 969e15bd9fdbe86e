//! The ResNet-18 of FedML for Fed-CIFAR-100 (python/fedml/model/cv/resnet_gn.py): He et al., Deep residual
//! learning for image recognition, 2016, with group norm (Wu and He, 2018) in place of batch norm, as Hsieh et
//! al., The non-IID data quagmire, 2020, recommend. 11,227,812 parameters for 3 channels and 100 classes.
//!
//! Scale and shift are per channel, as PyTorch's; FedML's own group norm has them per group. FedML averages over
//! single pixels before the last layer, which fits only its 24x24 images, whose last output is 1x1; here the
//! mean of each channel lets other sizes in.

use super::blocks::{Norm, resnet18};
use super::init::scheme;
use super::{BuildModel, Init, Network};
use crate::model::DataShape;
use hcddl_domain::{OptionError, Pick, Row, Tables, options};
use serde::Deserialize;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Filters of the first stage; the others have 2, 4 and 8 times as many.
    width: usize,
    /// Channels in a group.
    group: usize,
    /// Weight initialisation.
    init: Pick<Init>,
}

impl Default for Options {
    fn default() -> Self {
        Self { width: 64, group: 2, init: Pick::text("resnet") }
    }
}

fn build(options: Options, tables: &dyn Tables, shape: &DataShape) -> Result<Network, OptionError> {
    let Options { width, group, init } = options;
    OptionError::check((1..=1024).contains(&width), "width", width, "1 to 1024")?;
    OptionError::check(group > 0 && width % group == 0, "group", group, "a number that divides the width")?;
    resnet18(shape, width, Norm::Groups(group))?.head(scheme(&init, tables)?)
}

/// Its row.
pub fn row() -> Row<BuildModel> {
    Row {
        name: "resnet18_gn",
        summary: "ResNet-18 with group norm; group is the channels in a group",
        example: "{name: resnet18_gn, width: 64, group: 2, init: resnet}",
        positional: &[],
        options: options::<Options>,
        build: |choice, tables, shape| build(choice.options()?, tables, shape),
    }
}
