//! Snapshots that stay on their host. The length and the digest of a file depend on every cell, which privacy and a site's rules
//! keep from the controller.

use crate::deploy::site::home;
use hcddl_domain::digest::of_bytes;
use hcddl_learn::data::table::Snapshot;
use hcddl_learn::sites::SiteRecord;
use std::path::{Path, PathBuf};

/// A log that has grown has other sizes, so each run finds its own.
fn path(folder: &Path, site: &SiteRecord) -> PathBuf {
    let key = format!("{} {} {}", folder.display(), site.train, site.test);
    home().join("snapshots").join(format!("{}.json", of_bytes(key.as_bytes())))
}

/// Without room for it, the run still works while the files stay as they are.
pub(super) fn keep(folder: &Path, site: &mut SiteRecord) {
    let (Some(snapshot), path) = (site.snapshot.take(), path(folder, site)) else { return };
    let _ = path.parent().map(std::fs::create_dir_all);
    let _ = hcddl_files::atomic::replace(&path, hcddl_files::json(&snapshot).as_bytes());
}

pub(super) fn snapshot(folder: &Path, site: &SiteRecord) -> Option<Snapshot> {
    serde_json::from_slice(&std::fs::read(path(folder, site)).ok()?).ok()
}
