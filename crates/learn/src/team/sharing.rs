//! Whether steps are shared out. Shapes decide for small and for very large ones. In between it depends on how far apart the cores are
//! (LeNet takes .6 of its time on two cores of one die and 1.1 across dies, and a host moves the cores of a virtual machine), so both
//! ways are timed now and then. No bits depend on the answer.

use hcddl_cluster::device::efficiency::LARGE_STEP;
use hcddl_domain::work::Cost;
use std::time::Instant;

/// Values that the caches of a core keep to themselves: 1 MiB.
pub(crate) const OWN_CACHE: usize = 1 << 18;
/// Operations that a core could do while a value comes from the cache of another: 100 GFLOP/s against 16 GB/s, measured between two
/// dies of a Zen 4.
const CROSSING: f64 = 25.0;
/// Crossings of each parameter in a step: it and its gradient go there, and back.
const CROSSINGS: f64 = 4.0;
/// Operations from which on a team was faster on every model of `bench/learn`, wherever the cores were.
const HUGE_STEP: f64 = 1e9;
/// Steps that are timed each way; the fastest counts, since the first one finds its values in other caches.
const TRIES: u32 = 3;
/// Steps from one trial to the next, so that the slower way costs about 1 %.
const PERIOD: u32 = 200;

/// Decides on the threads of each step.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Sharing {
    team: usize,
    /// Where it is not known that the team is faster: steps since the last trial began.
    since_trial: Option<u32>,
    /// Least seconds for a row in that trial: together, and alone.
    least: [f64; 2],
}

impl Sharing {
    /// Every step on one thread.
    pub const NONE: Self = Self { team: 1, since_trial: None, least: [f64::INFINITY; 2] };

    /// For steps of this cost. The offered threads are a team if a step is large, as simulated devices assume too, and each of them is
    /// spared more than it costs to pass the parameters around.
    #[must_use]
    pub fn new(cost: &Cost, offered: usize) -> Self {
        let (flops, offered) = (3.0 * cost.forward_flops * cost.batch as f64, offered.max(1));
        // More parameters come from a shared cache or from memory, also to a thread alone.
        let price = CROSSINGS * CROSSING * cost.params.min(OWN_CACHE) as f64;
        if flops < LARGE_STEP || flops - flops / offered as f64 <= price {
            return Self::NONE;
        }
        Self { team: offered, since_trial: (flops < HUGE_STEP).then_some(0), ..Self::NONE }
    }

    /// Threads of a step at most.
    #[must_use]
    pub fn team(&self) -> usize {
        self.team
    }

    /// Threads of the next step.
    #[must_use]
    pub fn threads(&self) -> usize {
        let is_together = match self.since_trial {
            None => true,
            Some(steps) if steps < 2 * TRIES => steps < TRIES,
            Some(_) => self.least[0] < self.least[1],
        };
        if is_together { self.team } else { 1 }
    }

    /// Calls a step over so many rows with its threads.
    pub fn step<T>(&mut self, rows: usize, step: impl FnOnce(usize) -> T) -> T {
        let begin = self.since_trial.map(|_| Instant::now());
        let result = step(self.threads());
        if let Some(begin) = begin {
            self.took(begin.elapsed().as_secs_f64() / rows.max(1) as f64);
        }
        result
    }

    fn took(&mut self, seconds: f64) {
        let Some(steps) = self.since_trial else { return };
        if let Some(least) = self.least.get_mut((steps / TRIES) as usize) {
            *least = if steps % TRIES == 0 { seconds } else { least.min(seconds) };
        }
        self.since_trial = Some((steps + 1) % PERIOD);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dense(params: usize, batch: usize, offered: usize) -> Sharing {
        Sharing::new(
            &Cost { forward_flops: 2.0 * params as f64, activation_bytes: 0.0, params, batch },
            offered,
        )
    }

    /// Steps of a period on the team, where these take so long and one alone takes 1.
    fn together(sharing: &mut Sharing, seconds: f64) -> u32 {
        let step = |step| {
            let is_together = sharing.threads() > 1;
            let disturbed = if step % TRIES == 0 { 9.0 } else { 0.0 };
            sharing.took(if is_together { seconds + disturbed } else { 1.0 });
            u32::from(is_together)
        };
        (0..PERIOD).map(step).sum()
    }

    #[test]
    fn a_team_needs_large_steps_with_many_operations_for_each_parameter() {
        assert_eq!([32, 128].map(|batch| dense(235_000, batch, 2).team()), [1, 2]);
        assert_eq!([1000, 4_000_000].map(|params| dense(params, 32, 4).team()), [1, 4]);
        assert_eq!([0, 1].map(|offered| dense(4_000_000, 32, offered)), [Sharing::NONE; 2]);
    }

    #[test]
    fn steps_of_middle_size_go_the_way_that_was_faster_last_and_huge_ones_are_not_tried_alone() {
        let mut sharing = dense(235_000, 128, 2);
        let counts = [0.6, 1.2, 0.9].map(|seconds| together(&mut sharing, seconds));
        assert_eq!(counts, [PERIOD - TRIES, TRIES, PERIOD - TRIES]);
        assert_eq!(together(&mut dense(40_000_000, 32, 2), 1.2), PERIOD);
    }
}
