//! The parts of one run, wherever they are stored.

use super::curves::{self, Curves};
use super::entry::{self, Entry, State};
use super::hosts;
use crate::folder::{Folder, Result};
use serde_json::{Value, json};

pub struct Run {
    pub entry: Entry,
    /// Its directory, or its study's.
    pub folder: Folder,
    /// The snapshots that it writes while it runs. Runs of hcddl 0.1 and the finished runs of a study have none.
    pub live: Option<Folder>,
    pub study: Option<InStudy>,
}

pub struct InStudy {
    pub id: String,
    /// Its line of finished.jsonl, or null.
    pub finished: Value,
}

impl Run {
    pub fn in_folder(id: &str, folder: Folder) -> Self {
        let entry = Entry::read(id, &folder);
        // The snapshots stop where the controller detached, while the fetched files cover the whole run.
        let is_outdated = |live: &Folder| {
            entry.state == State::Finished
                && live.json("status.json").is_ok_and(|status| status["state"] == "detached")
        };
        let live = folder.child("live").filter(|live| !is_outdated(live));
        Self { entry, folder, live, study: None }
    }

    /// What the page polls. It fetches a part when that part's stamp has changed and is not empty.
    pub fn present(&self) -> Value {
        let live_stamp = |name| self.live.as_ref().map_or(String::new(), |live| live.stamp(name));
        let own_stamps = |names: [&str; 2]| names.map(|name| self.folder.stamp(name)).concat();
        let stamps = json!({
            "curves": self.entry.stamp,
            "scenario": self.folder.stamp(self.scenario_file()),
            "nodes": live_stamp("nodes.json"),
            "history": live_stamp("history.json"),
            "hosts": live_stamp("hosts.json") + &own_stamps(["deploy.json", "hosts"]),
            "diagnosis": self.diagnosis_stamp(),
            "timeline": self.live.is_none().then(|| own_stamps(["timeline.json", "commits.csv"])),
        });
        let now = self.live.as_ref().and_then(|live| live.json("now.json").ok());
        let study = self.study.as_ref().map(|study| &study.id);
        json!({"run": self.entry, "result": self.entry.result, "study": study, "now": now, "stamps": stamps})
    }

    /// Reading a timeline takes long, so that of a running simulation is read every few seconds.
    fn diagnosis_stamp(&self) -> Option<String> {
        let modified = self.folder.modified_unix_s("timeline.json")?;
        match (self.entry.state, self.entry.kind) {
            // Its timeline is from an earlier fetch.
            (State::Running, "deployment") => None,
            (State::Running, _) => Some((modified / 4.0).floor().to_string()),
            _ => Some(
                ["timeline.json", "commits.csv", "diagnosis.json"]
                    .map(|name| self.folder.stamp(name))
                    .concat(),
            ),
        }
    }

    pub fn curves(&self, known: &mut Curves) -> Result<String> {
        if let Some(study) = &self.study
            && let Some(points) = study.finished["curve"].as_array()
        {
            return Ok(curves::of_journal(points, &study.finished["curves"]));
        }
        known.json(self.live.as_ref().filter(|live| live.has("metrics.csv")).unwrap_or(&self.folder))
    }

    pub fn scenario(&self) -> Result<Value> {
        let (text, value) = entry::yaml(&self.folder, self.scenario_file())?;
        Ok(json!({"text": text, "value": value, "levels": self.study.as_ref().map(|_| &self.entry.settings)}))
    }

    pub fn hosts(&self) -> Result<String> {
        if self.live.as_ref().is_some_and(|live| live.has("hosts.json")) {
            return self.live_file("hosts.json");
        }
        Ok(hosts::read(&self.folder)?.to_string())
    }

    /// Passes a file on unparsed; the page reports one that is not JSON.
    pub fn live_file(&self, name: &str) -> Result<String> {
        let text = self.live.as_ref().map(|live| live.text(name)).transpose()?;
        Ok(text.flatten().unwrap_or_else(|| "null".to_owned()))
    }

    fn scenario_file(&self) -> &'static str {
        if self.study.is_some() { "scenario.yml" } else { "plan.yml" }
    }
}
