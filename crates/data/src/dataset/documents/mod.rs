//! Text for a pretrained model: plain text, records of text or chat messages, and labelled text.
//!
//! A stored token is its id plus 1, because batches pad with 0. For next-token prediction, a token's tag is 1 if the loss
//! counts it and 0 otherwise: the targets are the tokens themselves, and their ids need not fit a tag's 16 bits.

mod corpus;
mod encoder;
mod inputs;
mod read;
mod rows;
mod tokenizer;

pub use corpus::Corpus;
pub use encoder::{Encoder, TextModel};
pub use inputs::{Fields, Prompt};
pub(crate) use rows::empty_set;
pub use tokenizer::{ChatTemplate, Failure, TemplateError, TextTools, Tokenizer, Tokens};

use super::BuildData;
use super::files::given;
use crate::protection::Protection;
use hcddl_domain::{Choice, OptionError, Row, options};
use serde::Deserialize;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// Its name in a scenario.
pub const NAME: &str = "documents";
/// The internal option that holds the [`TextModel`]. It holds contents and no paths, so that a site can be asked about its
/// text before the model is pushed to it.
pub const TEXT_MODEL: &str = "text model";
/// The default of `length`.
pub const LENGTH: usize = 128;
const TEST_FRACTION: f64 = 0.1;

#[derive(Clone, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Options {
    /// A text file, JSON Lines (`.jsonl`) with `text` or `messages`, a CSV file with a header, or a folder of such files.
    /// At a site, the default is every such file without `test` in its name.
    train: Option<PathBuf>,
    /// The test file or folder. Without it, `test_fraction` is held out.
    test: Option<PathBuf>,
    /// The fraction of records, or of rows of plain text, that is held out if there is no test file. Default: 0.1.
    test_fraction: Option<f64>,
    /// Tokens per row. Labelled text is truncated to it. Default: 128, or the model's limit if that is lower.
    length: Option<usize>,
    /// The field or column with the text.
    text: String,
    /// The field or column with the class. Without it, a language model predicts the next token. Default for BERT: `label`.
    label: Option<String>,
    /// The class names, in the order of the model's outputs. Default: all labels, sorted.
    classes: Option<Vec<String>>,
    /// Whether the loss of a chat counts only the assistant's tokens.
    assistant_only: bool,
    /// The field or column that names the person or thing that a record is about. Whole groups are held out for testing and
    /// validation, and DP-SGD protects each group as one unit.
    group: Option<String>,
    #[serde(skip)]
    isolates_records: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            train: None,
            test: None,
            test_fraction: None,
            length: None,
            text: "text".to_owned(),
            label: None,
            classes: None,
            assistant_only: false,
            group: None,
            isolates_records: false,
        }
    }
}

impl Options {
    pub(crate) fn from_choice(choice: &Choice) -> Result<Self, OptionError> {
        let own = choice.options.iter().filter(|(key, _)| *key != TEXT_MODEL);
        let options = own.map(|(key, value)| (key.clone(), value.clone())).collect();
        let mut own = Choice { options, ..Choice::named(NAME) };
        let isolates_records = Protection::take(&mut own).is_some_and(Protection::isolates_units);
        let options = Self { isolates_records, ..own.options()? };
        OptionError::check(options.length() >= 2, "length", options.length(), "2 or more tokens")?;
        if let Some(fraction) = options.test_fraction {
            OptionError::check((0.0..1.0).contains(&fraction), "test_fraction", fraction, "0 to below 1")?;
            if options.test.is_some() {
                return Err(refusal(
                    "test_fraction",
                    "both `test` and `test_fraction` are set",
                    "remove one",
                ));
            }
        }
        if let Some(classes) = &options.classes {
            let are_distinct = classes.iter().collect::<BTreeSet<_>>().len() == classes.len();
            OptionError::check(are_distinct, "classes", classes.join(", "), "different names")?;
        }
        Ok(options)
    }

    fn length(&self) -> usize {
        self.length.unwrap_or(LENGTH)
    }

    fn fields(&self) -> Fields {
        Fields {
            text: self.text.clone(),
            label: self.label.clone(),
            group: self.group.clone(),
            length: self.length(),
        }
    }

    /// The written classes, or else those that were found. Whole numbers are sorted by value.
    pub(crate) fn classes(&self, found: impl IntoIterator<Item = String>) -> Vec<String> {
        self.classes.clone().unwrap_or_else(|| {
            let mut classes: Vec<String> = found.into_iter().collect();
            classes.sort_by_cached_key(|name| (name.parse::<i64>().ok(), name.clone()));
            classes
        })
    }
}

fn refusal(key: &str, message: impl Into<String>, hint: impl Into<String>) -> OptionError {
    OptionError { hint: hint.into(), ..OptionError::new(key, message, "") }
}

pub(super) fn row() -> Row<BuildData> {
    Row {
        name: NAME,
        summary: "your own text for a `pretrained` model: plain text, JSON Lines of text or chats, or labelled text",
        example: "{name: documents, train: notes.txt, text: text, assistant_only: false}",
        positional: &["train"],
        options: options::<Options>,
        build: |choice, _, context| {
            let options = Options::from_choice(choice)?;
            let missing = || refusal("train", "no training text is named", "set `train` to a file or folder");
            let train = given("train", options.train.as_deref().ok_or_else(missing)?, context)?;
            let test = options.test.as_deref().map(|test| given("test", test, context)).transpose()?;
            let encoder = Encoder::from_choice(choice)?;
            let corpus = Corpus::open(&train, test.as_deref(), &options)?;
            corpus.load(&encoder, &options.classes(corpus.label_counts().into_keys()), context.seed)
        },
    }
}
