//! A trained model in the formats of transformers, timm and peft.

mod mean;
mod merged;
pub(crate) mod peft;

pub use {merged::Merged, peft::Peft};
