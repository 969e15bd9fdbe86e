//! A table with one more column, which has the same text in every row.

use super::{Record, Result, Source, Visit};
use crate::cell::Cell;
use crate::read::file::{Irregular, TableFile};

#[derive(Debug)]
pub(crate) struct WithConstant {
    pub file: TableFile,
    pub name: String,
    pub value: String,
}

impl Source for WithConstant {
    fn scan(&self, visit: Visit<'_>) -> Result<()> {
        let mut whole = Record::default();
        let mut extend = |record: &Record| {
            if record.is_torn || record.is_remark {
                return visit(record);
            }
            whole.start(record.row);
            (0..self.file.header.names.len()).for_each(|at| whole.push(record.cell(at)));
            whole.push(Cell::Text(&self.value));
            visit(&whole)
        };
        self.file.all_lines(&mut extend).map(drop)
    }

    fn describe(&self) -> String {
        self.file.source.describe()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.file.header.names.iter().chain([&self.name]).cloned().collect())
    }

    fn warning(&self) -> Option<String> {
        self.file.warnings(&Irregular::default()).into_iter().reduce(|all, more| format!("{all}; {more}"))
    }
}
