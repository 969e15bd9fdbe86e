//! One row of a list: the state and the latest figures of a run or study.

use super::curves;
use crate::folder::{Folder, ReadError, Result};
use hcddl_protocol::node::Reason;
use hcddl_protocol::node::end::End;
use hcddl_report::read::run::RunRecord;
use hcddl_report::read::state::{self, Writer};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

pub use hcddl_report::read::state::State;

#[derive(Clone, Default, Serialize)]
pub struct Entry {
    pub id: String,
    pub name: String,
    pub kind: &'static str,
    pub state: State,
    pub problem: Option<String>,
    /// The result in words. Only the page of a run shows it, so lists leave it out.
    #[serde(skip)]
    pub result: Option<String>,
    /// The main keys of a scenario, or the levels of a study's run.
    pub settings: Map<String, Value>,
    /// Changes when the curves do.
    pub stamp: String,
    pub time_to_target_s: Option<f64>,
    pub reward: Option<f64>,
    objective: Option<hcddl_plan::measure::objective::Objective>,
    score: Option<f64>,
    #[serde(skip)]
    writer: Option<Writer>,
    started_unix_s: Option<f64>,
    rounds: Option<f64>,
    commits: Option<f64>,
    time_s: Option<f64>,
    bytes: Option<f64>,
    energy_j: Option<f64>,
    accuracy: Option<f64>,
    loss: Option<f64>,
}

impl Entry {
    pub fn new(id: &str, name: &str, kind: &'static str) -> Self {
        Self { id: id.to_owned(), name: name.to_owned(), kind, ..Self::default() }
    }

    pub fn read(id: &str, folder: &Folder) -> Self {
        let mut entry =
            Self::new(id, &folder.path().file_name().unwrap_or_default().to_string_lossy(), "simulation");
        let read = if folder.has("study.json") {
            entry.read_study(folder)
        } else if super::listing::is_search(folder) {
            entry.read_search(folder)
        } else {
            entry.read_run(folder)
        };
        if let Err(error) = check_format(folder).and(read) {
            entry.mark_damaged(&error);
        }
        entry
    }

    pub fn mark_damaged(&mut self, error: &ReadError) {
        (self.state, self.problem) = (State::Damaged, Some(error.to_string()));
    }

    pub fn json(&self) -> String {
        serde_json::to_string(self).expect("texts and numbers")
    }

    fn read_study(&mut self, folder: &Folder) -> Result<()> {
        self.kind = "study";
        self.started_unix_s = folder.modified_unix_s("study.yml");
        let head = folder.json("study.json")?;
        self.name =
            head["name"].as_str().ok_or_else(|| ReadError::file("study.json", "it has no name"))?.to_owned();
        self.settings.insert("runs".to_owned(), format!("{} runs", head["runs"]).into());
        if let Some(live) = folder.child("live") {
            let (status, writer) = status(&live)?;
            // A study that has ended without all its runs can be continued.
            self.writer = writer.filter(|writer| *writer != Writer::Ended);
            self.started_unix_s = status["started_unix_s"].as_f64().or(self.started_unix_s);
        }
        self.state = State::of(self.writer, (head["complete"] == true).then_some(&End::Rounds));
        Ok(())
    }

    /// A search of `hcddl tune`, with the costs of its winner.
    fn read_search(&mut self, folder: &Folder) -> Result<()> {
        self.kind = "search";
        self.started_unix_s = folder.modified_unix_s("scenario.yml");
        let (search, result) = (folder.json("tune.json")?, folder.json("result.json")?);
        let stages = search["stages"].as_array().map_or(&[][..], Vec::as_slice);
        let is_over = !result.is_null()
            && stages.last().is_some_and(|last| last["is_done"] == true && last["phase"].is_string());
        // Its own lock is left alone: a search that found it taken would refuse to start.
        let live = folder.child(&format!("studies/{:03}/live", stages.len().saturating_sub(1)));
        self.writer = live.map(|live| status(&live)).transpose()?.and_then(|(_, writer)| writer);
        self.state = State::of(self.writer, Some(if is_over { &End::Rounds } else { &End::Interrupted }));
        let tried = search["candidates"].as_array().map_or(0, Vec::len);
        self.settings.insert("settings".to_owned(), format!("{tried} settings").into());
        if is_over {
            self.settings.insert("verdict".to_owned(), result["verdict"].clone());
            let gain = result["gain"]["factor"].as_f64().zip(result["minimize"].as_str());
            self.settings.extend(
                gain.map(|(factor, cost)| ("gain".to_owned(), format!("{factor:.2}x in {cost}").into())),
            );
            self.take_figures(
                &result[if gain.is_some() { "tuned" } else { "baseline" }],
                "commits",
                "time_s",
            );
        }
        Ok(())
    }

    fn read_run(&mut self, folder: &Folder) -> Result<()> {
        if folder.has("deployment.json") || folder.has("deploy.json") {
            self.kind = "deployment";
        }
        self.started_unix_s = folder.modified_unix_s("plan.yml");
        folder.child("live").map_or(Ok(()), |live| self.read_live(&live))?;
        // Taken after the state, so that the stamp of a run that has ended is final.
        self.stamp = folder.stamp("live/metrics.csv") + &folder.stamp("metrics.csv");
        self.take_plan(&yaml(folder, "plan.yml")?.1);
        if matches!(self.state, State::Running | State::Killed) {
            return Ok(());
        }
        let summary = folder.json("summary.json")?;
        if !summary.is_null() {
            self.take_summary(&summary)?;
        } else if self.state == State::Failed {
            self.problem = Some("the run ended without a summary".to_owned());
        }
        let last = curves::last_row(folder)?;
        if self.state == State::Unfinished {
            self.take_figures(&last, "version", "virtual_time_s");
        }
        Ok(())
    }

    /// Takes the status in a `live/` folder.
    pub fn read_live(&mut self, live: &Folder) -> Result<()> {
        let (status, writer) = status(live)?;
        (self.writer, self.state) = (writer, State::of(writer, None));
        self.started_unix_s = status["started_unix_s"].as_f64().or(self.started_unix_s);
        self.rounds = status["rounds"].as_f64();
        self.take_figures(&status, "commits", "time_s");
        Ok(())
    }

    pub fn take_summary(&mut self, summary: &Value) -> Result<()> {
        let reason = Reason::deserialize(&summary["reason"]);
        let reason =
            reason.map_err(|_| ReadError::file("summary.json", "it does not say how the run ended"))?;
        self.problem = reason.problem().map(str::to_owned);
        let record = RunRecord::read(summary, self.kind == "deployment").ok();
        self.result = record.as_ref().map(|record| format!("{record} Ended {}.", record.ended()));
        self.state = State::of(
            self.writer,
            Some(&record.as_ref().map_or((&reason).into(), |record| record.end.clone())),
        );
        self.time_to_target_s = summary["time_to_target_s"].as_f64();
        self.take_figures(summary, "commits", "virtual_time_s");
        if let Some(record) = record {
            (self.time_s, self.score, self.objective) = (record.time_s, record.score(), record.objective);
        }
        self.bytes =
            summary["bytes_up"].as_f64().zip(summary["bytes_down"].as_f64()).map(|(up, down)| up + down);
        Ok(())
    }

    fn take_figures(&mut self, from: &Value, commits: &str, time: &str) {
        [self.commits, self.time_s, self.bytes, self.energy_j, self.accuracy, self.loss] =
            [commits, time, "bytes", "energy_j", "accuracy", "loss"].map(|key| from[key].as_f64());
    }

    fn take_plan(&mut self, plan: &Value) {
        if let Some(name) = plan["name"].as_str() {
            name.clone_into(&mut self.name);
        }
        let main = [
            ("policy", &plan["tiers"]["global"]["policy"]),
            ("algorithm", &plan["peers"]["algorithm"]),
            ("topology", &plan["topology"]),
            ("model", &plan["model"]),
            ("dataset", plan.get("dataset").unwrap_or(&plan["data"])),
        ];
        for (key, component) in main {
            if let Some(name) = component.as_str().or(component["name"].as_str()) {
                self.settings.insert(key.to_owned(), name.into());
            }
        }
    }
}

/// The text and value of a scenario. It is never resolved, because that reads the files that it names.
pub fn yaml(folder: &Folder, name: &str) -> Result<(String, Value)> {
    let text = folder.text(name)?.ok_or_else(|| ReadError::file(name, "the file is missing"))?;
    match hcddl_yaml::parse(&text) {
        Ok(document) => Ok((text, document.value)),
        Err(error) => Err(ReadError::file(&format!("{name}:{}", error.line), error.message)),
    }
}

fn check_format(folder: &Folder) -> Result<()> {
    // The report's reader follows links, so these are checked first.
    folder.open("study.json")?;
    folder.open("provenance.json")?;
    Ok(hcddl_report::read::check_format(folder.path())?)
}

/// Reads the status in a `live/` folder. The shared reader follows links and passes over damage, so both are checked first.
fn status(live: &Folder) -> Result<(Value, Option<Writer>)> {
    live.json("status.json")?;
    live.open("lock")?;
    Ok(state::writer(live.path())?)
}
