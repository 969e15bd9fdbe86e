//! Llama (Touvron et al., 2023) and the decoders that differ from it in details: Qwen2, Qwen3 and Gemma 3, as in transformers.

use super::rotary::frequencies;
use super::{Architecture, MeanLayer, Sizes};
use crate::Error;
use crate::config::Kind;
use crate::fields::Fields;
use crate::ops::Heads;
use crate::scope::Scope;
use candle_core::Tensor;
use hcddl_kernels::activation::Activation;
use serde_json::json;

const EMBEDDING: &str = "model.embed_tokens";
const LAYER_TYPES: [&str; 2] = ["full_attention", "sliding_attention"];

#[derive(Debug)]
pub(crate) struct Llama {
    kind: Kind,
    sizes: Sizes,
    heads: Heads,
    /// The sliding window of each layer.
    windows: Vec<Option<usize>>,
    inner: usize,
    epsilon: f32,
    activation: Activation,
    /// Of the layers without and with a window.
    frequencies: [Vec<f32>; 2],
    has_attention_bias: bool,
    has_mlp_bias: bool,
    is_tied: bool,
    padding: Option<u32>,
}

impl Llama {
    pub fn new(fields: &Fields, kind: Kind) -> Result<Self, Error> {
        fields.only("rope_interleaved", false)?;
        fields.only("use_bidirectional_attention", false)?;
        fields.only("attn_logit_softcapping", ())?;
        fields.only("final_logit_softcapping", ())?;
        let (width, layers) = (fields.size("hidden_size", None)?, fields.count("num_hidden_layers", None)?);
        let (heads, is_gemma) = (heads(fields, kind, width)?, kind == Kind::Gemma3);
        Ok(Self {
            kind,
            sizes: Sizes {
                layers,
                width,
                vocabulary: fields.size("vocab_size", None)?,
                positions: fields.size("max_position_embeddings", (kind == Kind::Llama).then_some(2048))?,
            },
            heads,
            windows: windows(fields, kind, layers)?,
            inner: fields.size("intermediate_size", None)?,
            epsilon: fields.positive("rms_norm_eps", Some(1e-6))? as f32,
            activation: match is_gemma {
                true => fields.activation("hidden_activation", Activation::GeluTanh)?,
                false => fields.only("hidden_act", "silu").map(|()| Activation::Silu)?,
            },
            frequencies: rotary(fields, kind, heads.size)?,
            has_attention_bias: kind != Kind::Qwen2 && fields.flag("attention_bias", false)?,
            has_mlp_bias: kind == Kind::Llama && fields.flag("mlp_bias", false)?,
            is_tied: fields.flag("tie_word_embeddings", is_gemma)?,
            padding: fields.tokens("pad_token_id")?.pop().or(is_gemma.then_some(0)),
        })
    }

    fn norm(&self, s: Scope, width: usize, x: &Tensor) -> candle_core::Result<Tensor> {
        match self.kind {
            Kind::Gemma3 => x.apply(&s.offset_rms_norm(width, self.epsilon)?),
            _ => x.apply(&s.rms_norm(width, self.epsilon)?),
        }
    }

    fn attend(&self, s: &Scope, window: Option<usize>, x: &Tensor) -> candle_core::Result<Tensor> {
        let Heads { queries, keys, size, .. } = self.heads;
        let has_bias = self.has_attention_bias || self.kind == Kind::Qwen2;
        let project = |name, heads| x.apply(&s.pp(name).linear(self.sizes.width, heads * size, has_bias)?);
        let (mut q, mut k, v) =
            (project("q_proj", queries)?, project("k_proj", keys)?, project("v_proj", keys)?);
        if matches!(self.kind, Kind::Qwen3 | Kind::Gemma3) {
            (q, k) = (self.norm(s.pp("q_norm"), size, &q)?, self.norm(s.pp("k_norm"), size, &k)?);
        }
        s.attention(
            Heads { window, ..self.heads },
            &[q, k, v],
            Some(&self.frequencies[usize::from(window.is_some())]),
        )
    }
}

fn heads(fields: &Fields, kind: Kind, width: usize) -> Result<Heads, Error> {
    let queries = fields.count("num_attention_heads", None)?;
    let keys = fields.divisor("num_key_value_heads", Some(queries), queries)?;
    let size =
        fields.count("head_dim", matches!(kind, Kind::Llama | Kind::Qwen2).then_some(width / queries))?;
    if size == 0 || !size.is_multiple_of(2) {
        return Err(
            fields.refuse("head_dim", "an even size; the default is `hidden_size` / `num_attention_heads`")
        );
    }
    let mut heads = Heads { keys, ..Heads::new(queries, size, true) };
    if kind == Kind::Gemma3 {
        heads.scale = 1.0 / fields.positive("query_pre_attn_scalar", Some(256.0))?.sqrt() as f32;
    }
    Ok(heads)
}

fn windows(fields: &Fields, kind: Kind, layers: usize) -> Result<Vec<Option<usize>>, Error> {
    let slides: Vec<bool> = match kind {
        Kind::Gemma3 => {
            let period = fields.count("sliding_window_pattern", Some(6))?;
            (1..=layers).map(|number| number % period != 0).collect()
        }
        Kind::Qwen2 | Kind::Qwen3 if fields.flag("use_sliding_window", false)? => {
            let first =
                fields.read("max_window_layers", Some(28), "a number of layers", |value| value.as_u64())?;
            (0..layers as u64).map(|number| number >= first).collect()
        }
        _ => return Ok(vec![None; layers]),
    };
    let slides = fields.read(
        "layer_types",
        Some(slides),
        "full_attention or sliding_attention for each layer",
        |list| {
            let list = list.as_array().filter(|list| list.len() == layers)?;
            list.iter().map(|name| Some(LAYER_TYPES.iter().position(|known| name == known)? == 1)).collect()
        },
    )?;
    let window = fields.size("sliding_window", Some(4096))?;
    Ok(slides.into_iter().map(|slides| slides.then_some(window)).collect())
}

fn rotary(fields: &Fields, kind: Kind, size: usize) -> Result<[Vec<f32>; 2], Error> {
    // transformers 5 renamed the section and moved theta into it.
    let section = |renamed| if fields.get("rope_scaling").is_some() { "rope_scaling" } else { renamed };
    let of =
        |section, theta, default| frequencies(fields, size, section, fields.positive(theta, Some(default))?);
    if kind != Kind::Gemma3 {
        return of(section("rope_parameters"), "rope_theta", 1e4).map(|all| [all.clone(), all]);
    }
    Ok([
        of(section("rope_parameters.full_attention"), "rope_theta", 1e6)?,
        of("rope_parameters.sliding_attention", "rope_local_base_freq", 1e4)?,
    ])
}

impl Architecture for Llama {
    fn sizes(&self) -> Sizes {
        self.sizes
    }

    fn embed(&self, s: &Scope, _: &Tensor) -> candle_core::Result<Tensor> {
        let x =
            s.pp(EMBEDDING).embed([self.sizes.vocabulary, self.sizes.width], &s.batch().ids, self.padding)?;
        if self.kind == Kind::Gemma3 { s.scale((self.sizes.width as f32).sqrt(), &x) } else { Ok(x) }
    }

    fn layer(&self, s: &Scope, number: usize, x: &Tensor) -> candle_core::Result<Tensor> {
        let (s, width, is_gemma) =
            (s.pp(&format!("model.layers.{number}")), self.sizes.width, self.kind == Kind::Gemma3);
        // Gemma also normalises what each half of a layer adds.
        let add = |[linear, norm]: [&str; 2], has_bias, y: &Tensor, residual: &Tensor| {
            let linear = s.pp(linear).linear(y.dim(1)?, width, has_bias)?;
            match is_gemma {
                true => s.add(&self.norm(s.pp(norm), width, &y.apply(&linear)?)?, residual),
                false => linear.forward_onto(y, residual),
            }
        };

        let normed = self.norm(s.pp("input_layernorm"), width, x)?;
        let attended = self.attend(&s.pp("self_attn"), self.windows[number], &normed)?;
        let x = add(["self_attn.o_proj", "post_attention_layernorm"], self.has_attention_bias, &attended, x)?;

        let norm = if is_gemma { "pre_feedforward_layernorm" } else { "post_attention_layernorm" };
        let normed = self.norm(s.pp(norm), width, &x)?;
        let widen = |name| normed.apply(&s.pp(name).linear(width, self.inner, self.has_mlp_bias)?);
        let inner = s.gated(self.activation, &widen("mlp.gate_proj")?, &widen("mlp.up_proj")?)?;
        add(["mlp.down_proj", "post_feedforward_layernorm"], self.has_mlp_bias, &inner, &x)
    }

    fn final_norm(&self, s: &Scope, x: &Tensor) -> candle_core::Result<Tensor> {
        self.norm(s.pp("model.norm"), self.sizes.width, x)
    }

    fn language_head(&self) -> Option<&'static str> {
        Some(if self.is_tied { EMBEDDING } else { "lm_head" })
    }

    fn lora_targets(&self) -> &'static [&'static str] {
        &["q_proj", "v_proj"]
    }

    fn mean_layer(&self) -> Option<MeanLayer> {
        let module = |name: &str| format!("model.layers.{}.{name}", self.sizes.layers);
        let types: Vec<_> = self
            .windows
            .iter()
            .chain(&[None])
            .map(|window| LAYER_TYPES[usize::from(window.is_some())])
            .collect();
        Some(MeanLayer {
            config: json!({"num_hidden_layers": types.len(), "layer_types": types, "attention_bias": true}),
            heads: self.heads,
            values: module("self_attn.v_proj"),
            output: module("self_attn.o_proj"),
            moved_norm: Some(["model.norm".to_owned(), module("input_layernorm")]),
            output_norm: (self.kind == Kind::Gemma3).then(|| module("post_attention_layernorm")),
            post_norms: None,
            neutral_scale: f32::from(self.kind != Kind::Gemma3),
        })
    }
}
