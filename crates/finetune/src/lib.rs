//! `model: pretrained`: a model from Hugging Face or a folder, with its tokenizer. A program that links this crate, as with
//! `use hcddl_finetune as _`, has it in its registry.

mod adapter;
mod chat;
mod checksum;
mod classifier;
mod compute;
mod cost;
mod dataset;
mod export;
mod files;
mod model;
mod quantised;
mod settings;
mod tokenizer;

pub use files::{Deployed, deployed_files};

use hcddl_documents::TextTools;
use hcddl_domain::{OptionError, options};
use hcddl_learn::model::pretrained::Provider;

inventory::submit!(Provider {
    options: options::<settings::Settings>,
    build: |choice, shape| Ok(Box::new(model::FineTuned::new(choice, shape)?)),
    dataset: dataset::dataset,
    pin: files::pin,
    adopt: adapter::adopt,
});

inventory::submit!(TextTools {
    tokenizer: |json| Ok(Box::new(tokenizer::Tokenizer::new(json)?)),
    template: |source, special_tokens, date| Ok(Box::new(chat::Template::new(
        &source,
        special_tokens,
        date
    )?)),
});

fn refusal(key: &str, message: impl ToString, hint: &str) -> OptionError {
    OptionError { hint: hint.to_owned(), ..OptionError::new(key, message.to_string(), "") }
}
