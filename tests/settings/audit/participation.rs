//! The account of a run against its table of commits and its released totals.

use super::Case;
use anyhow::{Result, ensure};
use hcddl::app::SimulatedRun;

pub(super) fn check(_: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    let (account, table) = (run.participation(), std::fs::read_to_string(run.dir.join("commits.csv"))?);
    if account.tiers.is_empty() {
        return Ok(false);
    }
    let mut counts = std::collections::BTreeMap::<String, u64>::new();
    for [names] in hcddl::files::columns::read(&table, ["contributors"]) {
        names.split_terminator(';').for_each(|name| *counts.entry(name.to_owned()).or_default() += 1);
    }
    for (name, work) in &account.workers {
        let range = work.contributions..=work.contributions + work.rejected;
        ensure!(range.contains(counts.get(name).unwrap_or(&0)), "{name}: {work:?}");
    }
    let ended: u64 = account
        .tiers
        .iter()
        .map(|tier| tier.work.contributions + tier.work.rejected + tier.work.dropped)
        .sum();
    let expected = counts.values().chain(run.summary.dropped_updates.values()).sum::<u64>();
    ensure!(ended == expected, "{ended} updates in the account, and {expected} committed or dropped");
    Ok(true)
}
