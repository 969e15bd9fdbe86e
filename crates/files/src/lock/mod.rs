//! Locks between processes: `flock`, or leases where a file system refuses that, as Lustre and NFS may.

#![allow(clippy::disallowed_methods, reason = "all other code locks through this module")]

mod lease;

use lease::Lease;
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

/// An exclusive lock on a file or folder. It ends when it is dropped, or with its process.
#[derive(Debug)]
pub struct Lock {
    file: File,
    _lease: Option<Lease>,
    /// Leaves the lock to child processes that have its file, when this is dropped.
    pub is_inherited: bool,
}

impl Lock {
    fn new(file: File, lease: Option<Lease>) -> Self {
        Self { file, _lease: lease, is_inherited: false }
    }

    /// `None` if somebody holds it. A missing file is created, so name a folder that may be missing as `FOLDER/.`.
    pub fn try_take(path: &Path) -> io::Result<Option<Self>> {
        let file = open(path)?;
        Ok(match file.try_lock() {
            // Another machine may have mounted the file system without locks.
            Ok(()) => Some(Self::new(file, None)).filter(|_| !lease::is_held(path)),
            Err(TryLockError::WouldBlock) => None,
            Err(TryLockError::Error(_)) => Lease::try_take(path)?.map(|lease| Self::new(file, Some(lease))),
        })
    }

    /// Waits until it is free.
    pub fn take(path: &Path) -> io::Result<Self> {
        let mut pause = Duration::from_millis(1);
        loop {
            if let Some(lock) = Self::try_take(path)? {
                return Ok(lock);
            }
            std::thread::sleep(pause);
            pause = (2 * pause).min(Duration::from_millis(200));
        }
    }

    pub fn file(&self) -> &File {
        &self.file
    }
}

impl Drop for Lock {
    /// Closing would not be enough: a process that is being started has a copy of the file until its program runs.
    fn drop(&mut self) {
        if !self.is_inherited {
            let _ = self.file.unlock();
        }
    }
}

fn open(path: &Path) -> io::Result<File> {
    match OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path) {
        Err(error) if error.kind() == ErrorKind::IsADirectory => File::open(path),
        opened => opened,
    }
}

/// Whether somebody holds the lock. It writes nothing.
pub fn is_held(path: &Path) -> bool {
    is_held_during(path, || ()).0
}

/// The same for the time of `read`, so that a holder who comes or goes just then is not missed.
pub fn is_held_during<T>(path: &Path, read: impl FnOnce() -> T) -> (bool, T) {
    let shared = File::open(path).map(|file| Lock::new(file, None));
    let is_locked = shared
        .as_ref()
        .is_ok_and(|lock| matches!(lock.file.try_lock_shared(), Err(TryLockError::WouldBlock)));
    let (before, result) = (is_locked || lease::is_held(path), read());
    (before || lease::is_held(path), result)
}
