//! InfluxDB's annotated CSV, in which each table with other columns has a header of its own.

use super::{Source, Visit};
use crate::cell::vocabulary::Counter;
use crate::cell::{Cell, Record};
use crate::error::Result;

/// All tables under one header.
#[derive(Debug)]
struct Annotated {
    lines: Box<dyn Source>,
    names: Vec<String>,
}

fn is_header(record: &Record) -> bool {
    record.text.iter().skip(1).take(2).eq(["result", "table"])
}

/// The same rows, unless they begin with `start` as such tables do, and have several headers.
pub(super) fn joined(lines: Box<dyn Source>, start: &[u8]) -> Result<Box<dyn Source>> {
    if !start.split(|byte| *byte == b'\n').take(5).any(|line| line.starts_with(b",result,table,")) {
        return Ok(lines);
    }
    let (mut names, mut differ) = (Counter::default(), false);
    lines.scan(&mut |record| {
        if is_header(record) {
            differ |= names.len() > 0 && !record.text.iter().eq(names.names());
            record.text.iter().for_each(|name| _ = names.add(name));
        }
        Ok(true)
    })?;
    Ok(if differ { Box::new(Annotated { lines, names: names.names() }) } else { lines })
}

impl Source for Annotated {
    fn scan(&self, visit: Visit<'_>) -> Result<()> {
        let (mut places, mut whole) = (Vec::new(), Record::default());
        self.lines.scan(&mut |record| {
            whole.start(record.row);
            if is_header(record) {
                places =
                    self.names.iter().map(|name| record.text.iter().position(|own| own == name)).collect();
                self.names.iter().for_each(|name| whole.push(Cell::Text(name)));
            } else if record.text.get(0).is_some_and(|first| first.starts_with('#'))
                || record.filled().next().is_none()
            {
                return visit(record);
            } else if record.len() != places.iter().flatten().count() {
                return visit(&Record::torn(record.row));
            } else {
                places.iter().for_each(|at| whole.push(at.map_or(Cell::Empty, |at| record.cell(at))));
            }
            visit(&whole)
        })
    }

    fn describe(&self) -> String {
        self.lines.describe() + ", in tables with their own headers"
    }

    fn separator(&self) -> Option<u8> {
        self.lines.separator()
    }

    fn warning(&self) -> Option<String> {
        self.lines.warning()
    }
}
