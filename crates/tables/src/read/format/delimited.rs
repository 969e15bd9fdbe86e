//! CSV with any separator.

use super::{Format, Record, Result, Source, TableError, TextFile, Visit, mode};
use csv::{ByteRecord, StringRecord};
use std::io::Read;
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Debug)]
pub(super) struct Delimited {
    file: TextFile,
    separator: u8,
    has_crlf: bool,
    has_invalid_utf8: AtomicBool,
}

impl Delimited {
    pub fn new(file: TextFile, start: &[u8], format: &Format) -> Self {
        let mut lines = start.split_inclusive(|byte| *byte == b'\n');
        let skipped: usize =
            lines.clone().take(format.skip_rows.unwrap_or(0) as usize).map(<[u8]>::len).sum();
        let separator =
            format.separator.map_or_else(|| detect(&start[skipped..]), |separator| separator as u8);
        let has_crlf = lines.next().is_some_and(|line| line.ends_with(b"\r\n"));
        Self { file, separator, has_crlf, has_invalid_utf8: AtomicBool::new(false) }
    }

    /// The first accent of a file from Excel may come in any row, so each row is decided on its own.
    fn decode(&self, bytes: ByteRecord) -> StringRecord {
        StringRecord::from_byte_record(bytes).unwrap_or_else(|error| {
            self.has_invalid_utf8.store(true, Ordering::Relaxed);
            error.into_byte_record().iter().map(|field| encoding_rs::WINDOWS_1252.decode(field).0).collect()
        })
    }
}

pub(super) fn reader<R: Read>(from: R, separator: u8) -> csv::Reader<R> {
    let mut builder = csv::ReaderBuilder::new();
    builder.has_headers(false).flexible(true).delimiter(separator).buffer_capacity(1 << 16).from_reader(from)
}

/// The separator that gives the most rows the same number of columns.
pub(super) fn detect(start: &[u8]) -> u8 {
    let widths = |separator: u8| -> Vec<usize> {
        let records = reader(start, separator).into_byte_records().map_while(Result::ok).take(200);
        let width =
            |record: ByteRecord| record.iter().filter(|field| separator != b' ' || !field.is_empty()).count();
        records.filter(|record| !record.as_slice().starts_with(b"# ")).map(width).collect()
    };
    let score = |separator: u8| {
        let widths = widths(separator);
        let (width, rows) = mode(widths.iter().copied());
        // These also occur inside the cells of a table with one column, but then not in its header.
        let is_unusual = b": ~^".contains(&separator);
        (width > 1 && (!is_unusual || widths[0] + 1 >= width && widths[0] > 1)).then_some((!is_unusual, rows))
    };
    // The last one wins a tie, since commas may be decimal marks.
    let scored = b": ~^,|;\t".iter().filter_map(|separator| Some((*separator, score(*separator)?)));
    scored.max_by_key(|(_, score)| *score).map_or(b',', |(separator, _)| separator)
}

impl Source for Delimited {
    fn scan(&self, visit: Visit<'_>) -> Result<()> {
        let path = &self.file.path;
        // With a final line break, only an unclosed quote leaves one in the last cell.
        let mut reader = reader(self.file.reader()?.chain(&b"\n\n\n"[..]), self.separator);
        let (mut bytes, mut row) = (ByteRecord::new(), 0);
        while reader.read_byte_record(&mut bytes).map_err(|error| TableError::io(path, &error.into()))? {
            if bytes.as_slice().ends_with(b"\n\n\n") && reader.get_ref().get_ref().1.is_empty() {
                if !bytes.as_slice()[..bytes.as_slice().len() - 3].contains(&b'\n') {
                    return visit(&Record::torn(row + 1)).map(drop);
                }
                let message = format!("has a quote in row {} that is never closed", row + 1);
                return Err(TableError::file(path, message, "close or remove the quote"));
            }
            // The parser stops after a line feed, but between a carriage return and its line feed.
            row = (reader.position().line() - u64::from(!self.has_crlf)).max(row + 1);
            if self.separator == b' ' {
                bytes = bytes.iter().filter(|field| !field.is_empty()).collect();
            }
            let record = Record {
                text: self.decode(bytes),
                typed: Vec::new(),
                row,
                is_torn: false,
                is_remark: false,
                sensor: 0,
            };
            if !visit(&record)? {
                break;
            }
            bytes = record.text.into_byte_record();
        }
        Ok(())
    }

    fn describe(&self) -> String {
        let encoding =
            self.file.encoding.map(|encoding| format!(" in {}", encoding.name())).unwrap_or_default();
        format!("CSV{encoding} separated by `{}`", self.separator.escape_ascii())
    }

    fn separator(&self) -> Option<u8> {
        Some(self.separator)
    }

    fn warning(&self) -> Option<String> {
        let text =
            "the text is not UTF-8 and is read as Windows-1252; set `encoding` to confirm or change that";
        self.has_invalid_utf8.load(Ordering::Relaxed).then(|| text.to_owned())
    }
}
