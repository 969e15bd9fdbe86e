//! Checkpoints: one value in one file, replaced as a whole or not at all.
//!
//! A fixed head (magic word, format, length, digest) is followed by two MessagePack maps: the versions, then the
//! state with its field names. A new field therefore needs `#[serde(default)]` and no migration. To rename a field
//! or change its meaning, raise `NODE_STATE` or `SIMULATOR_STATE` and migrate.
//!
//! Formats 3 and 26 are converted in memory. The old file stays until a new checkpoint is synced and renamed over it.

mod format3;
mod layout;
mod message_pack;
#[cfg(test)]
mod tests;

use hcddl_domain::digest::{Digest, Digesting, of_bytes};
use hcddl_files::atomic::Replacement;
use layout::{FORMAT_26, LayoutError};
use rmp_serde::config::BytesMode;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fs;
use std::io::{BufWriter, Seek, Write};
use std::path::{Path, PathBuf};
use thiserror::Error;

/// Name of the file in a run directory.
pub const FILE: &str = "checkpoint.bin";
/// Version of the container. The state inside it has versions of its own.
pub const CHECKPOINT_VERSION: u32 = 27;
/// Version of the state of nodes, counters and evaluation.
const NODE_STATE: u32 = 1;
/// Version of the event queue and of the network and device models. Deployed nodes do not depend on it.
const SIMULATOR_STATE: u32 = 1;

const RELEASE: &str = env!("CARGO_PKG_VERSION");
const MAGIC: [u8; 8] = *b"hcddlckp";
const HEAD: usize = 8 + 4 + 8 + 16;

/// Why a checkpoint cannot be written or read.
#[derive(Debug, Error)]
pub enum CheckpointError {
    /// There is none.
    #[error("no checkpoint in `{0}`; the run ended before its first one: start it again without --resume")]
    Missing(PathBuf),
    /// Not a checkpoint, or a damaged one.
    #[error(
        "the checkpoint `{path}` {problem}; the file is unchanged: restore it from a copy, \
         or start the run again without --resume"
    )]
    Damaged {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        problem: String,
    },
    /// A format that no release up to this one has written.
    #[error(
        "the checkpoint `{path}` has format {found}, but hcddl {RELEASE} reads formats 3, 26 and {CHECKPOINT_VERSION}; \
         a newer release or a development build wrote it: resume with that program"
    )]
    Version {
        /// The file.
        path: PathBuf,
        /// Its format.
        found: u32,
    },
    /// Written by a newer release.
    #[error(
        "the checkpoint `{path}` was written by hcddl {release}, which is newer than this program ({RELEASE}); \
         upgrade hcddl to resume the run"
    )]
    Newer {
        /// The file.
        path: PathBuf,
        /// The version of the program that wrote it.
        release: String,
    },
    /// The value cannot be encoded: a bug, not the user's fault.
    #[error("cannot encode the checkpoint: {0}")]
    Encode(#[from] rmp_serde::encode::Error),
    /// The operating system said no.
    #[error("cannot {doing} `{path}`: {error}")]
    Io {
        /// Write, read...
        doing: &'static str,
        /// Which file.
        path: PathBuf,
        /// What the system said.
        error: std::io::Error,
    },
}

/// Why bytes with a correct digest are no state.
#[derive(Debug, Error)]
pub(super) enum DecodeError {
    #[error(transparent)]
    Positional(#[from] LayoutError),
    #[error(transparent)]
    Named(#[from] hcddl_domain::reader::ReadError),
}

/// What a checkpoint holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// All nodes of a simulation, and the simulator.
    Simulation,
    /// One deployed node.
    Node,
}

#[derive(Serialize, Deserialize)]
struct Versions {
    hcddl_version: String,
    node_state: u32,
    simulator_state: Option<u32>,
}

impl Versions {
    fn current(content: Content) -> Self {
        let simulator_state = (content == Content::Simulation).then_some(SIMULATOR_STATE);
        Self { hcddl_version: RELEASE.to_owned(), node_state: NODE_STATE, simulator_state }
    }

    /// A newer release may add fields without raising a version, and this one would drop them silently.
    fn are_newer(&self) -> bool {
        let numbers = |version: &str| -> Vec<u64> {
            version.split(['.', '-', '+']).take(3).map_while(|part| part.parse().ok()).collect()
        };
        self.node_state > NODE_STATE
            || self.simulator_state > Some(SIMULATOR_STATE)
            || numbers(&self.hcddl_version) > numbers(RELEASE)
    }
}

/// Replaces the checkpoint of a simulation.
///
/// # Errors
/// As [`Content::write`].
pub fn write<T: Serialize>(dir: &Path, value: &T) -> Result<(), CheckpointError> {
    Content::Simulation.write(dir, value)
}

/// Reads the checkpoint of a simulation.
///
/// # Errors
/// As [`Content::read`].
pub fn read<T: DeserializeOwned>(dir: &Path) -> Result<T, CheckpointError> {
    Content::Simulation.read(dir)
}

/// Reads the bytes of the checkpoint of a simulation.
pub fn decode<T: DeserializeOwned>(path: PathBuf, bytes: &[u8]) -> Result<T, CheckpointError> {
    Content::Simulation.decode(path, bytes)
}

impl Content {
    /// Replaces the checkpoint of a directory.
    ///
    /// # Errors
    /// [`CheckpointError::Io`] when the disk is full or the directory is gone; the old checkpoint is kept.
    pub fn write<T: Serialize>(self, dir: &Path, value: &T) -> Result<(), CheckpointError> {
        let path = dir.join(FILE);
        let failed = |error| CheckpointError::Io { doing: "write", path: path.clone(), error };
        let mut file = Replacement::create(&path).map_err(failed)?;
        // The state is several times the model, so it goes straight to the file, and its head follows.
        file.write_all(&[0; HEAD]).map_err(failed)?;
        let mut payload = BufWriter::with_capacity(1 << 16, Digesting::new(&mut file));
        match append_named(&mut payload, &Versions::current(self))
            .and_then(|()| append_named(&mut payload, value))
        {
            Err(rmp_serde::encode::Error::InvalidValueWrite(error)) => return Err(failed(error.into())),
            encoded => encoded?,
        }
        let (length, digest) = payload.into_inner().map_err(|error| failed(error.into_error()))?.finish();
        file.rewind().map_err(failed)?;
        file.write_all(&head(CHECKPOINT_VERSION, length, digest)).map_err(failed)?;
        file.keep().map_err(failed)
    }

    /// Reads the checkpoint of a directory, written by this release or an earlier one.
    ///
    /// # Errors
    /// [`CheckpointError`] when there is none, when it is truncated or damaged, or from a newer release.
    pub fn read<T: DeserializeOwned>(self, dir: &Path) -> Result<T, CheckpointError> {
        let path = dir.join(FILE);
        match fs::read(&path) {
            Ok(bytes) => self.decode(path, &bytes),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                Err(CheckpointError::Missing(dir.to_owned()))
            }
            Err(error) => Err(CheckpointError::Io { doing: "read", path, error }),
        }
    }

    /// Decodes a state in every format without checking a digest, which a fuzzer cannot forge.
    #[doc(hidden)]
    pub fn fuzz<T: DeserializeOwned>(self, state: &[u8]) {
        for format in [3, 26, CHECKPOINT_VERSION] {
            let _ = self.state::<T>(format, state);
        }
    }

    fn decode<T: DeserializeOwned>(self, path: PathBuf, bytes: &[u8]) -> Result<T, CheckpointError> {
        let (format, state) = verify(&path, bytes)?;
        self.state(format, state)
            .map_err(|error| CheckpointError::Damaged { path, problem: format!("is damaged: {error}") })
    }

    fn state<T: DeserializeOwned>(self, format: u32, bytes: &[u8]) -> Result<T, DecodeError> {
        let root = match self {
            Self::Simulation => "Checkpoint",
            Self::Node => "Saved",
        };
        match format {
            3 => from_tree(format3::read(root, bytes)?),
            26 => from_format_26(root, bytes),
            _ => from_named(bytes),
        }
    }
}

fn head(format: u32, length: u64, Digest(digest): Digest) -> Vec<u8> {
    [&MAGIC[..], &format.to_le_bytes(), &length.to_le_bytes(), &digest.to_le_bytes()].concat()
}

/// Checks the head and the versions. Returns the format and the encoded state.
fn verify<'a>(path: &Path, bytes: &'a [u8]) -> Result<(u32, &'a [u8]), CheckpointError> {
    let damaged = |problem: String| CheckpointError::Damaged { path: path.to_owned(), problem };
    let truncated = || damaged(format!("is truncated ({} bytes)", bytes.len()));
    let (stored, payload) = bytes.split_at_checked(HEAD).ok_or_else(truncated)?;
    if stored[..8] != MAGIC {
        return Err(damaged("is not a checkpoint of hcddl".to_owned()));
    }
    let found = u32::from_le_bytes(std::array::from_fn(|i| stored[8 + i]));
    let length = u64::from_le_bytes(std::array::from_fn(|i| stored[12 + i]));
    if (payload.len() as u64) < length {
        return Err(truncated());
    }
    if stored != head(found, payload.len() as u64, of_bytes(payload)) {
        return Err(damaged("is damaged: its digest does not match".to_owned()));
    }
    if matches!(found, 3 | 26) {
        return Ok((found, payload));
    }
    let mut state = payload;
    match message_pack::read::<Versions>(&mut state) {
        Ok(versions) if versions.are_newer() => {
            Err(CheckpointError::Newer { path: path.to_owned(), release: versions.hcddl_version })
        }
        _ if found != CHECKPOINT_VERSION => Err(CheckpointError::Version { path: path.to_owned(), found }),
        Ok(_) => Ok((found, state)),
        Err(error) => Err(damaged(format!("is damaged: {error}"))),
    }
}

pub(super) fn append_named<T: Serialize>(
    bytes: &mut impl Write,
    value: &T,
) -> Result<(), rmp_serde::encode::Error> {
    // Compressed and masked updates are `Vec<u8>`; as arrays of numbers they would be half as large again.
    value.serialize(
        &mut rmp_serde::Serializer::new(bytes).with_struct_map().with_bytes(BytesMode::ForceIterables),
    )
}

pub(super) fn from_named<T: DeserializeOwned>(mut bytes: &[u8]) -> Result<T, DecodeError> {
    Ok(message_pack::read(&mut bytes)?)
}

pub(super) fn from_format_26<T: DeserializeOwned>(root: &str, bytes: &[u8]) -> Result<T, DecodeError> {
    from_tree(FORMAT_26.read(root, bytes, |_, _| {})?)
}

/// Goes through bytes, so that old and new files share one decoder.
fn from_tree<T: DeserializeOwned>(tree: rmpv::Value) -> Result<T, DecodeError> {
    let mut bytes = Vec::new();
    rmpv::encode::write_value(&mut bytes, &tree).expect("a vector accepts every write");
    drop(tree);
    from_named(&bytes)
}
