//! The files of a model that turn text into tokens.

use super::SpecialTokens;
use crate::dataset::files::{read_text, wrong};
use hcddl_domain::OptionError;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::path::Path;

/// What a dataset needs of a model.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TextModel {
    pub tokenizer: String,
    pub chat_template: Option<String>,
    pub special_tokens: SpecialTokens,
    pub vocabulary: usize,
    pub end_token: Option<u32>,
    /// The most tokens in a row.
    pub positions: Option<usize>,
    /// The day that the chat template sees.
    pub date: Option<String>,
}

impl TextModel {
    /// The files of a model's folder that it is read from, unless there is only BERT's vocab.txt.
    pub const FILES: [&str; 3] = ["tokenizer.json", "tokenizer_config.json", "chat_template.jinja"];
    const VOCABULARY: &str = "vocab.txt";

    /// The files that it is read from in this folder.
    #[must_use]
    pub fn files_in(folder: &Path) -> Vec<std::path::PathBuf> {
        let fallback = (!folder.join(Self::FILES[0]).is_file()).then_some(Self::VOCABULARY);
        Self::FILES
            .into_iter()
            .chain(fallback)
            .map(|name| folder.join(name))
            .filter(|path| path.is_file())
            .collect()
    }

    /// Reads it from a model's folder. `end_token` applies if the tokenizer names none.
    ///
    /// # Errors
    /// The tokenizer is missing, or a file cannot be read.
    pub fn read(folder: &Path, vocabulary: usize, end_token: Option<u32>) -> Result<Self, OptionError> {
        let [tokenizer, config, template] = Self::FILES.map(|name| folder.join(name));
        let optional = |path: &Path| path.is_file().then(|| read_text(path)).transpose();
        let settings: Value = serde_json::from_str(optional(&config)?.as_deref().unwrap_or("{}"))
            .map_err(|error| wrong(&config, &format!("is damaged: {error}"), ""))?;
        let tokenizer = match optional(&tokenizer)? {
            None => optional(&folder.join(Self::VOCABULARY))?.and_then(|words| word_piece(&words, &settings)),
            found => found,
        };
        let tokenizer = tokenizer.ok_or_else(|| {
            let message = format!("`{}` has no tokenizer.json", folder.display());
            let hint = "save the model's tokenizer there with `tokenizer.save_pretrained`".to_owned();
            OptionError { hint, ..OptionError::new("", message, "") }
        })?;
        let special = |(name, token): (&String, &Value)| {
            let token = token.as_str().or(token["content"].as_str()).filter(|_| name.ends_with("_token"))?;
            Some((name.clone(), token.to_owned()))
        };
        Ok(Self {
            tokenizer,
            chat_template: optional(&template)?.or_else(|| inline_template(&settings["chat_template"])),
            special_tokens: settings.as_object().into_iter().flatten().filter_map(special).collect(),
            vocabulary,
            end_token,
            positions: None,
            date: None,
        })
    }

    /// Whether its chat template writes the date.
    #[must_use]
    pub fn needs_date(&self) -> bool {
        self.chat_template.as_ref().is_some_and(|source| source.contains("strftime_now"))
    }
}

/// One template, or a list of named ones, of which transformers takes `tool_use` for a chat with tools.
fn inline_template(inline: &Value) -> Option<String> {
    let named = |name: &str| inline.as_array()?.iter().find(|one| one["name"] == name)?["template"].as_str();
    let default = inline.as_str().or(named("default"))?;
    Some(named("tool_use").map_or(default.to_owned(), |with_tools| {
        let [with_tools, default] =
            [with_tools, default].map(|source| source.strip_suffix('\n').unwrap_or(source));
        format!("{{% if tools %}}\n{with_tools}{{% else %}}\n{default}{{% endif %}}")
    }))
}

/// The tokenizer.json that transformers makes of BERT's vocab.txt.
fn word_piece(words: &str, settings: &Value) -> Option<String> {
    let class = settings["tokenizer_class"].as_str().unwrap_or("BertTokenizer").trim_end_matches("Fast");
    ["BertTokenizer", "DistilBertTokenizer"].contains(&class).then_some(())?;
    let vocabulary: Map<String, Value> =
        words.lines().zip(0..).map(|(word, id)| (word.to_owned(), id.into())).collect();
    let special = |token: &str| {
        let id = vocabulary.get(token)?;
        Some(
            json!({"id": id, "content": token, "special": true, "single_word": false, "lstrip": false, "rstrip": false, "normalized": false}),
        )
    };
    let tokenizer = json!({
        "added_tokens": Vec::from_iter(["[PAD]", "[UNK]", "[CLS]", "[SEP]", "[MASK]"].into_iter().filter_map(special)),
        "normalizer": {
            "type": "BertNormalizer", "clean_text": true, "handle_chinese_chars": settings["tokenize_chinese_chars"] != false,
            "strip_accents": settings["strip_accents"], "lowercase": settings["do_lower_case"] != false,
        },
        "pre_tokenizer": {"type": "BertPreTokenizer"},
        "post_processor": {
            "type": "BertProcessing", "sep": ["[SEP]", vocabulary.get("[SEP]")?], "cls": ["[CLS]", vocabulary.get("[CLS]")?],
        },
        "model": {
            "type": "WordPiece", "unk_token": "[UNK]", "continuing_subword_prefix": "##", "max_input_chars_per_word": 100,
            "vocab": vocabulary,
        },
    });
    Some(tokenizer.to_string())
}
