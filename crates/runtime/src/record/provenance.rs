//! provenance.json: the format of a run directory, and everything besides the scenario that decided a run or a study.

use super::rundir::file;
use hcddl_domain::digest::of_bytes;
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;
use hcddl_learn::data::table::Snapshot;
use hcddl_plan::registry::Registry;
use hcddl_plan::release;
use hcddl_plan::scenario::Written;
use hcddl_plan::scenario::defaults::{Defaults, Revision, Values};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;

/// Name of the file in the directory of a run or a study.
pub const FILE: &str = "provenance.json";

/// Format of a run directory. The two releases of version 0.1.0 wrote none.
const FORMAT: u64 = 1;

/// Fingerprints of what a scenario reads, by the key that names it.
pub type Fingerprints = BTreeMap<String, String>;

/// The contents of the file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Provenance {
    format: u64,
    /// Version and commit of the program that began the run.
    hcddl_version: String,
    commit: Option<String>,
    revision: Revision,
    /// Other programs that have continued it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    continued_by: Vec<String>,
    /// One for a run; one per combination of levels for a study.
    scenarios: Vec<Inputs>,
    /// The rows of a run's tables at its start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    snapshots: Vec<Snapshot>,
    /// What was used and left out of its files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    account: Option<hcddl_learn::data::Account>,
    /// The warnings about the scenario as the user wrote it, which the stored scenario need not draw again.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// What a scenario leaves unsaid.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Inputs {
    /// Of the samples and of other files.
    pub fingerprints: Fingerprints,
    /// The defaults that were used.
    pub defaults: Values,
}

/// The fingerprints of a scenario's files, and of its samples if a learner has read them.
#[must_use]
pub fn fingerprints(written: &Written, learner: Option<&dyn Learner>) -> Fingerprints {
    let of_file = |path: Option<&Path>| Some(of_bytes(&fs::read(path?).ok()?));
    let capabilities = learner.map(|learner| learner.capabilities()).unwrap_or_default();
    let all = [
        ("data", capabilities.data.map(|data| data.fingerprint())),
        ("training.init_from", of_file(written.file.training.init_from.as_deref())),
        ("training.freeze", capabilities.frozen.map(|frozen| frozen.digest())),
        ("model.from", capabilities.pretrained.and_then(|base| base.checksum())),
        ("schedule", of_file(written.file.schedule.as_deref())),
    ];
    all.into_iter().filter_map(|(key, digest)| Some((key.to_owned(), digest?.to_string()))).collect()
}

/// The fingerprint of the user's code, which may change while work is unfinished: it may have had to be mended.
/// Its words are digests, of which 0.3.0 has only the first. After a semicolon, it names what they do not cover.
const CODE: &str = "code";
/// The key of the program, where it has Rust components of its user.
const PROGRAM: &str = "program";

/// As [`fingerprints`], with the code and the tensors of the host's components.
#[doc(hidden)]
#[must_use]
pub fn fingerprints_with_code(
    written: &Written,
    learner: Option<&dyn Learner>,
    registry: &Registry,
) -> Fingerprints {
    let mut all = fingerprints(written, learner);
    all.extend(code_fingerprint(written, registry));
    let frozen = learner.and_then(|learner| learner.capabilities().user_code?.frozen_checksum());
    all.extend(frozen.map(|checksum| ("frozen weights".to_owned(), checksum.to_string())));
    if let Some(learner) = learner.filter(|_| all.contains_key(CODE)) {
        all.insert("model".to_owned(), of_bytes(format!("{:?}", learner.tensors()).as_bytes()).to_string());
    }
    all
}

/// The entry for the code of the host's components that a scenario names.
#[doc(hidden)]
#[must_use]
pub fn code_fingerprint(written: &Written, registry: &Registry) -> Option<(String, String)> {
    let Some(host) = &registry.host else {
        return Some((PROGRAM.to_owned(), super::program::fingerprint(written, registry)?));
    };
    Some((CODE.to_owned(), host.code_fingerprint(&serde_json::to_string(&written.file).ok()?)?))
}

impl Provenance {
    /// Of a run that this program begins.
    #[must_use]
    pub fn current() -> Self {
        Self::begun_by(release::VERSION, release::commit(), Revision::CURRENT)
    }

    /// Of a run by one of the two releases that wrote no such file.
    #[doc(hidden)]
    pub fn unrecorded(revision: Revision) -> Self {
        let commit = if revision == Revision::FIRST { "ee39709" } else { "8a7e745" };
        Self::begun_by("0.1.0", Some(commit), revision)
    }

    /// Of the next stage of the same work, which has other scenarios.
    #[doc(hidden)]
    #[must_use]
    pub fn of_next_stage(&self) -> Self {
        Self::begun_by(&self.hcddl_version, self.commit.as_deref(), self.revision)
    }

    /// Of a study that has grown.
    #[doc(hidden)]
    #[must_use]
    pub fn with_scenarios(self, scenarios: Vec<Inputs>) -> Self {
        Self { scenarios, ..self }
    }

    fn begun_by(version: &str, commit: Option<&str>, revision: Revision) -> Self {
        Self {
            format: FORMAT,
            hcddl_version: version.to_owned(),
            commit: commit.map(str::to_owned),
            revision,
            continued_by: Vec::new(),
            scenarios: Vec::new(),
            snapshots: Vec::new(),
            account: None,
            warnings: Vec::new(),
        }
    }

    /// Reads the file of a directory, if it has one.
    ///
    /// # Errors
    /// When it is damaged or from a newer release.
    pub fn read(dir: &Path) -> Result<Option<Self>, UserError> {
        let path = dir.join(FILE);
        let fail = |message: String| {
            let next = "restore it from a copy, or run the scenario again in another directory";
            UserError::in_file(&path.display().to_string(), message, next)
        };
        let text = match fs::read(&path) {
            Ok(bytes) => hcddl_domain::text::decode(bytes).map_err(fail)?,
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                return Ok(None);
            }
            Err(error) => return Err(fail(format!("cannot be read: {error}"))),
        };
        let damaged = |error: serde_json::Error| fail(format!("is damaged: {error}"));
        // The format comes first: the other fields of a newer one may not parse.
        let value: Value = serde_json::from_str(&text).map_err(damaged)?;
        let format = value["format"].as_u64().unwrap_or_default();
        release::check_format(&path, format, FORMAT, value["hcddl_version"].as_str())?;
        serde_json::from_value(value).map(Some).map_err(damaged)
    }

    /// Of a run directory of any release.
    ///
    /// # Errors
    /// As [`Provenance::read`].
    pub fn of_run(dir: &Path) -> Result<Self, UserError> {
        Ok(match Self::read(dir)? {
            Some(recorded) => recorded,
            None if is_bundle_of_this_release(dir) => Self::current(),
            None if is_of_first_release(dir) => Self::unrecorded(Revision::FIRST),
            None => Self::unrecorded(Revision::SECOND),
        })
    }

    /// Version and commit of the program that began the run.
    #[must_use]
    pub fn origin(&self) -> String {
        release::label(&self.hcddl_version, self.commit.as_deref()).escape_debug().to_string()
    }

    /// Other programs that have continued the run.
    #[must_use]
    pub fn continued_by(&self) -> &[String] {
        &self.continued_by
    }

    /// The revision that the run began under.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// The defaults of a scenario; `index` is 0 for a run.
    ///
    /// # Errors
    /// When a newer release, whose results this one cannot reproduce, began the run in `dir`.
    pub fn defaults(&self, dir: &Path, index: usize) -> Result<Defaults, UserError> {
        if self.revision > Revision::CURRENT {
            let (origin, own) = (self.origin(), release::describe());
            let message = format!(
                "was written by a newer release, hcddl {origin}, whose results differ from those of {own}"
            );
            return Err(UserError::in_file(&dir.join(FILE).display().to_string(), message, "upgrade hcddl"));
        }
        let values = self.scenarios.get(index).map(|inputs| inputs.defaults.clone());
        Ok(Defaults::new(self.revision, values.unwrap_or_default()))
    }

    /// Compares the recorded fingerprints of a scenario with today's; `file` names the scenario.
    ///
    /// # Errors
    /// When one differs.
    pub fn check(&self, file: &str, index: usize, today: &Fingerprints) -> Result<(), UserError> {
        for (key, was) in self.scenarios.get(index).into_iter().flat_map(|inputs| &inputs.fingerprints) {
            if let Some(is) = today.get(key).filter(|is| *is != was && key != CODE && key != PROGRAM) {
                let was = was.escape_debug();
                let message = format!(
                    "the contents have changed since the run began: fingerprint {is}, recorded {was}"
                );
                let next = "restore the original files, or start again in another directory";
                return Err(UserError { path: key.clone(), ..UserError::in_file(file, message, next) });
            }
        }
        Ok(())
    }

    /// Notes the rows that a learner has read, unless the run began earlier.
    #[doc(hidden)]
    #[must_use]
    pub fn reading(mut self, learner: Option<&dyn Learner>) -> Self {
        let data =
            learner.and_then(|learner| learner.capabilities().data).filter(|_| self.scenarios.is_empty());
        self.account = self.account.or_else(|| data?.account().cloned());
        self.snapshots.extend(data.into_iter().flat_map(|data| data.snapshots()).cloned());
        self
    }

    /// Makes a dataset leave out the rows that were added since the run began.
    #[doc(hidden)]
    pub fn fix_rows(&self, plan: &mut hcddl_plan::plan::Plan) {
        plan.evaluation.extension.snapshots.clone_from(&self.snapshots);
    }

    /// Whether both ran with the same defaults and data.
    #[doc(hidden)]
    pub fn agrees_with(&self, other: &Self) -> bool {
        // The machines of a cluster may each have their own build.
        let inputs = |own: &Self| {
            let mut all = own.scenarios.clone();
            all.iter_mut().for_each(|inputs| drop(inputs.fingerprints.remove(PROGRAM)));
            all
        };
        self.revision == other.revision && inputs(self) == inputs(other)
    }

    /// Notes that this program runs these scenarios. What was recorded at the start stays.
    #[must_use]
    pub fn running(mut self, scenarios: Vec<Inputs>) -> Self {
        let own = release::describe();
        if own != self.origin() && !self.continued_by.contains(&own) {
            self.continued_by.push(own);
        }
        if self.scenarios.is_empty() {
            self.scenarios = scenarios;
        } else {
            for (recorded, mut today) in self.scenarios.iter_mut().zip(scenarios) {
                // A longer fingerprint of the same code would vouch for what was never compared.
                let is_new = |(_, is): &(String, String)| {
                    recorded.fingerprints.get(CODE).is_none_or(|was| !is.starts_with(was))
                };
                let code = today.fingerprints.remove_entry(CODE).filter(is_new);
                recorded.fingerprints.extend(code);
            }
        }
        self
    }

    /// Compares the user's code with the recorded one, and returns a warning if unfinished work goes on with other code.
    ///
    /// # Errors
    /// When the work is finished, so that its results would pass for those of the new code.
    #[doc(hidden)]
    pub fn check_code(
        &self,
        dir: &str,
        index: usize,
        today: &Fingerprints,
        is_finished: bool,
    ) -> Result<Option<String>, UserError> {
        let both = |key| self.scenarios.get(index)?.fingerprints.get(key).zip(today.get(key));
        // A rebuild need not have changed these components, so it is no reason to refuse.
        if both(PROGRAM).is_some_and(|(was, is)| was != is) {
            return Ok(Some(format!(
                "{dir}: another build of your program made these results, and they are kept; if you have changed a Rust component that they use, start again in another directory"
            )));
        }
        let Some((was, is)) = both(CODE) else { return Ok(None) };
        let [(was, _), (is, uncovered)] = [was, is].map(|text| text.split_once("; ").unwrap_or((text, "")));
        if was.split(' ').zip(is.split(' ')).all(|(was, is)| was == is) {
            let uncovered = if was.len() < is.len() {
                "splits, lists and plain objects, which their release did not record"
            } else {
                uncovered
            };
            return Ok((!uncovered.is_empty()).then(|| format!("{dir}: these results are reused without a check of {uncovered}; after a change there, use another directory")));
        }
        let message =
            "your Python code, or the weights or data that it holds, changed since these results were made";
        match is_finished {
            true => {
                Err(UserError::in_file(dir, message, "use another directory; `hcddl.load` opens this one"))
            }
            false => Ok(Some(format!("{dir}: {message}; they are kept, and the rest uses the new code"))),
        }
    }

    /// Of a new run that this program derives from this one, with the same revision of defaults.
    #[must_use]
    pub fn derived(&self) -> Self {
        Self { revision: self.revision, ..Self::current() }
    }
}

fn read_json(path: &Path) -> Option<Value> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

/// A program that assembles a deployment from the library's parts writes no provenance.
fn is_bundle_of_this_release(dir: &Path) -> bool {
    read_json(&dir.join("deployment.json")).is_some_and(|json| json["version"] == release::VERSION)
}

/// Both releases without a provenance call themselves 0.1.0; the second added fields and dropped the timelines of nodes.
fn is_of_first_release(dir: &Path) -> bool {
    let lacks = |name: &str, parent: &str, key: &str| {
        let json = read_json(&dir.join(name));
        json.is_some_and(|json| json.pointer(parent).is_some_and(|parent| parent.get(key).is_none()))
    };
    let mut nodes = fs::read_dir(dir.join("nodes")).into_iter().flatten().flatten();
    lacks(file::REPEAT, "", "plan_digest")
        || lacks("deploy.json", "/hosts/0/host", "program")
        || nodes.any(|node| {
            // Later releases do not fetch the timeline, but all their nodes write a trace.
            let has = |name: &str| node.path().join("life0").join(name).is_file();
            has(file::TIMELINE)
                || has(file::COMMITS) && !has("trace.csv") && dir.join("deploy.json").is_file()
        })
}
