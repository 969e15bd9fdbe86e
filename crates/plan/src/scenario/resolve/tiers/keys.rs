//! Which section of `tiers` supplies each setting of a server.

use super::Resolver;
use crate::plan::NodePlan;
use std::collections::BTreeMap;

/// The settings that a more specific section overrides one by one.
const SETTINGS: [&str; 18] = [
    "policy",
    "select",
    "fold",
    "optimizer",
    "schedule",
    "update",
    "max_norm",
    "whole_below",
    "secure",
    "traffic",
    "uplink.push",
    "uplink.send",
    "uplink.wait",
    "uplink.window",
    "uplink.adopt",
    "uplink.staleness",
    "compression.up",
    "compression.down",
];

/// The key paths of one server's settings.
pub(in crate::scenario::resolve) struct Keys {
    most_specific: String,
    /// Where each setting has a value, the most specific section first.
    written: BTreeMap<&'static str, Vec<String>>,
}

impl Keys {
    pub fn new(cx: &Resolver<'_>, sections: &[String]) -> Self {
        let mut written: BTreeMap<&'static str, Vec<String>> = BTreeMap::new();
        for section in sections {
            // Values decide and not places, because `null` unsets a key.
            let values = serde_json::to_value(cx.file.tiers.get(section)).unwrap_or_default();
            let both = [&values, &cx.source.added_keys["tiers"][section]];
            for setting in SETTINGS {
                if both
                    .iter()
                    .any(|values| !setting.split('.').fold(*values, |value, key| &value[key]).is_null())
                {
                    written.entry(setting).or_default().push(format!("tiers.{section}.{setting}"));
                }
            }
        }
        Self { most_specific: sections[0].clone(), written }
    }

    pub fn of_node(cx: &Resolver<'_>, node: &NodePlan) -> Self {
        Self::new(cx, &super::keys(cx, node.name.as_str(), usize::from(node.depth)))
    }

    /// The path that supplies a setting, unless it is left to the default.
    pub fn written(&self, setting: &str) -> Option<&str> {
        self.written.get(setting).map(|paths| paths[0].as_str())
    }

    /// The path that supplies a setting, or at which it could be written.
    pub fn path(&self, setting: &str) -> String {
        self.written(setting).map_or_else(|| format!("tiers.{}.{setting}", self.most_specific), str::to_owned)
    }

    /// For each written setting, the path that supplies it and the paths that this one overrides.
    pub fn overrides(&self) -> impl Iterator<Item = (&String, &[String])> {
        self.written.values().filter_map(|paths| paths.split_first())
    }
}
