//! Identifies a model's files. A run records `xxh3-WEIGHTS+TOKENIZER`, in two parts because not every host has both.

use super::files::unavailable;
use hcddl_domain::OptionError;
use hcddl_domain::digest::{Digest, of_bytes};
use std::io::Read;
use std::path::PathBuf;

/// Part of the checksum's definition, which runs store.
const BLOCK_BYTES: u64 = 1 << 20;

/// Reads the files in blocks: hashing the memory map would make every page resident.
pub(super) fn of_files(files: &[PathBuf]) -> Result<Digest, OptionError> {
    let (mut digests, mut block) = (Vec::new(), Vec::new());
    for path in files {
        let unreadable = |error| unavailable(format!("cannot read `{}`: {error}", path.display()));
        let file = std::fs::File::open(path).map_err(unreadable)?;
        while (&file).take(BLOCK_BYTES).read_to_end(&mut block).map_err(unreadable)? > 0 {
            digests.extend(of_bytes(&block).0.to_le_bytes());
            block.clear();
        }
    }
    Ok(of_bytes(&digests))
}

/// The prefix keeps YAML from reading it as a number.
pub(super) fn text(weights: Digest, tokenizer: Digest) -> String {
    format!("xxh3-{weights}+{tokenizer}")
}
