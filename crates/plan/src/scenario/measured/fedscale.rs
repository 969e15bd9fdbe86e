//! FedScale's pickles (F. Lai et al., ICML 2022), which map each client's ID to its device or to its availability.

use super::Table;
use crate::scenario::table::Problem;
use hcddl_domain::addition::Addition;
use hcddl_domain::{OptionError, Pick};
use hcddl_learn::data::readers::{Entries, Readers};
use hcddl_protocol::topology::{self, Topology};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

/// The clients that are read where they are drawn at random or their number is unknown. A run stores them all.
pub const SAMPLE: usize = 10_000;

/// The files have no ending, but every protocol since 2 begins with a byte that no text begins with.
pub fn is_pickle(path: &Path) -> bool {
    let mut head = [0];
    let has_ending = path.extension().is_some_and(|ending| ending == "pkl" || ending == "pickle");
    // A pipe can be read only once.
    path.is_file()
        && (has_ending
            || std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut head)).is_ok()
                && head == [0x80])
}

/// How many nodes of a scenario train, if its topology is a built-in one.
pub fn clients(scenario: &Value) -> Option<usize> {
    let table = topology::table();
    let (row, choice) = Pick::<Topology>::from(scenario["topology"].clone()).resolve(&table).ok()?;
    Some((row.build)(&choice, &table).ok()?.nodes.iter().filter(|node| node.kind.trains()).count())
}

/// What was read for one scenario. Half a million clients take seconds, and a study builds its scenario for every run.
#[derive(Debug, Default)]
pub struct Pickles(Mutex<BTreeMap<(PathBuf, usize), Arc<Entries>>>);

impl Pickles {
    /// The clients with the lowest IDs.
    pub fn first(&self, path: &Path, count: usize) -> Result<Arc<Entries>, OptionError> {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (path.to_owned(), count);
        if let Some(entries) = known.get(&key) {
            return Ok(Arc::clone(entries));
        }
        let entries = (Readers::linked("pickles")?.dictionary_pickle)(path, count)?;
        Ok(Arc::clone(known.entry(key).or_insert(Arc::new(entries))))
    }
}

/// In seconds. A client is available from each `active` to the matching `inactive`, and starts again at `finish_time`.
#[derive(Deserialize)]
struct Availability {
    active: Vec<f64>,
    inactive: Vec<f64>,
    finish_time: f64,
}

impl Availability {
    fn changes(&self) -> Vec<(f64, bool)> {
        let mut times = [&[0.0][..], &self.active, &self.inactive].concat();
        times.retain(|time| (0.0..self.finish_time).contains(time));
        times.sort_by(f64::total_cmp);
        let state =
            |time: f64| self.active.iter().zip(&self.inactive).any(|(from, to)| (*from..*to).contains(&time));
        let mut changes: Vec<_> = times.into_iter().map(|time| (time, state(time))).collect();
        changes.dedup_by_key(|(_, state)| *state);
        changes.push((self.finish_time, state(0.0)));
        changes
    }
}

pub(in crate::scenario) fn availability(entries: &Entries) -> Result<Table, Problem> {
    let mut csv = "client,time_s,available\n".to_owned();
    for (index, (id, client)) in entries.first.iter().enumerate() {
        let is_valid =
            |client: &Availability| client.active.len() == client.inactive.len() && client.finish_time > 0.0;
        let Some(client) = Availability::deserialize(client).ok().filter(is_valid) else {
            let message = format!(
                "the client `{}` needs lists `active` and `inactive` of one length and a `finish_time` above 0, as in FedScale's client_behave_trace",
                id.escape_debug()
            );
            return Err((1, message));
        };
        csv.extend(
            client.changes().into_iter().map(|(time, state)| format!("{index},{time},{}\n", u8::from(state))),
        );
    }
    Ok(Table { csv, repeats: true, notes: Vec::new() })
}
