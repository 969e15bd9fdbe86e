//! The folder that tells workers what to run.
//!
//! It holds loaded scenarios with their traces and topologies embedded, so a worker does not validate the whole study
//! again, and editing a scenario does not change queued jobs. Only the version that wrote a bundle reads it.

use super::paths::Mentions;
use super::{NodeOptions, Work};
use crate::app::Usage;
use anyhow::Context as _;
use hcddl_domain::Seeds;
use hcddl_domain::digest::of_bytes;
use hcddl_plan::plan::schedule::ScheduleFile;
use hcddl_plan::release;
use hcddl_plan::scenario::defaults::Defaults;
use hcddl_plan::scenario::file::SeedsFile;
use hcddl_plan::scenario::{Source, Written};
use hcddl_sim::study::Study;
use hcddl_sim::study::design::Cell;
use hcddl_sim::study::file::Keep;
use hcddl_sim::study::trial::Trial;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The version and commit, apart from the manifest so that every release can read them.
pub(super) const VERSION: &str = "version.json";
pub(super) const MANIFEST: &str = "manifest.json";
/// Starts a worker; its arguments are those of `hcddl study-worker`.
pub(super) const LAUNCHER: &str = "worker.sh";
/// On a shared file system, workers store each result here under its run's number.
pub(super) const RESULTS: &str = "results";
/// Results move here once they are in the study's directory.
pub(super) const COLLECTED: &str = "collected";

#[derive(Serialize, Deserialize)]
pub(super) struct Manifest {
    pub keep: Vec<Keep>,
    pub trial: Option<Trial>,
    pub threads: usize,
    pub absolute_paths: BTreeSet<String>,
    pub runs: BTreeMap<u64, Run>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Run {
    /// The file of its [`Scenario`].
    pub scenario: String,
    pub seeds: Seeds,
    /// Runs with the same key share a learner.
    pub learner: (u32, u64),
    pub data_fingerprint: Option<String>,
}

/// A [`Written`] without its seeds.
#[derive(Serialize, Deserialize)]
pub(super) struct Scenario {
    pub file: Value,
    pub source: Source,
    pub topology: Option<(Value, Source)>,
    pub schedule: Option<(ScheduleFile, Source)>,
    pub defaults: Option<Defaults>,
}

/// How nodes get the files that scenarios name.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Files {
    Shared,
    Sent,
}

/// What a bundle depends on.
pub(super) struct Needs {
    pub files: BTreeSet<PathBuf>,
    /// The interpreter, if this is the Python package.
    pub python: Option<PathBuf>,
}

/// Writes the bundle of `work` into `dir`. Workers may be reading an earlier one there.
pub(super) fn create(work: &Work<'_>, node: &NodeOptions, files: Files, dir: &Path) -> anyhow::Result<Needs> {
    let (study, mut mentions) = (work.study, Mentions::default());
    let (mut scenarios, mut runs) = (BTreeMap::new(), BTreeMap::new());
    for &number in &work.runs {
        let cell = study.cell(number);
        // What is embedded may depend on the data seed, as the tracks of robots do.
        let scenario = match scenarios.entry((cell.combination, cell.seeds.data)) {
            Entry::Vacant(entry) => entry.insert(store(study, &cell, &mut mentions, files, dir)?).clone(),
            Entry::Occupied(entry) => entry.get().clone(),
        };
        let (learner, data_fingerprint) = (study.learner_key(&cell), study.data_fingerprint(&cell).cloned());
        runs.insert(number, Run { scenario, seeds: cell.seeds, learner, data_fingerprint });
    }
    let mut needs = Needs { files: &mentions.files | &work.data, python: None };
    if let Some(host) = &study.registry().host
        && let Some(exported) = host.export(&Vec::from_iter(mentions.words), dir).map_err(Usage)?
    {
        needs.files.extend(exported.files);
        needs.python = Some(exported.interpreter);
    }
    let (keep, threads) = (study.keep.clone(), node.cpus_per_run);
    let manifest = Manifest { keep, trial: study.trial(), threads, absolute_paths: mentions.absolute, runs };
    write(&dir.join(VERSION), &serde_json::to_string(&(release::VERSION, release::commit()))?)?;
    write(&dir.join(MANIFEST), &serde_json::to_string(&manifest)?)?;
    write(&dir.join(LAUNCHER), &launcher(node, needs.python.as_deref()))?;
    Ok(needs)
}

/// Stores a scenario under its digest, and returns the file's name.
fn store(
    study: &Study<'_>,
    cell: &Cell<'_>,
    mentions: &mut Mentions,
    files: Files,
    dir: &Path,
) -> anyhow::Result<String> {
    let Written { mut file, source, topology, schedule, .. } = study.scenario(cell)?;
    file.seeds = SeedsFile::default();
    let mut json = serde_json::to_value(&file)?;
    if files == Files::Sent && file.learner.is_none() {
        name_cached_model(&mut json["model"])?;
    }
    mentions.add(&file, &mut json);
    let defaults = study.restored_defaults(cell).cloned();
    let text = serde_json::to_string(&Scenario { file: json, source, topology, schedule, defaults })?;
    let name = format!("scenario-{}.json", of_bytes(text.as_bytes()));
    if !dir.join(&name).exists() {
        write(&dir.join(&name), &text)?;
    }
    Ok(name)
}

/// Replaces a model of the Hub by its folder in the cache, which is then sent like any other.
fn name_cached_model(model: &mut Value) -> anyhow::Result<()> {
    if let [Some("pretrained"), Some(from), revision @ Some(_)] =
        ["name", "from", "revision"].map(|key| model[key].as_str())
    {
        let snapshot =
            hcddl_download::hub::Hub::from_env().offline().snapshot(from, revision, &mut |_, _, _| ())?;
        (model["from"], model["revision"]) = (serde_json::to_value(snapshot.folder)?, Value::Null);
    }
    Ok(())
}

fn launcher(node: &NodeOptions, python: Option<&Path>) -> String {
    let program = quoted(python.or(node.program.as_deref()).unwrap_or(Path::new("hcddl")));
    let (version, is_python) = (release::VERSION, python.is_some());
    format!("program={program}\nversion={version}\nis_python={is_python}\n{}", include_str!("worker.sh"))
}

/// A path as one word of a shell script.
pub(super) fn quoted(path: &Path) -> String {
    shell_escape::unix::escape(path.to_string_lossy()).into_owned()
}

pub(super) fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    hcddl_files::atomic::replace(path, text.as_bytes())
        .with_context(|| format!("cannot write `{}`", path.display()))
}

pub(super) fn read<T: DeserializeOwned>(path: &Path) -> anyhow::Result<T> {
    let bytes = std::fs::read(path).with_context(|| format!("cannot read `{}`", path.display()))?;
    serde_json::from_slice(&bytes).with_context(|| format!("`{}` is damaged; delete it", path.display()))
}
