//! From what the nodes of a deployed run wrote to the files of a run directory, as a simulation has them: with
//! measured instead of modelled times. Times are of one clock, the root's, which starts with its process; evaluations
//! of peers are each by its own.

mod evidence;
mod lost;
pub(super) mod peers;
mod privacy;
mod sites;
mod tables;

use super::energy;
use super::node_file;
use super::result::NodeResult;
use super::trace::observed::Observed;
use super::trace::{lives, merge as traces};
use super::undone;
use anyhow::Context;
use hcddl_domain::text::in_cell;
use hcddl_domain::{NodeId, Strange, digest};
use hcddl_learn::Learner;
use hcddl_learn::safetensors;
use hcddl_plan::measure::outcome::{Summary, TimeSplit};
use hcddl_plan::measure::record::{RunRecord, Totals, decode_end};
use hcddl_plan::measure::review::{Finding, FindingKind};
use hcddl_plan::plan::Plan;
use hcddl_protocol::node::Reason;
use hcddl_protocol::node::kinds::ACK;
use hcddl_runtime::record::rundir::file;
use hcddl_runtime::run::probe::FINAL_EVALUATION;
use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

/// What the nodes reported.
#[derive(Debug)]
pub struct Gathered {
    /// The run as a whole.
    pub summary: Summary,
    /// What each node reported at its end, in order of the nodes; `None` if it was not there at the end.
    pub nodes: Vec<Option<NodeResult>>,
    /// The best accuracy of any evaluation.
    pub best_accuracy: Option<f64>,
    /// What the user should know, each a sentence.
    pub warnings: Vec<String>,
    /// Mean seconds in which a client got its model and settings; `None` without traces.
    pub configuring_s: Option<f64>,
    /// Where the energy is from, for people.
    pub energy: String,
}

/// What a deployment produces, and [`Gathered`] is derived from.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Results {
    pub record: RunRecord,
    pub nodes: Vec<Option<NodeResult>>,
    best_accuracy: Option<f64>,
    configuring_s: Option<f64>,
    energy: String,
}

impl From<Results> for Gathered {
    fn from(Results { record, nodes, best_accuracy, configuring_s, energy }: Results) -> Self {
        Self {
            summary: record.summary(),
            nodes,
            best_accuracy,
            warnings: record.warnings,
            configuring_s,
            energy,
        }
    }
}

/// Writes metrics.csv, commits.csv, timeline.json, clocks.csv, links.csv, model.safetensors and summary.json of the run
/// whose nodes' files lie in `run/nodes/`. The digest of several peers' models needs the `learner`; without it there is none.
///
/// # Errors
/// Files that cannot be read or written. Nodes without a report are warned about.
pub fn gather(run: &Path, plan: &Plan, learner: Option<&dyn Learner>) -> anyhow::Result<Gathered> {
    let results = collect(run, plan, learner, false)?;
    let mut reviewed = results.record.clone();
    reviewed.conclude(plan, false, || None);
    // The caller has the scenario's warnings in its plan.
    let findings = reviewed.findings.into_iter().filter(|finding| finding.kind != FindingKind::Scenario);
    let gathered = Gathered { warnings: findings.map(|finding| finding.text).collect(), ..results.into() };
    let path = run.join(file::SUMMARY);
    hcddl_files::atomic::replace(&path, hcddl_files::json(&gathered.summary).as_bytes())
        .with_context(|| format!("cannot write `{}`", path.display()))?;
    Ok(gathered)
}

/// As [`gather`], but leaves it to the caller to conclude the record and to write summary.json.
#[doc(hidden)]
pub fn collect(
    run: &Path,
    plan: &Plan,
    learner: Option<&dyn Learner>,
    is_running: bool,
) -> anyhow::Result<Results> {
    let mut warnings = Vec::new();
    let lives: Vec<Vec<PathBuf>> = plan.nodes.iter().map(|node| lives(run, &node.name)).collect();
    let mut nodes = Vec::new();
    for (node, lives) in plan.nodes.iter().zip(&lives) {
        // One device that wrote nonsense does not take away what the others have done.
        let result = lives.last().map_or(Ok(None), |life| read_result(life));
        let result = result.unwrap_or_else(|error| {
            warnings.push(format!("{}: {error:#}", node.name));
            None
        });
        nodes.push(result);
    }
    let tops: Vec<usize> =
        (0..plan.nodes.len()).filter(|i| super::node::evaluates(plan, NodeId(*i as u32))).collect();
    let observed = Observed::read(run, plan);
    warnings.extend(traces::write(run, plan, &observed)?);
    let at_peers = sites::PeerEvaluations::read(plan, learner, &lives, &mut warnings);
    tables::write(run, plan, &lives, &tops, &observed, &at_peers.rounds, &mut warnings)?;
    let committed = sites::committed_updates(run, plan);
    if !is_running || nodes[0].is_some() {
        warnings.splice(..0, lost::warnings(run, plan, &nodes, &committed));
    }
    let last: Vec<&PathBuf> = tops.iter().filter_map(|top| lives[*top].last()).collect();
    copy_models(run, speaker(&tops, &nodes).and_then(|top| lives[*top].last()))?;
    let weight_digest = match (&tops[..], learner) {
        ([root], _) => nodes[*root].as_ref().and_then(|root| root.weight_digest.clone()),
        (peers, Some(learner)) if peers.iter().all(|peer| nodes[*peer].is_some()) => {
            let digest = digest_of_all(&last, learner);
            digest.map_err(|error| warnings.push(format!("no digest of all models: {error:#}"))).ok()
        }
        _ => None,
    };
    warnings.extend(undone::lost_commits(run, plan));
    warnings.extend(sites::inherited_weight(plan, &nodes));
    warnings.extend(observed.cut_off.iter().map(|(node, at)| {
        format!(
            "the trace of {} is full: traffic by tier, links, timeline and estimated energy leave out what it did after {:.0} s",
            plan.nodes[node.index()].name,
            at.seconds()
        )
    }));
    let links = traces::links(&observed);
    let hosts = energy::of_hosts(run, plan, &nodes, &observed, &links);
    energy::write(run, plan, &nodes, &hosts)?;
    let mut counted = links.clone();
    for ack in observed.messages.iter().filter(|message| !plan.network.reliable && message.kind == ACK.name())
    {
        counted
            .entry((ack.from, ack.to))
            .and_modify(|link| link.bytes = link.bytes.saturating_sub(ack.bytes));
    }
    let mut told = record(run, plan, &nodes, &tops, &observed, weight_digest)?;
    at_peers.complete(&mut told);
    sites::add_late_sizes(plan, &mut told);
    let committed = Vec::from_iter(committed.into_iter().map(|(count, _)| count));
    told.evaluation.iter_mut().for_each(|details| details.count_commits(plan, &committed));
    warnings.extend(lost::add_work(&mut told.totals, plan, (&nodes, &committed), &observed, counted));
    warnings.extend(privacy::report(run, plan, learner, &nodes, &mut told));
    told.totals.energy_j = hosts.iter().map(|host| host.joules).sum();
    told.totals.energy_by_host_j = hosts.iter().map(|host| (host.host.clone(), host.joules)).collect();
    let mut record =
        RunRecord { warnings: Vec::new(), evidence: evidence::read(run, plan, &lives, &nodes), ..told };
    warnings.into_iter().for_each(|text| record.add(Finding::new(FindingKind::Records, text)));
    let best_accuracy = best_accuracy(&run.join(file::METRICS));
    let configuring_s = traces::configuring_s(&observed);
    let energy = energy::told(&hosts);
    Ok(Results { record, nodes, best_accuracy, configuring_s, energy })
}

/// The node whose result is the run's: the root, or the first peer that has survived.
fn speaker<'a>(tops: &'a [usize], nodes: &[Option<NodeResult>]) -> Option<&'a usize> {
    tops.iter().find(|top| nodes[**top].is_some()).or(tops.first())
}

/// What the nodes of a fetched run reported at their ends.
///
/// # Errors
/// A report that cannot be read.
pub fn results(run: &Path, plan: &Plan) -> anyhow::Result<Vec<NodeResult>> {
    let mut all = Vec::new();
    for node in &plan.nodes {
        let last = lives(run, &node.name).pop();
        all.extend(last.and_then(|life| read_result(&life).ok().flatten()));
    }
    Ok(all)
}

/// The error with which a node's process ended. One that is followed by the records of a restart does not count.
fn last_error(log: &Path) -> Option<String> {
    let text = read_bounded(log).ok()?;
    let is_record = |line: &str| line.starts_with(|c: char| c.is_ascii_digit() || c == '{');
    let mut ending = text.lines().rev().take_while(|line| !is_record(line));
    let cause =
        ending.find(|line| line.starts_with("error: ") || line.starts_with("memory allocation of "))?;
    Some(in_cell(cause.trim_start_matches("error: "), 400))
}

fn read_result(life: &Path) -> anyhow::Result<Option<NodeResult>> {
    let path = life.join(NodeResult::FILE);
    match read_bounded(&path) {
        Ok(text) => {
            Ok(Some(serde_json::from_str(&text).with_context(|| format!("`{}` is damaged", path.display()))?))
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("cannot read `{}`", path.display())),
    }
}

/// The largest value of the column `accuracy`.
fn best_accuracy(metrics: &Path) -> Option<f64> {
    let text = fs::read_to_string(metrics).ok()?;
    hcddl_files::columns::read(&text, ["accuracy"]).filter_map(|[field]| field.parse().ok()).reduce(f64::max)
}

/// Bytes of a file of a device that is read whole at most.
const BYTES_MAX: u64 = 1 << 30;
/// Characters of a word of a device at most.
const WORD_MAX: usize = 80;

/// Whether a name of a column is what our own tables have: nothing that a terminal or a spreadsheet would obey.
pub(super) fn is_column(name: &str) -> bool {
    let plain = |c: char| c.is_alphanumeric() || matches!(c, '_' | '[' | ']' | '.' | '-' | ' ');
    !name.is_empty() && name.len() <= 200 && !name.starts_with(['-', '.', ' ']) && name.chars().all(plain)
}

/// A file of a device as text.
fn read_bounded(path: &Path) -> std::io::Result<String> {
    let mut text = String::new();
    let file = fs::File::open(path)?;
    if file.metadata()?.len() > BYTES_MAX {
        return Err(std::io::Error::other(format!("it has more than {BYTES_MAX} bytes")));
    }
    file.take(BYTES_MAX).read_to_string(&mut text)?;
    Ok(text)
}

/// Copies the final (and best) model of the root, or of the first peer.
fn copy_models(run: &Path, top: Option<&PathBuf>) -> anyhow::Result<()> {
    let entries = top.and_then(|life| fs::read_dir(life).ok()).into_iter().flatten().flatten();
    let names: Vec<String> = entries.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    for name in names
        .iter()
        .filter(|name| [file::MODEL, file::BEST].contains(&name.as_str()) || file::is_further_model(name))
    {
        if let Some(from) = top.map(|life| life.join(name)).filter(|from| from.is_file()) {
            fs::read(&from)
                .and_then(|bytes| hcddl_files::atomic::replace(&run.join(name), &bytes))
                .with_context(|| format!("cannot copy `{}`", from.display()))?;
        }
    }
    Ok(())
}

/// Digest of the models of all peers, one after the other.
fn digest_of_all(lives: &[&PathBuf], learner: &dyn Learner) -> anyhow::Result<String> {
    let mut values = Vec::new();
    for life in lives {
        let model = life.join(file::MODEL);
        let own = safetensors::load_trainable(&model, learner).map_err(anyhow::Error::msg)?;
        values.extend_from_slice(&own);
    }
    Ok(digest::of_values(&values).to_string())
}

fn record(
    run: &Path,
    plan: &Plan,
    nodes: &[Option<NodeResult>],
    tops: &[usize],
    observed: &Observed,
    weight_digest: Option<String>,
) -> anyhow::Result<RunRecord> {
    let there: Vec<&NodeResult> = nodes.iter().flatten().collect();
    // What devices say is not trusted to add up.
    let sum = |of: fn(&NodeResult) -> u64| there.iter().fold(0u64, |sum, node| sum.saturating_add(of(node)));
    let empty = NodeResult::default();
    let root = speaker(tops, nodes).and_then(|top| nodes[*top].as_ref()).unwrap_or(&empty);
    let mut dropped: BTreeMap<String, u64> = BTreeMap::new();
    for (why, count) in there.iter().flat_map(|node| &node.dropped) {
        let dropped = dropped.entry(in_cell(why, WORD_MAX)).or_insert(0);
        *dropped = dropped.saturating_add(*count);
    }
    let mut metrics = mean_metrics(plan, nodes, tops);
    // What servers of any tier noticed; `mean_metrics` has but the root's.
    for counter in Strange::COUNTERS {
        let counted: f64 = there.iter().filter_map(|node| node.metrics.get(counter)).sum();
        if counted > 0.0 && counted.is_finite() {
            metrics.insert(counter.to_owned(), counted);
        }
    }
    // Each node that trains tells its own.
    let spent = there.iter().filter_map(|node| node.metrics.get("epsilon")).filter(|spent| spent.is_finite());
    if let Some(spent) = spent.copied().reduce(f64::max) {
        metrics.insert("epsilon".to_owned(), spent);
    }
    let settled =
        dropped.values().fold(sum(|node| node.updates_committed), |sum, count| sum.saturating_add(*count));
    metrics.insert("updates_open".to_owned(), sum(|node| node.updates_sent).saturating_sub(settled) as f64);
    let commits =
        tops.iter().filter_map(|top| nodes[*top].as_ref()).map(|node| node.version).min().unwrap_or(0);
    let reason = root.reason.clone().unwrap_or_else(|| {
        let name = tops.first().map_or("the root", |top| plan.nodes[*top].name.as_str());
        Reason::Failed(format!("{name} left no result"))
    });
    // A root that was started again has a clock of its own.
    let on_clock = |top: usize, own: f64| {
        let life = nodes[top].as_ref().map_or(0, |node| node.life);
        if life == 0 {
            Some(own)
        } else {
            traces::on_one_clock(observed, (top as u32, life), own).or(Some(own))
        }
    };
    let seconds = speaker(tops, nodes).and_then(|top| on_clock(*top, root.seconds)).unwrap_or(root.seconds);
    let totals = Totals {
        wall_time_s: seconds + root.metrics.get(FINAL_EVALUATION).copied().unwrap_or(0.0),
        commits,
        client_fits: sum(|node| node.client_fits),
        gradient_steps: sum(|node| node.gradient_steps),
        events: sum(|node| node.events),
        staleness: root.staleness,
        bytes_up: sum(|node| node.bytes_up),
        bytes_down: sum(|node| node.bytes_down),
        messages: sum(|node| node.messages),
        dropped_updates: dropped,
        time_split: time_split(plan, nodes, observed),
        trace_digest: trace_digest(run, plan)?,
        weight_digest: weight_digest.unwrap_or_default(),
        kernels: root.kernels.clone(),
        ..Totals::of(plan)
    };
    Ok(RunRecord {
        is_deployed: true,
        time_s: Some(seconds).filter(|time| *time > 0.0),
        // The first peer that gets there ends the run.
        time_to_target_s: tops
            .iter()
            .filter_map(|top| on_clock(*top, nodes[*top].as_ref()?.time_to_target_s?))
            .filter(|time| time.is_finite())
            .reduce(f64::min),
        best: root.best.clone(),
        evaluation: root.evaluation.clone(),
        ..RunRecord::new(decode_end(&reason, root.evaluation.as_ref()), metrics, totals)
    })
}

/// The mean over peers; a root's own.
fn mean_metrics(plan: &Plan, nodes: &[Option<NodeResult>], tops: &[usize]) -> BTreeMap<String, f64> {
    let said = tops.iter().filter_map(|top| {
        let mut metrics = nodes[*top].as_ref()?.metrics.clone();
        metrics.retain(|name, _| is_column(name));
        Some((plan.nodes[*top].name.as_str(), metrics))
    });
    peers::together(&said.collect(), plan.evaluation.per_node)
}

/// Shares of time with a job, without one while a message of its own was on its way, and without either. Without traces
/// nobody knows when a message was there.
fn time_split(plan: &Plan, nodes: &[Option<NodeResult>], observed: &Observed) -> BTreeMap<String, TimeSplit> {
    let sending = traces::busy(observed);
    let mut sums: BTreeMap<String, (u64, f64, f64, f64)> = BTreeMap::new();
    for (i, _) in plan.nodes.iter().enumerate() {
        let Some(node) = &nodes[i] else { continue };
        let (count, compute, send, all) = sums.entry(in_cell(&node.kind, WORD_MAX)).or_default();
        *count += 1;
        *compute += node.compute_s;
        *send += sending.get(&NodeId(i as u32)).map_or(0.0, |(_, sending)| *sending as f64 / 1e9);
        *all += node.seconds;
    }
    let split = |(nodes, compute, send, all): (u64, f64, f64, f64)| {
        let share = |part: f64| if all > 0.0 { (part / all).clamp(0.0, 1.0) } else { 0.0 };
        let (compute, send) = (share(compute), share(send).min(1.0 - share(compute)));
        TimeSplit { nodes, compute, send, wait: 1.0 - compute - send, idle: 0.0 }
    };
    sums.into_iter().map(|(kind, sum)| (kind, split(sum))).collect()
}

/// The order of every node's inputs, as one digest.
fn trace_digest(run: &Path, plan: &Plan) -> anyhow::Result<String> {
    let mut all = Vec::new();
    for node in &plan.nodes {
        let path = run.join("nodes").join(&node.name).join(node_file::ORDER);
        all.extend(fs::read(&path).unwrap_or_default());
    }
    Ok(digest::of_bytes(&all).to_string())
}
