//! Fixes the rows of files that a logger may extend, rename or compress meanwhile.
//!
//! Nothing is copied. A file is remembered by the length and the digest of its unpacked content, and found again as the start of
//! any file near it.

use super::folder::{expand, neighbours};
use super::format::unpacked;
use crate::error::{Result, TableError};
pub use hcddl_data::dataset::table::snapshot::{Extent, Snapshot};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hasher;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use twox_hash::XxHash3_64;

/// These first bytes show cheaply that a name still has the same file.
const HEAD_BYTES: u64 = 1 << 16;
/// A rotation takes several steps, so what is looked for during one is looked for again.
const ATTEMPTS: usize = 8;

/// The start of a file.
#[derive(Clone, Debug)]
pub(crate) struct FixedFile {
    pub path: PathBuf,
    pub extent: Extent,
    head: Extent,
}

/// The extents of a file's first bytes, for ascending lengths. Those beyond its end cover the whole file.
fn extents(path: &Path, lengths: impl IntoIterator<Item = u64>) -> Result<Vec<Extent>> {
    let (mut file, mut hasher, mut bytes) = (unpacked(path)?, XxHash3_64::new(), 0);
    let mut buffer = vec![0; HEAD_BYTES as usize];
    let extend = |length: u64| loop {
        let count = file
            .by_ref()
            .take(length - bytes)
            .read(&mut buffer)
            .map_err(|error| TableError::io(path, &error))?;
        if count == 0 {
            return Ok(Extent { bytes, digest: hasher.finish() });
        }
        hasher.write(&buffer[..count]);
        bytes += count as u64;
    };
    lengths.into_iter().map(extend).collect()
}

/// The files near `path` that begin with these extents, in their order.
fn find(path: &Path, wanted: &[Extent]) -> Option<Vec<FixedFile>> {
    let lengths: BTreeSet<u64> =
        wanted.iter().flat_map(|extent| [extent.bytes.min(HEAD_BYTES), extent.bytes]).collect();
    let sought: BTreeSet<&Extent> = wanted.iter().collect();
    let search = || {
        let mut found = BTreeMap::new();
        for path in neighbours(path) {
            let mut own = extents(&path, lengths.iter().copied()).unwrap_or_default();
            own.dedup();
            for extent in own.iter().filter(|extent| sought.contains(extent)) {
                let head = *own.iter().find(|head| head.bytes == extent.bytes.min(HEAD_BYTES))?;
                found.entry(*extent).or_insert_with(|| FixedFile {
                    path: path.clone(),
                    extent: *extent,
                    head,
                });
            }
            if found.len() == sought.len() {
                return Some(wanted.iter().map(|extent| found[extent].clone()).collect());
            }
        }
        None
    };
    for _ in 0..ATTEMPTS {
        let before = generation(path);
        let found = search();
        if found.is_some() || before == generation(path) {
            return found;
        }
    }
    None
}

/// Changes when a file near `path` is added, renamed or removed, but not when one grows.
fn generation(path: &Path) -> Option<std::time::SystemTime> {
    std::path::absolute(path)
        .ok()?
        .ancestors()
        .find(|folder| folder.is_dir())?
        .metadata()
        .ok()?
        .modified()
        .ok()
}

/// The files that `path` names without those of `except`, or else those that were `recorded`.
///
/// If the recorded rows are gone, today's are read, and the run's fingerprint of its samples decides whether they will do.
pub(crate) fn fix(path: &Path, except: Option<&Path>, recorded: &[Extent]) -> Result<Vec<FixedFile>> {
    if let Some(files) = Some(recorded).filter(|all| !all.is_empty()).and_then(|all| find(path, all)) {
        return Ok(files);
    }
    if !recorded.is_empty() {
        tracing::warn!(
            "`{}` no longer has the bytes that the run began with: a file was changed or deleted",
            path.display()
        );
    }
    let left_out = except.filter(|_| !path.is_file()).and_then(|path| expand(path).ok()).unwrap_or_default();
    let one = |path: PathBuf| {
        let both = extents(&path, [HEAD_BYTES, u64::MAX])?;
        Ok(FixedFile { path, head: both[0], extent: both[1] })
    };
    let list = || expand(path)?.into_iter().filter(|path| !left_out.contains(path)).map(one).collect();
    for _ in 1..ATTEMPTS {
        let (before, files) = (generation(path), list());
        if path.is_file() || before == generation(path) {
            return files;
        }
    }
    list()
}

impl FixedFile {
    pub fn reader(&self) -> Result<impl Read + use<>> {
        let inner = self
            .open()
            .map_or_else(|| self.reopen(0), Ok)
            .map_err(|error| TableError::io(&self.path, &error))?;
        Ok(FixedReader { file: self.clone(), inner, position: 0 })
    }

    fn open(&self) -> Option<Box<dyn Read>> {
        let (mut file, mut head) = (unpacked(&self.path).ok()?, vec![0; self.head.bytes as usize]);
        file.read_exact(&mut head).ok()?;
        (XxHash3_64::oneshot(&head) == self.head.digest)
            .then(|| Box::new(io::Cursor::new(head).chain(file)) as _)
    }

    /// Continues under the file's new name.
    fn reopen(&self, position: u64) -> io::Result<Box<dyn Read>> {
        let moved =
            (0..ATTEMPTS).map_while(|_| find(&self.path, &[self.extent])).find_map(|files| files[0].open());
        let mut file = moved.ok_or_else(|| io::Error::other("it changed while it was read"))?;
        io::copy(&mut file.by_ref().take(position), &mut io::sink())?;
        Ok(file)
    }
}

struct FixedReader {
    file: FixedFile,
    inner: Box<dyn Read>,
    position: u64,
}

impl Read for FixedReader {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let len = (self.file.extent.bytes - self.position).min(to.len() as u64) as usize;
        let mut count = self.inner.read(&mut to[..len])?;
        // logrotate's `copytruncate` empties a file under its readers.
        if count == 0 && len > 0 {
            self.inner = self.file.reopen(self.position)?;
            count = self.inner.read(&mut to[..len])?;
        }
        self.position += count as u64;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn a_reader_survives_growth_truncation_and_renaming() {
        let folder = tempfile::tempdir().unwrap();
        let [log, rotated] = ["log.csv", "log.csv.1"].map(|name| folder.path().join(name));
        let text: String = (0..60_000).map(|row| format!("{row}\n")).collect();
        fs::write(&log, &text).unwrap();
        let file = fix(&log, None, &[]).unwrap().remove(0);
        let during = file.reader().unwrap();
        fs::write(&rotated, text.clone() + "more\n").unwrap();
        fs::write(&log, "new\n").unwrap();
        assert!(io::read_to_string(during).unwrap() == text);
        assert!(io::read_to_string(file.reader().unwrap()).unwrap() == text);
        fs::remove_file(rotated).unwrap();
        assert!(file.reader().err().unwrap().to_string().contains("changed while it was read"));
    }
}
