//! Text for a pretrained model: plain text, records of text or chat messages, and labelled text. A program that links this
//! crate, as with `use hcddl_documents as _`, has the dataset `documents` in its registry.
//!
//! A stored token is its id plus 1, because batches pad with 0. For next-token prediction, a token's tag is 1 if the loss
//! counts it and 0 otherwise: the targets are the tokens themselves, and their ids need not fit a tag's 16 bits.

mod account;
mod at_sites;
mod corpus;
mod encoder;
mod files;
mod inputs;
mod outline;
mod pattern;
mod read;
mod record;
mod rows;
mod task;
mod tokenizer;

use corpus::Corpus;
pub use encoder::Encoder;
pub use hcddl_data::dataset::documents::{SpecialTokens, TextModel};
pub use outline::{
    Outline, field_names, has_no_records, outline, owners, shared_system, size, unsupported_task,
};
pub use tokenizer::{Chat, ChatTemplate, Failure, TemplateError, TextTools, Tokenizer, Tokens};

use hcddl_data::dataset::declaration::{Declaration, lacks};
use hcddl_data::dataset::documents::{DocumentReader, Fields, Prompt, empty_set};
use hcddl_data::dataset::files::given;
use hcddl_data::dataset::{Abilities, DataContext, DataSet, Request};
use hcddl_data::disclosure::{Gate, Topic};
use hcddl_domain::behaviour::Behaviour;
use hcddl_domain::{OptionError, Row, options};
use inputs::ReadText;
use read::Content;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// The default of `length` for plain text.
pub const LENGTH: usize = 128;
/// The same for records of text. A record may be a whole book, and memory grows with a row.
pub const RECORD_LENGTH: usize = 512;
const TEST_FRACTION: f64 = 0.1;

#[derive(Clone, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Options {
    /// A text file; records of text or chats in JSON, JSON Lines, CSV, Parquet or xlsx; or a folder of such files, whose test
    /// files are held out. At a site, the default is its folder.
    train: Option<PathBuf>,
    /// The test file or folder. Without it, `test_fraction` is held out.
    test: Option<PathBuf>,
    /// The fraction of records, or of rows of plain text, that is held out if there is no test file. Default: 0.1.
    test_fraction: Option<f64>,
    /// The most tokens in a row. Chats and labelled text are truncated to it, and other text fills several rows. Default: the
    /// model's limit for chats, 512 for records of text and 128 for plain text.
    length: Option<usize>,
    /// The field or column with the text.
    text: String,
    /// The field with the user's message, or a pattern over fields such as `"{question}\n{choices}"`. `{a.b}` and `{a.0}` reach
    /// into a field, and a list gives a line for each item. Default: recognised, for Alpaca and similar layouts.
    prompt: Option<String>,
    /// Likewise, the assistant's answer.
    answer: Option<String>,
    /// The system prompt of each chat that has none, in training and in `predict`.
    system: Option<String>,
    /// Fields to leave out.
    skip: Vec<String>,
    /// The field or column with the class. Without it, a language model predicts the next token. Default for encoders: `label`.
    label: Option<String>,
    /// The class names, in the order of the model's outputs. Default: all labels, sorted.
    classes: Option<Vec<String>>,
    /// Whether the loss of a chat counts only the assistant's tokens.
    assistant_only: bool,
    /// The field or column that names the person or thing that a record is about. Whole groups are held out for testing and
    /// validation, and DP-SGD protects each group as one unit.
    group: Option<String>,
    /// The field or column that names each record's site, for `partition: natural`.
    owner: Option<String>,
    /// The field or column with each record's date, or a number that grows with time. The latest records are held out.
    time: Option<String>,
    #[serde(skip)]
    isolates_records: bool,
    /// Whether a site's own rules apply.
    #[serde(skip)]
    is_confined: bool,
    #[serde(skip)]
    behaviour: Behaviour,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            train: None,
            test: None,
            test_fraction: None,
            length: None,
            text: "text".to_owned(),
            prompt: None,
            answer: None,
            system: None,
            skip: Vec::new(),
            label: None,
            classes: None,
            assistant_only: false,
            group: None,
            owner: None,
            time: None,
            isolates_records: false,
            is_confined: false,
            behaviour: Behaviour::default(),
        }
    }
}

impl Options {
    pub(crate) fn of_request(request: &Request) -> Result<Self, OptionError> {
        let (isolates_records, behaviour) = (request.isolates_units(), request.needs.behaviour);
        let options = Self { isolates_records, behaviour, ..request.choice.options()? };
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
        for (key, text) in [("prompt", &options.prompt), ("answer", &options.answer)] {
            let text = text.as_deref().unwrap_or_default();
            OptionError::check(
                pattern::fields(text).next().is_some(),
                key,
                text.escape_debug(),
                "a field, or a text with fields in braces; a brace itself is doubled",
            )?;
        }
        if options.answer.is_some() != (options.prompt.is_some() && options.label.is_none())
            || options.prompt.is_some() && options.text != "text"
        {
            return Err(refusal(
                "prompt",
                "`prompt` goes with either `answer` or `label`, and replaces `text`",
                "set one of these pairs",
            ));
        }
        Ok(options)
    }

    fn length(&self) -> usize {
        self.length.unwrap_or(LENGTH)
    }

    fn length_of(&self, content: &Content, encoder: &Encoder) -> usize {
        let default = match content {
            Content::Plain(_) => LENGTH,
            Content::Text(_) => RECORD_LENGTH,
            Content::Chat(_) => usize::MAX,
        };
        self.length.unwrap_or(default.min(encoder.positions))
    }

    fn fields(&self) -> Fields {
        Fields {
            text: self.text.clone(),
            prompt: self.prompt.clone(),
            answer: self.answer.clone(),
            system: self.system.clone(),
            skip: self.skip.clone(),
            is_chat: false,
            label: self.label.clone(),
            group: self.group.clone(),
            owner: self.owner.clone(),
            time: self.time.clone(),
            length: self.length(),
            assistant_only: self.assistant_only,
            behaviour: self.behaviour,
            is_input: false,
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

inventory::submit!(DocumentReader { dataset: DECLARATION, fields: Fields::of });

const DECLARATION: Declaration = Declaration {
    row: Row {
        name: "documents",
        summary: "your own text for a `pretrained` model: plain text, labelled text, or chats as messages, Alpaca, ShareGPT or prompt and completion",
        example: "{name: documents, train: notes.txt, text: text, assistant_only: false}",
        positional: &["train"],
        options: options::<Options>,
        build: |choice, _, context| read(&Request::new(choice), context),
    },
    abilities: |data| Abilities {
        splits_records: true,
        is_tokenised: true,
        takes_names_from_files: true,
        missing_schema: (lacks(data, "classes") && !lacks(data, "label")).then_some("classes"),
        ..Abilities::default()
    },
    read,
    at_sites: |request| Ok(Box::new(at_sites::TextSites::new(request)?)),
};

fn read(request: &Request, context: &DataContext) -> Result<DataSet, OptionError> {
    let options = Options::of_request(request)?;
    let missing = || refusal("train", "no training text is named", "set `train` to a file or folder");
    let train = given("train", options.train.as_deref().ok_or_else(missing)?, context)?;
    let test = options.test.as_deref().map(|test| given("test", test, context)).transpose()?;
    let encoder = Encoder::of_model(request.text_model.clone())?;
    let corpus = Corpus::open(&train, test.as_deref(), &options)?;
    let found = Gate::default().release::<_, Vec<_>>(Topic::Categories, "", corpus.classes());
    corpus.load(&encoder, &options.classes(found.into_inner()), context.seed)
}
