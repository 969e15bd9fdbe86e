//! On devices, an axis over the modelled cluster is emulated or refused. It would otherwise compare equal runs.

use super::DeviceOptions;
use crate::app::deploy::ignored;
use crate::app::session::Session;
use crate::app::{Context, Usage};
use hcddl_domain::error::UserError;
use hcddl_sim::study::Study;
use hcddl_sim::study::axis::{Axis, axes};
use hcddl_sim::study::file::StudyWritten;

/// Keys of `deploy`, and the sections that have no effect without them.
const SWITCHES: [(&str, &[&str]); 2] =
    [("emulate_network", &["network"]), ("paced", &["devices", "hosts", "network.platform"])];

fn sets(axis: &Axis, sections: &[&str]) -> bool {
    axis.levels
        .iter()
        .flat_map(|level| &level.sets)
        .any(|(key, _)| sections.iter().any(|section| key.starts_with(section)))
}

/// Turns on what the axes need, unless the user has decided. One machine has no cluster of its own, so it emulates all.
pub fn emulate(options: &DeviceOptions, written: &mut StudyWritten) -> Result<(), UserError> {
    let axes = axes(&written.source, &written.file, &written.sets)?;
    let mut scenario = written.base.value().clone();
    for set in &written.sets {
        // Building the scenario reports a mistake, with its place.
        let _ = hcddl_yaml::set(&mut scenario, set);
    }
    for (switch, sections) in SWITCHES {
        let is_needed = options.hosts.is_local() || axes.iter().any(|axis| sets(axis, sections));
        if is_needed && scenario["deploy"][switch].is_null() {
            written.sets.push(format!("deploy.{switch}=true"));
        }
    }
    Ok(())
}

/// Refuses a study that devices cannot run as it is written.
pub fn check(study: &Study<'_>, parallel: usize) -> anyhow::Result<()> {
    for (applies, text) in [
        (parallel > 1, "runs on devices would slow each other down; leave out --threads"),
        (study.timing_only, "a timing-only study computes nothing that could be deployed"),
        (
            !study.keep.is_empty(),
            "`keep` works only in a simulation; use `hcddl predict` on a run in deployments/",
        ),
        (study.trial().is_some(), "a search runs in simulation; deploy its best.yml afterwards"),
    ] {
        if applies {
            return Err(Usage(text.to_owned()).into());
        }
    }
    let mut all = Vec::new();
    for run in (0..study.runs).step_by(study.runs_of_combination() as usize) {
        let cell = study.cell(run);
        let written = study.scenario(&cell)?;
        all.push(ignored::parts(&study.plan_of(&cell, &written)?, &written));
    }
    let mut stride = all.len();
    for axis in &study.axes {
        stride /= axis.levels.len();
        // Another topology has other links and devices, without being about them.
        if !sets(axis, &["network", "devices", "hosts", "faults", "schedule", "traces", "seeds"]) {
            continue;
        }
        let later = (0..all.len()).filter(|index| !(index / stride).is_multiple_of(axis.levels.len()));
        let mut pairs = later.flat_map(|index| all[index].iter().zip(&all[index - stride]));
        if let Some((part, _)) = pairs.find(|(own, before)| own.value != before.value) {
            let message = format!("this axis varies {}, which the devices would ignore", part.what);
            let next_step = part.switch.map_or("simulate this axis, or leave it out".to_owned(), |switch| {
                format!("set `deploy.{switch}: true`")
            });
            return Err(study
                .written
                .source
                .error(&format!("axes.{}", axis.name), message, "", next_step)
                .into());
        }
    }
    Ok(())
}

/// Says what a user who has simulated the study may expect otherwise.
pub(super) fn announce(cx: &Context<'_>, session: &Session<'_>) {
    if session.plan.is_private() {
        cx.warn(
            "each run spends privacy on the same data again; the epsilons in the tables are those of one run",
        );
    }
}
