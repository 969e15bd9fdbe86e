//! BERT (Devlin et al., 2019), DistilBERT and RoBERTa, as in transformers on single texts. Their layers differ only in names.

use super::{Architecture, MeanLayer, Pooler, Sizes};
use crate::Error;
use crate::config::Kind;
use crate::fields::Fields;
use crate::ops::Heads;
use crate::scope::Scope;
use candle_core::Tensor;
use hcddl_kernels::activation::Activation;

#[derive(Debug)]
struct Names {
    /// In config.json: the layers, the width, the heads, the inner width and the activation.
    keys: [&'static str; 5],
    embeddings: &'static str,
    layers: &'static str,
    qkv: [&'static str; 3],
    inner: &'static str,
    /// The linear layer and the normalisation that end each half of a layer.
    outputs: [[&'static str; 2]; 2],
    pooler: &'static str,
    classifier: &'static str,
    lora_targets: &'static [&'static str],
}

const BERT: Names = Names {
    keys: ["num_hidden_layers", "hidden_size", "num_attention_heads", "intermediate_size", "hidden_act"],
    embeddings: "bert.embeddings",
    layers: "bert.encoder.layer",
    qkv: ["attention.self.query", "attention.self.key", "attention.self.value"],
    inner: "intermediate.dense",
    outputs: [["attention.output.dense", "attention.output.LayerNorm"], ["output.dense", "output.LayerNorm"]],
    pooler: "bert.pooler.dense",
    classifier: "classifier",
    lora_targets: &["query", "value"],
};

const ROBERTA: Names = Names {
    embeddings: "roberta.embeddings",
    layers: "roberta.encoder.layer",
    pooler: "classifier.dense",
    classifier: "classifier.out_proj",
    ..BERT
};

const DISTILBERT: Names = Names {
    keys: ["n_layers", "dim", "n_heads", "hidden_dim", "activation"],
    embeddings: "distilbert.embeddings",
    layers: "distilbert.transformer.layer",
    qkv: ["attention.q_lin", "attention.k_lin", "attention.v_lin"],
    inner: "ffn.lin1",
    outputs: [["attention.out_lin", "sa_layer_norm"], ["ffn.lin2", "output_layer_norm"]],
    pooler: "pre_classifier",
    classifier: "classifier",
    lora_targets: &["q_lin", "v_lin"],
};

#[derive(Debug)]
pub(crate) struct Bert {
    kind: Kind,
    names: &'static Names,
    sizes: Sizes,
    heads: Heads,
    inner: usize,
    token_types: usize,
    /// RoBERTa keeps the first of them for padding.
    stored_positions: usize,
    epsilon: f32,
    activation: Activation,
    padding: u32,
}

impl Bert {
    pub fn new(fields: &Fields, kind: Kind) -> Result<Self, Error> {
        fields.only("position_embedding_type", "absolute")?;
        fields.only("is_decoder", false)?;
        let names = match kind {
            Kind::DistilBert => &DISTILBERT,
            Kind::Roberta => &ROBERTA,
            _ => &BERT,
        };
        let [layers, width, heads, inner, activation] = names.keys;
        let width = fields.size(width, None)?;
        let heads = fields.divisor(heads, None, width)?;
        let padding = fields.tokens("pad_token_id")?.pop().unwrap_or(u32::from(kind == Kind::Roberta));
        let stored_positions = fields.size("max_position_embeddings", Some(512))?;
        let reserved = if kind == Kind::Roberta { padding.saturating_add(1) as usize } else { 0 };
        if stored_positions <= reserved {
            return Err(fields.refuse("max_position_embeddings", "more than `pad_token_id` + 1"));
        }
        Ok(Self {
            kind,
            names,
            sizes: Sizes {
                layers: fields.count(layers, None)?,
                width,
                vocabulary: fields.size("vocab_size", None)?,
                positions: stored_positions - reserved,
            },
            heads: Heads::new(heads, width / heads, false),
            inner: fields.size(inner, None)?,
            token_types: fields.size("type_vocab_size", Some(2))?,
            stored_positions,
            epsilon: fields.positive("layer_norm_eps", Some(1e-12))? as f32,
            activation: fields.activation(activation, Activation::Gelu)?,
            padding,
        })
    }

    /// The end of each half of a layer.
    fn output(&self, s: &Scope, half: usize, x: &Tensor, residual: &Tensor) -> candle_core::Result<Tensor> {
        let [linear, norm] = self.names.outputs[half];
        let sum = s.pp(linear).linear(x.dim(1)?, self.sizes.width, true)?.forward_onto(x, residual)?;
        sum.apply(&s.pp(norm).layer_norm(self.sizes.width, self.epsilon)?)
    }

    fn positions(&self, s: &Scope) -> candle_core::Result<Tensor> {
        let (s, batch, shape) =
            (s.pp("position_embeddings"), s.batch(), [self.stored_positions, self.sizes.width]);
        if self.kind != Kind::Roberta {
            return s.embed(shape, &batch.positions(), None);
        }
        // RoBERTa counts on from its padding token, and does not count that token.
        let next = |last: &mut u32, id: &u32| {
            *last += u32::from(*id != self.padding);
            Some(if *id == self.padding { self.padding } else { *last })
        };
        let rows =
            batch.spans.iter().flat_map(|span| batch.ids[span.clone()].iter().scan(self.padding, next));
        s.embed(shape, &rows.collect::<Vec<_>>(), Some(self.padding))
    }
}

impl Architecture for Bert {
    fn sizes(&self) -> Sizes {
        self.sizes
    }

    fn embed(&self, s: &Scope, _: &Tensor) -> candle_core::Result<Tensor> {
        let Sizes { vocabulary, width, .. } = self.sizes;
        let (s, ids) = (s.pp(self.names.embeddings), &s.batch().ids);
        let mut x = s.pp("word_embeddings").embed([vocabulary, width], ids, Some(self.padding))?;
        if self.kind != Kind::DistilBert {
            x = s.add(
                &x,
                &s.pp("token_type_embeddings").embed([self.token_types, width], &vec![0; ids.len()], None)?,
            )?;
        }
        s.add(&x, &self.positions(&s)?)?.apply(&s.pp("LayerNorm").layer_norm(width, self.epsilon)?)
    }

    fn layer(&self, s: &Scope, number: usize, x: &Tensor) -> candle_core::Result<Tensor> {
        let (s, width) = (s.pp(&format!("{}.{number}", self.names.layers)), self.sizes.width);

        let [q, k, v] = self.names.qkv.map(|name| x.apply(&s.pp(name).linear(width, width, true)?));
        let x = self.output(&s, 0, &s.attention(self.heads, &[q?, k?, v?], None)?, x)?;

        let inner = x.apply(&s.pp(self.names.inner).linear(width, self.inner, true)?)?;
        self.output(&s, 1, &s.activate(self.activation, &inner)?, &x)
    }

    fn pool(&self, s: &Scope, x: &Tensor) -> candle_core::Result<Tensor> {
        let (pooler, width) = (s.pp(self.names.pooler), self.sizes.width);
        let pooler = match self.kind {
            Kind::Bert => pooler.linear(width, width, true)?,
            _ => pooler.plain_linear(&[width, width], true)?,
        };
        let function = if self.kind == Kind::DistilBert { Activation::Relu } else { Activation::Tanh };
        s.activate(function, &s.first(x)?.apply(&pooler)?)
    }

    fn pooler(&self) -> Option<Pooler> {
        Some(Pooler { name: self.names.pooler, is_in_head: self.kind != Kind::Bert })
    }

    fn classifier(&self) -> (&'static str, bool) {
        (self.names.classifier, true)
    }

    fn lora_targets(&self) -> &'static [&'static str] {
        self.names.lora_targets
    }

    fn mean_layer(&self) -> Option<MeanLayer> {
        let module = |name: &str| format!("{}.{}.{name}", self.names.layers, self.sizes.layers);
        Some(MeanLayer {
            config: serde_json::json!({self.names.keys[0]: self.sizes.layers + 1}),
            heads: self.heads,
            values: module(self.names.qkv[2]),
            output: module(self.names.outputs[0][0]),
            moved_norm: None,
            output_norm: None,
            neutral_scale: 1.0,
            post_norms: Some(super::PostNorms {
                before: format!(
                    "{}.{}.{}",
                    self.names.layers,
                    self.sizes.layers - 1,
                    self.names.outputs[1][1]
                ),
                outputs: self.names.outputs.map(|pair| pair.map(module)),
            }),
        })
    }
}
