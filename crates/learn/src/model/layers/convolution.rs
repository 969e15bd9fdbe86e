//! Convolutions.

use super::dense::identity;
use super::{BuildLayer, NumberOr, size};
use crate::layer::{self, Activation};
use crate::model::{Input, NetworkBuilder};
use hcddl_domain::{OptionError, Row, options};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize};
use std::borrow::Cow;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Conv2d {
    /// Number of output channels.
    filters: usize,
    /// Kernel size.
    kernel: usize,
    /// Stride in pixels.
    #[serde(default = "one")]
    stride: usize,
    /// Zero padding on each side; `same` keeps the size.
    #[serde(default)]
    padding: Padding,
    /// Number of groups in a grouped convolution.
    #[serde(default = "one")]
    groups: usize,
    /// Whether each filter has a bias.
    #[serde(default = "yes")]
    bias: bool,
    /// Activation function.
    #[serde(default = "identity")]
    activation: Activation,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Depthwise {
    /// Kernel size.
    kernel: usize,
    /// Stride in pixels.
    #[serde(default = "one")]
    stride: usize,
    /// Zero padding on each side; `same` keeps the size.
    #[serde(default)]
    padding: Padding,
    /// Whether each channel has a bias.
    #[serde(default = "yes")]
    bias: bool,
    /// Activation function.
    #[serde(default = "identity")]
    activation: Activation,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Conv1d {
    /// Number of output channels.
    filters: usize,
    /// Kernel size in steps.
    kernel: usize,
    /// Stride in steps.
    #[serde(default = "one")]
    stride: usize,
    /// Zero padding at each end; `same` keeps the length.
    #[serde(default)]
    padding: Padding,
    /// Activation function.
    #[serde(default = "identity")]
    activation: Activation,
}

fn conv1d(options: Conv1d, network: NetworkBuilder) -> Result<NetworkBuilder, OptionError> {
    let (filters, kernel) = (size("filters", options.filters)?, size("kernel", options.kernel)?);
    let (stride, padding) = (size("stride", options.stride)?, options.padding.around(kernel)?);
    let allowed = "the windows of a log, or arrays of `[steps, channels]`";
    let input = network.window().ok_or_else(|| {
        OptionError::new("", format!("its input of {} is no window", network.now()), allowed)
    })?;
    let steps = input.steps + 2 * padding;
    OptionError::check(
        kernel <= steps,
        "kernel",
        kernel,
        &format!("at most the {steps} steps of its padded input"),
    )?;
    let layer = layer::Conv1d { input, filters, kernel, stride, padding, activation: options.activation };
    let output = Input::Values { channels: filters, height: 1, width: layer.output().steps };
    Ok(network.layer(layer, output))
}

fn one() -> usize {
    1
}

fn yes() -> bool {
    true
}

#[derive(Serialize)]
struct Padding(NumberOr);

impl Default for Padding {
    fn default() -> Self {
        Self(NumberOr::Number(0))
    }
}

impl JsonSchema for Padding {
    fn schema_name() -> Cow<'static, str> {
        "Padding".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        NumberOr::schema(&["same"])
    }
}

impl<'de> Deserialize<'de> for Padding {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        NumberOr::read(deserializer, &["same"]).map(Self)
    }
}

impl Padding {
    /// Zeros on each side of an image; `same` keeps its size where the stride is 1.
    fn around(&self, kernel: usize) -> Result<usize, OptionError> {
        match self.0 {
            NumberOr::Number(padding) => {
                OptionError::check(padding < kernel, "padding", padding, "less than the kernel, or `same`")?;
                Ok(padding)
            }
            NumberOr::Word(_) if kernel % 2 == 1 => Ok(kernel / 2),
            NumberOr::Word(_) => {
                let message = format!("`same` around a kernel of {kernel}");
                Err(OptionError::new("padding", message, "`same` with an odd kernel, or a number"))
            }
        }
    }
}

pub(super) fn rows() -> Vec<Row<BuildLayer>> {
    vec![
        Row {
            name: "conv2d",
            summary: "convolution of images; padding is a number or `same`",
            example: "{name: conv2d, filters: 8, kernel: 3, stride: 1, padding: 0, groups: 1, bias: true, \
                      activation: identity}",
            positional: &["filters", "kernel", "stride", "padding"],
            options: options::<Conv2d>,
            build: |choice, _, network| {
                let Conv2d { filters, kernel, stride, padding, groups, bias, activation } =
                    choice.options()?;
                let (filters, kernel) = (size("filters", filters)?, size("kernel", kernel)?);
                let (stride, padding) = (size("stride", stride)?, padding.around(kernel)?);
                network.conv2d_with(filters, kernel, |plain| layer::Conv2d {
                    stride,
                    padding,
                    groups,
                    bias,
                    activation,
                    ..plain
                })
            },
        },
        Row {
            name: "conv1d",
            summary: "convolution along the steps of a window; padding is a number or `same`",
            example: "{name: conv1d, filters: 8, kernel: 3, stride: 1, padding: 0, activation: identity}",
            positional: &["filters", "kernel", "stride", "padding"],
            options: options::<Conv1d>,
            build: |choice, _, network| conv1d(choice.options()?, network),
        },
        Row {
            name: "depthwise",
            summary: "depthwise convolution, which filters each channel separately",
            example: "{name: depthwise, kernel: 3, stride: 1, padding: 0, bias: true, activation: identity}",
            positional: &["kernel", "stride", "padding"],
            options: options::<Depthwise>,
            build: |choice, _, network| {
                let Depthwise { kernel, stride, padding, bias, activation } = choice.options()?;
                let (groups, kernel) = (network.image()?.0, size("kernel", kernel)?);
                let (stride, padding) = (size("stride", stride)?, padding.around(kernel)?);
                network.conv2d_with(groups, kernel, |plain| layer::Conv2d {
                    stride,
                    padding,
                    groups,
                    bias,
                    activation,
                    ..plain
                })
            },
        },
    ]
}
