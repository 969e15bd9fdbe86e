//! The unit of a row: its group, or the row itself.

use super::cell::{Missing, Record};
use super::error::{Result, TableError, quoted};
use super::survey::Part;
use crate::dataset::unit::{RecordKeys, group_key};

impl Part {
    pub(super) fn unit_of(
        &self,
        record: &Record,
        missing: &Missing,
        records: &mut RecordKeys,
    ) -> Result<u64> {
        let mut buffer = String::new();
        let Some(at) = self.group else {
            let mut content = Vec::new();
            record.cells().for_each(|cell| content.extend(cell.key(&mut buffer).bytes().chain([0])));
            return Ok(records.key(&content));
        };
        let name = record.cell(at).key(&mut buffer);
        if missing.has_key(name) {
            let message =
                format!("has no group in row {}, column {}", record.row, quoted(&self.file.header.names[at]));
            return Err(
                TableError::file(&self.file.path, message, "fill in the cell, or remove the row").at("group")
            );
        }
        Ok(group_key(name))
    }
}
