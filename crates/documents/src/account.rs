//! Enters the files and fields of documents into the account.

use super::Options;
use super::files::Files;
use super::outline::is_identifier;
use super::read::{Format, Place};
use hcddl_data::dataset::account::{Account, Reason, Unit};
use hcddl_data::dataset::images::files_at;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

pub(super) const UNREAD: Reason = Reason::unasked(
    "not read",
    "a pattern in `dataset.prompt` or `dataset.answer` uses them, and `dataset.skip` confirms it",
);
pub(super) const UNRENDERED: Reason = Reason::unasked(
    "not written by the chat template",
    "set `model.chat_template`, or confirm it with `dataset.skip`",
);

/// The fields of all records, each with the first place where a value of it was lost.
#[derive(Clone, Default)]
pub(super) struct FieldLog(BTreeMap<String, Option<(Reason, Place)>>);

impl FieldLog {
    pub fn find(&mut self, name: &str) {
        self.0.entry(name.to_owned()).or_default();
    }

    pub fn lose(&mut self, name: &str, reason: Reason, place: &Place) {
        self.0.entry(name.to_owned()).or_default().get_or_insert_with(|| (reason, place.clone()));
    }

    pub fn enter(&self, account: &mut Account, options: &Options) {
        for (name, loss) in &self.0 {
            account.count(Unit::Fields, 1, loss.is_none().into());
            let Some((reason, place)) = loss else { continue };
            let reason = if options.skip.contains(name) {
                Reason::known("skipped")
            } else if is_identifier(name) {
                Reason::known("of identifiers")
            } else {
                *reason
            };
            account.leave_out_named(Unit::Fields, name, reason, place.short());
        }
    }
}

pub(super) fn of_files(train: &Path, test: Option<&Path>, files: &Files) -> Account {
    let found = BTreeSet::from_iter(test.into_iter().chain([train]).flat_map(|path| files_at(path, 5)));
    let used = BTreeSet::from_iter(files.train.iter().chain(&files.test).cloned());
    let mut account = Account::default();
    account.count(Unit::Files, found.len() as u64, used.len() as u64);
    account.test_on(
        Unit::Files,
        files.test.iter().map(|file| file.file_name().unwrap_or_default().to_string_lossy().into_owned()),
    );
    for file in found.difference(&used) {
        let why = match Format::of(file) {
            None => "in no format for text",
            Some(_) if files.unread.iter().any(|unread| file.starts_with(unread)) => {
                "hidden or in a subfolder"
            }
            Some(_) => "named as a README, a licence, or test or validation data",
        };
        account.leave_out_file(train, file, Reason::known(why));
    }
    account
}
