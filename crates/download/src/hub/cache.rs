//! One model's part of the cache, in the layout of `huggingface_hub`:
//!
//! ```text
//! models--OWNER--NAME/blobs/ETAG               a file's content
//! models--OWNER--NAME/snapshots/COMMIT/FILE    a link to its blob
//! models--OWNER--NAME/.no_exist/COMMIT/FILE    the commit has no such file
//! models--OWNER--NAME/refs/BRANCH              a commit
//! .locks/models--OWNER--NAME/ETAG.lock         held during a download
//! ```

use super::{HubError, is_commit};
use hcddl_files::lock::Lock;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

pub struct Cache {
    folder: PathBuf,
    locks: PathBuf,
}

impl Cache {
    pub fn new(root: &Path, name: &str) -> Self {
        let folder = format!("models--{}", name.replace('/', "--"));
        Self { folder: root.join(&folder), locks: root.join(".locks").join(folder) }
    }

    /// The cached commit that a revision last meant.
    pub fn commit(&self, revision: &str) -> Option<String> {
        let stored = fs::read_to_string(self.folder.join("refs").join(revision));
        let commit = stored.as_deref().map_or(revision, str::trim);
        (is_commit(commit) && self.snapshot(commit).is_dir()).then(|| commit.to_owned())
    }

    pub fn snapshot(&self, commit: &str) -> PathBuf {
        self.folder.join("snapshots").join(commit)
    }

    pub fn blob(&self, etag: &str) -> PathBuf {
        self.folder.join("blobs").join(etag)
    }

    fn absence(&self, commit: &str, file: &str) -> PathBuf {
        self.folder.join(".no_exist").join(commit).join(file)
    }

    /// Whether the file is here, or is known not to exist.
    pub fn knows(&self, commit: &str, file: &str) -> bool {
        self.snapshot(commit).join(file).exists() || self.absence(commit, file).exists()
    }

    /// Records what later runs need to do without the network. Failure is no error, as a complete cache may be read-only.
    pub fn remember(&self, revision: &str, commit: &str, absent: &[&str]) {
        for path in absent.iter().map(|file| self.absence(commit, file)) {
            let _ = create_parent(&path).map(|()| File::create(&path));
        }
        let Ok(_lock) = self.lock("refs") else { return };
        if self.commit(revision).as_deref() != Some(commit) {
            let path = self.folder.join("refs").join(revision);
            let _ = create_parent(&path).map(|()| hcddl_files::atomic::replace(&path, commit.as_bytes()));
        }
    }

    /// Waits until no other process downloads this blob.
    pub fn lock(&self, etag: &str) -> Result<Lock, HubError> {
        let path = self.locks.join(format!("{etag}.lock"));
        create_parent(&path)?;
        if hcddl_files::lock::is_held(&path) {
            tracing::info!("waiting for another process to release {}", path.display());
        }
        Lock::take(&path).map_err(HubError::cache(&path))
    }

    /// Puts a blob into a snapshot. Without symbolic links, as on exFAT, the blob itself moves there.
    pub fn link(&self, commit: &str, file: &str, etag: &str) -> Result<(), HubError> {
        let (path, target) = (self.snapshot(commit).join(file), Path::new("../../blobs").join(etag));
        create_parent(&path)?;
        let _ = fs::remove_file(&path);
        std::os::unix::fs::symlink(target, &path)
            .or_else(|_| if path.exists() { Ok(()) } else { fs::rename(self.blob(etag), &path) })
            .map_err(HubError::cache(&path))
    }
}

pub fn create_parent(path: &Path) -> Result<(), HubError> {
    path.parent().map_or(Ok(()), |folder| fs::create_dir_all(folder).map_err(HubError::cache(folder)))
}
