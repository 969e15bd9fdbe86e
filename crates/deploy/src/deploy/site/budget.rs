//! A site's privacy ledger across runs. It is apart from each node's, which the controller fetches and restores.

use super::{Journal, Policy};
use crate::deploy::versioned;
use anyhow::Context as _;
use hcddl_files::lock::Lock;
use hcddl_plan::measure::privacy::Usage;
use hcddl_plan::plan::Plan;
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;
use std::path::Path;

const FILE: &str = "ledger.json";
const FORMAT: u64 = 1;

#[derive(Clone, Default, Serialize, Deserialize)]
struct Ledger {
    /// Of all runs together, for the owner to read.
    epsilon: Option<f64>,
    delta: f64,
    runs: Vec<Entry>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Entry {
    run: String,
    sampling_rate: f64,
    noise_multiplier: f64,
    steps: u64,
    /// The sum of 1 / noise² over the evaluations.
    evaluation_precision: f64,
}

impl Policy {
    /// The site's budget and what its ledger holds, in words.
    pub(in crate::deploy) fn standing(&self) -> Option<String> {
        let budget = self.budget.as_ref()?;
        Some(match Ledger::read(&Journal::at_home().dir().join(FILE)) {
            Ok(ledger) => {
                let spent = if ledger.runs.is_empty() {
                    0.0
                } else {
                    Ledger { delta: budget.delta, ..ledger }.epsilon(0.0)
                };
                format!(
                    "this site has spent an epsilon of {spent:.3}, and ends or refuses the run at {}",
                    budget.epsilon
                )
            }
            Err(error) => format!("{error:#}"),
        })
    }
}

impl Ledger {
    fn read(path: &Path) -> anyhow::Result<Self> {
        match std::fs::read(path).and_then(|bytes| Ok(versioned::from_json(path, &bytes, FORMAT)?)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            read => read
                .with_context(|| format!("cannot read the site's ledger `{}`; restore it", path.display())),
        }
    }

    fn add(&mut self, new: Entry) {
        let is_alike = |own: &Entry| {
            new.steps == 0
                || (own.sampling_rate as f32, own.noise_multiplier as f32)
                    == (new.sampling_rate as f32, new.noise_multiplier as f32)
        };
        match self.runs.iter_mut().find(|own| own.run == new.run && is_alike(own)) {
            Some(own) => {
                own.steps = own.steps.saturating_add(new.steps);
                own.evaluation_precision += new.evaluation_precision;
            }
            None => self.runs.push(new),
        }
    }

    fn epsilon(&self, further_precision: f64) -> f64 {
        let trained: Vec<_> =
            self.runs.iter().map(|own| (own.sampling_rate, own.noise_multiplier, own.steps)).collect();
        let precision = self.runs.iter().map(|own| own.evaluation_precision).sum::<f64>() + further_precision;
        hcddl_stats::privacy::renyi_epsilon(&trained, precision, self.delta)
    }
}

/// Work on a site's samples.
pub(in crate::deploy) struct Charge<'a> {
    pub run: &'a str,
    pub plan: &'a Plan,
    pub usage: Usage,
}

impl Charge<'_> {
    /// Why the budget does not cover it. If it does and `is_due`, it is in the ledger afterwards.
    pub fn refusal(&self, is_due: bool) -> anyhow::Result<Option<String>> {
        let (Some(journal), Some(privacy)) = (Journal::of_process(), self.plan.learning.rule.privacy) else {
            return Ok(None);
        };
        let (_lock, path) = (Lock::take(journal.dir())?, journal.dir().join(FILE));
        let mut ledger = Ledger::read(&path)?;
        let (budget, scores) =
            (Policy::of_process().and_then(|policy| policy.budget.as_ref()), self.plan.privacy().site_scores);
        ledger.delta = budget.map_or(privacy.delta, |budget| budget.delta);
        ledger.add(Entry {
            run: self.run.to_owned(),
            sampling_rate: (self.usage.batch_size as f64 / self.usage.samples.max(1) as f64).min(1.0),
            noise_multiplier: self.usage.noise_multiplier.unwrap_or(privacy.noise),
            steps: self.usage.steps,
            evaluation_precision: scores.precision(self.usage.evaluations),
        });
        // After training, the last evaluation must remain affordable, and a periodic one that comes with the job.
        let reserved = if self.usage.steps == 0 { 0 } else { 1 + u64::from(self.plan.evaluation.every > 0) };
        if let Some(budget) = budget
            && let needed = ledger.epsilon(scores.precision(reserved))
            && needed > budget.epsilon
        {
            return Ok(Some(format!(
                "one more job would bring epsilon to {needed:.3} over all runs, and {} is allowed",
                budget.epsilon
            )));
        }
        if is_due {
            ledger.epsilon = Some(ledger.epsilon(0.0));
            hcddl_files::atomic::replace(&path, versioned::to_json(FORMAT, &ledger).as_bytes())
                .with_context(|| format!("cannot write `{}`", path.display()))?;
        }
        Ok(None)
    }
}
