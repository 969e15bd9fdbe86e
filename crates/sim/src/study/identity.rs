//! What the runs of a study are a function of: scenarios without what differs between machines or changes no run, and with the
//! contents of the files that they name in the place of their paths.

use hcddl_domain::Pick;
use hcddl_domain::digest::of_bytes;
use hcddl_plan::plan::Expect;
use hcddl_plan::scenario::defaults::Revision;
use hcddl_plan::scenario::file::{NetworkFile, ScenarioFile, SeedsFile};
use hcddl_plan::scenario::{Written, data_files};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// Files that were read, each once.
#[derive(Default)]
pub struct Contents(BTreeMap<PathBuf, Option<String>>);

impl Contents {
    /// A file's or a folder's name and a digest of what is in it; nothing if there is none.
    fn of(&mut self, path: &Path) -> Option<String> {
        let found = self.0.entry(path.to_owned()).or_insert_with(|| {
            let name = path.file_name()?.to_string_lossy();
            let digest = if path.is_dir() {
                of_bytes(listed(path)?.as_bytes())
            } else {
                of_bytes(&fs::read(path).ok()?)
            };
            Some(format!("{name} {digest}"))
        });
        found.clone()
    }

    fn path(&mut self, path: Option<PathBuf>) -> Option<PathBuf> {
        path.map(|path| self.of(&path).map_or(path, PathBuf::from))
    }
}

/// Names and lengths of all files below a folder.
fn listed(folder: &Path) -> Option<String> {
    let mut lines = Vec::new();
    let mut next = vec![folder.to_owned()];
    while let Some(dir) = next.pop() {
        for entry in fs::read_dir(dir).ok()? {
            let (path, kind) = entry.ok().and_then(|entry| Some((entry.path(), entry.metadata().ok()?)))?;
            if kind.is_dir() {
                next.push(path);
            } else {
                lines.push(format!("{} {}", path.strip_prefix(folder).ok()?.display(), kind.len()));
            }
        }
    }
    lines.sort_unstable();
    Some(lines.join("\n"))
}

pub fn identity(written: &Written, files: &mut Contents) -> Value {
    let mut file = written.file.clone();
    (file.name, file.description, file.data_dir) = (None, String::new(), None);
    (file.expect, file.deploy, file.seeds) =
        (Expect::default(), file.deploy.simulated(), SeedsFile::default());
    file.training.init_from = files.path(file.training.init_from);
    file.schedule = files.path(file.schedule);
    file.sites = files.path(file.sites);
    if file.sites.is_none()
        && let Some(data) = data_files::map_own_files(&file.data, |name| files.of(Path::new(name)))
    {
        file.data = data;
    }
    serialised(&file, written, Revision::SECOND)
}

/// The first release counted names and expectations, and knew files by their names alone.
pub(super) fn identity_in_first_release(written: &Written) -> Value {
    let mut file = written.file.clone();
    (file.data_dir, file.seeds) = (None, SeedsFile::default());
    file.training.init_from = file.training.init_from.and_then(|path| path.file_name().map(Into::into));
    if file.network.contention == NetworkFile::default().contention
        && !written.source.has("network.contention")
    {
        file.network.contention = Pick::text("fair_share");
    }
    for rule in &mut file.faults.messages {
        rule.loss = json!(rule.loss.value().as_f64()).into();
    }
    serialised(&file, written, Revision::FIRST)
}

/// Fields that the closed structs gained after a revision, with their defaults in JSON; `*` is any name. A stored digest must survive new keys,
/// so they count only where they have another value.
const ADDED: &[(Revision, &str, &[&str])] = &[
    (Revision::FIRST, "null", &["environment", "training.privacy", "training.split", "peers.compression"]),
    (Revision::FIRST, "null", &["tiers.*.select", "tiers.*.schedule", "tiers.*.max_norm"]),
    (Revision::FIRST, "null", &["tiers.*.whole_below", "tiers.*.secure", "tiers.*.uplink.window"]),
    (Revision::FIRST, "null", &["network.latencies", "network.rates", "network.platform"]),
    (Revision::FIRST, "null", &["devices.list", "expect.reward_min"]),
    (Revision::FIRST, "false", &["training.overlap", "evaluation.before_round", "evaluation.keep_models"]),
    (Revision::FIRST, "{}", &["training.nodes", "network.lines", "network.cells"]),
    (Revision::FIRST, "[]", &["attacks", "traces"]),
    (Revision::FIRST, "0", &["evaluation.fine_tune"]),
    (Revision::FIRST, "\"metropolis\"", &["peers.mixing"]),
    (Revision::SECOND, "false", &["evaluation.baselines"]),
    (Revision::SECOND, "null", &["deploy.checkpoint_interval", "deploy.min_workers", "deploy.autostart"]),
    (Revision::SECOND, "5", &["deploy.restarts"]),
    (Revision::SECOND, "\"secret\"", &["deploy.noise"]),
];

/// A scenario and its topology as a revision serialised them.
fn serialised(file: &ScenarioFile, written: &Written, revision: Revision) -> Value {
    let mut file = written.whole(file);
    // Code counts by its fingerprint, not by its path.
    file.as_object_mut().and_then(|keys| keys.shift_remove("python"));
    for (_, default, paths) in ADDED.iter().filter(|(after, ..)| revision <= *after) {
        let default: Value = default.parse().expect("the table holds JSON");
        paths.iter().for_each(|path| remove(&mut file, path, &default));
    }
    json!([file, written.topology.as_ref().map(|(value, _)| value)])
}

fn remove(value: &mut Value, path: &str, default: &Value) {
    let Some(map) = value.as_object_mut() else { return };
    match path.split_once('.') {
        None => map.retain(|key, value| key != path || value != default),
        Some((first, rest)) => {
            let below = map.iter_mut().filter(|(key, _)| first == "*" || *key == first);
            below.for_each(|(_, value)| remove(value, rest, default));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_plan::scenario;

    #[test]
    fn contents_count_and_places_do_not() {
        let dir = tempfile::tempdir().unwrap();
        let of = |folder: &str, rows: &str, name: &str| {
            let folder = dir.path().join(folder);
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join("d.csv"), format!("a,label\n{rows}")).unwrap();
            let text = format!(
                "name: {name}\ntopology: flat(1)\nmodel: softmax\ndata: {{name: csv, train: d.csv, label: label}}\n"
            );
            fs::write(folder.join("s.yml"), text).unwrap();
            identity(&scenario::load::load(&folder.join("s.yml"), &[]).unwrap(), &mut Contents::default())
        };
        let first = of("a", "1,0\n2,1\n", "x");
        assert_eq!(first, of("b", "1,0\n2,1\n", "y"));
        assert_ne!(first, of("a", "1,0\n3,1\n", "x"));
    }
}
