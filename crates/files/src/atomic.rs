//! Files that are never half-written: whatever is killed, a file is as it was or as it is to be.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

/// A file that takes the place of another one when it is whole.
#[derive(Debug)]
pub struct Replacement {
    path: PathBuf,
    partial: PathBuf,
    file: File,
}

impl Replacement {
    /// Begins one, under another name in the same folder.
    ///
    /// # Errors
    /// When it cannot be made.
    pub fn create(path: &Path) -> io::Result<Self> {
        let partial = partial_path(path)?;
        let file = File::create(&partial)?;
        Ok(Self { path: path.to_owned(), partial, file })
    }

    /// Gives it its name, durably: content and name are on the disk afterwards.
    ///
    /// # Errors
    /// When it cannot be written; the old file, if any, is then as it was.
    pub fn keep(self) -> io::Result<()> {
        self.file.sync_all()?;
        self.rename()?;
        self.path.parent().into_iter().for_each(sync_names);
        Ok(())
    }

    /// Gives it its name, as [`refresh`] does.
    ///
    /// # Errors
    /// As [`Replacement::keep`].
    pub fn rename(&self) -> io::Result<()> {
        fs::rename(&self.partial, &self.path)
    }
}

impl Drop for Replacement {
    /// One that was not kept goes; after its renaming there is nothing of that name.
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.partial);
    }
}

impl Write for Replacement {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl io::Seek for Replacement {
    fn seek(&mut self, to: io::SeekFrom) -> io::Result<u64> {
        self.file.seek(to)
    }
}

/// Writes a whole file, durably.
///
/// # Errors
/// When it cannot be written; the old file, if any, is then as it was.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = Replacement::create(path)?;
    file.write_all(bytes)?;
    file.keep()
}

/// As [`replace`], for a file that only its owner may read.
#[doc(hidden)]
pub fn replace_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    use std::os::unix::fs::OpenOptionsExt;
    let partial = partial_path(path)?;
    let _ = fs::remove_file(&partial);
    let file = File::options().write(true).create_new(true).mode(0o600).open(&partial)?;
    let mut file = Replacement { path: path.to_owned(), partial, file };
    file.write_all(bytes)?;
    file.keep()
}

fn partial_path(path: &Path) -> io::Result<PathBuf> {
    let name = path.file_name().ok_or_else(|| io::Error::other("the path has no file name"))?;
    Ok(path.with_file_name(format!(".{}.part", name.to_string_lossy())))
}

/// Moves a whole file, durably.
#[doc(hidden)]
pub fn move_file(from: &Path, to: &Path) -> io::Result<()> {
    File::open(from)?.sync_all()?;
    fs::rename(from, to)?;
    to.parent().into_iter().for_each(sync_names);
    Ok(())
}

/// As [`replace`], for what is written again soon: after a power cut it may be the old file, or empty.
///
/// # Errors
/// As [`replace`].
pub fn refresh(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = Replacement::create(path)?;
    file.write_all(bytes)?;
    file.rename()
}

/// Makes the files of a folder durable, and their names; not those in its folders.
///
/// # Errors
/// When one cannot be opened or written.
pub fn sync_folder(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            match File::open(entry.path()) {
                Ok(file) => file.sync_all()?,
                // Of somebody else, as a user's editor.
                Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => {}
                Err(error) => return Err(error),
            }
        }
    }
    sync_names(folder);
    Ok(())
}

/// Names are durable once their folder is synced; systems that cannot open one do without.
fn sync_names(folder: &Path) {
    // The parent of a bare file name is empty.
    if let Ok(folder) = File::open(folder.join(".")) {
        let _ = folder.sync_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_written_leaves_the_old_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a");
        replace(&path, b"1").unwrap();
        fs::create_dir(folder.path().join(".a.part")).unwrap();
        assert!(replace(&path, b"2").is_err() && refresh(&path, b"2").is_err());
        assert_eq!(fs::read(&path).unwrap(), b"1");
    }

    #[test]
    fn nothing_is_left_of_what_was_not_kept() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a");
        let mut file = Replacement::create(&path).unwrap();
        file.write_all(b"half").unwrap();
        drop(file);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
        refresh(&path, b"1").unwrap();
        replace(&path, b"2").unwrap();
        assert_eq!(
            (fs::read(&path).unwrap(), fs::read_dir(folder.path()).unwrap().count()),
            (b"2".to_vec(), 1)
        );
    }
}
