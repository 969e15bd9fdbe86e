//! New text for a trained model: each line of a text file, or each record.

use super::account::FieldLog;
use super::read::{self, Content, Document, Place};
use super::rows::Rows;
use super::{Chat, Encoder, Fields, Options, Prompt, pattern};
use hcddl_data::dataset::Request;
use hcddl_data::dataset::documents::TextCodec;
use hcddl_data::dataset::raw::Inputs;
use hcddl_domain::behaviour::{Behaviour, Legacy};
use hcddl_domain::{Choice, OptionError};
use hcddl_tables::cell::NO_BREAK;
use serde_json::json;
use std::path::Path;

fn shown(content: &Content) -> String {
    match content {
        Content::Plain(text) | Content::Text(text) => text.clone(),
        Content::Chat(chat) => {
            chat.messages.last().and_then(|last| last["content"].as_str()).unwrap_or_default().to_owned()
        }
    }
}

/// Reads new text as the training records were.
pub(crate) trait ReadText: Sized {
    /// Private sites do not say whether they have chats, so the options count too.
    fn of(choice: &Choice, behaviour: Behaviour, has_chats: bool) -> Option<Self>;

    /// A line of text stands for the one field of a pattern.
    fn in_pattern(&self, line: &str) -> String;

    fn question(&self, text: &str) -> Chat;

    fn documents(&self, path: &Path, notes: &mut Vec<String>) -> Result<Vec<Document>, OptionError>;

    /// The texts of a file, encoded for a classifier.
    ///
    /// # Errors
    /// The file cannot be read, or a record has no text.
    fn encode(&self, path: &Path, encoder: &Encoder, classes: &[String]) -> Result<Inputs, OptionError>;

    /// The prompts of a file, each of fewer than `positions` tokens. With `is_chat`, a text is a user's message.
    /// What is skipped in the file is added to the `warnings`.
    ///
    /// # Errors
    /// The file cannot be read, a prompt is empty or too long, or a chat has no template.
    fn prompts(
        &self,
        path: &Path,
        encoder: &Encoder,
        is_chat: bool,
        positions: usize,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<Prompt>, OptionError>;
}

impl ReadText for Fields {
    fn of(choice: &Choice, behaviour: Behaviour, has_chats: bool) -> Option<Self> {
        let mut choice = choice.clone();
        let is_former = behaviour.has(Legacy::LossyReaders);
        let stored = ["text", "prompt", "answer", "system", "skip", "label", "length", "assistant_only"];
        choice.options.retain(|key, _| stored.contains(&key.as_str()));
        let fields = Options::of_request(&Request::new(&choice)).ok()?.fields();
        let is_chat =
            has_chats || fields.assistant_only || fields.answer.is_some() || fields.system.is_some();
        Some(Self { is_chat: is_chat && !is_former, ..fields })
    }

    fn in_pattern(&self, line: &str) -> String {
        let single = self.prompt.as_deref().filter(|prompt| pattern::fields(prompt).count() == 1);
        single
            .and_then(|prompt| pattern::fill::<()>(prompt, |_| Ok(line.to_owned())).ok())
            .unwrap_or_else(|| line.to_owned())
    }

    fn question(&self, text: &str) -> Chat {
        let system = self.system.iter().map(|text| json!({"role": "system", "content": text}));
        Chat {
            is_completion: self.is_chat,
            ..Chat::new(system.chain([json!({"role": "user", "content": text})]).collect())
        }
    }

    fn documents(&self, path: &Path, notes: &mut Vec<String>) -> Result<Vec<Document>, OptionError> {
        let documents =
            read::file(path, &Self { is_input: true, ..self.clone() }, notes, &mut FieldLog::default())?;
        let [Document { content: Content::Plain(text), place, .. }] = &documents[..] else {
            return Ok(documents);
        };
        let lines = text.lines().zip(1..).filter(|(text, _)| !text.trim().is_empty());
        let document = |(text, line): (&str, u64)| Document {
            content: Content::Text(self.in_pattern(text)),
            group: None,
            owner: None,
            time: None,
            label: None,
            place: Place { line, ..place.clone() },
        };
        Ok(lines.map(document).collect())
    }

    fn encode(&self, path: &Path, encoder: &Encoder, classes: &[String]) -> Result<Inputs, OptionError> {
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
            targets: Vec::new(),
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

    fn prompts(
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
                Content::Text(text) if is_chat || self.is_chat => {
                    encoder.chat(&self.question(text), true, &place)?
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

impl TextCodec for Encoder {
    fn inputs(&self, fields: &Fields, path: &Path, classes: &[String]) -> Result<Inputs, OptionError> {
        fields.encode(path, self, classes)
    }

    fn prompts(
        &self,
        fields: &Fields,
        path: &Path,
        is_chat: bool,
        positions: usize,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<Prompt>, OptionError> {
        fields.prompts(path, self, is_chat, positions, warnings)
    }

    fn stop_tokens(&self) -> Vec<u32> {
        Encoder::stop_tokens(self)
    }

    fn continuation(&self, prompt: &[u32], new: &[u32]) -> Result<String, OptionError> {
        Encoder::continuation(self, prompt, new)
    }
}
