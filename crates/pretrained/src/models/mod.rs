//! The architectures, with the tensor names of transformers and timm.

mod bert;
mod gpt2;
mod llama;
mod resnet;
mod rotary;
mod vit;

pub(crate) use {bert::Bert, gpt2::Gpt2, llama::Llama, resnet::ResNet, vit::Vit};

use crate::ImageInput;
use crate::ops::Heads;
use crate::scope::Scope;
use candle_core::{Result, Tensor};
use serde_json::Value;
use std::fmt::Debug;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Sizes {
    pub layers: usize,
    /// Of the last layer's output.
    pub width: usize,
    pub vocabulary: usize,
    pub positions: usize,
}

/// A dense layer between the pooled features and the classifier.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pooler {
    pub name: &'static str,
    /// Whether peft trains it with the classifier.
    pub is_in_head: bool,
}

/// The modules of one more layer, in which an export computes the mean over the tokens. See `export/mean.rs`.
pub(crate) struct MeanLayer {
    /// The keys of config.json that add the layer.
    pub config: Value,
    pub heads: Heads,
    pub values: String,
    pub output: String,
    /// A decoder's last normalisation, and the layer's first, which takes its place.
    pub moved_norm: Option<[String; 2]>,
    /// A normalisation between the attention and the residual sum.
    pub output_norm: Option<String>,
    /// The weight with which a normalisation does not scale.
    pub neutral_scale: f32,
    pub post_norms: Option<PostNorms>,
}

/// Of an encoder, which normalises after each residual sum.
pub(crate) struct PostNorms {
    /// The model's own last normalisation.
    pub before: String,
    /// The dense layer and the normalisation that end the attention, and those that end the layer.
    pub outputs: [[String; 2]; 2],
}

/// A model as a chain of stages. Text is `[tokens, width]`, with all rows one after another.
pub(crate) trait Architecture: Debug + Send + Sync {
    fn sizes(&self) -> Sizes;

    /// The input of the first layer, from the batch's tokens or from images.
    fn embed(&self, s: &Scope, images: &Tensor) -> Result<Tensor>;

    fn layer(&self, s: &Scope, number: usize, x: &Tensor) -> Result<Tensor>;

    fn final_norm(&self, _: &Scope, x: &Tensor) -> Result<Tensor> {
        Ok(x.clone())
    }

    /// The input of the head, one row for each prediction. The default is a decoder's.
    fn pool(&self, s: &Scope, x: &Tensor) -> Result<Tensor> {
        self.final_norm(s, &s.select(x, &s.batch().predicted)?)
    }

    /// The name of the classification head, and whether it has a bias. The default is a decoder's.
    fn classifier(&self) -> (&'static str, bool) {
        ("score", false)
    }

    /// The module whose weight gives the logits of tokens.
    fn language_head(&self) -> Option<&'static str> {
        None
    }

    /// The layers that LoRA adapts by default: peft's choice, where it has one.
    fn lora_targets(&self) -> &'static [&'static str];

    fn pooler(&self) -> Option<Pooler> {
        None
    }

    /// The name of a tensor in files, where transformers renames it while loading.
    fn stored_name(&self, name: &str) -> String {
        name.to_owned()
    }

    /// `None` for images.
    fn mean_layer(&self) -> Option<MeanLayer> {
        None
    }

    fn image(&self) -> Option<&ImageInput> {
        None
    }
}
