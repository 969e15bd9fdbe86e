//! Traces and lists of devices, in any of their formats.

use super::text;
use crate::scenario::measured::fedscale::{self, Pickles};
use crate::scenario::measured::{self, Purpose, Table};
use crate::scenario::table::Problem;
use crate::scenario::{Source, columns, devices, embedded};
use hcddl_domain::error::UserError;
use hcddl_learn::data::readers::Entries;
use serde_json::{Value, json};
use std::path::Path;
use std::sync::Arc;

pub(super) struct Measurements<'a> {
    pub source: &'a Source,
    pub folder: &'a Path,
    pub pickles: &'a Pickles,
    pub notes: Vec<String>,
}

impl Measurements<'_> {
    fn error(&self, path: &str, name: &str, (line, problem): Problem, next_step: &str) -> UserError {
        let file = self.folder.join(name);
        if fedscale::is_pickle(&file) {
            let next_step = "FedScale's devices belong in `devices.list.file`, its availability in `traces`";
            return self.source.error(path, format!("`{}`: {problem}", file.display()), "", next_step);
        }
        self.source.error(path, format!("line {line} of `{}`: {problem}", file.display()), "", next_step)
    }

    /// The text file `name`, which the key `path` names, as CSV.
    pub fn table(&mut self, path: &str, name: &str, purpose: Purpose) -> Result<Table, UserError> {
        let what = if purpose == Purpose::LatencySamples { "samples" } else { "trace" };
        let text = text(self.source, path, self.folder, name, what)
            .or_else(|error| measured::ping_in_code_page(&self.folder.join(name)).ok_or(error))?;
        let table = measured::table(name, text, purpose, self.source.behaviour)
            .map_err(|problem| self.error(path, name, problem, ""))?;
        self.notes.extend(table.notes.iter().map(|note| format!("`{name}`: {note}")));
        Ok(table)
    }

    /// The clients of a pickle that a scenario can use; `None` for any other file.
    fn clients(
        &mut self,
        path: &str,
        name: &str,
        scenario: &Value,
        are_drawn: bool,
    ) -> Result<Option<Arc<Entries>>, UserError> {
        let file = self.folder.join(name);
        if !fedscale::is_pickle(&file) {
            return Ok(None);
        }
        let count = fedscale::clients(scenario)
            .filter(|count| !are_drawn || *count > fedscale::SAMPLE)
            .unwrap_or(fedscale::SAMPLE);
        let entries = self
            .pickles
            .first(&file, count)
            .map_err(|error| self.source.error(path, error.message, error.allowed, error.hint))?;
        if entries.total > count {
            self.notes.push(format!(
                "`{name}`: of its {} clients, the {count} with the lowest IDs are used",
                entries.total
            ));
        }
        Ok(Some(entries))
    }

    /// Replaces `csv: FILE` of each trace by its text.
    pub fn traces(&mut self, scenario: &mut Value) -> Result<(), UserError> {
        for index in 0..scenario["traces"].as_array().map_or(0, Vec::len) {
            let trace = &scenario["traces"][index];
            let Some(name) = trace["csv"].as_str().filter(|name| !embedded::is_text(name)) else { continue };
            let path = format!("traces.{index}.csv");
            if trace.get("records").is_some() {
                let message = "both a file and records are given";
                return Err(self.source.error(&path, message, "`csv` or `records`", "leave one out"));
            }
            let table = match self.clients(&path, name, scenario, false)? {
                Some(clients) => fedscale::availability(&clients)
                    .map_err(|problem| self.error(&path, name, problem, ""))?,
                None => self.table(&path, name, Purpose::AnyTrace)?,
            };
            let next_step = "each line has a time and the value from then on, as in `1.5,20`";
            let checked =
                columns::rows(&table.csv).and_then(|mut rows| rows.try_for_each(|row| row.map(drop)));
            checked.map_err(|problem| self.error(&path, name, problem, next_step))?;
            let trace = &mut scenario["traces"][index];
            if table.repeats && trace.get("repeat").is_none() {
                trace["repeat"] = true.into();
            }
            trace["csv"] = table.csv.into();
        }
        Ok(())
    }

    /// Replaces the file of a list of devices by what it says.
    pub fn devices(&mut self, scenario: &mut Value) -> Result<(), UserError> {
        let list = &scenario["devices"]["list"];
        let Some(name) = list["file"].as_str() else { return Ok(()) };
        let path = "devices.list.file";
        if list.get("devices").is_some() {
            return Err(self.source.error(
                path,
                "both a file and devices are given",
                "`file` or `devices`",
                "leave one out",
            ));
        }
        let text = match self.clients(path, name, scenario, list["by"] == "random")? {
            Some(clients) => json!(clients.first).to_string(),
            None => text(self.source, path, self.folder, name, "devices")?,
        };
        let next_step = "a header gives the units: `device_id,compute_ms,bandwidth_kbps`";
        let read = devices::read(&text).map_err(|problem| self.error(path, name, problem, next_step))?;
        if let Some(used) =
            fedscale::clients(scenario).filter(|used| *used < read.len() && list["by"].is_null())
        {
            let all = read.len();
            self.notes.push(format!("`{name}`: the first {used} of its {all} devices are used; `by: random` draws from all, and `by: order` confirms this"));
        }
        if let Some(list) = scenario["devices"]["list"].as_object_mut() {
            list.shift_remove("file");
            list.insert("devices".to_owned(), read.into());
        }
        Ok(())
    }
}
