//! Gives the runs of a directory their numbers in a study that has grown.
//!
//! Several files must change together. They are prepared in a folder, and a journal is written last. Once that exists,
//! whoever opens the directory next completes the change.

use super::StudyError;
use super::dir::{DEPLOYMENTS, StudyDir, StudyJson, file, lock, replace};
use hcddl_files::atomic::Replacement;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::{Path, PathBuf};

const FOLDER: &str = ".growing";
const JOURNAL: &str = "journal.json";
const TABLES: [&str; 8] = [
    file::FINDINGS,
    file::RUNS,
    file::CURVES,
    file::STALENESS,
    file::TRAFFIC,
    file::PARTICIPATION,
    file::WALL,
    file::PREDICTIONS,
];

#[derive(Serialize, Deserialize)]
struct Journal {
    /// The new number of each run that is kept.
    numbers: Vec<Option<u64>>,
    /// Numbers the folder for the results of the others.
    archive: u32,
}

fn archive(dir: &Path, number: u32) -> PathBuf {
    dir.join("replaced").join(number.to_string())
}

/// Also replaces `files`. Returns where the former tables go if some run is not kept.
pub(super) fn renumber(
    dir: &Path,
    former: StudyJson,
    numbers: Vec<Option<u64>>,
    files: &BTreeMap<String, String>,
) -> Result<PathBuf, StudyError> {
    let mut old = StudyDir::open(dir, former, &[])?;
    if numbers.contains(&None) {
        old.write_tables()?;
    }
    let (folder, failed) = (dir.join(FOLDER), || StudyError::io("write to", dir));
    unless_missing(fs::remove_dir_all(&folder)).and_then(|()| fs::create_dir(&folder)).map_err(failed())?;
    let mut log = BufWriter::new(Replacement::create(&folder.join(file::FINISHED)).map_err(failed())?);
    old.entries(|mut entry| {
        let Some(number) = numbers[entry.finished.run as usize] else { return Ok(()) };
        entry.finished.run = number;
        serde_json::to_writer(&mut log, &entry)
            .map_err(io::Error::from)
            .and_then(|()| writeln!(log))
            .map_err(failed())
    })?;
    log.into_inner().map_err(|error| error.into_error()).and_then(Replacement::keep).map_err(failed())?;
    files.iter().try_for_each(|(name, text)| replace(&folder.join(name), text.as_bytes()))?;
    let journal = Journal {
        numbers,
        archive: (1..u32::MAX).find(|number| !archive(dir, *number).exists()).unwrap_or(0),
    };
    replace(&folder.join(JOURNAL), hcddl_files::json(&journal).as_bytes())?;
    apply(dir).map_err(failed())?;
    Ok(archive(dir, journal.archive))
}

/// Completes the change that a killed process has left, if any.
pub(super) fn recover(dir: &Path) -> Result<(), StudyError> {
    if !dir.join(FOLDER).join(JOURNAL).is_file() {
        return Ok(());
    }
    let _lock = lock(dir)?;
    apply(dir).map_err(StudyError::io("write to", dir))
}

fn unless_missing(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

fn move_into(from: &Path, folder: &Path, name: impl AsRef<Path>) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    unless_missing(fs::rename(from, folder.join(name)))
}

/// Each step can be repeated.
fn apply(dir: &Path) -> io::Result<()> {
    let folder = dir.join(FOLDER);
    let journal: Journal = serde_json::from_slice(&fs::read(folder.join(JOURNAL))?)?;
    let archive = archive(dir, journal.archive);
    for name in TABLES {
        match journal.numbers.contains(&None) {
            true => move_into(&dir.join(name), &archive, name)?,
            false => unless_missing(fs::remove_file(dir.join(name)))?,
        }
    }
    // A run's new number may be the old one of another, so all leave first.
    let waiting = folder.join(DEPLOYMENTS);
    if !waiting.exists() {
        move_into(&dir.join(DEPLOYMENTS), &folder, DEPLOYMENTS)?;
        fs::create_dir_all(&waiting)?;
    }
    for entry in fs::read_dir(&waiting)?.collect::<io::Result<Vec<_>>>()? {
        let name = entry.file_name();
        match name.to_str().and_then(|name| journal.numbers.get(name.parse::<usize>().ok()?)) {
            Some(Some(number)) => move_into(&entry.path(), &dir.join(DEPLOYMENTS), number.to_string())?,
            Some(None) => move_into(&entry.path(), &archive.join(DEPLOYMENTS), name)?,
            None => move_into(&entry.path(), &dir.join(DEPLOYMENTS), name)?,
        }
    }
    for entry in fs::read_dir(&folder)?.collect::<io::Result<Vec<_>>>()? {
        if [JOURNAL, DEPLOYMENTS, file::FINISHED].iter().all(|name| entry.file_name() != *name) {
            move_into(&entry.path(), dir, entry.file_name())?;
        }
    }
    // Last, because the directory's lock is held on the file that it replaces.
    move_into(&folder.join(file::FINISHED), dir, file::FINISHED)?;
    fs::remove_file(folder.join(JOURNAL))?;
    fs::remove_dir_all(folder)
}
