//! What runs and model files keep of text for a pretrained model. `hcddl-documents` reads the files.

mod text_model;

pub use text_model::TextModel;

use super::declaration::Declaration;
use super::raw::Inputs;
use super::{DataSet, Features, Labels, Samples};
use crate::shape::{DataShape, Output};
use hcddl_domain::addition::{Addition, Source};
use hcddl_domain::behaviour::Behaviour;
use hcddl_domain::{Choice, OptionError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

/// By names such as `eos_token`.
pub type SpecialTokens = BTreeMap<String, String>;

/// The dataset `documents`.
pub struct DocumentReader {
    pub dataset: Declaration,
    /// What a model file records of the dataset's options.
    pub fields: fn(&Choice, Behaviour, has_chats: bool) -> Option<Fields>,
}

inventory::collect!(DocumentReader);

impl Addition for DocumentReader {
    const SOURCE: Source = Source::Crate("hcddl-documents");
}

/// How records are read. Model files store it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Fields {
    pub text: String,
    pub label: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prompt: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answer: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skip: Vec<String>,
    /// The model was trained on chats, so a new text is a user's message.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_chat: bool,
    /// New text needs no group.
    #[serde(skip)]
    pub group: Option<String>,
    #[serde(skip)]
    pub owner: Option<String>,
    #[serde(skip)]
    pub time: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub assistant_only: bool,
    #[serde(skip)]
    pub behaviour: Behaviour,
    /// A question needs no answer.
    #[serde(skip)]
    pub is_input: bool,
    /// Tokens per row of a classifier.
    pub length: usize,
}

/// A text for a language model to continue.
pub struct Prompt {
    /// The text, or the last message of a chat.
    pub text: String,
    /// Its tokens; at least one.
    pub ids: Vec<u32>,
}

/// Turns new text into the inputs of a trained model, and its tokens back into text.
pub trait TextCodec {
    /// The texts of a file, encoded for a classifier.
    fn inputs(&self, fields: &Fields, path: &Path, classes: &[String]) -> Result<Inputs, OptionError>;

    /// The prompts of a file, each of fewer than `positions` tokens. With `is_chat`, a text is a user's message.
    /// What is skipped in the file is added to the `warnings`.
    fn prompts(
        &self,
        fields: &Fields,
        path: &Path,
        is_chat: bool,
        positions: usize,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<Prompt>, OptionError>;

    /// The tokens that end an answer.
    fn stop_tokens(&self) -> Vec<u32>;

    /// The text that `new` tokens add to a prompt.
    fn continuation(&self, prompt: &[u32], new: &[u32]) -> Result<String, OptionError>;
}

/// The dataset of a process that holds no text.
#[must_use]
pub fn empty_set(shape: DataShape, classes: &[String]) -> DataSet {
    let is_labelled = matches!(shape.output, Output::Classes(_));
    let labels = if is_labelled { Labels::Classes(Vec::new()) } else { Labels::Tags(Vec::new()) };
    let none = Samples::sequences(Features::Tokens(Vec::new()), labels, 1, vec![0]);
    let mut data = DataSet::new(shape, none.clone(), none);
    data.names.classes = classes.to_vec();
    data
}
