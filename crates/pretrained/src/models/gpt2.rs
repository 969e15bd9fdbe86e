//! GPT-2 (Radford et al., 2019), as transformers' `GPT2Model`.

use super::{Architecture, MeanLayer, Sizes};
use crate::Error;
use crate::fields::Fields;
use crate::ops::Heads;
use crate::scope::Scope;
use candle_core::Tensor;
use hcddl_kernels::activation::Activation;

const EMBEDDING: &str = "transformer.wte";

#[derive(Debug)]
pub(crate) struct Gpt2 {
    sizes: Sizes,
    heads: Heads,
    inner: usize,
    epsilon: f32,
    activation: Activation,
    is_tied: bool,
}

impl Gpt2 {
    pub fn new(fields: &Fields) -> Result<Self, Error> {
        fields.only("scale_attn_weights", true)?;
        fields.only("scale_attn_by_inverse_layer_idx", false)?;
        let width = fields.size("n_embd", None)?;
        let heads = fields.divisor("n_head", None, width)?;
        Ok(Self {
            sizes: Sizes {
                layers: fields.count("n_layer", None)?,
                width,
                vocabulary: fields.size("vocab_size", None)?,
                positions: fields.size("n_positions", Some(1024))?,
            },
            heads: Heads::new(heads, width / heads, true),
            inner: fields.size("n_inner", Some(4 * width))?,
            epsilon: fields.positive("layer_norm_epsilon", Some(1e-5))? as f32,
            activation: fields.activation("activation_function", Activation::GeluTanh)?,
            is_tied: fields.flag("tie_word_embeddings", true)?,
        })
    }
}

impl Architecture for Gpt2 {
    fn sizes(&self) -> Sizes {
        self.sizes
    }

    fn embed(&self, s: &Scope, _: &Tensor) -> candle_core::Result<Tensor> {
        let Sizes { vocabulary, positions, width, .. } = self.sizes;
        let tokens = s.pp(EMBEDDING).embed([vocabulary, width], &s.batch().ids, None)?;
        s.add(&tokens, &s.pp("transformer.wpe").embed([positions, width], &s.batch().positions(), None)?)
    }

    fn layer(&self, s: &Scope, number: usize, x: &Tensor) -> candle_core::Result<Tensor> {
        let (s, width) = (s.pp(&format!("transformer.h.{number}")), self.sizes.width);

        let normed = x.apply(&s.pp("ln_1").layer_norm(width, self.epsilon)?)?;
        let qkv = normed.apply(&s.pp("attn.c_attn").conv1d(width, 3 * width)?)?;
        let attended = s.attention(self.heads, &[qkv], None)?;
        let x = s.pp("attn.c_proj").conv1d(width, width)?.forward_onto(&attended, x)?;

        let normed = x.apply(&s.pp("ln_2").layer_norm(width, self.epsilon)?)?;
        let inner = normed.apply(&s.pp("mlp.c_fc").conv1d(width, self.inner)?)?;
        s.pp("mlp.c_proj").conv1d(self.inner, width)?.forward_onto(&s.activate(self.activation, &inner)?, &x)
    }

    fn final_norm(&self, s: &Scope, x: &Tensor) -> candle_core::Result<Tensor> {
        x.apply(&s.pp("transformer.ln_f").layer_norm(self.sizes.width, self.epsilon)?)
    }

    fn language_head(&self) -> Option<&'static str> {
        Some(if self.is_tied { EMBEDDING } else { "lm_head" })
    }

    fn mean_layer(&self) -> Option<MeanLayer> {
        let module = |name: &str| format!("transformer.h.{}.{name}", self.sizes.layers);
        Some(MeanLayer {
            config: serde_json::json!({"n_layer": self.sizes.layers + 1}),
            heads: self.heads,
            values: module("attn.c_attn"),
            output: module("attn.c_proj"),
            moved_norm: Some(["transformer.ln_f".to_owned(), module("ln_1")]),
            output_norm: None,
            post_norms: None,
            neutral_scale: 1.0,
        })
    }

    fn lora_targets(&self) -> &'static [&'static str] {
        &["c_attn"]
    }
}
