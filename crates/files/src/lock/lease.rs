//! A lock that needs only files. Each contender creates its own, and holds the lock if it then finds no other that is alive.

use std::fs::{self, DirEntry, File};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

const RENEWAL: Duration = Duration::from_secs(10);
/// NFS may show a file's time a minute late.
const EXPIRY: Duration = Duration::from_secs(120);

#[derive(Debug)]
pub(super) struct Lease {
    path: PathBuf,
    _renewing: Sender<()>,
}

impl Lease {
    pub fn try_take(locked: &Path) -> io::Result<Option<Self>> {
        loop {
            let draw = RandomState::new().hash_one(());
            let name = format!("{}_{}_{draw:x}", machine().unwrap_or_default(), std::process::id());
            match Self::create(&folder(locked), &name) {
                Ok(own) if living(locked).all(|entry| entry.path() == own.path) => return Ok(Some(own)),
                // The last holder has just removed the folder.
                Err(error)
                    if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::AlreadyExists)
                        && !folder(locked).is_file() => {}
                other => drop(other?),
            }
            // Two that came together have both withdrawn.
            std::thread::sleep(Duration::from_millis(5 + draw % 20));
            if is_held(locked) {
                return Ok(None);
            }
        }
    }

    fn create(folder: &Path, name: &str) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let (file, (renewing, ended)) = (File::create_new(folder.join(name))?, channel());
        std::thread::spawn(move || {
            while ended.recv_timeout(RENEWAL) == Err(RecvTimeoutError::Timeout) {
                let _ = file.write_at(b"\n", 0).and_then(|_| file.sync_data());
            }
        });
        Ok(Self { path: folder.join(name), _renewing: renewing })
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
        let _ = self.path.parent().map(fs::remove_dir);
    }
}

pub(super) fn is_held(locked: &Path) -> bool {
    living(locked).next().is_some()
}

fn folder(locked: &Path) -> PathBuf {
    match locked.file_name().filter(|_| !locked.is_dir()) {
        Some(name) => locked.with_file_name(format!(".{}.leases", name.display())),
        None => locked.join(".leases"),
    }
}

/// Names the set of processes that `/proc` shows.
fn machine() -> Option<String> {
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    Some(format!("{}-{}", boot.trim(), fs::metadata("/proc/self/ns/pid").ok()?.ino()))
}

fn living(locked: &Path) -> impl Iterator<Item = DirEntry> {
    fs::read_dir(folder(locked)).into_iter().flatten().flatten().filter(|entry| {
        match entry.file_name().to_string_lossy().split('_').collect::<Vec<_>>()[..] {
            [own, process, _] if machine().as_deref() == Some(own) => {
                Path::new("/proc").join(process).exists()
            }
            [_, _, _] => entry
                .metadata()
                .and_then(|file| file.modified())
                .is_ok_and(|time| time.elapsed().unwrap_or_default() < EXPIRY),
            _ => false,
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Lock;

    #[test]
    fn contenders_lose_no_update() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("count");
        let count = || {
            for _lease in std::iter::repeat_with(|| Lease::try_take(&path).unwrap()).flatten().take(10) {
                let before = fs::read_to_string(&path).unwrap_or_default();
                std::thread::sleep(Duration::from_millis(1));
                fs::write(&path, before + "x").unwrap();
            }
        };
        std::thread::scope(|scope| drop([0; 4].map(|_| scope.spawn(count))));
        assert_eq!((fs::read(&path).unwrap().len(), fs::read_dir(&dir).unwrap().count()), (40, 1));
    }

    #[test]
    fn the_lease_of_another_machine_holds_until_it_expires() {
        let dir = tempfile::tempdir().unwrap();
        let other = Lease::create(&folder(dir.path()), "elsewhere_1_0").unwrap();
        assert!(
            Lease::try_take(dir.path()).unwrap().is_none() && Lock::try_take(dir.path()).unwrap().is_none()
        );
        File::create(&other.path).unwrap().set_modified(std::time::SystemTime::now() - EXPIRY).unwrap();
        assert!(Lease::try_take(dir.path()).unwrap().is_some());
    }
}
