//! What the engine may know of the state and the reports of clients in Python.

use super::InPython;
use crate::state;
use hcddl::domain::behaviour::{Behaviour, Legacy};
use hcddl::domain::{NodeId, Params};
use hcddl::learn::capability::UserCode;
use hcddl::learn::tally::{Statistics, Tally};
use hcddl::learn::{Learner, Split, Trained};
use hcddl::measure::metrics::Values;
use pyo3::prelude::*;
use pyo3::types::PyCFunction;
use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

thread_local! {
    static ABANDON: RefCell<Option<Arc<AtomicBool>>> = const { RefCell::new(None) };
}

/// A function for any thread of Python, which says whether this thread's job is no longer wanted.
pub(super) fn is_abandoned(py: Python<'_>) -> PyResult<Option<Bound<'_, PyCFunction>>> {
    let flag = ABANDON.with_borrow(Clone::clone);
    flag.map(|flag| PyCFunction::new_closure(py, None, None, move |_, _| flag.load(Ordering::Relaxed)))
        .transpose()
}

impl UserCode for InPython {
    fn abandon_on(&self, flag: Option<Arc<AtomicBool>>) {
        ABANDON.set(flag);
    }

    fn overridden_keys(&self) -> &[(String, String)] {
        &self.overridden_keys
    }

    fn serves_one_run(&self) -> bool {
        self.serves_one_run
    }

    fn follow(&self, behaviour: Behaviour) {
        for (legacy, method) in
            [(Legacy::ImitatedLoaders, "imitate_loaders"), (Legacy::LossesPerBatch, "report_per_batch")]
        {
            if behaviour.has(legacy) {
                let doing = || format!("the learner `{}` was initialised", self.name);
                self.failure.call(doing, |py| self.adapter.call_method0(py, method).map(drop));
            }
        }
    }

    fn state_after(&self, trained: &Trained) -> Option<Params> {
        state::detach(&mut trained.opt.clone())
    }

    fn tally_with_state(&self, model: &[f32], node: NodeId, state: &Params, wanted: Statistics) -> Tally {
        self.evaluated(model, Split::Shard(node), (false, Some(state)), wanted, |tally, _| tally)
    }

    fn measure(&self, model: &[f32], split: Split, wanted: Statistics) -> Tally {
        self.tally_of(model, split, split == Split::Validation, wanted)
    }

    fn reported(&self, values: &[f32]) -> Values {
        // They end the vector, so a fragment lacks them.
        let names = self.reported.iter().rev().filter(|_| values.len() == self.params_len());
        names
            .zip(values.iter().rev())
            .map(|(name, value)| (format!("fit_{name}"), f64::from(*value)))
            .collect()
    }

    fn frozen_checksum(&self) -> Option<u32> {
        self.frozen_checksum
    }
}
