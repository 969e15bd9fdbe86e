//! The cache of quantised bases. A copy names the checksum of its original, and stands in for it on a host.

use super::files::{CONFIG, unavailable};
use super::{checksum, refusal};
use hcddl_domain::OptionError;
use hcddl_domain::digest::Digest;
use hcddl_download::hub::Hub;
use hcddl_pretrained::{Base, BlockFormat};
use serde::{Deserialize, Serialize};
use std::fs;
use std::path::Path;
use std::sync::Arc;

pub(super) const ORIGIN: &str = "quantised.json";
/// Raised whenever the same original would give other bytes.
const FORMAT: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Origin {
    format: u32,
    bits: u8,
    original: String,
    copy: String,
}

/// The checksum of a base's original, and the bits of the base if it is a quantised copy.
pub(super) fn identify(base: &Base, folder: &Path) -> Result<(Digest, Option<u8>), OptionError> {
    let own = checksum::of_files(base.files())?;
    let Ok(bytes) = fs::read(folder.join(ORIGIN)) else { return Ok((own, None)) };
    let origin = serde_json::from_slice::<Origin>(&bytes)
        .ok()
        .filter(|origin| origin.format == FORMAT && origin.copy == own.to_string());
    let found = origin.and_then(|origin| {
        Some((Digest(u128::from_str_radix(&origin.original, 16).ok()?), Some(origin.bits)))
    });
    found.ok_or_else(|| {
        refusal("from", format!("the quantised model in `{}` is damaged", folder.display()), "delete it")
    })
}

/// The quantised copy of a base, which is made if the cache has no intact one.
pub(super) fn cached(base: &Base, original: Digest, bits: u8) -> Result<Arc<Base>, OptionError> {
    let cache = Hub::from_env().assets().join("hcddl/quantised");
    let folder = cache.join(format!("{original}-q{bits}-v{FORMAT}"));
    let intact = || {
        Base::open(&folder).ok().filter(|copy| identify(copy, &folder).ok() == Some((original, Some(bits))))
    };
    if let Some(copy) = intact() {
        return Ok(copy);
    }
    let unwritable = |error| {
        let message = format!("cannot write the quantised model to `{}`: {error}", cache.display());
        refusal("quantise", message, "free some space, or name another folder in HF_ASSETS_CACHE")
    };
    // Processes that share the cache may do this at the same time. Each moves whole files with the same bytes into place.
    let draft =
        fs::create_dir_all(&folder).and_then(|()| tempfile::tempdir_in(&cache)).map_err(unwritable)?;
    let draft = draft.path();
    fs::read(&base.files()[0])
        .and_then(|config| fs::write(draft.join(CONFIG), config))
        .map_err(unwritable)?;
    base.quantise(if bits == 4 { BlockFormat::Q4 } else { BlockFormat::Q8 }, draft).map_err(unavailable)?;
    let files = Base::open(draft).map_err(unavailable)?.files().to_vec();
    let origin = Origin {
        format: FORMAT,
        bits,
        original: original.to_string(),
        copy: checksum::of_files(&files)?.to_string(),
    };
    fs::write(draft.join(ORIGIN), hcddl_files::json(&origin)).map_err(unwritable)?;
    for path in files.into_iter().chain([draft.join(ORIGIN)]) {
        fs::rename(&path, folder.join(path.file_name().unwrap_or_default())).map_err(unwritable)?;
    }
    Base::open(&folder).map_err(unavailable)
}
