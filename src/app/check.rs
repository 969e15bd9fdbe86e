//! Validates a scenario without running it.

use crate::app::{Context, Error, Overrides, Scenario, session};
use hcddl_report::explain;
use hcddl_report::memory::Memory;

/// A valid scenario.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Checked {
    /// Its name.
    pub name: String,
    /// Its settings, as topics and explanations.
    pub lines: Vec<(String, String)>,
    /// Warnings about its settings.
    pub warnings: Vec<String>,
    /// Warnings about its data, which the observer has received too.
    pub data_warnings: Vec<String>,
}

impl Checked {
    /// The explanation for people.
    #[must_use]
    pub fn text(&self) -> String {
        explain::as_text(&self.name, &self.lines)
    }
}

/// Validates a scenario with its data, and explains its settings.
pub fn check(cx: &Context<'_>, scenario: &Scenario, overrides: &Overrides) -> Result<Checked, Error> {
    cx.call(|| {
        let session = session::load(scenario, overrides, cx)?;
        if session.plan.learning.sites.as_ref().is_some_and(|sites| sites.dir.is_none()) {
            let note = "the data is on the hosts; `hcddl deploy check` checks it and the model".to_owned();
            cx.warn(&note);
            let (lines, plan) = (explain::plan(&session.plan, None), session.plan);
            return Ok(Checked {
                name: plan.name,
                lines,
                warnings: plan.warnings,
                data_warnings: vec![note],
            });
        }
        let learner = session.learner()?;
        let notes = learner.notes();
        let mut lines = explain::plan(&session.plan, Some(learner.as_ref()));
        if session.plan.flower().is_none() {
            lines.extend(Memory::of(&session.plan, learner.as_ref(), cx.registry)?.lines());
        }
        let look = learner.look();
        explain::with_samples(&mut lines, look.lines);
        look.doubts.iter().for_each(|doubt| cx.warn(doubt));
        // Only a warning: the scenario may be meant for other machines.
        let too_large =
            hcddl_plan::footprint::ensure_simulation(&session.plan, learner.as_ref(), cx.registry).err();
        let misfits = hcddl_report::fit::warnings(&session.plan, learner.as_ref(), cx.registry);
        let warnings = session
            .plan
            .warnings
            .into_iter()
            .chain(too_large.map(|error| error.message))
            .chain(misfits)
            .collect();
        Ok(Checked { name: session.plan.name, lines, warnings, data_warnings: notes })
    })
}
