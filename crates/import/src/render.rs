//! A scenario that was imported as YAML with comments: what became of every setting, and where each key comes from.

use super::{Became, Import, Meant, Setting};
use hcddl_yaml::{self as yaml, block::block};
use std::collections::BTreeMap;

impl Import {
    /// The scenario as YAML. Its head tells of every setting; a key that was kept has its old name behind it.
    #[must_use]
    pub fn yaml(&self, meant: &Meant) -> String {
        let own = |setting: &&Setting| setting.scenario.as_ref().is_none_or(|name| *name == meant.name);
        let settings: Vec<&Setting> = self.settings.iter().filter(own).collect();
        let mut text = format!("# Made by `hcddl import` from a configuration of {}.\n", self.system);
        for note in &meant.notes {
            text.push_str(&format!("# Note: {}\n", plain(note)));
        }
        text.push_str("#\n# How its settings were converted:\n");
        for setting in &settings {
            text.push_str(&format!("#   {}\n", plain(&setting.to_string())));
        }
        text.push('\n');
        text.push_str(&with_origins(&block(&meant.scenario), &settings));
        text
    }
}

/// Puts the old name behind each key that has one.
fn with_origins(text: &str, settings: &[&Setting]) -> String {
    let lines = yaml::parse(text).map(|document| document.lines).unwrap_or_default();
    let mut origins: BTreeMap<usize, Vec<&str>> = BTreeMap::new();
    for setting in settings {
        let Became::Kept(at) = &setting.became else { continue };
        if let Some(line) = lines.get(at) {
            origins.entry(*line).or_default().push(&setting.key);
        }
    }
    let commented = text.lines().enumerate().map(|(i, line)| match origins.get(&(i + 1)) {
        Some(keys) => format!("{line}  # {}\n", plain(&keys.join(", "))),
        None => format!("{line}\n"),
    });
    commented.collect()
}

/// On one line, whatever was written.
fn plain(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

/// `config.yml:2: num_server_rounds: 100: kept as training.rounds`
impl std::fmt::Display for Setting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        const VALUE_MAX: usize = 60;
        // What opens doors elsewhere is not written down a second time.
        let is_secret =
            ["_key", "token", "secret", "password"].iter().any(|end| self.key.to_lowercase().ends_with(end));
        let value = match &self.value {
            serde_json::Value::String(_) if is_secret => "***".to_owned(),
            serde_json::Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let short: String = value.chars().take(VALUE_MAX).collect();
        let more = if short.len() < value.len() { "..." } else { "" };
        let line = self.line.map(|line| format!(":{line}")).unwrap_or_default();
        write!(f, "{}{line}: {} = {short}{more}: ", self.file, self.key)?;
        match &self.became {
            Became::Kept(at) => write!(f, "kept as {at}"),
            Became::Replaced(by) => write!(f, "replaced by {by}"),
            Became::WithoutMeaning(why) => write!(f, "not applicable: {why}"),
            Became::Unknown => write!(f, "UNKNOWN, left out"),
        }
    }
}
