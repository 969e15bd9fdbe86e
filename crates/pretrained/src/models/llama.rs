//! Llama (Touvron et al., 2023), as transformers' `LlamaModel`.

use super::{Architecture, Sizes};
use crate::Error;
use crate::fields::Fields;
use crate::ops::Heads;
use crate::scope::Scope;
use candle_core::Tensor;
use hcddl_domain::math;

const EMBEDDING: &str = "model.embed_tokens";

#[derive(Debug)]
pub(crate) struct Llama {
    sizes: Sizes,
    heads: Heads,
    inner: usize,
    epsilon: f32,
    frequencies: Vec<f32>,
    has_attention_bias: bool,
    has_mlp_bias: bool,
    is_tied: bool,
    padding: Option<u32>,
}

impl Llama {
    pub fn new(fields: &Fields) -> Result<Self, Error> {
        fields.only("hidden_act", "silu")?;
        fields.only("rope_interleaved", false)?;
        let (width, queries) =
            (fields.size("hidden_size", None)?, fields.count("num_attention_heads", None)?);
        let keys = fields.divisor("num_key_value_heads", Some(queries), queries)?;
        let size = fields.count("head_dim", Some(width / queries))?;
        if size == 0 || !size.is_multiple_of(2) {
            return Err(fields
                .refuse("head_dim", "an even size; the default is `hidden_size` / `num_attention_heads`"));
        }
        Ok(Self {
            sizes: Sizes {
                layers: fields.count("num_hidden_layers", None)?,
                width,
                vocabulary: fields.size("vocab_size", None)?,
                positions: fields.size("max_position_embeddings", Some(2048))?,
            },
            heads: Heads { queries, keys, size, is_causal: true },
            inner: fields.size("intermediate_size", None)?,
            epsilon: fields.positive("rms_norm_eps", Some(1e-6))? as f32,
            frequencies: frequencies(fields, size)?,
            has_attention_bias: fields.flag("attention_bias", false)?,
            has_mlp_bias: fields.flag("mlp_bias", false)?,
            is_tied: fields.flag("tie_word_embeddings", false)?,
            padding: fields.tokens("pad_token_id")?.pop(),
        })
    }
}

/// The rotary angle per position of each pair of a head's values.
fn frequencies(fields: &Fields, size: usize) -> Result<Vec<f32>, Error> {
    // transformers 5 renamed the section and moved theta into it.
    let section = if fields.get("rope_scaling").is_some() { "rope_scaling" } else { "rope_parameters" };
    let key = |name: &str| format!("{section}.{name}");
    fields.only("partial_rotary_factor", 1)?;
    fields.only(&key("partial_rotary_factor"), 1)?;
    let theta = fields.positive(&key("rope_theta"), Some(fields.positive("rope_theta", Some(1e4))?))?;
    let plain = (0..size / 2).map(|pair| math::pow(theta, -2.0 * pair as f64 / size as f64));
    let kind = key(if fields.get(&key("rope_type")).is_some() { "rope_type" } else { "type" });
    match fields.get(&kind).map(|kind| kind.as_str()) {
        None | Some(Some("default")) => Ok(plain.map(|frequency| frequency as f32).collect()),
        Some(Some("llama3")) => {
            let number = |name| fields.positive(&key(name), None);
            let (factor, low, high) =
                (number("factor")?, number("low_freq_factor")?, number("high_freq_factor")?);
            let turns = number("original_max_position_embeddings")? / std::f64::consts::TAU;
            let stretched = |frequency: f64| {
                let kept = ((turns * frequency - low) / (high - low)).clamp(0.0, 1.0);
                (frequency * (kept + (1.0 - kept) / factor)) as f32
            };
            Ok(plain.map(stretched).collect())
        }
        _ => Err(fields.refuse(&kind, "default, llama3")),
    }
}

impl Architecture for Llama {
    fn sizes(&self) -> Sizes {
        self.sizes
    }

    fn embed(&self, s: &Scope, _: &Tensor) -> candle_core::Result<Tensor> {
        s.pp(EMBEDDING).embed([self.sizes.vocabulary, self.sizes.width], &s.batch().ids, self.padding)
    }

    fn layer(&self, s: &Scope, number: usize, x: &Tensor) -> candle_core::Result<Tensor> {
        let (s, width) = (s.pp(&format!("model.layers.{number}")), self.sizes.width);
        let Heads { queries, keys, size, .. } = self.heads;
        let attention = |name, inputs, outputs| {
            s.pp("self_attn").pp(name).linear(inputs, outputs, self.has_attention_bias)
        };
        let mlp = |name, inputs, outputs| s.pp("mlp").pp(name).linear(inputs, outputs, self.has_mlp_bias);

        let normed = x.apply(&s.pp("input_layernorm").rms_norm(width, self.epsilon)?)?;
        let q = normed.apply(&attention("q_proj", width, queries * size)?)?;
        let k = normed.apply(&attention("k_proj", width, keys * size)?)?;
        let v = normed.apply(&attention("v_proj", width, keys * size)?)?;
        let attended = s.attention(self.heads, &[q, k, v], Some(&self.frequencies))?;
        let x = attention("o_proj", queries * size, width)?.forward_onto(&attended, x)?;

        let normed = x.apply(&s.pp("post_attention_layernorm").rms_norm(width, self.epsilon)?)?;
        let gate = normed.apply(&mlp("gate_proj", width, self.inner)?)?;
        let up = normed.apply(&mlp("up_proj", width, self.inner)?)?;
        mlp("down_proj", self.inner, width)?.forward_onto(&s.swiglu(&gate, &up)?, &x)
    }

    fn final_norm(&self, s: &Scope, x: &Tensor) -> candle_core::Result<Tensor> {
        x.apply(&s.pp("model.norm").rms_norm(self.sizes.width, self.epsilon)?)
    }

    fn language_head(&self) -> Option<&'static str> {
        Some(if self.is_tied { EMBEDDING } else { "lm_head" })
    }

    fn lora_targets(&self) -> &'static [&'static str] {
        &["q_proj", "v_proj"]
    }
}
