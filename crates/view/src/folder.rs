//! File access that cannot leave the served directory.

use hcddl_domain::error::UserError;
use hcddl_files::volatile;
use serde_json::Value;
use std::fmt::Display;
use std::fs::{self, File, Metadata};
use std::io::{ErrorKind, Read, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

/// No file that hcddl writes and the viewer reads whole comes near this size.
const FILE_BYTES_MAX: u64 = 256 << 20;

#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("the served directory has no such run or study")]
    NotFound,
    #[error("{name}: {problem}")]
    File { name: String, problem: String },
    #[error(transparent)]
    Report(#[from] UserError),
}

impl ReadError {
    pub fn file(name: &str, problem: impl Display) -> Self {
        Self::File { name: name.to_owned(), problem: problem.to_string() }
    }
}

pub type Result<T> = std::result::Result<T, ReadError>;

/// A directory at or below the served one. Its path holds no symbolic links.
#[derive(Clone)]
pub struct Folder {
    root: Arc<Path>,
    path: PathBuf,
}

impl Folder {
    pub fn root(path: &Path) -> Option<Self> {
        let path = path.canonicalize().ok()?;
        Some(Self { root: path.as_path().into(), path })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Follows a relative path; `None` if nothing is there.
    fn resolve(&self, name: &str) -> Result<Option<(PathBuf, Metadata)>> {
        let outside = || ReadError::file(name, "it leads outside the served directory");
        let (mut path, mut found) = (self.path.clone(), None);
        for component in Path::new(name).components() {
            match component {
                Component::Normal(step) => path.push(step),
                Component::CurDir => {}
                _ => return Err(outside()),
            }
            found = match path.symlink_metadata() {
                Ok(link) if link.is_symlink() => {
                    let target = path.canonicalize().ok().filter(|target| target.starts_with(&self.root));
                    path = target.ok_or_else(outside)?;
                    path.metadata().ok()
                }
                Ok(metadata) => Some(metadata),
                Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                    return Ok(None);
                }
                Err(error) => return Err(ReadError::file(name, error)),
            };
        }
        Ok(found.map(|metadata| (path, metadata)))
    }

    pub fn child(&self, name: &str) -> Option<Self> {
        let (path, metadata) = self.resolve(name).ok()??;
        metadata.is_dir().then(|| Self { root: Arc::clone(&self.root), path })
    }

    /// The directories in it, by name. Links are left out: they lead outside, or to one that is listed anyway.
    pub fn children(&self) -> Vec<(String, Self)> {
        let entries = fs::read_dir(&self.path).into_iter().flatten().flatten();
        let mut children: Vec<_> = entries
            .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
            .map(|entry| {
                let name = entry.file_name().to_string_lossy().into_owned();
                (name, Self { root: Arc::clone(&self.root), path: entry.path() })
            })
            .collect();
        children.sort_by(|a, b| a.0.cmp(&b.0));
        children
    }

    /// Whether it has an entry of this name, readable or not.
    pub fn has(&self, name: &'static str) -> bool {
        self.path.join(name).symlink_metadata().is_ok()
    }

    /// A text that changes whenever the file does; empty if there is no file.
    pub fn stamp(&self, name: &str) -> String {
        let Ok(Some((path, file))) = self.resolve(name) else { return String::new() };
        let file = volatile::newer_copy(&path).and_then(|copy| copy.metadata().ok()).unwrap_or(file);
        format!("{}.{}.{}.{};", file.ino(), file.len(), file.ctime(), file.ctime_nsec())
    }

    pub fn modified_unix_s(&self, name: &str) -> Option<f64> {
        Some(self.resolve(name).ok()??.1.mtime() as f64)
    }

    pub fn open(&self, name: &str) -> Result<Option<File>> {
        let Some((path, metadata)) = self.resolve(name)? else { return Ok(None) };
        // Opening a named pipe would block.
        if !metadata.is_file() {
            return Err(ReadError::file(name, "it is not a regular file"));
        }
        match volatile::open(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            opened => opened.map(Some).map_err(|error| ReadError::file(name, error)),
        }
    }

    pub fn text(&self, name: &str) -> Result<Option<String>> {
        let Some(mut file) = self.open(name)? else { return Ok(None) };
        if file.metadata().is_ok_and(|file| file.len() > FILE_BYTES_MAX) {
            return Err(ReadError::file(name, "it is larger than 256 MiB"));
        }
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).map_err(|error| ReadError::file(name, error))?;
        hcddl_domain::text::decode(bytes).map(Some).map_err(|error| ReadError::file(name, error))
    }

    /// A JSON object; null if there is no file.
    pub fn json(&self, name: &str) -> Result<Value> {
        let Some(text) = self.text(name)? else { return Ok(Value::Null) };
        // `parse` runs the parser as compiled in serde_json, which every profile optimises.
        match text.parse::<Value>() {
            Ok(value) if value.is_object() => Ok(value),
            Ok(_) => Err(ReadError::file(name, "expected a JSON object")),
            Err(error) => Err(ReadError::file(name, error)),
        }
    }

    /// The lines that begin in the last `bytes` of a file.
    pub fn tail(&self, name: &str, bytes: u64) -> Result<String> {
        let Some(mut file) = self.open(name)? else { return Ok(String::new()) };
        let start = file.metadata().map_or(0, |file| file.len().saturating_sub(bytes));
        let mut tail = Vec::new();
        let read = file.seek(SeekFrom::Start(start)).and_then(|_| file.take(bytes).read_to_end(&mut tail));
        read.map_err(|error| ReadError::file(name, error))?;
        let text = String::from_utf8_lossy(&tail);
        Ok(if start == 0 { &text[..] } else { text.split_once('\n').unwrap_or_default().1 }.to_owned())
    }

    /// Checks everything below it, before its path goes to a reader that follows links.
    pub fn check_all(&self) -> Result<()> {
        let entries = fs::read_dir(&self.path).map_err(|error| ReadError::file("the directory", error))?;
        for entry in entries.flatten() {
            if !entry.file_type().is_ok_and(|kind| kind.is_file() || kind.is_dir()) {
                self.open(&entry.file_name().to_string_lossy())?;
            }
        }
        self.children().iter().try_for_each(|(_, child)| child.check_all())
    }
}
