//! The first stage of a study with a tuned axis.

use super::{Designed, StudyOptions, StudyResult, design_variant, execute};
use crate::app::tune::axis;
use crate::app::{Context, Ending, Engine, Usage};
use hcddl_sim::study::design::stage::{Stage, TUNING_DIR, Variant};
use hcddl_sim::study::dir::read_json;
use hcddl_sim::study::file::StudyWritten;
use hcddl_sim::study::outline::Outline;
use std::ops::ControlFlow;
use std::path::Path;

#[derive(Default)]
pub(super) struct Choice {
    pub stage: Stage,
    warnings: Vec<String>,
    /// For each tuned axis, whether it has no effect on each setting.
    is_idle: Vec<(String, Vec<bool>)>,
}

impl Choice {
    pub fn describe_in(self, outline: &mut Outline) {
        outline.notes.extend(self.warnings);
        for (axis, is_idle) in self.is_idle {
            let labels = outline.tuned.get_mut(&axis).into_iter().flatten().zip(is_idle);
            labels
                .filter(|(label, is_idle)| *is_idle && !label.is_empty())
                .for_each(|(label, _)| "no effect".clone_into(label));
        }
    }
}

pub(super) fn design<'a>(
    cx: &Context<'a>,
    options: &StudyOptions,
    written: &StudyWritten,
    out: &Path,
) -> anyhow::Result<Designed<'a>> {
    let dir = out.join(TUNING_DIR);
    let begun = dir.is_dir().then(|| read_json(&dir)).transpose()?.flatten();
    let stage = Stage::Tuning { seeds: begun.map(|json| json.seeds.data.len()) };
    design_variant(cx, options, written.clone(), &dir, Variant { stage, hosts: None })
}

/// Breaks off with the trials' own result unless all of them have run: a gap would distort the choice.
pub(super) fn run(
    cx: &Context<'_>,
    options: &StudyOptions,
    written: &StudyWritten,
    out: &Path,
) -> anyhow::Result<ControlFlow<StudyResult, Choice>> {
    if !out.join(TUNING_DIR).is_dir() && out.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(Usage(format!(
            "`{}` is not empty and holds no tuned study; name another directory with --out",
            out.display()
        ))
        .into());
    }
    // Every shard needs every choice. Devices would take long, and could choose otherwise than the simulation beside them.
    let mut options = StudyOptions { shard: None, ..options.clone() };
    if matches!(options.engine, Engine::Devices(_)) {
        options.engine = Engine::Local;
    }
    let mut designed = design(cx, &options, written, out)?;
    let study = &designed.study;
    cx.step("tuning", &format!("{} simulated runs on {} other seeds", study.runs, study.runs_of_setting()));
    let mut result = execute(cx, &options, &mut designed)?;
    let study = &designed.study;
    if result.ending != Ending::Done {
        result.table.insert_str(0, "tuning of ");
        return Ok(ControlFlow::Break(result));
    }
    let cell = study.cell(0);
    let target = study.plan_of(&cell, &study.scenario(&cell)?)?.target();
    let is_minimised =
        study.target_accuracy.is_none() && target.is_some_and(|target| target.at_most.is_some());
    let trials = hcddl_report::read::Study::read(&result.dir)?;
    let chosen = axis::choose(&trials, study.tuned_axes(), is_minimised);
    let is_idle = axis::without_effect(&trials, study.tuned_axes());
    let warnings = axis::edges(study, &chosen, &is_idle);
    let is_idle = study.tuned_axes().iter().map(|axis| axis.name.clone()).zip(is_idle).collect();
    Ok(ControlFlow::Continue(Choice { stage: Stage::Tuned(chosen), warnings, is_idle }))
}
