//! Keeps the parallel runs of a study within the memory of this process.

use hcddl_domain::OptionError;
use hcddl_learn::Learner;
use hcddl_plan::footprint::{Footprint, ensure_simulation};
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use std::sync::{Condvar, Mutex, PoisonError};

/// Estimates leave out the allocator's overhead. Waiting costs only time, so parallel runs must fit this many times.
const HEADROOM: u64 = 2;

/// The bytes of a run and its training samples, with headroom.
pub(super) fn estimate(plan: &Plan, learner: &dyn Learner, registry: &Registry) -> u64 {
    let holders = (0..).zip(&plan.nodes).filter(|(_, node)| node.shard.is_some());
    let samples: usize = holders.map(|(id, _)| learner.shard_len(hcddl_domain::NodeId(id))).sum();
    // The samples of a timing-only run may not exist.
    let data = learner
        .capabilities()
        .data
        .filter(|_| !plan.timing_only)
        .map_or(0.0, |data| data.sample_bytes() * samples as f64);
    let run = Footprint::of(plan, learner, registry).map_or(0, |footprint| footprint.simulation);
    run.saturating_add(data as u64).saturating_mul(HEADROOM)
}

#[derive(Default)]
pub struct Budget {
    bytes: Mutex<Bytes>,
    released: Condvar,
}

#[derive(Default)]
struct Bytes {
    reserved: u64,
    /// The most that was found to fit. It is not checked again, because the allocator's free pages would count as used.
    granted: u64,
}

/// A run's share, until it is dropped.
pub struct Reservation<'a>(&'a Budget, u64);

impl Budget {
    /// Waits until a run fits beside the others, and refuses one that does not fit alone.
    pub fn reserve(
        &self,
        plan: &Plan,
        learner: &dyn Learner,
        registry: &Registry,
    ) -> Result<Reservation<'_>, OptionError> {
        let need = Footprint::of(plan, learner, registry)?.simulation;
        let must_wait = |bytes: &mut Bytes| {
            let total = bytes.reserved.saturating_add(need);
            bytes.reserved > 0
                && total > bytes.granted
                && hcddl_learn::memory::ensure(total.saturating_mul(HEADROOM), "parallel runs").is_err()
        };
        let bytes = self.bytes.lock().unwrap_or_else(PoisonError::into_inner);
        let mut bytes = self.released.wait_while(bytes, must_wait).unwrap_or_else(PoisonError::into_inner);
        if bytes.reserved == 0 && need > bytes.granted {
            ensure_simulation(plan, learner, registry)?;
        }
        bytes.reserved += need;
        bytes.granted = bytes.granted.max(bytes.reserved);
        Ok(Reservation(self, need))
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.0.bytes.lock().unwrap_or_else(PoisonError::into_inner).reserved -= self.1;
        self.0.released.notify_all();
    }
}
