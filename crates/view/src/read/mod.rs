//! Finds runs and studies, and reads their parts as JSON.
//!
//! An id is a path relative to the served directory, which is `.` itself. Run 3 of a study is `STUDY/3`.

mod answer;
mod curves;
mod diagnosis;
mod entry;
mod follow;
mod hosts;
mod listing;
mod report;
mod run;
mod study;
mod timeline;

use crate::folder::{Folder, ReadError, Result};
use curves::Curves;
use listing::Listing;
use run::Run;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use study::{Journal, Study};

/// What the page can ask for.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Part {
    /// The list of all runs, or with an id those of a study.
    Runs,
    /// One run's present state, and a stamp for each of the parts below.
    Run,
    Curves,
    Scenario,
    Nodes,
    History,
    Hosts,
    /// Nodes and history, rebuilt for a run without `live/`.
    Timeline,
    Diagnosis,
    Answer,
}

/// The served directory, and what has been read of its growing files.
pub struct Catalog {
    root: PathBuf,
    listing: Mutex<Listing>,
    curves: Mutex<BTreeMap<String, Curves>>,
    journals: Mutex<BTreeMap<String, Journal>>,
}

impl Catalog {
    pub fn new(root: PathBuf) -> Self {
        Self { root, listing: Mutex::default(), curves: Mutex::default(), journals: Mutex::default() }
    }

    pub fn read(&self, part: Part, id: &str) -> Result<String> {
        match part {
            Part::Runs if id.is_empty() => Ok(lock(&self.listing).json(&self.root)),
            Part::Runs => self.with_study(id, |study| Ok(study.json())),
            Part::Run => Ok(self.run(id)?.present().to_string()),
            Part::Curves => self.run(id)?.curves(cached(&mut lock(&self.curves), id)),
            Part::Scenario => Ok(self.run(id)?.scenario()?.to_string()),
            Part::Nodes => self.run(id)?.live_file("nodes.json"),
            Part::History => self.run(id)?.live_file("history.json"),
            Part::Diagnosis => Ok(diagnosis::read(&self.folder(id)?)?.to_string()),
            Part::Answer => Ok(answer::json(&self.folder(id)?)?.to_string()),
            Part::Hosts => self.run(id)?.hosts(),
            Part::Timeline => Ok(timeline::read(&self.folder(id)?)?.to_string()),
        }
    }

    pub fn figure(&self, id: &str) -> Result<String> {
        answer::svg(&self.folder(id)?)
    }

    pub fn report(&self, ids: &[String]) -> Result<String> {
        report::page(&ids.iter().map(|id| self.folder(id)).collect::<Result<Vec<_>>>()?)
    }

    fn folder(&self, id: &str) -> Result<Folder> {
        let folder = Folder::root(&self.root).and_then(|root| root.child(id));
        folder.filter(listing::is_run_or_study).ok_or(ReadError::NotFound)
    }

    fn run(&self, id: &str) -> Result<Run> {
        if let Ok(folder) = self.folder(id) {
            return Ok(Run::in_folder(id, folder));
        }
        let (study, number) = id.rsplit_once('/').ok_or(ReadError::NotFound)?;
        let number = number.parse().map_err(|_| ReadError::NotFound)?;
        self.with_study(study, |study| study.run(number))
    }

    fn with_study<T>(&self, id: &str, read: impl FnOnce(&Study<'_>) -> Result<T>) -> Result<T> {
        read(&Study::read(id, self.folder(id)?, cached(&mut lock(&self.journals), id))?)
    }
}

/// A reader that panicked on one run must not keep the others from loading.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The cache only saves reading a file again, so it is simply emptied when it is full.
fn cached<'a, T: Default>(cache: &'a mut BTreeMap<String, T>, id: &str) -> &'a mut T {
    if cache.len() >= 32 && !cache.contains_key(id) {
        cache.clear();
    }
    cache.entry(id.to_owned()).or_default()
}
