//! A model's config.json.

use crate::Error;
use crate::fields::Fields;
use crate::models::{Architecture, Bert, Gpt2, Llama, ResNet, Vit};
use serde_json::{Map, Value};
use std::path::Path;
use std::sync::Arc;

pub(crate) const SUPPORTED: &str = "llama, gpt2, bert, qwen2, qwen3, gemma3_text, distilbert, roberta, vit, and timm's \
    resnet18, resnet34, resnet50, resnet101 and resnet152 (such as timm/resnet18.a1_in1k)";
/// Marks an export with a layer that only pools. Training would destroy that layer.
pub(crate) const MEAN_LAYER: &str = "hcddl_mean_layer";

/// A `model_type`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Llama,
    Qwen2,
    Qwen3,
    Gemma3,
    Gpt2,
    Bert,
    DistilBert,
    Roberta,
    Vit,
    ResNet,
}

/// A group of supported architectures. [`Config::name`] tells its members apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// A decoder such as SmolLM2, Qwen or Gemma.
    Llama,
    /// A decoder such as distilgpt2.
    Gpt2,
    /// A transformer encoder: BERT, DistilBERT, RoBERTa or ViT.
    Bert,
    /// An image encoder in timm's format.
    ResNet,
}

impl Family {
    /// Its name in messages.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Llama => "Llama",
            Self::Gpt2 => "GPT-2",
            Self::Bert => "BERT",
            Self::ResNet => "ResNet",
        }
    }
}

/// The images that a model was trained on.
#[derive(Clone, Debug, PartialEq)]
pub struct ImageInput {
    /// Channels, height and width.
    pub size: [usize; 3],
    /// Subtracted from each channel's values, which lie between 0 and 1.
    pub mean: Vec<f32>,
    /// What each channel is then divided by.
    pub deviation: Vec<f32>,
    /// The share of the shorter side that the centre crop keeps.
    pub crop: f64,
}

/// The checked description of a model.
#[derive(Clone, Debug)]
pub struct Config {
    pub(crate) kind: Kind,
    pub(crate) json: Value,
    labels: Vec<String>,
    end_tokens: Vec<u32>,
    pub(crate) architecture: Arc<dyn Architecture>,
}

impl Config {
    /// The files beside config.json that are read if they exist: further end tokens, and the normalisation of images.
    pub const COMPANIONS: [&str; 2] = ["generation_config.json", "preprocessor_config.json"];

    /// Reads a config.json and its companions.
    ///
    /// # Errors
    /// The file is unreadable, or see [`Self::parse`].
    pub fn read(path: &Path) -> Result<Self, Error> {
        let [generation, processor] = Self::COMPANIONS.map(|name| path.with_file_name(name));
        let optional =
            |path| if Path::is_file(path) { Fields::open(path) } else { Fields::parse("{}", path) };
        let mut config = Self::new(Fields::open(path)?, &optional(&processor)?)?;
        config.end_tokens.extend(optional(&generation)?.tokens("eos_token_id")?);
        Ok(config)
    }

    /// Parses the text of a config.json; `path` is for messages.
    ///
    /// # Errors
    /// The architecture, or an option that changes its results, is not supported.
    pub fn parse(text: &str, path: &Path) -> Result<Self, Error> {
        Self::new(Fields::parse(text, path)?, &Fields::parse("{}", path)?)
    }

    fn new(fields: Fields, processor: &Fields) -> Result<Self, Error> {
        let kind = match fields.get("model_type").and_then(Value::as_str) {
            Some("llama") => Kind::Llama,
            Some("qwen2") => Kind::Qwen2,
            Some("qwen3") => Kind::Qwen3,
            Some("gemma3_text") => Kind::Gemma3,
            Some("gpt2") => Kind::Gpt2,
            Some("bert") => Kind::Bert,
            Some("distilbert") => Kind::DistilBert,
            Some("roberta") => Kind::Roberta,
            Some("vit") => Kind::Vit,
            None if fields.get("architecture").is_some() => Kind::ResNet,
            _ => return Err(fields.refuse("model_type", SUPPORTED)),
        };
        let architecture: Arc<dyn Architecture> = match kind {
            Kind::Llama | Kind::Qwen2 | Kind::Qwen3 | Kind::Gemma3 => Arc::new(Llama::new(&fields, kind)?),
            Kind::Gpt2 => Arc::new(Gpt2::new(&fields)?),
            Kind::Bert | Kind::DistilBert | Kind::Roberta => Arc::new(Bert::new(&fields, kind)?),
            Kind::Vit => Arc::new(Vit::new(&fields, processor)?),
            Kind::ResNet => Arc::new(ResNet::new(&fields)?),
        };
        for (key, supported) in [
            ("quantization_config", "unquantised models"),
            ("auto_map", "models without custom code"),
            (
                MEAN_LAYER,
                "models without it; this export of a head is for inference, so train on with `--from RUN`",
            ),
        ] {
            if fields.get(key).is_some() {
                return Err(fields.refuse(key, supported));
            }
        }
        fields.only("add_cross_attention", false)?;
        fields.only("pruned_heads", Map::new())?;
        Ok(Self {
            kind,
            end_tokens: fields.tokens("eos_token_id")?,
            labels: labels(&fields)?,
            json: fields.root,
            architecture,
        })
    }

    /// The architecture.
    #[must_use]
    pub fn family(&self) -> Family {
        match self.kind {
            Kind::Llama | Kind::Qwen2 | Kind::Qwen3 | Kind::Gemma3 => Family::Llama,
            Kind::Gpt2 => Family::Gpt2,
            Kind::Bert | Kind::DistilBert | Kind::Roberta | Kind::Vit => Family::Bert,
            Kind::ResNet => Family::ResNet,
        }
    }

    /// The architecture's name in messages.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self.kind {
            Kind::Qwen2 => "Qwen2",
            Kind::Qwen3 => "Qwen3",
            Kind::Gemma3 => "Gemma 3",
            Kind::DistilBert => "DistilBERT",
            Kind::Roberta => "RoBERTa",
            Kind::Vit => "ViT",
            _ => self.family().name(),
        }
    }

    /// The classes of a trained classifier, in the order of its outputs; none for any other model.
    #[must_use]
    pub fn labels(&self) -> &[String] {
        &self.labels
    }

    /// The height and width of images, if the model takes no others. It then stretches images instead of cropping them.
    #[must_use]
    pub fn fixed_size(&self) -> Option<[usize; 2]> {
        self.image().filter(|_| self.kind == Kind::Vit).map(|image| [image.size[1], image.size[2]])
    }

    /// The name under which files store the tensor or module of this name.
    #[must_use]
    pub fn stored_name(&self, name: &str) -> String {
        self.architecture.stored_name(name)
    }

    /// The number of token ids; 0 for images.
    #[must_use]
    pub fn vocabulary(&self) -> usize {
        self.architecture.sizes().vocabulary
    }

    /// The most tokens in a row; 0 for images.
    #[must_use]
    pub fn positions(&self) -> usize {
        self.architecture.sizes().positions
    }

    /// The number of features that the encoder gives for a sample.
    #[must_use]
    pub fn features(&self) -> usize {
        self.architecture.sizes().width
    }

    /// The tokens that end a text.
    #[must_use]
    pub fn end_tokens(&self) -> &[u32] {
        &self.end_tokens
    }

    /// The expected images, unless the model reads text.
    #[must_use]
    pub fn image(&self) -> Option<&ImageInput> {
        self.architecture.image()
    }
}

fn labels(fields: &Fields) -> Result<Vec<String>, Error> {
    let class = fields.root["architectures"][0].as_str().unwrap_or_default();
    if !["ForSequenceClassification", "ForImageClassification"].iter().any(|end| class.ends_with(end)) {
        return Ok(serde_json::from_value(fields.root["label_names"].clone()).unwrap_or_default());
    }
    // transformers does not write its default.
    let default = ["LABEL_0", "LABEL_1"].map(str::to_owned).into();
    fields.read("id2label", Some(default), "a name for each number from 0", |names| {
        let text = |name: &Value| name.as_str().map_or_else(|| name.to_string(), str::to_owned);
        (0..names.as_object()?.len()).map(|number| names.get(number.to_string()).map(text)).collect()
    })
}
