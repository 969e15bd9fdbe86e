//! Files that the programs of earlier releases wrote still open. `store.py` writes the archive of a release.

mod checkpoints;
mod deployed;
mod federation;
mod projects;
mod runs;
mod services;
mod studies;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The releases whose files are stored here, oldest first.
pub const RELEASES: [&str; 6] = ["ee39709", "8a7e745", "0.2.0", "0.3.0", "0.4.0", "0.5.0"];
/// Tuned studies, systemd units and runs with Python components are stored from 0.4.0 on.
const SINCE_0_4: &[&str] = RELEASES.split_at(4).1;
/// Studies can grow from 0.5.0 on.
const SINCE_0_5: &[&str] = RELEASES.split_at(5).1;

/// Named by the archive's digest and renamed into place, so that tests in several processes can share it.
fn unpacked(release: &str) -> PathBuf {
    let archive = fs::read(crate::common::file(&format!("tests/compat/releases/{release}.tar.gz"))).unwrap();
    let cache = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let folder = cache.join(format!("{release}-{}", hcddl::domain::digest::of_bytes(&archive)));
    if !folder.exists() {
        let fresh = tempfile::tempdir_in(cache).unwrap();
        tar::Archive::new(flate2::read::GzDecoder::new(&archive[..]))
            .unpack(fresh.path().join("files"))
            .unwrap();
        assert!(fs::rename(fresh.path().join("files"), &folder).is_ok() || folder.exists());
    }
    folder
}

/// A stored file or directory. Tests only read it: they work in a [`Restored`] copy.
pub fn stored(release: &str, path: &str) -> PathBuf {
    let path = unpacked(release).join(path);
    assert!(path.exists(), "`{}` is not stored", path.display());
    path
}

/// The sorted names in a stored directory.
pub fn names(release: &str, path: &str) -> Vec<String> {
    let entries = fs::read_dir(stored(release, path)).unwrap();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

pub fn json(path: impl AsRef<Path>) -> serde_json::Value {
    let path = path.as_ref();
    let bytes = fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    serde_json::from_slice(&bytes).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// How a command ended.
pub struct Ran {
    pub code: Option<i32>,
    /// Standard output, then standard error.
    pub text: String,
}

/// A copy of a stored directory, named `run`, in a temporary folder.
pub struct Restored {
    pub dir: PathBuf,
    origin: String,
    folder: tempfile::TempDir,
}

impl Restored {
    pub fn new(release: &str, path: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path().join("run");
        copy(&stored(release, path), &dir);
        Self { dir, origin: format!("{release}/{path}"), folder }
    }

    /// A copy of a stored folder that holds `run` among other runs and their inputs.
    pub fn project(release: &str, path: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        copy(&stored(release, path), folder.path());
        Self { dir: folder.path().join("run"), origin: format!("{release}/{path}"), folder }
    }

    /// Points these records of a project at its copy.
    fn relocate(&self, records: &[PathBuf]) {
        for path in records {
            let text = fs::read_to_string(path).unwrap();
            fs::write(path, text.replace("/tmp/hcddl-project", self.folder.path().to_str().unwrap()))
                .unwrap();
        }
    }

    /// Runs today's program in the folder that holds `run`.
    pub fn hcddl(&self, args: &[&str]) -> Ran {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
        command.env("HF_HUB_CACHE", "hub").env("HF_HUB_OFFLINE", "1").env_remove("HCDDL_DATA");
        command.env("HF_ASSETS_CACHE", "assets");
        let output = command.args(args).current_dir(self.folder.path()).output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        Ran { code: output.status.code(), text }
    }

    /// The output of a command that must succeed.
    pub fn succeeds(&self, args: &[&str]) -> String {
        let Ran { code, text } = self.hcddl(args);
        assert_eq!(code, Some(0), "{}: hcddl {args:?}\n{text}", self.origin);
        text
    }

    /// The output of a command that must end with an error, not with a panic or a signal.
    pub fn fails(&self, args: &[&str]) -> String {
        let Ran { code, text } = self.hcddl(args);
        assert!(matches!(code, Some(1 | 2)), "{}: hcddl {args:?} ended with {code:?}\n{text}", self.origin);
        text
    }

    /// A JSON file of the copy.
    pub fn json(&self, name: &str) -> serde_json::Value {
        json(self.dir.join(name))
    }
}

fn copy(from: &Path, to: &Path) {
    if from.is_file() {
        fs::copy(from, to).unwrap();
        return;
    }
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let name = entry.unwrap().file_name();
        copy(&from.join(&name), &to.join(&name));
    }
}
