//! ResNet (He et al., 2016), as timm's, on images `[images, height, width, channels]`.

use super::{Architecture, Sizes};
use crate::batch::CHANNELS;
use crate::config::SUPPORTED;
use crate::fields::{COUNT_MAX, Fields, array, integer};
use crate::scope::Scope;
use crate::{Error, ImageInput};
use candle_core::Tensor;
use hcddl_kernels::activation::Activation::Relu;
use serde_json::Value;

const STEM_CHANNELS: usize = 64;

#[derive(Debug)]
pub(crate) struct ResNet {
    /// Each residual block's group, and its number within that.
    blocks: Vec<(usize, usize)>,
    channels: [usize; 4],
    /// 1 for basic blocks, 4 for bottlenecks.
    expansion: usize,
    image: ImageInput,
}

impl ResNet {
    pub fn new(fields: &Fields) -> Result<Self, Error> {
        let (depths, expansion) =
            fields.read("architecture", None, SUPPORTED, |name| match name.as_str()? {
                "resnet18" => Some(([2, 2, 2, 2], 1)),
                "resnet34" => Some(([3, 4, 6, 3], 1)),
                "resnet50" => Some(([3, 4, 6, 3], 4)),
                "resnet101" => Some(([3, 4, 23, 3], 4)),
                "resnet152" => Some(([3, 8, 36, 3], 4)),
                _ => None,
            })?;
        fields.only("global_pool", "avg")?;
        fields.read("model_args", Some(()), "the keys `layers` and `channels`", |arguments| {
            let is_known = |(key, value): (&String, &Value)| match key.as_str() {
                "in_chans" => *value == CHANNELS,
                "global_pool" => value == "avg",
                key => ["layers", "channels", "num_classes", "zero_init_last", "drop_rate", "drop_path_rate"]
                    .contains(&key),
            };
            arguments.as_object()?.iter().all(is_known).then_some(())
        })?;
        let four = |key, default: [usize; 4]| {
            fields.read(key, Some(default), "four positive integers", |list| {
                array(list, |item| integer(item, COUNT_MAX))
            })
        };
        let depths = four("model_args.layers", depths)?;
        Ok(Self {
            blocks: (0..4).flat_map(|group| (0..depths[group]).map(move |number| (group, number))).collect(),
            channels: four("model_args.channels", [64, 128, 256, 512])?,
            expansion,
            image: image_input(fields)?,
        })
    }
}

fn image_input(fields: &Fields) -> Result<ImageInput, Error> {
    let size = |list: &Value| {
        array(list, |item| integer(item, COUNT_MAX)).filter(|size: &[usize; 3]| size[0] == CHANNELS)
    };
    let three = |list: &Value| array::<_, CHANNELS>(list, |item| Some(item.as_f64()? as f32)).map(Vec::from);
    let positive = |list: &Value| three(list).filter(|all| all.iter().all(|item| *item > 0.0));
    Ok(ImageInput {
        size: fields.read("pretrained_cfg.input_size", None, "[3, height, width]", size)?,
        mean: fields.read("pretrained_cfg.mean", None, "three numbers", three)?,
        deviation: fields.read("pretrained_cfg.std", None, "three positive numbers", positive)?,
        crop: fields.read("pretrained_cfg.crop_pct", Some(0.875), "0.1 to 1", |share| {
            share.as_f64().filter(|share| (0.1..=1.0).contains(share))
        })?,
    })
}

/// A convolution and its batch normalisation.
fn convolve(
    s: &Scope,
    [conv, norm]: [&str; 2],
    x: &Tensor,
    [outputs, size, stride]: [usize; 3],
) -> candle_core::Result<Tensor> {
    x.apply(&s.pp(conv).conv2d(x.dim(3)?, outputs, size, stride)?)?.apply(&s.pp(norm).batch_norm(outputs)?)
}

impl Architecture for ResNet {
    fn sizes(&self) -> Sizes {
        Sizes {
            layers: self.blocks.len(),
            width: self.channels[3] * self.expansion,
            vocabulary: 0,
            positions: 0,
        }
    }

    fn embed(&self, s: &Scope, images: &Tensor) -> candle_core::Result<Tensor> {
        let x = convolve(s, ["conv1", "bn1"], images, [STEM_CHANNELS, 7, 2])?;
        s.max_pool(&s.activate(Relu, &x)?, 3, 2)
    }

    fn layer(&self, s: &Scope, number: usize, x: &Tensor) -> candle_core::Result<Tensor> {
        let (group, number) = self.blocks[number];
        let s = &s.pp(&format!("layer{}.{number}", group + 1));
        let (inner, outputs) = (self.channels[group], self.channels[group] * self.expansion);
        let stride = if group > 0 && number == 0 { 2 } else { 1 };
        let y = if self.expansion == 1 {
            let y = s.activate(Relu, &convolve(s, ["conv1", "bn1"], x, [inner, 3, stride])?)?;
            convolve(s, ["conv2", "bn2"], &y, [outputs, 3, 1])?
        } else {
            let y = s.activate(Relu, &convolve(s, ["conv1", "bn1"], x, [inner, 1, 1])?)?;
            let y = s.activate(Relu, &convolve(s, ["conv2", "bn2"], &y, [inner, 3, stride])?)?;
            convolve(s, ["conv3", "bn3"], &y, [outputs, 1, 1])?
        };
        let shortcut = if stride == 1 && x.dim(3)? == outputs {
            x.clone()
        } else {
            convolve(s, ["downsample.0", "downsample.1"], x, [outputs, 1, stride])?
        };
        s.activate(Relu, &s.add(&y, &shortcut)?)
    }

    fn pool(&self, s: &Scope, x: &Tensor) -> candle_core::Result<Tensor> {
        s.mean(x)
    }

    fn classifier(&self) -> (&'static str, bool) {
        ("fc", true)
    }

    fn lora_targets(&self) -> &'static [&'static str] {
        &["conv1", "conv2"]
    }

    fn image(&self) -> Option<&ImageInput> {
        Some(&self.image)
    }
}
