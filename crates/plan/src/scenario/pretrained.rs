//! Writes into a scenario exactly which pretrained model it uses.

use super::Written;
use super::data_files::sites_dir;
use hcddl_domain::Choice;
use hcddl_domain::error::UserError;
use hcddl_learn::model::{self, pretrained};
use serde_json::{Map, Value};
use std::path::Path;

impl Written {
    fn pretrained(&self) -> Option<Choice> {
        let (_, choice) = model::table().resolve(&self.file.model.choice().ok()?).ok()?;
        pretrained::is_named(&choice).then_some(choice)
    }

    fn set_model(&mut self, Choice { name, mut options, .. }: Choice) {
        options.shift_insert(0, "name".to_owned(), name.into());
        self.file.model = Value::Object(options).into();
    }

    /// Makes `from` absolute if it names a folder beside the scenario or in the data directory.
    /// Spells out a peft adapter.
    pub(super) fn locate_model(&mut self, folder: &Path) -> Result<(), UserError> {
        let Some(written) = self.pretrained() else { return Ok(()) };
        let locate = |model: &mut Choice| {
            let from = model.options["from"].as_str().filter(|from| !from.is_empty());
            let found = from
                .map(|from| sites_dir(Path::new(from), folder, self.file.data_dir.as_deref()))
                .filter(|found| found.is_dir());
            found.map(|found| model.options["from"] = found.to_string_lossy().into()).is_some()
        };
        let mut model = written.clone();
        locate(&mut model);
        for key in ["tokenizer", "chat_template"] {
            let beside = model
                .options
                .get(key)
                .and_then(Value::as_str)
                .and_then(|name| folder.join(name).canonicalize().ok());
            model.options.extend(beside.map(|path| (key.to_owned(), path.to_string_lossy().into())));
        }
        pretrained::adopt(&mut model, &mut self.file.training.init_from)
            .map_err(|error| self.source.option_error("model", error))?;
        // An adapter's base may be a folder too.
        if locate(&mut model) || model != written {
            self.set_model(model);
        }
        Ok(())
    }

    /// `FROM` or `FROM@REVISION`, if the model is pretrained and has no checksum yet.
    #[doc(hidden)]
    #[must_use]
    pub fn unpinned_model(&self) -> Option<String> {
        let model = self.pretrained().filter(|_| self.file.learner.is_none())?;
        let text = |key: &str| model.options.get(key).and_then(Value::as_str);
        text("checksum")
            .is_none()
            .then(|| ["from", "revision"].into_iter().filter_map(text).collect::<Vec<_>>().join("@"))
    }

    /// The options that [`Written::pin_model`] records.
    #[doc(hidden)]
    #[must_use]
    pub fn model_pin(&self) -> Map<String, Value> {
        let options = self.pretrained().into_iter().flat_map(|model| model.options);
        options
            .filter(|(key, value)| {
                ["revision", "checksum", "date"].contains(&key.as_str()) && !value.is_null()
            })
            .collect()
    }

    /// Adopts the pin of another scenario with the same model. Its own `date` stays.
    #[doc(hidden)]
    pub fn set_model_pin(&mut self, pin: &Map<String, Value>) {
        if let Some(mut model) = self.pretrained() {
            let date = self.model_pin().into_iter().filter(|(key, _)| key == "date");
            model.options.extend(pin.clone().into_iter().chain(date));
            self.set_model(model);
        }
    }

    /// Downloads the pretrained model, if there is one, and records its revision and checksum. Returns whether the
    /// scenario changed. `progress` gets a file's name, the bytes so far and its size.
    ///
    /// # Errors
    /// The model cannot be downloaded, is damaged or is not supported.
    #[doc(hidden)]
    pub fn pin_model(&mut self, progress: &mut dyn FnMut(&str, u64, Option<u64>)) -> Result<bool, UserError> {
        let Some(model) = self.pretrained().filter(|_| self.file.learner.is_none()) else { return Ok(false) };
        let pinned =
            pretrained::pin(&model, progress).map_err(|error| self.source.option_error("model", error))?;
        Ok(pinned.map(|model| self.set_model(model)).is_some())
    }
}
