//! Several files as one table. Columns are matched by name, so the files may differ in format and in the order of their columns.

use super::{Record, Result, Source, TableError, Visit};
use crate::cell::Cell;
use crate::cell::vocabulary::Lookup;
use crate::error::{listed, quoted};
use crate::read::file::{Irregular, TableFile};
use hcddl_data::dataset::images::name;
use std::path::Path;

/// The number of a row has that of its file, from 1, above so many bits.
pub const ROW_BITS: u32 = 32;
/// The columns that `class_folders` adds.
pub const CLASS: &str = "class";
pub const RECORDING: &str = "recording";

#[derive(Debug)]
pub struct Parts {
    parts: Vec<(TableFile, Vec<Origin>)>,
    names: Vec<String>,
}

/// Where a file has a column of the whole.
#[derive(Debug, PartialEq)]
enum Origin {
    Column(usize),
    /// In the name of a folder, such as `room=hall`.
    Folder(String),
    Absent,
}

fn partitions(root: &Path, file: &Path, has_class_folders: bool) -> Vec<(String, String)> {
    if let Some(class) = file.parent().filter(|_| has_class_folders).map(name) {
        return vec![(RECORDING.to_owned(), format!("{class}/{}", name(file))), (CLASS.to_owned(), class)];
    }
    let folders = file.ancestors().skip(1).take_while(|folder| !root.starts_with(folder));
    let pairs = folders.filter_map(|folder| folder.file_name()?.to_str()?.split_once('='));
    pairs.map(|(key, value)| (key.to_owned(), value.replace("__HIVE_DEFAULT_PARTITION__", ""))).collect()
}

impl Parts {
    pub(crate) fn new(
        root: &Path,
        mut files: Vec<TableFile>,
        wanted: &[&str],
        has_class_folders: bool,
    ) -> Result<Self> {
        // A logger writes its header once, so the files after a rotation have none.
        let mut header = files.iter().find(|file| file.has_names()).unwrap_or(&files[0]).header.names.clone();
        for file in &mut files {
            if file.has_names() {
                header.clone_from(&file.header.names);
            } else if file.header.names.len() != header.len() && file.head_rows > 1 {
                let message = format!(
                    "has no header and {} columns, but other files have {}",
                    file.header.names.len(),
                    header.len()
                );
                return Err(TableError::file(
                    &file.path,
                    message,
                    "add a header, or leave the file out with a pattern",
                ));
            } else {
                file.rename(header.clone());
            }
        }
        // The newest file comes first, because a stream without a header continues it.
        let mut names: Vec<String> = Vec::new();
        for file in files.iter().rev() {
            let (known, keys) = (
                Lookup::new(&names),
                partitions(root, &file.path, has_class_folders).into_iter().map(|(key, _)| key),
            );
            let shared = file.header.names.iter().filter(|name| known.find(name).is_some()).count();
            if !names.is_empty()
                && (shared == 0
                    || wanted.iter().all(|name| file.columns.column(name).is_none())
                        && 2 * shared + 2 * usize::from(has_class_folders) < names.len())
            {
                return Err(TableError::file(
                    &file.path,
                    "has other columns than the files beside it",
                    "leave it out with a pattern such as `log-*.csv`",
                ));
            }
            let own =
                file.header.names.iter().cloned().chain(keys.filter(|key| file.columns.find(key).is_none()));
            names.extend(own.filter(|name| known.find(name).is_none()));
        }
        let part = |file: TableFile| {
            let keys = partitions(root, &file.path, has_class_folders);
            let in_folder = |name| Some(Origin::Folder(keys.iter().find(|(key, _)| key == name)?.1.clone()));
            let origins = names
                .iter()
                .map(|name| {
                    file.columns
                        .find(name)
                        .map(Origin::Column)
                        .or_else(|| in_folder(name))
                        .unwrap_or(Origin::Absent)
                })
                .collect();
            (file, origins)
        };
        Ok(Self { parts: files.into_iter().map(part).collect(), names })
    }
}

impl Source for Parts {
    fn scan(&self, visit: Visit<'_>) -> Result<()> {
        let (mut whole, mut goes_on) = (Record::default(), true);
        for ((file, origins), number) in self.parts.iter().zip(1_u64..) {
            // Files with other sensors are logs of their own, which run side by side.
            let absent = |origins: &[Origin]| {
                origins.iter().map(|origin| *origin == Origin::Absent).collect::<Vec<_>>()
            };
            whole.sensor =
                self.parts.iter().position(|(_, other)| absent(other) == absent(origins)).unwrap_or(0);
            let width = super::long::least_width(&file.header.names, file.is_lossy);
            file.all_lines(&mut |record| {
                whole.start(number << ROW_BITS | record.row);
                whole.is_remark = record.is_remark;
                whole.is_torn = record.is_torn || record.len() < width;
                for origin in origins.iter().filter(|_| !record.is_torn) {
                    whole.push(match origin {
                        Origin::Column(at) => record.cell(*at),
                        Origin::Folder(value) => Cell::Text(value),
                        Origin::Absent => Cell::Empty,
                    });
                }
                goes_on = visit(&whole)?;
                Ok(goes_on)
            })?;
            if !goes_on {
                break;
            }
        }
        Ok(())
    }

    fn describe(&self) -> String {
        format!("{} files, the first {}", self.parts.len(), self.parts[0].0.source.describe())
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.names.clone())
    }

    fn is_utc(&self, column: usize) -> bool {
        self.parts
            .iter()
            .any(|(file, origins)| matches!(origins[column], Origin::Column(at) if file.source.is_utc(at)))
    }

    fn separator(&self) -> Option<u8> {
        self.parts[0].0.source.separator()
    }

    fn warning(&self) -> Option<String> {
        let lacking = self.parts.iter().find_map(|(file, origins)| {
            let absent: Vec<&String> = self
                .names
                .iter()
                .zip(origins)
                .filter(|(_, origin)| **origin == Origin::Absent)
                .map(|(name, _)| name)
                .collect();
            (!absent.is_empty()).then(|| {
                format!(
                    "the files differ in their columns: {} lacks {}",
                    quoted(&file.name()),
                    listed(&absent, 5)
                )
            })
        });
        let own = self.parts.iter().flat_map(|(file, _)| file.warnings(&Irregular::default())).take(2);
        lacking.into_iter().chain(own).reduce(|all, more| format!("{all}; {more}"))
    }
}

/// A message in which each `row N` names its file.
pub fn with_files(text: &str, files: &[String]) -> String {
    let locate = |piece: &str| {
        let (digits, rest) = piece.split_at(piece.find(|c: char| !c.is_ascii_digit()).unwrap_or(piece.len()));
        let row: u64 = digits.parse().ok()?;
        let file = files.get(((row >> ROW_BITS) as usize).checked_sub(1)?)?;
        Some(format!("{} of {}{rest}", row as u32, quoted(file)))
    };
    text.split("row ")
        .map(|piece| locate(piece).unwrap_or_else(|| piece.to_owned()))
        .collect::<Vec<_>>()
        .join("row ")
}
