//! The runs of a study: finished ones from its journal, and those in progress from `live/NUMBER/`.

use super::entry::{Entry, State};
use super::follow::{self, Follower};
use super::run::{InStudy, Run};
use crate::folder::{Folder, ReadError, Result};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

const JOURNAL: &str = "finished.jsonl";

fn unreadable(error: std::io::Error) -> ReadError {
    ReadError::file(JOURNAL, error)
}

/// What has been read of finished.jsonl.
#[derive(Default)]
pub struct Journal {
    follower: Follower,
    /// The offset of each run's line, and its entry as JSON.
    runs: BTreeMap<u64, (u64, String)>,
    damaged_line: Option<usize>,
}

pub struct Study<'a> {
    id: &'a str,
    folder: Folder,
    head: Value,
    entry: Entry,
    live: BTreeMap<u64, Folder>,
    journal: &'a mut Journal,
}

impl<'a> Study<'a> {
    pub fn read(id: &'a str, folder: Folder, journal: &'a mut Journal) -> Result<Self> {
        let head = folder.json("study.json")?;
        if head.is_null() {
            return Err(ReadError::NotFound);
        }
        let live = folder.child("live").map_or(Vec::new(), |live| live.children());
        let live = live.into_iter().filter_map(|(name, run)| Some((name.parse().ok()?, run))).collect();
        let mut study = Self { id, entry: Entry::read(id, &folder), folder, head, live, journal };
        study.follow_journal()?;
        if let Some(line) = study.journal.damaged_line {
            study.entry.mark_damaged(&ReadError::file(
                &format!("{JOURNAL}:{line}"),
                "this is not the result of a run",
            ));
        }
        Ok(study)
    }

    fn follow_journal(&mut self) -> Result<()> {
        let file = self.folder.open(JOURNAL)?;
        if !file.as_ref().is_some_and(|file| self.journal.follower.continues(file)) {
            *self.journal = Journal::default();
        }
        let Some(file) = file else { return Ok(()) };
        let mut reader = self.journal.follower.reader(file).map_err(unreadable)?;
        let mut offset = self.journal.follower.offset;
        while let Some(line) = self.journal.follower.next_line(&mut reader).map_err(unreadable)? {
            let finished: Value = line.parse().unwrap_or_default();
            if let Some(number) = finished["run"].as_u64() {
                let row = self.entry_of(number, &finished).json();
                self.journal.runs.insert(number, (offset, row));
            } else {
                self.journal.damaged_line.get_or_insert(self.journal.follower.lines);
            }
            offset = self.journal.follower.offset;
        }
        Ok(())
    }

    pub fn json(&self) -> String {
        let running = self.live.keys().filter(|number| !self.journal.runs.contains_key(number));
        let running: Vec<String> =
            running.map(|number| self.entry_of(*number, &Value::Null).json()).collect();
        let rows: Vec<&str> =
            self.journal.runs.values().map(|(_, row)| row).chain(&running).map(String::as_str).collect();
        let study = json!({
            "entry": self.entry, "question": self.head["question"], "axes": self.head["axes"],
            "stamp": self.folder.stamp("study.json"), "planned": self.head["runs"], "done": self.journal.runs.len(),
        });
        format!(r#"{{"study":{study},"runs":[{}]}}"#, rows.join(","))
    }

    pub fn run(&self, number: u64) -> Result<Run> {
        if Some(number) >= self.head["runs"].as_u64() {
            return Err(ReadError::NotFound);
        }
        let line = match (self.journal.runs.get(&number), self.folder.open(JOURNAL)?) {
            (Some((offset, _)), Some(file)) => follow::line_at(file, *offset).map_err(unreadable)?,
            _ => None,
        };
        let finished: Value = line.and_then(|line| line.parse().ok()).unwrap_or_default();
        Ok(Run {
            entry: self.entry_of(number, &finished),
            folder: self.folder.clone(),
            live: self.live.get(&number).cloned(),
            study: Some(InStudy { id: self.id.to_owned(), finished }),
        })
    }

    fn entry_of(&self, number: u64, finished: &Value) -> Entry {
        let mut entry = Entry::new(&format!("{}/{number}", self.id), &format!("run {number}"), "simulation");
        entry.settings = self.levels(number);
        let read = if finished["summary"].is_object() {
            entry.stamp = format!("finished in {}", finished["wall_time_s"]);
            entry.reward = finished["measured"]["reward"].as_f64();
            let mut stored = finished["summary"].clone();
            stored["result"] = finished["result"].clone();
            if finished["measured"].is_object() {
                stored["metrics"] = finished["measured"].clone();
            }
            entry.take_summary(&stored)
        } else if !finished.is_null() {
            (entry.state, entry.problem) = (State::Failed, finished["reason"].as_str().map(str::to_owned));
            Ok(())
        } else if let Some(live) = self.live.get(&number) {
            entry.stamp = live.stamp("metrics.csv");
            entry.read_live(live)
        } else {
            Ok(())
        };
        if let Err(error) = read {
            entry.mark_damaged(&error);
        }
        if let Some((target, curve)) = self.head["target_accuracy"].as_f64().zip(finished["curve"].as_array())
        {
            let reached = curve.iter().find(|point| {
                point["accuracy"]
                    .as_f64()
                    .is_some_and(|own| hcddl_plan::plan::Target::accuracy(target).is_met_by(own))
            });
            entry.time_to_target_s = reached.and_then(|point| Some(point["at"].as_f64()? / 1e9));
        }
        entry
    }

    /// A run's number has a digit for each axis and then for each seed, the last of which varies fastest.
    fn levels(&self, mut number: u64) -> Map<String, Value> {
        let axes = self.head["axes"].as_array().into_iter().flatten();
        let axes = axes.map(|axis| (axis["name"].as_str().unwrap_or_default().to_owned(), &axis["levels"]));
        let seeds =
            ["data", "init", "interleaving"].map(|name| (format!("seeds.{name}"), &self.head["seeds"][name]));
        let mut levels = Vec::new();
        for (name, choices) in axes.chain(seeds).rev() {
            let count = choices.as_array().map_or(1, Vec::len).max(1) as u64;
            levels.push((name, choices[(number % count) as usize].clone()));
            number /= count;
        }
        levels.into_iter().rev().collect()
    }
}
