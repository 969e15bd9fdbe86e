//! FedML's own sampling: `numpy.random.seed(round)`, then `numpy.random.choice(range(N), m, replace=False)`. With the same N
//! and m the same clients take part in the same rounds as in a run of FedML, whatever the seeds of this run.
//!
//! NumPy's seeding of the Mersenne Twister MT19937 (Matsumoto and Nishimura, 1998), and the shuffle that its legacy
//! generator has kept since: from the end, with positions drawn by masking and rejection.

use super::{Selector, SelectorRow};
use crate::policy::{ServerView, state_is_self};
use hcddl_domain::{Choice, NoOptions, NodeId, OptionError, Tables, options};
use serde::{Deserialize, Serialize};

pub(super) const ROW: SelectorRow = SelectorRow {
    name: "fedml",
    summary: "the clients that FedML chooses in the same round: NumPy's choice, seeded with the round",
    example: "{name: fedml}",
    positional: &[],
    options: options::<NoOptions>,
    build,
};

fn build(choice: &Choice, _: &dyn Tables) -> Result<Box<dyn Selector>, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Box::new(FedMl))
}

#[derive(Debug, Serialize, Deserialize)]
struct FedMl;

impl Selector for FedMl {
    fn select(
        &mut self,
        wanted: usize,
        candidates: &[NodeId],
        round: u64,
        _: &ServerView<'_>,
    ) -> Vec<NodeId> {
        permutation(round as u32, candidates.len()).into_iter().take(wanted).map(|i| candidates[i]).collect()
    }

    state_is_self!();
}

/// `numpy.random.seed(seed); numpy.random.permutation(len)`.
fn permutation(seed: u32, len: usize) -> Vec<usize> {
    let mut twister = Twister::new(seed);
    let mut order: Vec<usize> = (0..len).collect();
    for last in (1..len).rev() {
        order.swap(last, twister.up_to(last as u32) as usize);
    }
    order
}

const WORDS: usize = 624;

struct Twister {
    words: Vec<u32>,
    next: usize,
}

impl Twister {
    fn new(seed: u32) -> Self {
        let mut words = vec![seed; WORDS];
        for i in 1..WORDS {
            let before = words[i - 1];
            words[i] = 1_812_433_253u32.wrapping_mul(before ^ (before >> 30)).wrapping_add(i as u32);
        }
        Self { words, next: WORDS }
    }

    fn refill(&mut self) {
        for i in 0..WORDS {
            let both = (self.words[i] & 0x8000_0000) | (self.words[(i + 1) % WORDS] & 0x7FFF_FFFF);
            let odd = if both & 1 == 1 { 0x9908_B0DF } else { 0 };
            self.words[i] = self.words[(i + 397) % WORDS] ^ (both >> 1) ^ odd;
        }
        self.next = 0;
    }

    fn word(&mut self) -> u32 {
        if self.next == WORDS {
            self.refill();
        }
        let mut y = self.words[self.next];
        self.next += 1;
        y ^= y >> 11;
        y ^= (y << 7) & 0x9D2C_5680;
        y ^= (y << 15) & 0xEFC6_0000;
        y ^ (y >> 18)
    }

    /// Uniform in 0 to `most`: the bits that it needs, until they are not more than it.
    fn up_to(&mut self, most: u32) -> u32 {
        let mask = u32::MAX >> most.leading_zeros();
        loop {
            let value = self.word() & mask;
            if value <= most {
                return value;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What NumPy 2.4.6 prints for `numpy.random.seed(round); numpy.random.choice(range(n), m, replace=False)`.
    #[test]
    fn chooses_as_numpy_does() {
        for (round, n, chosen) in [
            (0, 10, &[2, 8, 4][..]),
            (1, 10, &[2, 9, 6, 4, 0, 3, 1, 7, 8, 5]),
            (7, 1000, &[778, 334, 271, 802, 216, 408, 812, 94, 487, 170]),
            (99, 1000, &[890, 983, 107, 609, 113, 350, 22, 136, 674, 46]),
            (3, 100, &[93, 67, 6, 64, 96]),
            (u32::MAX, 7, &[1, 5, 0]),
        ] {
            assert_eq!(permutation(round, n)[..chosen.len()], *chosen, "round {round} of {n}");
        }
    }
}
