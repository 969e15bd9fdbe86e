//! What became of the user's files: everything that was found is used, or left out for a stated reason.
//!
//! A reader counts what it finds where it reads, and what it uses where it makes samples. So a stage between them that discards
//! without an entry shows as a difference, of which `Account::close` warns.

use crate::dataset::DataSet;
use crate::dataset::readers::{listed, quoted};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// A folder may hold a million files that are not read.
const NAMES_MAX: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Unit {
    Files,
    Rows,
    Records,
    Chats,
    Series,
    Fields,
    Tokens,
    Arrays,
    Samples,
}

impl Unit {
    fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

/// Why something is left out.
#[derive(Clone, Copy, Debug)]
pub struct Reason {
    text: &'static str,
    remedy: Option<&'static str>,
}

impl Reason {
    /// The user has asked for it, nothing of use is lost, or the reader has a warning of its own.
    pub const fn known(text: &'static str) -> Self {
        Self { text, remedy: None }
    }

    /// One to warn of.
    pub const fn unasked(text: &'static str, remedy: &'static str) -> Self {
        Self { text, remedy: Some(remedy) }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Loss {
    reason: String,
    count: u64,
    /// The place of the first.
    first: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    names: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    remedy: Option<String>,
}

impl Loss {
    fn describe(&self) -> String {
        let first = (!self.first.is_empty()).then(|| format!("first in {}", self.first));
        let details =
            Vec::from_iter((!self.names.is_empty()).then(|| listed(&self.names, 8)).into_iter().chain(first));
        if details.is_empty() {
            self.reason.clone()
        } else {
            format!("{} ({})", self.reason, details.join("; "))
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Balance {
    found: u64,
    used: u64,
    left_out: Vec<Loss>,
    /// The names of those that are tested on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    tested: Vec<String>,
}

impl Balance {
    fn add(&mut self, loss: Loss) {
        let Some(known) = self.left_out.iter_mut().find(|known| known.reason == loss.reason) else {
            return self.left_out.extend((loss.count > 0).then_some(loss));
        };
        known.count = known.count.saturating_add(loss.count);
        for name in loss.names {
            if known.names.len() < NAMES_MAX && !known.names.contains(&name) {
                known.names.push(name);
            }
        }
    }
}

/// Runs store it, so its fields keep their names.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Account {
    balances: BTreeMap<Unit, Balance>,
    /// A sample of text as the model sees it. It never leaves the process.
    #[serde(skip)]
    pub example: Option<String>,
}

impl Account {
    pub fn count(&mut self, unit: Unit, found: u64, used: u64) {
        let balance = self.balances.entry(unit).or_default();
        balance.found = balance.found.saturating_add(found);
        balance.used = balance.used.saturating_add(used);
    }

    fn enter(&mut self, unit: Unit, Reason { text, remedy }: Reason, loss: Loss) {
        self.balances.entry(unit).or_default().add(Loss {
            reason: text.to_owned(),
            remedy: remedy.map(str::to_owned),
            ..loss
        });
    }

    pub fn leave_out(&mut self, unit: Unit, count: u64, reason: Reason, first: impl FnOnce() -> String) {
        if count > 0 {
            self.enter(unit, reason, Loss { count, first: first(), ..Loss::default() });
        }
    }

    pub fn leave_out_named(&mut self, unit: Unit, name: &str, reason: Reason, first: String) {
        self.enter(unit, reason, Loss { count: 1, first, names: vec![name.to_owned()], ..Loss::default() });
    }

    pub fn leave_out_file(&mut self, root: &Path, file: &Path, reason: Reason) {
        let name = file.strip_prefix(root).ok().or(file.file_name().map(Path::new)).unwrap_or(file);
        self.leave_out_named(Unit::Files, &name.to_string_lossy(), reason, String::new());
    }

    pub fn test_on(&mut self, unit: Unit, names: impl IntoIterator<Item = String>) {
        let tested = &mut self.balances.entry(unit).or_default().tested;
        tested.extend(names.into_iter().take(NAMES_MAX.saturating_sub(tested.len())));
    }

    /// Adds that of another part, or of a `site`.
    pub fn add(&mut self, other: &Self, site: Option<&str>) {
        for (unit, balance) in &other.balances {
            self.count(*unit, balance.found, balance.used);
            self.test_on(
                *unit,
                balance.tested.iter().map(|name| site.map_or(name.clone(), |site| format!("{site}/{name}"))),
            );
            for mut loss in balance.left_out.iter().cloned() {
                if let Some(site) = site {
                    loss.first =
                        format!("site {}, {}", quoted(site), loss.first).trim_end_matches(", ").to_owned();
                }
                self.balances.entry(*unit).or_default().add(loss);
            }
        }
    }

    /// Keeps only counts and reasons, since a file or a field may be named after a person.
    pub(crate) fn redact(&mut self) {
        self.balances.values_mut().for_each(|balance| balance.tested.clear());
        for loss in self.balances.values_mut().flat_map(|balance| &mut balance.left_out) {
            (loss.first, loss.names) = Default::default();
        }
    }

    /// As if the few records that were left out for one reason had never been found.
    pub(crate) fn without_rare(mut self, is_rare: impl Fn(u64) -> bool) -> Self {
        for (_, balance) in
            self.balances.iter_mut().filter(|(unit, _)| !matches!(unit, Unit::Fields | Unit::Series))
        {
            let hidden: u64 =
                balance.left_out.extract_if(.., |loss| is_rare(loss.count)).map(|loss| loss.count).sum();
            balance.found = balance.found.saturating_sub(hidden);
        }
        self
    }

    /// Enters what no stage has explained, and returns the warnings.
    pub(crate) fn close(&mut self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (unit, balance) in &mut self.balances {
            let explained = balance.used + balance.left_out.iter().map(|loss| loss.count).sum::<u64>();
            balance.add(Loss {
                reason: "for no recorded reason".to_owned(),
                count: balance.found.saturating_sub(explained),
                remedy: Some("please report this as a bug".to_owned()),
                ..Loss::default()
            });
            warnings.extend(balance.left_out.iter().filter_map(|loss| {
                let remedy = loss.remedy.as_ref()?;
                Some(format!(
                    "{} of {} {} are left out: {}; {remedy}",
                    loss.count,
                    balance.found,
                    unit.name(),
                    loss.describe()
                ))
            }));
        }
        warnings
    }

    pub(crate) fn has_chats(&self) -> bool {
        self.balances.contains_key(&Unit::Chats)
    }

    /// Subjects and sentences for `check`.
    pub(crate) fn lines(&self) -> Vec<(String, String)> {
        let used =
            self.balances.iter().map(|(unit, own)| format!("{} of {} {}", own.used, own.found, unit.name()));
        let mut lines = vec![("used".to_owned(), Vec::from_iter(used).join(", "))];
        for (unit, own) in self.balances.iter().filter(|(_, own)| !own.tested.is_empty()) {
            lines.push((format!("test {}", unit.name()), listed(&own.tested, 8)));
        }
        for (unit, own) in self.balances.iter().filter(|(_, own)| !own.left_out.is_empty()) {
            let losses = own.left_out.iter().map(|loss| format!("{} {}", loss.count, loss.describe()));
            lines.push((format!("{} left out", unit.name()), Vec::from_iter(losses).join("; ")));
        }
        lines
    }
}

impl DataSet {
    /// What became of the user's files, if the samples come from such.
    #[doc(hidden)]
    #[must_use]
    pub fn account(&self) -> Option<&Account> {
        self.train.account.as_deref()
    }

    pub(crate) fn account_mut(&mut self) -> Option<&mut Account> {
        self.train.account.as_mut().map(Arc::make_mut)
    }

    #[doc(hidden)]
    pub fn with_account(mut self, account: Option<Account>) -> Self {
        self.train.account = account.map(Arc::new);
        self
    }

    pub(crate) fn sample_count(&self) -> usize {
        self.train.len() + self.test.len() + self.validation.as_ref().map_or(0, |own| own.len())
    }

    /// Enters that only so many of the samples remain in use.
    pub(crate) fn note_remaining(&mut self, remaining: usize, why: &'static str) {
        let Some(account) = self.account_mut() else { return };
        let used = &mut account.balances.entry(Unit::Samples).or_default().used;
        let lost = used.saturating_sub(remaining as u64);
        *used -= lost;
        account.leave_out(Unit::Samples, lost, Reason::known(why), String::new);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_without_an_entry_is_warned_of() {
        let mut account = Account::default();
        account.count(Unit::Rows, 10, 7);
        account.leave_out(Unit::Rows, 1, Reason::known("torn"), String::new);
        assert!(account.close()[0].starts_with("2 of 10 rows are left out: for no recorded reason"));
    }
}
