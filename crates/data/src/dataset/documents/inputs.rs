//! New text for a trained model: each line of a text file, or each record.

use super::read::{self, Content, Document, Place};
use super::rows::Rows;
use super::{Chat, Encoder, Options};
use crate::dataset::raw::Inputs;
use crate::dataset::table::cell::NO_BREAK;
use hcddl_domain::behaviour::Behaviour;
use hcddl_domain::{Choice, OptionError};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::path::Path;

/// How records are read. Model files store it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Fields {
    pub(super) text: String,
    pub(super) label: Option<String>,
    /// New text needs no group.
    #[serde(skip)]
    pub(super) group: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) assistant_only: bool,
    #[serde(skip)]
    pub(super) behaviour: Behaviour,
    /// A question needs no answer.
    #[serde(skip)]
    pub(super) is_input: bool,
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

fn shown(content: &Content) -> String {
    match content {
        Content::Plain(text) | Content::Text(text) => text.clone(),
        Content::Chat(chat) => {
            chat.messages.last().and_then(|last| last["content"].as_str()).unwrap_or_default().to_owned()
        }
    }
}

impl Fields {
    pub(in crate::dataset) fn of(choice: &Choice) -> Option<Self> {
        let mut choice = choice.clone();
        choice.options.retain(|key, _| ["text", "label", "length", "assistant_only"].contains(&key.as_str()));
        Options::from_choice(&choice).ok().map(|options| options.fields())
    }

    fn documents(&self, path: &Path, notes: &mut Vec<String>) -> Result<Vec<Document>, OptionError> {
        let documents = read::file(path, &Self { is_input: true, ..self.clone() }, notes)?;
        let [Document { content: Content::Plain(text), place, .. }] = &documents[..] else {
            return Ok(documents);
        };
        let lines = text.lines().zip(1..).filter(|(text, _)| !text.trim().is_empty());
        let document = |(text, line): (&str, u64)| Document {
            content: Content::Text(text.to_owned()),
            group: None,
            label: None,
            place: Place { line, ..place.clone() },
        };
        Ok(lines.map(document).collect())
    }

    /// The texts of a file, encoded for a classifier.
    ///
    /// # Errors
    /// The file cannot be read, or a record has no text.
    pub fn encode(&self, path: &Path, encoder: &Encoder, classes: &[String]) -> Result<Inputs, OptionError> {
        let mut warnings = Vec::new();
        let (documents, mut rows) = (self.documents(path, &mut warnings)?, Rows::default());
        documents.iter().try_for_each(|document| rows.add_labelled(document, 0, encoder, self.length))?;
        let class = |document: &Document| {
            classes.iter().position(|class| Some(class.replace(NO_BREAK, " ")) == document.label)
        };
        warnings.extend((rows.truncated > 0).then(|| {
            format!("{} texts are truncated to {} tokens, as in training", rows.truncated, self.length)
        }));
        Ok(Inputs {
            identifiers: Vec::new(),
            places: Vec::new(),
            samples: rows.into_samples(true),
            keys: vec![(
                "text".to_owned(),
                documents.iter().map(|document| shown(&document.content)).collect(),
            )],
            labels: documents.iter().map(|document| class(document).map(|class| class as u16)).collect(),
            warnings,
        })
    }

    /// The prompts of a file, each of fewer than `positions` tokens. With `is_chat`, a text is a user's message.
    /// What is skipped in the file is added to the `warnings`.
    ///
    /// # Errors
    /// The file cannot be read, a prompt is empty or too long, or a chat has no template.
    pub fn prompts(
        &self,
        path: &Path,
        encoder: &Encoder,
        is_chat: bool,
        positions: usize,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<Prompt>, OptionError> {
        let prompt = |Document { mut content, place, .. }: Document| {
            let ids = match &mut content {
                Content::Chat(chat) => {
                    // A held-out chat ends with the answer that the model is asked for.
                    chat.messages.pop_if(|last| last["role"] == "assistant");
                    encoder.chat(chat, true, &place)?
                }
                Content::Text(text) if is_chat => {
                    encoder.chat(&Chat::new(vec![json!({"role": "user", "content": text})]), true, &place)?
                }
                Content::Plain(text) | Content::Text(text) => encoder.ids(text, true)?,
            };
            if !(1..positions).contains(&ids.len()) {
                let hint = format!("give this model prompts of 1 to {} tokens", positions - 1);
                return Err(place.error(&format!("has {} tokens", ids.len()), &hint));
            }
            Ok(Prompt { text: shown(&content), ids })
        };
        self.documents(path, warnings)?.into_iter().map(prompt).collect()
    }
}
