//! What ties a row to others: its unit, which is its group or the row itself, and its time.

use super::Part;
use crate::cell::date::EXCEL_1970;
use crate::cell::{Missing, Record};
use crate::error::{Result, TableError, quoted};
use hcddl_data::dataset::unit::{RecordKeys, group_key};

impl Part {
    pub(crate) fn time_of(&self, record: &Record, missing: &Missing, day_first: Option<bool>) -> Result<f64> {
        let Some(at) = self.time else { return Ok(record.row as f64) };
        let (cell, notation) = (record.cell(at), self.file.notations[at]);
        let number = cell.number(notation.decimal).filter(|value| !missing.has_number(*value));
        // Dates count from Excel's first day here, so that they sort with its serial numbers.
        let date = || Some(cell.date(notation.day_first.or(day_first))? + EXCEL_1970);
        number.or_else(date).ok_or_else(|| {
            let message = format!(
                "has no date or number in row {}, column {}",
                record.row,
                quoted(&self.file.header.names[at])
            );
            let hint = "correct the cell, or use `ordered: true` if the rows are in time order";
            TableError::file(&self.file.path, message, hint).quoting(quoted(&cell.to_string())).at("time")
        })
    }

    /// Gives all rows of a group the time of its first.
    pub(crate) fn align_times(&mut self) {
        hcddl_data::dataset::holdout::align_times(&mut self.times, &self.units);
    }

    pub(crate) fn unit_of(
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
