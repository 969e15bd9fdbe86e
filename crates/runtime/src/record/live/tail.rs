//! Reads files that another process is still writing.

use crate::record::table::FIXED;
use hcddl_domain::{Span, Time, Version};
use hcddl_files::columns::Splitter;
use hcddl_plan::measure::outcome::EvaluationRow;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::Path;

/// One call returns little more than this, and splits longer lines.
const CHUNK_BYTES: u64 = 256 << 10;
const COLUMNS_MAX: usize = 1 << 14;

/// A position in a growing text file.
#[derive(Debug, Default)]
pub struct Tail {
    offset: u64,
    /// The line before the position. If the file no longer has it there, it was rewritten.
    last_line: Vec<u8>,
}

impl Tail {
    /// The next complete lines, and whether they are the file's first. A file that cannot be read has none yet.
    pub fn read(&mut self, path: &Path) -> (String, bool) {
        self.try_read(path, u64::MAX).unwrap_or_default()
    }

    /// The next complete lines among the file's last `bytes`.
    pub fn read_latest(&mut self, path: &Path, bytes: u64) -> String {
        self.try_read(path, bytes).unwrap_or_default().0
    }

    fn try_read(&mut self, path: &Path, backlog_max: u64) -> io::Result<(String, bool)> {
        let mut file = BufReader::new(File::open(path)?);
        let mut line = vec![0; self.last_line.len()];
        file.seek(SeekFrom::Start(self.offset - line.len() as u64))?;
        if file.read_exact(&mut line).is_err() || line != self.last_line {
            *self = Self::default();
            file.rewind()?;
        }
        let earliest = file.get_ref().metadata()?.len().saturating_sub(backlog_max);
        if self.offset < earliest {
            file.seek(SeekFrom::Start(earliest))?;
            *self = Self { offset: earliest + file.skip_until(b'\n')? as u64, last_line: Vec::new() };
        }
        let (start, mut text) = (self.offset, String::new());
        while self.offset - start < CHUNK_BYTES {
            line.clear();
            let length = file.by_ref().take(CHUNK_BYTES).read_until(b'\n', &mut line)? as u64;
            if !line.ends_with(b"\n") && length < CHUNK_BYTES {
                break;
            }
            text.push_str(&String::from_utf8_lossy(&line));
            self.offset += length;
            std::mem::swap(&mut self.last_line, &mut line);
        }
        Ok((text, start == 0))
    }
}

/// A position in a growing CSV file.
#[derive(Debug, Default)]
pub struct CsvTail {
    tail: Tail,
    header: String,
}

impl CsvTail {
    /// The header with the next rows, and whether they are the file's first. `None` if nothing is new.
    pub fn read(&mut self, path: &Path) -> Option<(String, bool)> {
        let (text, is_first) = self.tail.read(path);
        let first_line = text.split_inclusive('\n').next()?;
        if is_first {
            first_line.clone_into(&mut self.header);
            return Some((text, true));
        }
        Some((format!("{}{text}", self.header), false))
    }
}

/// The intact rows in the text of a `metrics.csv`.
pub fn evaluations(text: &str) -> impl Iterator<Item = EvaluationRow> {
    let mut lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
    let mut csv = Splitter::new(b',');
    let names: Vec<&str> = csv.fields(lines.next().unwrap_or_default()).take(COLUMNS_MAX).collect();
    lines.filter_map(move |line| {
        let fields: Vec<&str> = csv.fields(line).take(COLUMNS_MAX).collect();
        if fields.len() != names.len() || !names.starts_with(&FIXED) {
            return None;
        }
        let metrics = names.iter().zip(&fields).skip(FIXED.len());
        let seconds = fields[1].parse().ok().filter(|seconds: &f64| (0.0..1e10).contains(seconds))?;
        Some(EvaluationRow {
            version: Version(fields[0].parse().ok()?),
            at: Time(Span::from_seconds(seconds).0),
            updates: fields[2].parse().ok(),
            bytes: fields[3].parse().ok(),
            energy_j: fields[4].parse().ok(),
            values: metrics
                .filter_map(|(name, field)| Some(((*name).to_owned(), field.parse().ok()?)))
                .collect(),
        })
    })
}
