//! Resolves each pretrained model of a study once, so that all runs start from the same files, also after an interruption.

use super::StudyError;
use super::dir::replace;
use hcddl_domain::error::UserError;
use hcddl_plan::scenario::Written;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::path::Path;

const FILE: &str = "models.json";

/// The revision and checksum of each model, by its name.
#[derive(Clone, Debug, Default)]
pub(super) struct Pins(BTreeMap<String, Map<String, Value>>);

impl Pins {
    pub fn read(dir: &Path) -> Result<Self, StudyError> {
        let path = dir.join(FILE);
        if !path.exists() {
            return Ok(Self::default());
        }
        let bytes = std::fs::read(&path).map_err(StudyError::io("read", &path))?;
        serde_json::from_slice(&bytes)
            .map(Self)
            .map_err(|error| StudyError::dir(dir, format!("is damaged: {FILE}: {error}; delete that file")))
    }

    pub fn write(&self, dir: &Path) -> Result<(), StudyError> {
        if self.0.is_empty() {
            Ok(())
        } else {
            replace(&dir.join(FILE), hcddl_files::json(&self.0).as_bytes())
        }
    }

    /// Pins the scenario's model, which is looked up unless it is known.
    pub fn resolve(&mut self, written: &mut Written) -> Result<(), UserError> {
        self.apply(written);
        if let Some(name) = written.unpinned_model() {
            written.pin_model(&mut |_, _, _| ())?;
            self.0.insert(name, written.model_pin());
        }
        Ok(())
    }

    pub fn apply(&self, written: &mut Written) {
        if let Some(pin) = written.unpinned_model().and_then(|name| self.0.get(&name)) {
            written.set_model_pin(pin);
        }
    }
}
