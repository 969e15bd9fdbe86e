//! A model's tokenizer and chat template.

mod rendering;

use super::read::Place;
use super::tokenizer::{ChatTemplate, Failure, TemplateError, TextTools, Tokenizer, Tokens};
use super::{Chat, LENGTH, TextModel, refusal};
use hcddl_domain::OptionError;
use hcddl_domain::addition::Addition;

/// Long texts are tokenised in pieces of about this many bytes, because the tokenizer needs `WORKING_BYTES` for each.
const PIECE_BYTES: usize = 1 << 14;
const WORKING_BYTES: u64 = 200;
/// A cut is tested with this many characters on each side.
const CONTEXT_CHARS: usize = 64;
const CUTS_TRIED: usize = 16;
const EXCERPT_TOKENS: usize = 40;

/// Turns text into token ids and back.
pub struct Encoder {
    tokenizer: Box<dyn Tokenizer>,
    /// A template that cannot be parsed matters only for chats.
    template: Result<Box<dyn ChatTemplate>, String>,
    has_template: bool,
    pub(super) vocabulary: usize,
    /// The most tokens in a row.
    pub(super) positions: usize,
    end_token: Option<u32>,
    pub(super) unknown_token: Option<u32>,
    /// Whether errors leave out what the template says, since it may quote a message.
    is_redacting: bool,
}

fn failed(error: Failure) -> OptionError {
    refusal(
        "",
        format!("the model's tokenizer.json cannot be used: {error}"),
        "replace it with an intact copy",
    )
}

fn ensure_memory(text: &str) -> Result<(), OptionError> {
    hcddl_data::memory::ensure(text.len() as u64 * WORKING_BYTES, "tokenising the text")
}

impl Encoder {
    /// Loads the tokenizer.
    ///
    /// # Errors
    /// It is damaged.
    pub fn new(model: TextModel) -> Result<Self, OptionError> {
        let tools = TextTools::linked("tokenizers")?;
        let tokenizer = (tools.tokenizer)(&model.tokenizer).map_err(failed)?;
        let has_template = model.chat_template.is_some();
        let template = model.chat_template.ok_or_else(|| "the model has no chat template".to_owned());
        let template = template.and_then(|source| {
            (tools.template)(source, &model.special_tokens, model.date.as_deref())
                .map_err(|error| format!("the model's chat template is not supported: {error}"))
        });
        let named = model.special_tokens.get("eos_token").and_then(|token| tokenizer.id(token));
        let end_token = named.or(model.end_token).filter(|id| (*id as usize) < model.vocabulary);
        // `unk_token` would not do: GPT-2 gives that name to its end token.
        let unknown_token = ["[UNK]", "<unk>"].into_iter().find_map(|token| tokenizer.id(token));
        Ok(Self {
            unknown_token,
            tokenizer,
            template,
            has_template,
            positions: model.positions.unwrap_or(LENGTH),
            vocabulary: model.vocabulary,
            end_token,
            is_redacting: false,
        })
    }

    pub(crate) fn of_model(model: Option<TextModel>) -> Result<Self, OptionError> {
        let hint = "use `model: {name: pretrained, from: NAME}`, or the dataset `text` for a character model";
        Self::new(
            model
                .ok_or_else(|| refusal("", "`documents` needs the tokenizer of a pretrained model", hint))?,
        )
    }

    pub(crate) fn redacting(self, is_redacting: bool) -> Self {
        Self { is_redacting, ..self }
    }

    /// The token that ends a document.
    #[must_use]
    pub fn end_token(&self) -> Option<u32> {
        self.end_token
    }

    /// The id of one token.
    #[must_use]
    pub fn id(&self, token: &str) -> Option<u32> {
        self.tokenizer.id(token)
    }

    /// The text that `new` tokens add to a prompt.
    ///
    /// # Errors
    /// The tokenizer is damaged.
    pub fn continuation(&self, prompt: &[u32], new: &[u32]) -> Result<String, OptionError> {
        let decode = |ids: &[u32]| self.tokenizer.decode(ids).map_err(failed);
        // Decoded alone, the first token may lose its leading space.
        let whole = decode(&[prompt, new].concat())?;
        whole.strip_prefix(&decode(prompt)?).map_or_else(|| decode(new), |rest| Ok(rest.to_owned()))
    }

    /// The beginning and the end of some tokens, on one line.
    pub(super) fn excerpt(&self, ids: &[u32]) -> String {
        let spell = |ids| self.tokenizer.spell(ids).unwrap_or_default().replace('\n', "\\n");
        let text = match ids.len().checked_sub(EXCERPT_TOKENS).filter(|end| *end > EXCERPT_TOKENS) {
            Some(end) => format!("{} .. {}", spell(&ids[..EXCERPT_TOKENS]), spell(&ids[end..])),
            None => spell(ids),
        };
        text.replace(char::is_control, " ")
    }

    fn encode(&self, text: &str, adds_special: bool) -> Result<Tokens, OptionError> {
        ensure_memory(text)?;
        self.tokenizer.encode(text, adds_special).map_err(failed)
    }

    fn checked(&self, ids: Vec<u32>) -> Result<Vec<u32>, OptionError> {
        if ids.iter().any(|id| *id as usize >= self.vocabulary) {
            let message =
                format!("the tokenizer gives tokens beyond the model's vocabulary of {}", self.vocabulary);
            return Err(refusal("", message, "use the tokenizer.json that belongs to the model"));
        }
        Ok(ids)
    }

    pub(super) fn ids(&self, text: &str, adds_special: bool) -> Result<Vec<u32>, OptionError> {
        self.checked(self.encode(text, adds_special)?.ids)
    }

    /// The ids of a text of any length, without special tokens.
    pub(super) fn long(&self, text: &str) -> Result<Vec<u32>, OptionError> {
        let (mut ids, mut start) = (Vec::new(), 0);
        let cuts =
            (PIECE_BYTES..text.len()).step_by(PIECE_BYTES).filter_map(|near| self.cut_near(text, near));
        for end in cuts.chain([text.len()]) {
            ids.extend(self.ids(&text[start..end], false)?);
            start = end;
        }
        Ok(ids)
    }

    /// A position at the end of a word where cutting changes no token.
    fn cut_near(&self, text: &str, near: usize) -> Option<usize> {
        let is_space = |at: usize| text.as_bytes()[at].is_ascii_whitespace();
        let ends = (near..text.len().min(near + PIECE_BYTES)).filter(|at| is_space(*at) && !is_space(at - 1));
        ends.take(CUTS_TRIED).find(|&at| {
            let start = text[..at].char_indices().nth_back(CONTEXT_CHARS).map_or(0, |(start, _)| start);
            let end = text[at..].char_indices().nth(CONTEXT_CHARS).map_or(text.len(), |(len, _)| at + len);
            let [left, right, whole] =
                [start..at, at..end, start..end].map(|part| self.ids(&text[part], false).unwrap_or_default());
            [left, right].concat() == whole
        })
    }

    /// At most `length` ids, special tokens included, and whether the text was truncated.
    pub(super) fn truncated(&self, text: &str, length: usize) -> Result<(Vec<u32>, bool), OptionError> {
        let special = self.tokenizer.special_len();
        OptionError::check(
            length > special,
            "length",
            length,
            &format!("more than the {special} special tokens"),
        )?;
        ensure_memory(text)?;
        let (ids, is_truncated) = self.tokenizer.truncated(text, length - special).map_err(failed)?;
        Ok((self.checked(ids)?, is_truncated))
    }

    fn with_template<T>(
        &self,
        place: &Place,
        call: impl FnOnce(&dyn ChatTemplate) -> Result<T, TemplateError>,
    ) -> Result<T, OptionError> {
        let hint = "use an instruction-tuned model, name a chat_template.jinja in `model.chat_template`, or use plain text";
        let template =
            self.template.as_deref().map_err(|why| place.error(&format!("is a chat, but {why}"), hint))?;
        call(template).map_err(|error| {
            let why = if self.is_redacting { error.kind } else { error.message };
            place.error(
                &format!("does not fit the model's chat template: {why}"),
                "check the roles and their order",
            )
        })
    }

    /// A prompt, and any completion with the end token, as one text. Each id comes with whether it is of the completion.
    fn completion(&self, chat: &Chat) -> Result<Vec<(u32, bool)>, OptionError> {
        let texts = || {
            chat.messages.iter().map(|message| {
                (message["content"].as_str().unwrap_or_default(), message["role"] == "assistant")
            })
        };
        let (text, prompt): (String, usize) = (
            texts().map(|(text, _)| text).collect(),
            texts().filter(|(_, is_answer)| !is_answer).map(|(text, _)| text.len()).sum(),
        );
        let Tokens { ids, ends } = self.encode(&text, true)?;
        let end = self.end_token.filter(|_| text.len() > prompt).map(|id| (id, true));
        Ok(self.checked(ids)?.into_iter().zip(ends.iter().map(|end| *end > prompt)).chain(end).collect())
    }

    /// The ids of a chat. The template writes the special tokens itself.
    pub(super) fn chat(&self, chat: &Chat, is_prompt: bool, place: &Place) -> Result<Vec<u32>, OptionError> {
        if chat.is_completion && !self.has_template {
            return Ok(self.completion(chat)?.into_iter().map(|(id, _)| id).collect());
        }
        self.ids(&self.with_template(place, |template| template.render(chat, is_prompt))?, false)
    }

    /// The ids of a chat, each with whether the assistant wrote it.
    pub(super) fn attributed(&self, chat: &Chat, place: &Place) -> Result<Vec<(u32, bool)>, OptionError> {
        if chat.is_completion && !self.has_template {
            return self.completion(chat);
        }
        let text = self.with_template(place, |template| template.render(chat, false))?;
        let spans = self.with_template(place, |template| template.assistant_spans(chat, &text))?;
        let Tokens { ids, ends } = self.encode(&text, false)?;
        let is_inside = |end: &usize| spans.iter().any(|span| span.start < *end && *end <= span.end);
        Ok(self.checked(ids)?.into_iter().zip(ends.iter().map(is_inside)).collect())
    }
}
