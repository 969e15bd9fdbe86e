//! One run at a time on a host, for each user: `<base>/lock`, locked as long as the supervisor or one of its nodes lives.

use rustix::io::{FdFlags, fcntl_setfd};
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The lock of a host. The processes started while it is held inherit it, so that nodes whose supervisor was killed
/// still keep a second run away.
#[derive(Debug)]
pub struct Lock {
    held: hcddl_files::lock::Lock,
}

impl Lock {
    /// The lock file of the base directory that a run directory (`<base>/runs/<run>`) is in.
    #[must_use]
    pub fn path(run_dir: &Path) -> PathBuf {
        run_dir.ancestors().nth(2).unwrap_or(Path::new(".")).join("lock")
    }

    /// Takes the lock for a run; `Err(Ok(run))` when another run (or this one) holds it.
    ///
    /// # Errors
    /// The name of the run that holds it, or what the system said.
    pub fn take(path: &Path, run: &str) -> Result<Self, Result<String, io::Error>> {
        let holder = || std::fs::read_to_string(path).map(|name| name.trim().to_owned());
        let mut held = hcddl_files::lock::Lock::try_take(path).map_err(Err)?.ok_or_else(holder)?;
        let write = |mut file: &File| {
            fcntl_setfd(file, FdFlags::empty())?;
            file.set_len(0)?;
            writeln!(file, "{run}")
        };
        write(held.file()).map_err(Err)?;
        held.is_inherited = true;
        Ok(Self { held })
    }

    /// Gives it back, also for processes that have inherited it.
    pub fn release(mut self) {
        // The name goes first: who sees the lock free sees no name of a run that is over.
        let _ = self.held.file().set_len(0);
        self.held.is_inherited = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_second_is_told_who_was_first() {
        let folder = tempfile::tempdir().unwrap();
        let path = Lock::path(&folder.path().join("runs/first"));
        assert_eq!(path, folder.path().join("lock"));
        let first = Lock::take(&path, "first").unwrap();
        assert_eq!(Lock::take(&path, "second").unwrap_err().unwrap(), "first");
        let inherited = first.held.file().try_clone().unwrap();
        first.release();
        assert_eq!(std::fs::read(&path).unwrap(), b"");
        Lock::take(&path, "second").unwrap();
        drop(inherited);
    }
}
