//! Classifies and continues text with a saved pretrained model.

use super::SavedModel;
use crate::data::documents::Fields;
use crate::data::raw::{Inputs, Preprocessing, Visit};
use crate::model::pretrained::{PretrainedModel, Sampling};
use hcddl_domain::OptionError;
use hcddl_domain::rng::derived;
use std::path::Path;

/// How a language model continues its prompts.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct GenerateOptions {
    /// The most new tokens per prompt. Default: 64.
    pub max_tokens: usize,
    /// The sampling temperature. Default: 0, which takes the likeliest token.
    pub temperature: f32,
    /// The seed of the sampling. Default: 0.
    pub seed: u64,
    /// Whether each text is a user's message for the model's chat template.
    pub chat: bool,
}

impl Default for GenerateOptions {
    fn default() -> Self {
        Self { max_tokens: 64, temperature: 0.0, seed: 0, chat: false }
    }
}

impl SavedModel {
    fn text_model(&self) -> Option<(&dyn PretrainedModel, &Fields)> {
        let Preprocessing::Documents(fields) = &self.signature.preprocessing else { return None };
        self.network
            .pretrained()
            .filter(|model| model.is_generative() || fields.length <= model.positions())
            .zip(Some(fields))
    }

    /// Reads raw input and encodes it as the training data were. `visit` gets all parts before the last.
    ///
    /// # Errors
    /// The input cannot be read or does not fit the model.
    pub fn encode(&self, input: &Path, visit: Visit<'_>) -> Result<Inputs, OptionError> {
        match self.text_model() {
            Some((model, fields)) => model.encoder()?.inputs(fields, input, &self.signature.names.classes),
            None => self.signature.encode(input, visit),
        }
    }

    /// Each prompt of a file with its continuation. Stops early unless `go_on`. `warn` hears of what is skipped in the file.
    ///
    /// # Errors
    /// This is no language model, an option is out of bounds, or a prompt does not fit.
    pub fn generate(
        &self,
        input: &Path,
        options: GenerateOptions,
        go_on: &dyn Fn() -> bool,
        warn: &dyn Fn(&str),
    ) -> Result<Vec<(String, String)>, OptionError> {
        let Some((model, fields)) = self.text_model().filter(|(model, _)| model.is_generative()) else {
            let hint = "leave out the options of generation".to_owned();
            return Err(OptionError {
                hint,
                ..OptionError::new("", "this model does not generate text", "")
            });
        };
        let GenerateOptions { max_tokens: tokens, temperature, seed, chat } = options;
        OptionError::check(tokens > 0, "max_tokens", tokens, "1 or more tokens")?;
        OptionError::check(
            temperature >= 0.0 && temperature.is_finite(),
            "temperature",
            temperature,
            "a temperature of 0 or more",
        )?;
        let encoder = model.encoder()?;
        let (mut rows, mut warnings) = (Vec::new(), Vec::new());
        let prompts = encoder.prompts(fields, input, chat, model.positions(), &mut warnings)?;
        warnings.iter().for_each(|warning| warn(warning));
        for prompt in prompts.into_iter().take_while(|_| go_on()) {
            let stop = encoder.stop_tokens();
            let how = Sampling { tokens, temperature, seed: derived(seed, rows.len() as u64), stop };
            let new = model.generate(&self.weights, &prompt.ids, how)?;
            rows.push((prompt.text, encoder.continuation(&prompt.ids, &new)?));
        }
        Ok(rows)
    }
}
