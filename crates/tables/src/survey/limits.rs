//! Applies the limits of a site to its table.

use super::{Split, TableData};
use crate::error::{listed, quoted};
use crate::options::{Format, Scalar, Scalars, TableOptions, texts};
use crate::read::file::TableFile;
use crate::read::snapshot::FixedFile;
use crate::schema::TableSchema;
use hcddl_data::limits::{Limits, Refusal};
use std::path::Path;

/// Checks a scenario and a schema against the limits.
pub(crate) trait Confine {
    /// Column names leave the site, also in errors. A scenario that moves the header would turn a row into such names.
    fn open(
        &self,
        path: &Path,
        files: &[FixedFile],
        format: &Format,
        wanted: &[&str],
    ) -> Result<Option<TableFile>, Refusal>;

    fn forbids(&self, name: &str) -> bool;

    fn check_use<'a>(&self, file: &TableFile, used: impl Iterator<Item = &'a String>) -> Result<(), Refusal>;

    fn check_group(&self, file: &TableFile, asked: Option<String>) -> Result<(), Refusal>;

    fn report_unknown_columns(&self, file: &TableFile);

    /// Refuses options that break the limits, and skips the columns that are not allowed. A `group` never leaves the site.
    fn confine(&self, options: &mut TableOptions) -> Result<(), Refusal>;

    /// The agreed schema comes from the controller too.
    fn check_schema(&self, data: &TableData, schema: &TableSchema) -> Result<(), Refusal>;
}

impl Confine for Limits {
    fn open(
        &self,
        path: &Path,
        files: &[FixedFile],
        format: &Format,
        wanted: &[&str],
    ) -> Result<Option<TableFile>, Refusal> {
        let chosen = TableFile::of_files(path, files, format, wanted).ok();
        let detected = Format {
            encoding: format.encoding.clone(),
            sheet: format.sheet.clone(),
            has_class_folders: format.has_class_folders,
            ..Format::default()
        };
        let is_usual = match (&chosen, TableFile::of_files(path, files, &detected, &[])) {
            (Some(chosen), Ok(detected)) => {
                chosen.header.names == detected.header.names || !chosen.has_names() && self.columns.is_none()
            }
            (None, Err(_)) => true,
            _ => false,
        };
        let why = "the scenario finds another header than the site does; remove `header`, `skip_rows` and `separator`, or name the `sheet`";
        Refusal::unless(is_usual || self.allows_layout, "allow_layout_options", why).map(|()| chosen)
    }

    fn forbids(&self, name: &str) -> bool {
        self.columns.as_ref().is_some_and(|allowed| allowed.iter().all(|column| column != name))
    }

    fn check_use<'a>(
        &self,
        file: &TableFile,
        mut used: impl Iterator<Item = &'a String>,
    ) -> Result<(), Refusal> {
        used.try_for_each(|name| {
            let is_forbidden =
                file.columns.column(name).is_some_and(|at| self.forbids(&file.header.names[at]));
            Refusal::unless(
                !is_forbidden,
                "columns",
                &format!("{} is not allowed; list it under `dataset.skip` only", quoted(name)),
            )
        })
    }

    fn check_group(&self, file: &TableFile, asked: Option<String>) -> Result<(), Refusal> {
        let Some(name) = &self.group else { return Ok(()) };
        let own = file.columns.column(name);
        Refusal::unless(own.is_some(), "group", &format!("its file has no column {}", quoted(name)))?;
        let other = asked.and_then(|asked| file.columns.column(&asked));
        Refusal::unless(
            other.is_none() || other == own,
            "group",
            &format!("`dataset.group` can only be {}", quoted(name)),
        )
    }

    fn report_unknown_columns(&self, file: &TableFile) {
        for name in self.columns.iter().flatten().filter(|name| !file.header.names.contains(name)) {
            let known = listed(&file.header.names, 40);
            self.gate.warn(&format!(
                "the rule `columns` names {}, which matches no column; the file has {known}",
                quoted(name)
            ));
        }
    }

    fn confine(&self, options: &mut TableOptions) -> Result<(), Refusal> {
        let written = options.min_count.unwrap_or(self.gate.min_count());
        let why = format!("`dataset.min_count` is {written}, and must be at least {}", self.gate.min_count());
        Refusal::unless(written >= self.gate.min_count(), "min_count", &why)?;
        options.at_site.is_confined = true;
        options.at_site.forbids_long = !self.allows_layout || self.columns.is_some();
        if options.is_log() {
            options.min_count = Some(written.max(crate::SITE_MIN_COUNT));
        }
        let (mut used, format) = (options.wanted(), options.reading().format);
        let wanted: Vec<&str> = used.iter().map(String::as_str).collect();
        let asked = options.roles.group.as_ref().map(Scalar::text);
        options.roles.group = self.group_for(asked.clone(), options.isolates_rows)?.map(Scalar::Text);
        // Exactly the files that will be read: another one that cannot be opened must not switch the checks off.
        let files = |split| options.files(split).unwrap_or_default();
        let Some(file) = self.open(&options.train, &files(Split::Train), &format, &wanted)? else {
            return Ok(());
        };
        self.report_unknown_columns(&file);
        self.check_group(&file, asked)?;
        if let Some(test) = &options.test {
            self.open(
                test,
                &files(Split::Test),
                &Format { header: Some(file.has_names()), ..format },
                &wanted,
            )?;
        }
        used.extend([&options.roles.owner, &options.roles.label].into_iter().flatten().map(Scalar::text));
        used.extend(
            [&options.roles.time, &options.log.forecast].into_iter().flat_map(|names| texts(names.as_ref())),
        );
        self.check_use(&file, used.iter().chain(options.agree.columns.keys()))?;
        let forbidden = file.header.names.iter().filter(|name| self.forbids(name)).cloned();
        options.roles.skip = Some(Scalars::Several(
            texts(options.roles.skip.as_ref()).into_iter().chain(forbidden).map(Scalar::Text).collect(),
        ));
        Ok(())
    }

    fn check_schema(&self, data: &TableData, schema: &TableSchema) -> Result<(), Refusal> {
        let used = || schema.features.iter().map(|feature| &feature.name).chain(schema.labels());
        data.parts.iter().try_for_each(|part| self.check_use(&part.file, used()))
    }
}
