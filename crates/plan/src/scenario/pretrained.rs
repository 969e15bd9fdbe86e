//! Writes into a scenario exactly which pretrained model it uses.

use super::Written;
use super::data_files::sites_dir;
use hcddl_domain::Choice;
use hcddl_domain::error::UserError;
use hcddl_learn::model::{self, pretrained};
use serde_json::Value;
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
        pretrained::adopt(&mut model, &mut self.file.training.init_from)
            .map_err(|error| self.source.option_error("model", error))?;
        // An adapter's base may be a folder too.
        if locate(&mut model) || model != written {
            self.set_model(model);
        }
        Ok(())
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
