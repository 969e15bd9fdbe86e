//! Verifies a run by executing it again.

use crate::app::error::check_threads;
use crate::app::session::{self, Session};
use crate::app::{Context, Ending, Error, Overrides, Usage};
use anyhow::Context as _;
use hcddl_deploy::deploy::result::NodeResult;
use hcddl_plan::measure::outcome::{RunnerKind, Silent, SimOptions, Summary};
use hcddl_plan::measure::record::decode_end;
use hcddl_plan::plan::Plan;
use hcddl_protocol::node::Reason;
use hcddl_protocol::node::end::End;
use hcddl_replay::replay::{Difference, Divergence, Logs, Replayed, Until, replay_cancellable, state_text};
use hcddl_runtime::record::RunDir;
use hcddl_runtime::record::rundir::file;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

/// Options of [`replay()`]. A simulated run accepts only `threads` and `data_dir`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ReplayOptions {
    /// The directory of a deployed or simulated run.
    pub dir: PathBuf,
    /// Stops after so many inputs of a node, such as `global:120`, and returns its state.
    pub until: Option<String>,
    /// Simulates a variant with this event order.
    pub order: Option<ReplayOrder>,
    /// Simulates a variant with these durations.
    pub clock: Option<ReplayClock>,
    /// Simulates a variant that leaves the recorded order after an input, such as `global:120`.
    pub from: Option<String>,
    /// `KEY=VALUE` overrides that apply after `from`.
    pub sets: Vec<String>,
    /// Simulates a variant into this empty or new directory.
    pub out: Option<PathBuf>,
    /// Threads that compute gradients; 0 for all cores. No result depends on it.
    pub threads: usize,
    /// The dataset directory, instead of the scenario's or `HCDDL_DATA`.
    pub data_dir: Option<PathBuf>,
}

impl ReplayOptions {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self {
            dir: dir.into(),
            until: None,
            order: None,
            clock: None,
            from: None,
            sets: Vec::new(),
            out: None,
            threads: 0,
            data_dir: None,
        }
    }

    fn is_variant(&self) -> bool {
        self.order.is_some() || self.clock.is_some() || self.from.is_some() || self.out.is_some()
    }

    fn check(&self) -> Result<(), Usage> {
        let conflict = if self.until.is_some() && self.is_variant() {
            "`until` cannot be combined with `order`, `clock`, `from` or `out`"
        } else if self.from.is_some() && self.order.is_some() {
            "`from` cannot be combined with `order`"
        } else if self.from.is_none() && !self.sets.is_empty() {
            "`sets` needs `from`, the input after which they apply"
        } else {
            return check_threads(self.threads);
        };
        Err(Usage(conflict.to_owned()))
    }
}

/// The event order of a variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReplayOrder {
    /// The recorded order.
    Kept,
    /// The order that results from the durations.
    Emergent,
}

/// The source of job and message durations in a variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReplayClock {
    /// Durations measured in the run.
    Recorded,
    /// Durations modelled by the scenario.
    Modelled,
}

/// The result of [`replay()`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Replay {
    /// [`Ending::Done`] if the run was reproduced, or its variant finished.
    pub ending: Ending,
    /// The first difference from a deployed run's logs.
    pub divergence: Option<Divergence>,
    /// The node's state at `until`, for people.
    pub state: Option<String>,
    /// The final results of a variant.
    pub summary: Option<Summary>,
    /// What was compared and found, as topics and texts for people.
    pub notes: Vec<(&'static str, String)>,
}

impl Replay {
    pub(super) fn new(ending: Ending) -> Self {
        Self { ending, divergence: None, state: None, summary: None, notes: Vec::new() }
    }

    pub(super) fn note(&mut self, topic: &'static str, text: String) {
        self.notes.push((topic, text));
    }

    fn judged(mut self, session: &Session<'_>, is_reproduced: bool) -> Self {
        if !is_reproduced {
            self.ending = Ending::Failed;
            self.notes.extend(session.version_notes());
        }
        self
    }
}

/// Re-executes a run and verifies that its models are bit-identical, like `hcddl replay`.
///
/// ```
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// # let folder = tempfile::tempdir()?;
/// # let dir = folder.path().join("run");
/// # let text = "{topology: flat(2), model: softmax, training: {rounds: 2}}";
/// # let mut options = SimulateOptions::new(Scenario::text(text));
/// # options.out = Some(dir.clone());
/// # app::simulate(&cx, &options)?;
/// let replay = app::replay(&cx, &ReplayOptions::new(dir))?;
/// assert_eq!(replay.ending, Ending::Done);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The run is unfinished or damaged, its data has changed, or the verification was cancelled.
pub fn replay(cx: &Context<'_>, options: &ReplayOptions) -> Result<Replay, Error> {
    cx.call(|| execute(options, cx))
}

fn execute(options: &ReplayOptions, cx: &Context<'_>) -> anyhow::Result<Replay> {
    options.check()?;
    let scenario = Overrides { data_dir: options.data_dir.clone(), ..Overrides::default() };
    if !is_deployed(&options.dir) {
        return simulated(options, &scenario, cx);
    }
    if options.is_variant() {
        return super::again::execute(options, &scenario, cx);
    }
    let session = session::of_run(&options.dir, &scenario, cx)?;
    let plan = &session.plan;
    check_replayable(&options.dir, plan)?;
    let until = options.until.as_deref().map(|text| parse_event("--until", text, plan)).transpose()?;
    let logs = Logs::read(&options.dir, plan)?;
    let learner = session.learner()?;
    session.check_inputs(Some(learner.as_ref()))?;
    let started = Instant::now();
    let mut replayed =
        replay_cancellable(plan, cx.registry, learner, &logs, options.threads, until, &cx.token.0)
            .inspect_err(|_| session.explain_difference())?;
    cx.check_cancelled()?;
    if until.is_none() && replayed.divergence.is_none() && replayed.cut.iter().all(|cut| cut.node.0 != 0) {
        replayed.digest = digest_at_target(&options.dir, plan, &logs).or(replayed.digest);
    }
    let mut result = Replay::new(Ending::Done);
    result.state = replayed.state.as_ref().map(state_text);
    result.divergence.clone_from(&replayed.divergence);
    note_torn_logs(&mut result, &options.dir, plan, &logs);
    report(&mut result, plan, &replayed, logs.end().seconds(), started.elapsed().as_secs_f64());
    Ok(result.judged(&session, replayed.divergence.is_none()))
}

/// Whether a directory is that of a deployed run.
pub(super) fn is_deployed(dir: &Path) -> bool {
    dir.join("deployment.json").is_file()
}

/// Reads `NODE:N`.
pub(super) fn parse_event(option: &str, text: &str, plan: &Plan) -> Result<Until, Usage> {
    let parsed = text.rsplit_once(':').and_then(|(name, inputs)| {
        let node = plan.nodes.iter().position(|node| node.name == name)?;
        Some(Until { node: hcddl_domain::NodeId(node as u32), inputs: inputs.parse().ok()? })
    });
    parsed.ok_or_else(|| {
        Usage(format!(
            "{option}: expected a node of the run and a number of inputs, as in `global:120`, found `{text}`"
        ))
    })
}

/// A run that reached its target keeps that version's model, whatever it committed while it waited for the score.
fn digest_at_target(dir: &Path, plan: &Plan, logs: &Logs) -> Option<hcddl_domain::Digest> {
    let root = hcddl_deploy::deploy::gather::results(dir, plan).ok()?.into_iter().next()?;
    if root.time_to_target_s.is_none()
        && decode_end(&root.reason?, root.evaluation.as_ref()) != End::EarlyStopping
    {
        return None;
    }
    logs.0.first()?.iter().rev().find_map(|entry| match entry.what {
        hcddl_runtime::record::order::What::Commit { version, digest } if version.0 == root.version => {
            Some(digest)
        }
        _ => None,
    })
}

fn note_torn_logs(result: &mut Replay, dir: &Path, plan: &Plan, logs: &Logs) {
    for (node, entries) in plan.nodes.iter().zip(&logs.0) {
        let path = dir.join("nodes").join(&node.name).join(hcddl_deploy::deploy::node_file::ORDER);
        let used = (entries.len() + 1) * hcddl_runtime::record::order::RECORD_BYTES;
        let skipped = path.metadata().map_or(0, |file| file.len().saturating_sub(used as u64));
        if skipped > 0 {
            result.note(
                "torn log",
                format!("skipped {skipped} bytes that {} had not finished writing", node.name),
            );
        }
    }
}

fn report(result: &mut Replay, plan: &Plan, replayed: &Replayed, real: f64, took: f64) {
    let name = |node: hcddl_domain::NodeId| &plan.nodes[node.index()].name;
    let Replayed { events, commits, .. } = replayed;
    result.note("replayed", format!("{events} inputs; {commits} commits have the digests of the run"));
    if let Some(digest) = replayed.digest {
        result.note("model", digest.to_string());
        if plan.peers.is_some() {
            let first = &plan.nodes[0].name;
            result.note("peers", format!("this is the model of {first}; the run saves the mean of all"));
        }
    }
    result.note(
        "time",
        format!("{took:.2} s for a run of {real:.2} s: {:.1} times faster", real / took.max(1e-9)),
    );
    for cut in &replayed.cut {
        let text = format!("{} entries of {} are left: it waits for {}", cut.left, name(cut.node), cut.why);
        result.note("not executed", text);
    }
    if let Some(divergence) = &replayed.divergence {
        let what = match &divergence.what {
            Difference::Model { version, logged, computed } => {
                format!("version {} has the digest {computed}, the run had {logged}", version.0)
            }
            Difference::Commit(text) => text.clone(),
            Difference::Job(job) => format!("job {job} finished in the run but never started in the replay"),
        };
        let (node, position) = (name(divergence.node), divergence.position);
        result.note("first divergence", format!("{node}, entry {position} at {}: {what}", divergence.now));
    }
}

/// A simulated run is repeated by its scenario and seeds alone.
fn simulated(options: &ReplayOptions, scenario: &Overrides, cx: &Context<'_>) -> anyhow::Result<Replay> {
    let dir = RunDir::open(&options.dir)?;

    if options.until.is_some() || options.is_variant() {
        let text = "--until, --order, --clock, --from and --out need the order logs of a deployed run; this one was \
                    simulated: run `hcddl sim` with its plan.yml and --set to try other settings";
        return Err(Usage(text.to_owned()).into());
    }
    let session = session::of_run(dir.path(), scenario, cx)?;
    let before = summary(&dir.join(file::SUMMARY))?;
    if before.reason == Reason::Interrupted {
        let text = format!(
            "the run was interrupted: finish it with `hcddl sim --resume {}` before you replay it",
            options.dir.display()
        );
        return Err(Usage(text).into());
    }
    let learner = session.learner()?;
    session.check_inputs(Some(learner.as_ref()))?;
    let engine = SimOptions { threads: options.threads, runner: RunnerKind::Direct, ..SimOptions::default() };
    let interrupt = Arc::clone(&cx.token.0);
    let again = session.run(learner, &engine, &mut Silent, interrupt, None)?.record.summary();
    cx.check_cancelled()?;
    let mut result = Replay::new(Ending::Done);
    let mut equal = true;
    for (what, was, is) in [
        ("trace", &before.trace_digest, &again.trace_digest),
        ("weights", &before.weight_digest, &again.weight_digest),
    ] {
        equal &= was == is;
        let verdict =
            if was == is { "the digest of the run".to_owned() } else { format!("the run had {was}") };
        result.note(what, format!("{is}: {verdict}"));
    }
    Ok(result.judged(&session, equal))
}

fn summary(path: &Path) -> anyhow::Result<Summary> {
    let text = std::fs::read_to_string(path)
        .with_context(|| format!("cannot read `{}`: the run has not ended", path.display()))?;
    serde_json::from_str(&text).with_context(|| format!("`{}` is damaged", path.display()))
}

/// Refuses a deployment with secret noise. Only its nodes know whether a user's code drew any.
pub(super) fn check_replayable(dir: &Path, plan: &Plan) -> anyhow::Result<()> {
    let is_secret = |node: &NodeResult| node.metrics.get(NodeResult::SECRET_GENERATORS) == Some(&1.0);
    let mut as_run = plan.clone();
    as_run.evaluation.privacy.has_secret_generators |=
        hcddl_deploy::deploy::gather::results(dir, plan)?.iter().any(is_secret);
    Ok(hcddl_replay::replay::check_replayable(&as_run).map_err(|error| Usage(error.to_string()))?)
}
