//! The tokenizers and chat templates that `hcddl-finetune` adds.

use super::SpecialTokens;
use hcddl_domain::addition::{Addition, Source};
use serde_json::{Map, Value};
use std::ops::Range;

/// An error of the library that does the work.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;
type Parsed<T> = Result<Box<T>, Failure>;

/// Parses a model's files.
pub struct TextTools {
    pub tokenizer: fn(json: &str) -> Parsed<dyn Tokenizer>,
    /// `date` is what `strftime_now` gives.
    pub template: fn(source: String, &SpecialTokens, date: Option<&str>) -> Parsed<dyn ChatTemplate>,
}

inventory::collect!(TextTools);

impl Addition for TextTools {
    const SOURCE: Source = Source::Feature("pretrained");
}

/// A tokenised text.
pub struct Tokens {
    pub ids: Vec<u32>,
    /// The byte of the text at which each token ends.
    pub ends: Vec<usize>,
}

/// A model's tokenizer.json.
pub trait Tokenizer: Send + Sync {
    fn id(&self, token: &str) -> Option<u32>;
    /// How many special tokens it puts around a text.
    fn special_len(&self) -> usize;
    fn encode(&self, text: &str, adds_special: bool) -> Result<Tokens, Failure>;
    /// The ids of the first `length` tokens with the special tokens around them, and whether the text had more.
    fn truncated(&self, text: &str, length: usize) -> Result<(Vec<u32>, bool), Failure>;
    /// With special tokens.
    fn spell(&self, ids: &[u32]) -> Result<String, Failure>;
    /// Leaves out special tokens.
    fn decode(&self, ids: &[u32]) -> Result<String, Failure>;
}

/// What a template renders.
#[derive(Clone)]
pub struct Chat {
    /// Each has a `role` and a `content`.
    pub messages: Vec<Value>,
    /// Further variables of the template.
    pub variables: Map<String, Value>,
    /// A prompt and its completion, which a model without a template reads as one text.
    pub(super) is_completion: bool,
}

impl Chat {
    pub(super) fn new(messages: Vec<Value>) -> Self {
        // transformers always defines these.
        let variables =
            ["tools", "documents"].into_iter().map(|name| (name.to_owned(), Value::Null)).collect();
        Self { messages, variables, is_completion: false }
    }
}

/// Why a template refused a chat.
pub struct TemplateError {
    /// Never quotes the chat.
    pub kind: String,
    pub message: String,
}

/// A model's chat template.
pub trait ChatTemplate: Send + Sync {
    /// With `is_prompt`, the text ends where the assistant's next message would begin.
    fn render(&self, chat: &Chat, is_prompt: bool) -> Result<String, TemplateError>;
    /// The bytes of the assistant's messages, with their end markers, in the rendered chat.
    fn assistant_spans(&self, chat: &Chat, whole: &str) -> Result<Vec<Range<usize>>, TemplateError>;
}
