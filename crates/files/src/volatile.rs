//! Status files that change all the time, without wearing out an SD card.
//!
//! The file on the disk is replaced when there is news. Between those times its latest content is in shared memory, under a
//! name that follows from the file's inode, so whoever replaces the file also outdates that copy.

use crate::atomic;
use std::fs::{self, DirBuilder, File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Spaces the writes of a file further apart as a run grows old. Even one byte costs a journal commit of several blocks.
#[derive(Debug)]
pub struct WriteSchedule {
    begun: Instant,
    written: Option<Instant>,
    has_news: bool,
}

impl Default for WriteSchedule {
    fn default() -> Self {
        Self { begun: Instant::now(), written: None, has_news: false }
    }
}

impl WriteSchedule {
    /// Whether to write now. News, such as a commit, waits a minute at most, and the mere passing of time ten.
    pub fn is_due(&mut self, is_news: bool) -> bool {
        self.has_news |= is_news;
        let age = self.begun.elapsed();
        let interval = match self.has_news {
            true => (age / 50).min(Duration::from_secs(60)),
            false => (age / 2).min(Duration::from_secs(600)),
        };
        let is_due = self.written.is_none_or(|written| written.elapsed() >= interval);
        if is_due {
            self.written = Some(Instant::now());
            self.has_news = false;
        }
        is_due
    }
}

/// The only writer of such a file. Dropping it leaves the latest content on the disk.
#[derive(Debug)]
pub struct VolatileFile {
    path: PathBuf,
    schedule: WriteSchedule,
    copy: Option<PathBuf>,
}

impl VolatileFile {
    pub fn new(path: PathBuf) -> Self {
        Self { path, schedule: WriteSchedule::default(), copy: None }
    }

    /// Without shared memory, every content goes to the disk.
    pub fn write(&mut self, bytes: &[u8], is_news: bool) -> io::Result<()> {
        if self.schedule.is_due(is_news) || self.write_copy(bytes).is_none() {
            // It may be that of a writer which was killed.
            self.copy = self.copy.take().or_else(|| copy_path(&self.path.metadata().ok()?));
            atomic::refresh(&self.path, bytes)?;
            self.remove_copy();
        }
        Ok(())
    }

    fn write_copy(&mut self, bytes: &[u8]) -> Option<()> {
        let file = self.path.metadata().ok()?;
        let _ = DirBuilder::new().mode(0o700).create(folder(&file));
        atomic::refresh(self.copy.insert(copy_path(&file)?), bytes).ok()
    }

    fn remove_copy(&mut self) {
        if let Some(copy) = self.copy.take() {
            let _ = fs::remove_file(copy);
        }
    }
}

impl Drop for VolatileFile {
    fn drop(&mut self) {
        if let Some(bytes) = newer_copy(&self.path).and_then(|copy| fs::read(copy).ok()) {
            let _ = atomic::refresh(&self.path, &bytes);
        }
        self.remove_copy();
    }
}

fn folder(file: &Metadata) -> PathBuf {
    format!("/dev/shm/hcddl-{}", file.uid()).into()
}

/// Anybody can create the folder, so it counts only if it is private to the file's owner.
fn copy_path(file: &Metadata) -> Option<PathBuf> {
    let folder = folder(file);
    folder
        .symlink_metadata()
        .ok()
        .filter(|own| own.is_dir() && own.uid() == file.uid() && own.mode() & 0o077 == 0)?;
    Some(folder.join(format!("{}-{}-{}.{}", file.dev(), file.ino(), file.ctime(), file.ctime_nsec())))
}

/// Where a file's latest content is, unless that is on the disk.
pub fn newer_copy(path: &Path) -> Option<PathBuf> {
    copy_path(&path.metadata().ok()?).filter(|copy| copy.exists())
}

/// Opens the latest content of any file.
pub fn open(path: &Path) -> io::Result<File> {
    newer_copy(path).and_then(|copy| File::open(copy).ok()).map_or_else(|| File::open(path), Ok)
}

/// Reads the latest content of any file.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open(path)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn readers_get_what_the_disk_gets_only_in_the_end() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("status");
        let contents = || [fs::read(&path).unwrap(), read(&path).unwrap()];
        for is_replaced in [false, true] {
            let mut file = VolatileFile::new(path.clone());
            file.schedule.begun -= Duration::from_secs(600);
            file.write(b"1", false).unwrap();
            file.write(b"2", false).unwrap();
            assert_eq!(contents(), [b"1", b"2"]);
            let copy = newer_copy(&path).unwrap();
            if is_replaced {
                atomic::replace(&path, b"3").unwrap();
            }
            drop(file);
            assert_eq!(contents(), [if is_replaced { b"3" } else { b"2" }; 2]);
            assert!(!copy.exists());
        }
    }
}
