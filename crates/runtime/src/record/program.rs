//! The fingerprint of a user's Rust components. Their code cannot be told apart from the rest, so it is that of the whole program.

use hcddl_plan::Registry;
use hcddl_plan::scenario::Written;
use std::collections::BTreeSet;
use std::sync::OnceLock;

fn components(registry: &Registry) -> BTreeSet<(&'static str, &'static str)> {
    registry.outlines().iter().flat_map(|table| table.rows()).map(|row| (row.name, row.summary)).collect()
}

/// `None` unless the scenario names a component that is not built in.
pub(super) fn fingerprint(written: &Written, registry: &Registry) -> Option<String> {
    static BUILT_IN: OnceLock<BTreeSet<(&str, &str)>> = OnceLock::new();
    static DIGEST: OnceLock<Option<String>> = OnceLock::new();
    let added = &components(registry) - BUILT_IN.get_or_init(|| components(&Registry::default()));
    added.first()?;
    let scenario = serde_json::to_string(&written.file).ok()?;
    scenario.split(['"', '(', ')', ',', ' ']).find(|word| added.iter().any(|(name, _)| name == word))?;
    let digest = || {
        Some(hcddl_domain::digest::of_bytes(&std::fs::read(std::env::current_exe().ok()?).ok()?).to_string())
    };
    DIGEST.get_or_init(digest).clone()
}
