//! The architectures, with the tensor names of transformers and timm.

mod bert;
mod gpt2;
mod llama;
mod resnet;

pub(crate) use {bert::Bert, gpt2::Gpt2, llama::Llama, resnet::ResNet};

use crate::ImageInput;
use crate::scope::Scope;
use candle_core::{Result, Tensor};
use std::fmt::Debug;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Sizes {
    pub layers: usize,
    /// Of the last layer's output.
    pub width: usize,
    pub vocabulary: usize,
    pub positions: usize,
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

    fn image(&self) -> Option<&ImageInput> {
        None
    }
}
