//! The options of `model: pretrained`.

use super::refusal;
use hcddl_domain::{Choice, OptionError};
use hcddl_learn::model::pretrained::checksum_parts;
use hcddl_pretrained::{Lora, Tuning};
use serde::Deserialize;

const RANK_MAX: usize = 1024;

#[derive(Clone, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Settings {
    /// A Hugging Face name, a folder with config.json and safetensors weights, or the folder of a peft adapter.
    pub from: String,
    /// A branch, tag or commit of the Hugging Face model. A run records the commit. Default: `main`.
    pub revision: Option<String>,
    /// What is trained. Default: `lora` for next-token prediction or if `lora` is set, otherwise `head`.
    pub train: Option<Trained>,
    /// Options of the LoRA adapters.
    lora: Option<LoraSettings>,
    /// Whether to recompute activations in the backward pass, which saves memory and costs time.
    #[serde(default)]
    pub recompute: bool,
    /// Stores the frozen weights in 8 or 4 bits and multiplies in integers, which saves memory. Default: as stored.
    pub quantise: Option<u8>,
    /// What a head on text reads. Default: `model` if `from` is a trained classifier, otherwise `mean`.
    pub pooling: Option<Pooled>,
    /// A folder whose tokenizer and chat template replace the model's. Default: that of an adapter, if it has a tokenizer.
    pub tokenizer: Option<std::path::PathBuf>,
    /// A chat template in Jinja, or a file with one, to replace the tokenizer's. A run records its text.
    pub chat_template: Option<String>,
    /// The day that a chat template writes, as YYYY-MM-DD. A run records it. Default: today, in UTC.
    pub date: Option<String>,
    /// The digest of the configuration, weights, tokenizer and chat template. A run records it, and refuses other files.
    pub checksum: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Trained {
    /// A linear classifier on the frozen encoder's features, which are cached.
    Head,
    /// Low-rank adapters, and the classifier if there is one.
    Lora,
    /// All weights.
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Pooled {
    /// The mean over the tokens.
    Mean,
    /// What the architecture's own classifier reads: an encoder's first token, or a decoder's last.
    Model,
}

#[derive(Clone, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct LoraSettings {
    /// The rank of the adapters; also `r`.
    #[serde(alias = "r")]
    rank: usize,
    /// The adapters are scaled by `alpha / rank`; also `lora_alpha`. Default: the rank.
    #[serde(alias = "lora_alpha")]
    alpha: Option<f32>,
    /// The layers to adapt, as in peft's `target_modules`; `[all-linear]` for all. Default: peft's for the architecture.
    #[serde(alias = "target_modules")]
    targets: Vec<String>,
    /// Whether to train only B, so that averaging adapters is exact (FFA-LoRA).
    freeze_a: bool,
}

impl Default for LoraSettings {
    fn default() -> Self {
        Self { rank: 8, alpha: None, targets: Vec::new(), freeze_a: false }
    }
}

impl Settings {
    pub fn from_choice(choice: &Choice) -> Result<Self, OptionError> {
        let settings: Self = choice.options()?;
        if let Some(LoraSettings { rank, alpha, .. }) = settings.lora {
            OptionError::check(
                (1..=RANK_MAX).contains(&rank),
                "lora.rank",
                rank,
                &format!("1 to {RANK_MAX}"),
            )?;
            let alpha = alpha.unwrap_or(1.0);
            OptionError::check(alpha > 0.0 && alpha.is_finite(), "lora.alpha", alpha, "above 0")?;
            if matches!(settings.train, Some(Trained::Head | Trained::All)) {
                return Err(refusal(
                    "lora",
                    "adapters are trained only with `train: lora`",
                    "remove `lora` or `train`",
                ));
            }
        }
        if let Some(bits) = settings.quantise {
            OptionError::check(matches!(bits, 8 | 4), "quantise", bits, "8 or 4 bits")?;
            if settings.train == Some(Trained::All) {
                return Err(refusal(
                    "quantise",
                    "quantised weights cannot be trained",
                    "use `train: lora`, or remove `quantise`",
                ));
            }
        }
        if let Some(date) = &settings.date {
            OptionError::check(
                date.parse::<chrono::NaiveDate>().is_ok(),
                "date",
                date,
                "a day such as 2025-01-31",
            )?;
        }
        Ok(settings)
    }

    /// Whether a run of 0.2.0 recorded these. It had a new classifier on any base, and no date in chats.
    pub fn are_former(&self) -> bool {
        self.checksum.as_deref().is_some_and(|text| checksum_parts(text).1.is_none())
    }

    pub fn tuning(&self, is_generative: bool) -> Result<Tuning, OptionError> {
        let usual = if is_generative || self.lora.is_some() { Trained::Lora } else { Trained::Head };
        match self.train.unwrap_or(usual) {
            Trained::Head if is_generative => Err(refusal(
                "train",
                "a head needs labelled text",
                "set `dataset.label`, or use `lora` or `all`",
            )),
            Trained::Head if self.recompute => {
                Err(refusal("recompute", "training a head keeps no activations", "remove it"))
            }
            Trained::Head => Ok(Tuning::Head),
            Trained::All => Ok(Tuning::All),
            Trained::Lora => {
                let LoraSettings { rank, alpha, targets, freeze_a } = self.lora.clone().unwrap_or_default();
                Ok(Tuning::Lora(Lora { rank, alpha: alpha.unwrap_or(rank as f32), targets, freeze_a }))
            }
        }
    }
}
