//! What the engine may know of the state and the reports of clients in Python.

use super::InPython;
use crate::state;
use hcddl::domain::behaviour::{Behaviour, Legacy};
use hcddl::domain::{NodeId, Params};
use hcddl::learn::capability::UserCode;
use hcddl::learn::tally::Tally;
use hcddl::learn::{EvalPart, Learner, Trained};
use hcddl::measure::metrics::Values;
use numpy::PyArray1;
use pyo3::prelude::*;

impl UserCode for InPython {
    fn follow(&self, behaviour: Behaviour) {
        if behaviour.has(Legacy::ImitatedLoaders) {
            let doing = || format!("the learner `{}` was initialised", self.name);
            self.failure.call(doing, |py| self.adapter.call_method0(py, "imitate_loaders").map(drop));
        }
    }

    fn state_after(&self, trained: &Trained) -> Option<Params> {
        state::detach(&mut trained.opt.clone())
    }

    fn tally_with_state(&self, model: &[f32], node: NodeId, state: &Params) -> Tally {
        let doing = || format!("the learner `{}` evaluated a client's model", self.name);
        let tally = self.failure.call(doing, |py| {
            let state = state.values().map(|values| PyArray1::from_slice(py, values));
            let arguments = (PyArray1::from_slice(py, model), self.shard(node), state);
            let (loss, score, count): (f64, f64, u64) =
                self.adapter.bind(py).call_method1("evaluate_client", arguments)?.extract()?;
            Ok(EvalPart { loss_sum: loss * count as f64, correct: score * count as f64, count }.into())
        });
        tally.unwrap_or_default()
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
