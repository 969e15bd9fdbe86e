//! The instruction set and threads of a computation.

use hcddl_kernels::{Isa, team};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// How to compute. No setting changes a bit of any result.
#[derive(Clone, Copy, Debug)]
pub struct Compute {
    /// The instruction set.
    pub isa: Isa,
    /// Threads, including the caller's.
    pub threads: usize,
    /// Keep only each layer's input, and recompute its activations in the backward pass.
    pub recompute: bool,
}

impl Compute {
    /// The process's instruction set, without recomputation.
    #[must_use]
    pub fn new(threads: usize) -> Self {
        Self { isa: Isa::best(), threads, recompute: false }
    }

    /// Each thread's share of `len` values, in whole rows.
    pub(crate) fn share(self, len: usize, row: usize) -> usize {
        const WORTH_A_THREAD: usize = 16_384;
        len.div_ceil(self.threads.max(1)).max(WORTH_A_THREAD).next_multiple_of(row)
    }

    /// Runs independent tasks, each on whichever thread is free.
    pub(crate) fn for_each(self, tasks: usize, task: &(dyn Fn(usize) + Sync)) {
        let next = AtomicUsize::new(0);
        team::each(0..self.threads.max(1).min(tasks), |_| {
            let claimed = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
            claimed.take_while(|number| *number < tasks).for_each(task);
        });
    }
}

/// Makes candle add gradients on the calling thread, unless `CANDLE_NUM_THREADS` is set.
///
/// Otherwise candle uses one pool that spins on all cores and serves one caller at a time. The results are the same, but
/// [`Compute::threads`] is exceeded and simulated nodes wait for each other. Call this at the start of a program.
///
/// # Safety
/// Candle's only setting is that variable, which this sets for a moment: see [`std::env::set_var`].
pub unsafe fn disable_candle_threads() {
    const VARIABLE: &str = "CANDLE_NUM_THREADS";
    if std::env::var_os(VARIABLE).is_none() {
        unsafe { std::env::set_var(VARIABLE, "1") };
        candle_core::utils::barrier_pool();
        unsafe { std::env::remove_var(VARIABLE) };
    }
}

/// A panic that poisoned the lock is already on its way to the caller.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
