//! The vision transformer (Dosovitskiy et al., 2021), as transformers' `ViTModel`, on tokens `[images, tokens, width]`.

use super::{Architecture, Sizes};
use crate::batch::CHANNELS;
use crate::fields::{Fields, array};
use crate::ops::Heads;
use crate::scope::Scope;
use crate::{Error, ImageInput};
use candle_core::Tensor;
use hcddl_kernels::activation::Activation;

/// The modules of transformers 5, and their names in files.
const STORED: [(&str, &str); 7] = [
    (".layers.", ".encoder.layer."),
    ("q_proj", "attention.query"),
    ("k_proj", "attention.key"),
    ("v_proj", "attention.value"),
    ("o_proj", "output.dense"),
    ("mlp.fc1", "intermediate.dense"),
    ("mlp.fc2", "output.dense"),
];

#[derive(Debug)]
pub(crate) struct Vit {
    sizes: Sizes,
    heads: Heads,
    inner: usize,
    patch: usize,
    epsilon: f32,
    activation: Activation,
    has_qkv_bias: bool,
    image: ImageInput,
}

impl Vit {
    pub fn new(fields: &Fields, processor: &Fields) -> Result<Self, Error> {
        fields.only("num_channels", CHANNELS)?;
        processor.only("do_rescale", true)?;
        let (width, side) = (fields.size("hidden_size", None)?, fields.count("image_size", Some(224))?);
        let (heads, normalises) =
            (fields.divisor("num_attention_heads", None, width)?, processor.flag("do_normalize", true)?);
        let three = |key, neutral| match normalises {
            true => processor.read(key, Some([0.5; CHANNELS]), "three numbers", |list| {
                array(list, |item| Some(item.as_f64()? as f32))
            }),
            false => Ok([neutral; CHANNELS]),
        };
        Ok(Self {
            sizes: Sizes {
                layers: fields.count("num_hidden_layers", None)?,
                width,
                vocabulary: 0,
                positions: 0,
            },
            heads: Heads::new(heads, width / heads, false),
            inner: fields.size("intermediate_size", None)?,
            patch: fields.divisor("patch_size", Some(16), side)?,
            epsilon: fields.positive("layer_norm_eps", Some(1e-12))? as f32,
            activation: fields.activation("hidden_act", Activation::Gelu)?,
            has_qkv_bias: fields.flag("qkv_bias", true)?,
            image: ImageInput {
                size: [CHANNELS, side, side],
                mean: three("image_mean", 0.0)?.into(),
                deviation: three("image_std", 1.0)?.into(),
                crop: 1.0,
            },
        })
    }
}

impl Architecture for Vit {
    fn sizes(&self) -> Sizes {
        self.sizes
    }

    fn embed(&self, s: &Scope, images: &Tensor) -> candle_core::Result<Tensor> {
        s.pp("vit.embeddings").patch_tokens(images, self.patch, self.sizes.width)
    }

    fn layer(&self, s: &Scope, number: usize, x: &Tensor) -> candle_core::Result<Tensor> {
        let (s, width) = (s.pp(&format!("vit.layers.{number}")), self.sizes.width);

        let normed = x.apply(&s.pp("layernorm_before").layer_norm(width, self.epsilon)?)?;
        let project =
            |name| normed.apply(&s.pp("attention").pp(name).linear(width, width, self.has_qkv_bias)?);
        let attended =
            s.attention(self.heads, &[project("q_proj")?, project("k_proj")?, project("v_proj")?], None)?;
        let x = s.pp("attention.o_proj").linear(width, width, true)?.forward_onto(&attended, x)?;

        let normed = x.apply(&s.pp("layernorm_after").layer_norm(width, self.epsilon)?)?;
        let inner = normed.apply(&s.pp("mlp.fc1").linear(width, self.inner, true)?)?;
        s.pp("mlp.fc2")
            .linear(self.inner, width, true)?
            .forward_onto(&s.activate(self.activation, &inner)?, &x)
    }

    fn pool(&self, s: &Scope, x: &Tensor) -> candle_core::Result<Tensor> {
        s.first(x)?.apply(&s.pp("vit.layernorm").layer_norm(self.sizes.width, self.epsilon)?)
    }

    fn classifier(&self) -> (&'static str, bool) {
        ("classifier", true)
    }

    fn lora_targets(&self) -> &'static [&'static str] {
        &["q_proj", "v_proj"]
    }

    fn stored_name(&self, name: &str) -> String {
        STORED.iter().fold(name.to_owned(), |name, (module, stored)| name.replace(module, stored))
    }

    fn image(&self) -> Option<&ImageInput> {
        Some(&self.image)
    }
}
