//! BERT (Devlin et al., 2019), as transformers' `BertModel` on single texts.

use super::{Architecture, Sizes};
use crate::Error;
use crate::fields::Fields;
use crate::ops::Heads;
use crate::scope::Scope;
use candle_core::Tensor;
use hcddl_kernels::activation::Activation;

#[derive(Debug)]
pub(crate) struct Bert {
    sizes: Sizes,
    heads: Heads,
    inner: usize,
    token_types: usize,
    epsilon: f32,
    activation: Activation,
    padding: u32,
}

impl Bert {
    pub fn new(fields: &Fields) -> Result<Self, Error> {
        fields.only("position_embedding_type", "absolute")?;
        fields.only("is_decoder", false)?;
        let width = fields.size("hidden_size", None)?;
        let heads = fields.divisor("num_attention_heads", None, width)?;
        Ok(Self {
            sizes: Sizes {
                layers: fields.count("num_hidden_layers", None)?,
                width,
                vocabulary: fields.size("vocab_size", None)?,
                positions: fields.size("max_position_embeddings", Some(512))?,
            },
            heads: Heads { queries: heads, keys: heads, size: width / heads, is_causal: false },
            inner: fields.size("intermediate_size", None)?,
            token_types: fields.size("type_vocab_size", Some(2))?,
            epsilon: fields.positive("layer_norm_eps", Some(1e-12))? as f32,
            activation: fields.activation("hidden_act", Activation::Gelu)?,
            padding: fields.tokens("pad_token_id")?.pop().unwrap_or(0),
        })
    }

    /// The end of each half of a layer.
    fn output(&self, s: &Scope, x: &Tensor, residual: &Tensor) -> candle_core::Result<Tensor> {
        let sum = s.pp("dense").linear(x.dim(1)?, self.sizes.width, true)?.forward_onto(x, residual)?;
        sum.apply(&s.pp("LayerNorm").layer_norm(self.sizes.width, self.epsilon)?)
    }
}

impl Architecture for Bert {
    fn sizes(&self) -> Sizes {
        self.sizes
    }

    fn embed(&self, s: &Scope, _: &Tensor) -> candle_core::Result<Tensor> {
        let Sizes { vocabulary, positions, width, .. } = self.sizes;
        let (s, batch) = (s.pp("bert.embeddings"), s.batch());
        let words = s.pp("word_embeddings").embed([vocabulary, width], &batch.ids, Some(self.padding))?;
        let types = s.pp("token_type_embeddings").embed(
            [self.token_types, width],
            &vec![0; batch.ids.len()],
            None,
        )?;
        let positions = s.pp("position_embeddings").embed([positions, width], &batch.positions(), None)?;
        s.add(&s.add(&words, &types)?, &positions)?.apply(&s.pp("LayerNorm").layer_norm(width, self.epsilon)?)
    }

    fn layer(&self, s: &Scope, number: usize, x: &Tensor) -> candle_core::Result<Tensor> {
        let (s, width) = (s.pp(&format!("bert.encoder.layer.{number}")), self.sizes.width);

        let project = |name| x.apply(&s.pp("attention.self").pp(name).linear(width, width, true)?);
        let qkv = [project("query")?, project("key")?, project("value")?];
        let x = self.output(&s.pp("attention.output"), &s.attention(self.heads, &qkv, None)?, x)?;

        let inner = x.apply(&s.pp("intermediate.dense").linear(width, self.inner, true)?)?;
        self.output(&s.pp("output"), &s.activate(self.activation, &inner)?, &x)
    }

    fn pool(&self, s: &Scope, x: &Tensor) -> candle_core::Result<Tensor> {
        let first_tokens: Vec<u32> = s.batch().spans.iter().map(|span| span.start as u32).collect();
        let pooler = s.pp("bert.pooler.dense").linear(self.sizes.width, self.sizes.width, true)?;
        s.activate(Activation::Tanh, &s.select(x, &first_tokens)?.apply(&pooler)?)
    }

    fn classifier(&self) -> (&'static str, bool) {
        ("classifier", true)
    }

    fn lora_targets(&self) -> &'static [&'static str] {
        &["query", "value"]
    }
}
