//! A model's config.json.

use crate::Error;
use crate::fields::Fields;
use crate::models::{Architecture, Bert, Gpt2, Llama, ResNet};
use serde_json::{Map, Value};
use std::path::Path;
use std::sync::Arc;

pub(crate) const SUPPORTED: &str = "llama, gpt2, bert, and timm's resnet18, resnet34, resnet50, resnet101 and resnet152 \
    (such as timm/resnet18.a1_in1k)";

/// A supported architecture.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// A decoder such as SmolLM2.
    Llama,
    /// A decoder such as distilgpt2.
    Gpt2,
    /// A text encoder such as all-MiniLM-L6-v2.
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
    family: Family,
    end_tokens: Vec<u32>,
    pub(crate) architecture: Arc<dyn Architecture>,
}

impl Config {
    /// Reads a config.json.
    ///
    /// # Errors
    /// The file is unreadable, or see [`Self::parse`].
    pub fn read(path: &Path) -> Result<Self, Error> {
        Self::parse(&std::fs::read_to_string(path).map_err(|error| Error::unreadable(path, &error))?, path)
    }

    /// Parses the text of a config.json; `path` is for messages.
    ///
    /// # Errors
    /// The architecture, or an option that changes its results, is not supported.
    pub fn parse(text: &str, path: &Path) -> Result<Self, Error> {
        let fields = Fields::parse(text, path)?;
        let (family, architecture): (_, Arc<dyn Architecture>) = match fields
            .get("model_type")
            .and_then(Value::as_str)
        {
            Some("llama") => (Family::Llama, Arc::new(Llama::new(&fields)?)),
            Some("gpt2") => (Family::Gpt2, Arc::new(Gpt2::new(&fields)?)),
            Some("bert") => (Family::Bert, Arc::new(Bert::new(&fields)?)),
            None if fields.get("architecture").is_some() => (Family::ResNet, Arc::new(ResNet::new(&fields)?)),
            _ => return Err(fields.refuse("model_type", SUPPORTED)),
        };
        for (key, supported) in
            [("quantization_config", "unquantised models"), ("auto_map", "models without custom code")]
        {
            if fields.get(key).is_some() {
                return Err(fields.refuse(key, supported));
            }
        }
        fields.only("add_cross_attention", false)?;
        fields.only("pruned_heads", Map::new())?;
        Ok(Self { family, end_tokens: fields.tokens("eos_token_id")?, architecture })
    }

    /// The architecture.
    #[must_use]
    pub fn family(&self) -> Family {
        self.family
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
