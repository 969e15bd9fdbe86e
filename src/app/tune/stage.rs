//! Runs one stage as a study.

use super::search::Search;
use super::state::{BASELINE, Phase, Run, SiteRun, Stage, State, Store};
use super::task::Task;
use super::{Budget, rules};
use crate::app::{self, CancelToken, Context, Ending, ErrorKind, Event, StudyOptions, Usage};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::error::UserError;
use hcddl_runtime::record::provenance::{Provenance, code_fingerprint};
use hcddl_runtime::run::probe::FINAL_EVALUATION;
use hcddl_sim::study::dir::{StudyDir, read_json};
use hcddl_sim::study::entry::Entry;
use hcddl_sim::study::outcome::Finished;
use hcddl_sim::study::trial::{ALL_SITES_USED, BEST_SCORE, EPSILONS};
use serde_json::{Value, json};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

/// Runs or continues the last stage of `state`.
pub fn run(cx: &Context<'_>, search: &Search<'_>, store: &Store, state: &mut State) -> anyhow::Result<()> {
    let (number, budget) = (state.stages.len() - 1, search.options.budget);
    let phase = state.stages[number].phase;
    let text = hcddl_files::json(&study_file(search.task, state, &state.stages[number])?);
    let mut options = StudyOptions::new(store.write(&format!("studies/{number:03}.yml"), &text)?);
    let dir = options.file.with_extension("");
    options.out = Some(dir.clone());
    options.first_stage = Some(dir.with_file_name("000"));
    options.threads = search.options.threads;
    options.engine = search.options.engine.clone();
    let seconds = match (budget, phase) {
        (Budget::Time(_), Phase::Baseline) => budget.amount() - state.spent(budget),
        (Budget::Time(_), Phase::Rung(_)) => search.left_to_search(state),
        _ => f64::INFINITY,
    };
    let ran = study_within(cx, search.task, &options, seconds);
    state.stages[number].wall_time_s += store.lap().as_secs_f64();
    if cx.token.is_cancelled() {
        cx.note("interrupted", "repeat the command to continue the search");
    }
    cx.check_cancelled()?;
    let is_late = match ran {
        Err(error) if error.kind() == ErrorKind::Cancelled => true,
        Err(error) => return Err(error.into()),
        Ok(study) => {
            if let Some((_, reason)) = study.failed.first() {
                let text =
                    format!("{} of the runs in `{}` failed: {reason}", study.failed.len(), dir.display());
                // A candidate may be unable to run. In any other stage, a gap would distort the comparison.
                anyhow::ensure!(matches!(phase, Phase::Rung(_)), text);
                cx.warn(&text);
            }
            study.ending == Ending::Interrupted
        }
    };
    let runs = read_runs(search.task, state, &state.stages[number], &dir)?;
    if is_late && runs.is_empty() && number <= 1 {
        let what = if number == 0 { "the scenario" } else { "any other setting" };
        return Err(Usage(format!(
            "the budget ended before {what} had run once; repeat with a larger --budget"
        ))
        .into());
    }
    (state.stages[number].runs, state.stages[number].is_done) = (runs, true);
    Ok(())
}

/// Compares the user's code with that of the latest stage.
pub fn check_code(cx: &Context<'_>, task: &Task<'_>, store: &Store, state: &State) -> Result<(), UserError> {
    let latest =
        state.stages.iter().rposition(|stage| stage.is_done && stage.candidates.first() == Some(&BASELINE));
    let dir = latest.map(|number| store.dir.join(format!("studies/{number:03}")));
    if let Some(recorded) = dir.map(|dir| Provenance::read(&dir)).transpose()?.flatten() {
        let today = code_fingerprint(&task.written, task.registry).into_iter().collect();
        let is_finished = state.stages.iter().all(|stage| stage.is_done);
        recorded
            .check_code(&store.dir.display().to_string(), 0, &today, is_finished)?
            .iter()
            .for_each(|warning| cx.warn(warning));
    }
    Ok(())
}

/// Runs a study that shows only its progress, and cancels it after `seconds`.
fn study_within(
    cx: &Context<'_>,
    task: &Task<'_>,
    options: &StudyOptions,
    seconds: f64,
) -> Result<app::StudyResult, app::Error> {
    let (token, observer, started) = (CancelToken::default(), cx.observer.clone(), Instant::now());
    let warned = Arc::clone(&task.warned);
    let forward = move |event: Event<'_>| match (event, &observer) {
        (Event::Warning(text), _)
            if warned.lock().is_ok_and(|mut warned| !warned.insert(text.to_owned())) => {}
        (Event::Step { .. } | Event::Advice(_) | Event::Note { topic: "failed", .. }, _) | (_, None) => {}
        (_, Some(observer)) => observer.on(event),
    };
    let inner = cx.clone().with_cancel_token(token.clone()).with_observer(Arc::new(forward));
    std::thread::scope(|scope| {
        let ((_running, ended), outer) = (channel::<()>(), &cx.token);
        scope.spawn(move || {
            while ended.recv_timeout(Duration::from_millis(10)) == Err(RecvTimeoutError::Timeout) {
                if outer.is_cancelled() || started.elapsed().as_secs_f64() > seconds {
                    token.cancel();
                }
            }
        });
        app::study(&inner, options)
    })
}

fn study_file(task: &Task<'_>, state: &State, stage: &Stage) -> Result<Value, UserError> {
    let mut levels = json!({});
    for &index in &stage.candidates {
        let mut scenario = match stage.phase {
            Phase::Test => deployable(task, state, index)?,
            _ => for_selection(task, state, index)?,
        };
        rules::apply(task, stage.phase, index, &mut scenario);
        let mut sections = scenario.as_object().cloned().unwrap_or_default();
        sections.retain(|key, value| {
            task.scenario[key] != *value && !["deploy", "expect"].contains(&key.as_str())
        });
        levels[index.to_string()] = sections.into();
    }
    let mut base = task.scenario.clone();
    if let Some(deploy) = base.get_mut("deploy").and_then(Value::as_object_mut) {
        // It names the nodes of one topology.
        deploy.shift_remove("placement");
    }
    let seeds = json!({"data": stage.seeds, "init": 1, "interleaving": 1});
    Ok(json!({"scenario": base, "axes": {"candidate": levels}, "seeds": seeds, "trial": stage.trial}))
}

fn for_selection(task: &Task<'_>, state: &State, index: usize) -> Result<Value, UserError> {
    let mut scenario = task.variant(&state.candidates[index].changes)?.0;
    if let Some(data) = &task.split_data {
        scenario["data"] = data.clone();
    }
    // An asynchronous policy counts each update as a round. The trial's limits normally end a run long before.
    if index != BASELINE
        && let Some(rounds) = task.plan.stop.rounds
    {
        scenario["training"]["rounds"] = rounds.saturating_mul(4 * task.plan.learning.shards as u64).into();
    }
    Ok(scenario)
}

/// A finalist as `best.yml` has it.
pub fn deployable(task: &Task<'_>, state: &State, index: usize) -> Result<Value, UserError> {
    let mut scenario = task.variant(&state.candidates[index].changes)?.0;
    if index == BASELINE {
        return Ok(scenario);
    }
    let runs = state.last_final().map(|stage| stage.runs_of(index)).filter(|runs| !runs.is_empty());
    let runs = runs.unwrap_or_else(|| state.searched().swap_remove(index));
    let needed = runs.iter().filter(|run| run.reached).map(|run| run.commits).max().unwrap_or(1).max(1);
    if epsilon_limits(task, state).iter().any(|limit| limit.is_finite()) {
        // More rounds could spend more privacy than the user's scenario.
        scenario["training"]["rounds"] = needed.into();
    } else if let Some(rounds) = task.plan.stop.rounds {
        scenario["training"]["rounds"] = rounds.max(3 * needed).into();
    }
    if let Some(expect) = scenario.get_mut("expect").and_then(Value::as_object_mut) {
        // These describe the former settings.
        expect.retain(|key, _| {
            !["weight_digest", "trace_digest", "commits_min", "staleness_mean_max"].contains(&key.as_str())
        });
    }
    Ok(scenario)
}

/// What the user's scenario spent, where no privacy budget ends the runs.
fn epsilon_limits(task: &Task<'_>, state: &State) -> [f64; 2] {
    let mut spent = state.baseline().map_or([0.0; 2], |run| run.epsilons);
    if task.plan.learning.rule.privacy.is_some_and(|privacy| privacy.epsilon.is_some()) {
        spent[0] = 0.0;
    }
    spent.map(|epsilon| if epsilon > 0.0 { epsilon } else { f64::INFINITY })
}

fn read_runs(task: &Task<'_>, state: &State, stage: &Stage, dir: &Path) -> anyhow::Result<Vec<Run>> {
    let Some(json) = read_json(dir)? else { return Ok(Vec::new()) };
    let (mut runs, limits) = (Vec::new(), epsilon_limits(task, state));
    StudyDir::open(dir, json, &[])?.entries(|finished| {
        let mut run = condense(&finished, stage, task);
        if run.candidate != BASELINE && stage.phase != Phase::Test {
            run.reached &= run.epsilons.iter().zip(limits).all(|(epsilon, limit)| *epsilon <= limit);
        }
        runs.push(run);
        Ok(())
    })?;
    Ok(runs)
}

fn condense(Entry { finished, record, .. }: &Entry, stage: &Stage, task: &Task<'_>) -> Run {
    let (target, measured) = (&task.target, |name: &str| finished.measured.get(name).copied());
    // A run that records no target has the scenario's `target_accuracy`.
    let accuracy = task.plan.stop.target_accuracy.filter(|_| finished.target().is_none());
    let (number, summary, reached) =
        (finished.run as usize, finished.summary.as_ref(), finished.reached(accuracy));
    // A lucky initial model costs nothing, and says nothing about a setting.
    let reached = reached.filter(|point| point.version > 0 || stage.phase == Phase::Baseline);
    let candidate = stage.candidates[number / stage.seeds.len()];
    let is_judged = stage.phase != Phase::Test && !task.rules.behaviour.has(Legacy::UncheckedSearch);
    let needs_all_sites = is_judged
        && candidate != BASELINE
        && task.rules.needs_all_sites
        && task.plan.learning.sites.is_some();
    let leaves_out_sites = needs_all_sites
        && reached.is_some_and(|point| measured(ALL_SITES_USED).is_none_or(|time| time > point.at.seconds()));
    let at_sites = measured(FINAL_EVALUATION).unwrap_or(0.0);
    let lag_s = reached.map_or(0.0, |point| {
        let (pause, after) = task.central.delays(
            finished.curve.partition_point(|other| other.version <= point.version),
            point.at.seconds(),
        );
        at_sites + pause + after
    });
    let best = measured(BEST_SCORE).or(accuracy.and(finished.best_accuracy()));
    let at_target = reached.map(|point| {
        [point.at.seconds() + if is_judged { lag_s } else { 0.0 }, point.energy_j, point.bytes as f64]
    });
    let at_end = summary
        .zip(record.as_ref().and_then(|record| record.time_s))
        .map(|(it, time)| [time, it.energy_j, (it.bytes_up + it.bytes_down) as f64]);
    Run {
        candidate,
        seed: stage.seeds[number % stage.seeds.len()],
        reached: reached.is_some() && !leaves_out_sites,
        leaves_out_sites,
        lag_s,
        totals: at_end.map(|[time, energy, bytes]| [time + at_sites, energy, bytes]),
        sites: if stage.is_search() { Vec::new() } else { sites(finished, target.base()) },
        costs: at_target.or(at_end).unwrap_or_default(),
        best_score: best.map_or(Run::NO_SCORE, |best| if target.at_least.is_some() { best } else { -best }),
        commits: reached.map(|point| point.version).or(summary.map(|it| it.commits)).unwrap_or(0),
        steps: summary.map_or(0, |it| it.gradient_steps),
        epsilons: EPSILONS.map(|name| measured(name).unwrap_or(0.0)),
        time_split: summary
            .filter(|_| !stage.is_search())
            .map(|it| it.time_split.clone())
            .unwrap_or_default(),
    }
}

fn sites(finished: &Finished, metric: &str) -> Vec<SiteRun> {
    let all = finished
        .summary
        .iter()
        .flat_map(|summary| &summary.evaluation)
        .flat_map(|evaluation| &evaluation.sites);
    let updates = |node: &str| {
        finished.participation.iter().find(|(name, _)| name == node).map_or(0, |(_, count)| *count)
    };
    all.map(|site| SiteRun {
        name: site.name.clone(),
        updates: updates(&site.node),
        score: site.metrics.get(metric).copied(),
    })
    .collect()
}
