//! Enters a table's files, lines and columns into the account.

use crate::error::{Tally, quoted};
use crate::options::texts;
use crate::read::file::{Irregular, TableFile};
use crate::read::folder::{considered, may_hold_rows};
use crate::schema::TableSchema;
use crate::survey::summary::Content;
use crate::survey::{Part, TableData};
use hcddl_data::dataset::account::{Account, Reason, Unit};
use std::collections::BTreeSet;

impl TableFile {
    pub fn leave_out(&self, account: &mut Account, rows: &Tally, reason: Reason) {
        account.leave_out(Unit::Rows, rows.count, reason, || self.place(rows.first_row));
    }

    /// Enters the lines that a whole scan has found.
    pub fn enter_lines(&self, account: &mut Account, lines: &Irregular) {
        account.count(Unit::Rows, lines.rows + lines.not_data.count, 0);
        self.leave_out(account, &lines.not_data, Reason::known("of comments, totals or repeated headers"));
        self.leave_out(account, &lines.torn, Reason::known("torn or damaged"));
    }
}

impl TableData {
    /// The account of files and columns, to which loading adds the rows.
    pub(crate) fn account(&self, schema: &TableSchema) -> Account {
        let mut account = Account::default();
        self.enter_files(&mut account);
        self.parts
            .iter()
            .enumerate()
            .for_each(|(number, part)| self.enter_columns(&mut account, part, schema, number > 0));
        account
    }

    fn enter_files(&self, account: &mut Account) {
        let options = &self.options;
        let classes = options.train.ancestors().nth(2).filter(|_| options.log.class_folders);
        let root = options.at_site.searched.as_deref().or(classes).unwrap_or(&options.train);
        let used = BTreeSet::from_iter(self.parts.iter().flat_map(|part| part.file.paths.iter().cloned()));
        let mut found =
            BTreeSet::from_iter(options.test.as_deref().into_iter().chain([root]).flat_map(considered));
        found.extend(used.iter().cloned());
        account.count(Unit::Files, found.len() as u64, used.len() as u64);
        for file in found.difference(&used) {
            let reason = if self.parts.iter().any(|part| part.file.opened.contains(file)) {
                Reason::known("without data rows")
            } else if !may_hold_rows(file) {
                Reason::known("not a table")
            } else if options.train.is_file() || !options.needs.snapshots.is_empty() {
                Reason::known("beside the files that are read")
            } else {
                Reason::unasked(
                    "in a subfolder or another format",
                    "name the files by a pattern such as `**/*.csv*`, and unpack bzip2 and zip",
                )
            };
            account.leave_out_file(root, file, reason);
        }
    }

    /// A test file adds only the columns that the training file lacks.
    fn enter_columns(&self, account: &mut Account, part: &Part, schema: &TableSchema, is_test: bool) {
        let file = &part.file;
        let find = |name: &String| file.columns.column(name);
        let times = texts(self.options.roles.time.as_ref());
        let named = schema.features.iter().map(|feature| &feature.name).chain(schema.labels()).chain(&times);
        let used = BTreeSet::from_iter(named.filter_map(find).chain(part.owner).chain(part.group));
        let skipped = BTreeSet::from_iter(texts(self.options.roles.skip.as_ref()).iter().filter_map(find));
        let first_series = file.source.first_series().unwrap_or(usize::MAX);
        if !is_test {
            file.source.enter_fields(account);
        }
        for (at, name) in file.header.names.iter().enumerate() {
            if is_test && self.parts[0].file.columns.find(name).is_some() {
                continue;
            }
            let unit = if at < first_series { Unit::Fields } else { Unit::Series };
            account.count(unit, 1, used.contains(&at).into());
            let why = match () {
                () if used.contains(&at) => continue,
                () if is_test => "only in the test file",
                () if skipped.contains(&at) => "skipped",
                () if self.options.schema.is_some() => "not in `schema`",
                () => match self.content(at) {
                    Content::Empty => "empty",
                    Content::Identifier => "of identifiers or free text",
                    Content::Mixed => "mixing numbers and text",
                    Content::Values(_) => "constant or of no use as an input",
                },
            };
            account.leave_out_named(unit, name, Reason::known(why), quoted(&file.name()));
        }
    }
}
