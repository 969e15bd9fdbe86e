//! Searches for the settings with which a scenario reaches its target at the lowest cost.
//!
//! In reading order: `task` holds what stays fixed and `space` what varies. `search` decides each stage from the `state`
//! alone, and `stage` runs it as a study. `verdict` compares the winner with the user's scenario, and `report` shows that.

pub(super) mod axis;
mod details;
mod options;
mod ranking;
mod report;
mod rules;
mod search;
mod space;
mod stage;
mod state;
mod summary;
mod task;
mod verdict;

pub use options::{Budget, Objective, TuneOptions};
pub(super) use state::FILE;
pub use verdict::{Gain, TuneVerdict};

use crate::app::{Context, Error};
use search::Search;
use space::Space;
use state::Store;
use std::path::PathBuf;
use task::Task;
use verdict::Findings;

/// The result of [`tune()`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TuneResult {
    /// The output directory, with `report.html` and `result.json`.
    pub dir: PathBuf,
    /// Whether the scenario could be improved.
    pub verdict: TuneVerdict,
    /// The scenario to deploy, unless nothing reached the target.
    pub best: Option<PathBuf>,
    /// The gain over the given scenario, on test data and fresh seeds.
    pub gain: Option<Gain>,
    /// A summary for people.
    pub summary: String,
}

/// Searches for the best training settings of a scenario, like `hcddl tune`.
///
/// ```
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// # let folder = tempfile::tempdir()?;
/// let text = "{topology: flat(2), model: softmax, training: {rounds: 200, target_accuracy: 0.7}}";
/// let mut options = TuneOptions::new(Scenario::text(text));
/// options.budget = Budget::Steps(2000);
/// options.out = Some(folder.path().join("tuned"));
/// let tuned = app::tune(&cx, &options)?;
/// assert!(tuned.best.is_some_and(|path| path.is_file()));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The scenario has no target or no validation data, the space is invalid, or the directory holds something else. A
/// cancelled search is an error too; the same call continues it.
pub fn tune(cx: &Context<'_>, options: &TuneOptions) -> Result<TuneResult, Error> {
    cx.call(|| run(cx, options))
}

fn run(cx: &Context<'_>, options: &TuneOptions) -> anyhow::Result<TuneResult> {
    options.check()?;
    let mut task = Task::load(cx, options)?;
    let space = Space::new(&task, options)?;
    let (store, mut state) = Store::open(&task, &space, options)?;
    task.rules = state.rules;
    stage::check_code(cx, &task, &store, &state)?;
    cx.step("tuning directory", &store.dir.display().to_string());
    space.notes.iter().for_each(|note| cx.step("not searched", note));
    if !state.stages.is_empty() {
        cx.step("continued", &summary::spent(&state, options.budget));
    }
    let search = Search { task: &task, space: &space, options };
    let mut shown = None;
    while state.stages.last().is_some_and(|stage| !stage.is_done) || search.plan_next(&mut state)? {
        // Saved before it runs, so that a killed search continues the same study.
        store.save(&state)?;
        let ran = stage::run(cx, &search, &store, &mut state);
        store.save(&state)?;
        ran?;
        let leader = state.leader(options.minimize);
        if shown.replace(leader) != Some(leader) {
            cx.step("best so far", &summary::progress(&state, leader, options));
        }
    }
    if state.spent(options.budget) > 1.2 * options.budget.amount() {
        cx.warn(&format!(
            "the runs on fresh seeds did not fit into the budget: {}",
            summary::spent(&state, options.budget)
        ));
    }
    let findings = Findings::of(&state, options.minimize, search.reference(&state));
    let best = summary::write(&search, &state, &findings, &store)?;
    if let Some(winner) = findings.winner.filter(|winner| *winner != state::BASELINE) {
        task.misfits(&state.candidates[winner].changes)?
            .iter()
            .for_each(|text| cx.warn(&format!("{}: {text}", summary::BEST)));
    }
    let page =
        hcddl_report::page::files::write(&report::compose(&search, &state, &findings), &store.dir)?.page;
    let summary = summary::text(&search, &state, &findings, best.as_deref(), &page);
    Ok(TuneResult {
        dir: store.dir.clone(),
        verdict: findings.verdict,
        best,
        gain: findings.gain(options.minimize),
        summary,
    })
}
