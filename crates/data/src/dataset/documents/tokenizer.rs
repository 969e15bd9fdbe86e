//! The tokenizers and chat templates that `hcddl-finetune` adds.

use hcddl_domain::addition::Addition;
use serde_json::Value;
use std::collections::BTreeMap;
use std::ops::Range;

/// An error of the library that does the work.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;
type Parsed<T> = Result<Box<T>, Failure>;

/// Parses a model's files.
pub struct TextTools {
    pub tokenizer: fn(json: &str) -> Parsed<dyn Tokenizer>,
    pub template: fn(source: String, special_tokens: &BTreeMap<String, String>) -> Parsed<dyn ChatTemplate>,
}

inventory::collect!(TextTools);

impl Addition for TextTools {
    const FEATURE: &'static str = "pretrained";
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
    /// Leaves out special tokens.
    fn decode(&self, ids: &[u32]) -> Result<String, Failure>;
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
    fn render(&self, messages: &[Value], is_prompt: bool) -> Result<String, TemplateError>;
    /// The bytes of the assistant's messages, with their end markers, in the rendered chat.
    fn assistant_spans(&self, messages: &[Value], whole: &str) -> Result<Vec<Range<usize>>, TemplateError>;
}
