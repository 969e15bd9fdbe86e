//! The work that Python has counted in the jobs of a thread.

use super::InPython;
use crate::cost;
use hcddl::domain::Span;
use hcddl::learn::capability::{Counted, CountedWork};
use hcddl::learn::{Learner, optimizer};
use pyo3::prelude::*;
use std::cell::RefCell;

thread_local! {
    /// A job of the simulator may train several times, as under Ditto.
    static DONE: RefCell<Vec<Counted>> = const { RefCell::new(Vec::new()) };
}

impl InPython {
    pub(super) fn add_work(&self, work: &Bound<'_, PyAny>) -> PyResult<()> {
        let mut counted =
            cost::counted(work, self.operations.working_set.max(12.0 * self.params_len() as f64))?;
        // A training loop of the user's was counted with its optimiser.
        let step =
            self.gradients.then(|| optimizer::operation(self.rule.optimizer.as_ref(), self.params_len()));
        counted.operations.step.extend(step);
        counted.operations.job = self.job_operations();
        DONE.with_borrow_mut(|done| {
            // Nobody takes them in a replay.
            done.drain(..done.len().saturating_sub(7));
            done.push(counted);
        });
        Ok(())
    }
}

impl CountedWork for InPython {
    fn if_uncounted(&self) -> Option<String> {
        self.if_uncounted.clone()
    }

    fn take(&self) -> Counted {
        let parts = DONE.take();
        let steps = parts.iter().map(|part| part.steps).sum();
        let mut all =
            Counted { steps, sleep: parts.iter().map(|part| part.sleep).sum::<Span>(), ..Counted::default() };
        for Counted { operations, steps: own, .. } in parts {
            all.operations.step.extend(operations.step.iter().map(|one| cost::scaled(one, own / steps)));
            all.operations.job.extend(operations.job);
            all.operations.working_set = operations.working_set;
        }
        all
    }
}
