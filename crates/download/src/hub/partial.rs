//! A download's partial file. Each has its own, since some clusters' locks hold only within one machine.

use crate::transfer::length;
use std::fs;
use std::hash::{BuildHasher, RandomState};
use std::path::{Path, PathBuf};

const EXTENSION: &str = "incomplete";

pub(super) struct Partial<'a> {
    pub path: PathBuf,
    blob: &'a Path,
}

impl<'a> Partial<'a> {
    /// Starts from the longest part that other downloads have left.
    pub fn resume(blob: &'a Path) -> Self {
        let path = blob.with_extension(format!("{:x}.{EXTENSION}", RandomState::new().hash_one(())));
        if let Some(longest) = parts(blob).max_by_key(|part| length(part)) {
            let age =
                longest.metadata().and_then(|file| file.modified()).ok().and_then(|time| time.elapsed().ok());
            let is_idle =
                longest == blob.with_extension(EXTENSION) || age.is_some_and(|age| age.as_secs() > 120);
            // Whatever was copied is the file's start, also after an error.
            let _ = if is_idle { fs::rename(longest, &path) } else { fs::copy(longest, &path).map(drop) };
        }
        Self { path, blob }
    }
}

impl Drop for Partial<'_> {
    fn drop(&mut self) {
        if fs::rename(&self.path, self.blob.with_extension(EXTENSION)).is_err() {
            // The blob is whole, or what was resumed was wrong.
            parts(self.blob).for_each(|part| drop(fs::remove_file(part)));
        }
    }
}

fn parts(blob: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = blob.parent().and_then(|folder| fs::read_dir(folder).ok()).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).filter(move |path| {
        path.extension().is_some_and(|end| end == EXTENSION)
            && path.with_extension("").with_extension("") == blob
    })
}
