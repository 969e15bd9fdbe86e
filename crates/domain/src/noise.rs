//! The randomness that differential privacy rests on: Gaussian noise, and the sampling of batches and cohorts.
//!
//! Simulations derive it from seeds, so that runs repeat. Deployed nodes draw it from ChaCha20 under a key that exists only in
//! the memory of their process. Nothing here can be serialised or prints the key.

use super::{Stream, math};
use chacha20::ChaCha20Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use sha2::{Digest, Sha256};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Where one incarnation of a node gets its randomness. The default is seeded.
#[derive(Clone, Debug, Default)]
pub struct NoiseSource {
    key: Option<Arc<Key>>,
    incarnation: u32,
    repetition: u64,
}

struct Key {
    bytes: [u8; 32],
    nonces: AtomicU64,
}

impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Key(..)")
    }
}

impl Key {
    fn generator(&self, purpose: &str, name: [u64; 3]) -> Generator {
        let mut hash = Sha256::new();
        hash.update(self.bytes);
        hash.update(purpose.as_bytes());
        name.iter().for_each(|number| hash.update(number.to_le_bytes()));
        Generator(Kind::Secret(Box::new(ChaCha20Rng::from_seed(hash.finalize().into()))))
    }
}

impl NoiseSource {
    /// A source under a key from the operating system. Use each key for one source and its clones.
    #[must_use]
    pub fn secret(bytes: [u8; 32]) -> Self {
        Self { key: Some(Arc::new(Key { bytes, nonces: AtomicU64::new(0) })), ..Self::default() }
    }

    /// The source of a node after so many restarts, which may have set its counters back.
    #[must_use]
    pub fn in_incarnation(&self, incarnation: u32) -> Self {
        Self { incarnation, ..self.clone() }
    }

    /// The source for a seeded stream whose name has been used so many times before.
    #[must_use]
    pub fn repeated(self, repetition: u64) -> Self {
        Self { repetition, ..self }
    }

    #[must_use]
    pub fn is_secret(&self) -> bool {
        self.key.is_some()
    }

    #[must_use]
    pub fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// A generator for one use. A secret source ignores `seeded` and never returns the same generator twice, whatever a
    /// server asks the node to repeat.
    #[must_use]
    pub fn fresh(&self, mut seeded: Stream) -> Generator {
        match (&self.key, self.incarnation, self.repetition) {
            (Some(key), ..) => {
                key.generator("fresh noise", [key.nonces.fetch_add(1, Ordering::Relaxed), 0, 0])
            }
            (None, 0, 0) => Generator(Kind::Seeded(seeded)),
            (None, incarnation, repetition) => {
                Generator(Kind::Seeded(Stream::new(seeded.word(), "again", incarnation.into(), repetition)))
            }
        }
    }

    /// The generator of a node in a DP-FTRL tree. It can be made again, because the node's noise is subtracted later.
    #[doc(hidden)]
    pub fn tree_node(&self, tree: u64, level: u64, index: u64) -> Generator {
        match &self.key {
            Some(key) => key.generator("tree noise", [tree, level, index]),
            None => Generator(Kind::Seeded(Stream::new(tree, "tree", level, index))),
        }
    }
}

/// Random numbers from a [`NoiseSource`].
pub struct Generator(Kind);

enum Kind {
    Seeded(Stream),
    Secret(Box<ChaCha20Rng>),
}

const STEP: f64 = 1.0 / (1u64 << 53) as f64;

impl Generator {
    /// 64 uniform bits.
    #[inline]
    pub fn word(&mut self) -> u64 {
        match &mut self.0 {
            Kind::Seeded(stream) => stream.word(),
            Kind::Secret(cipher) => cipher.next_u64(),
        }
    }

    /// Uniform in [0, 1).
    #[inline]
    pub fn uniform(&mut self) -> f64 {
        (self.word() >> 11) as f64 * STEP
    }

    /// Uniform in [0, bound). A secret one is biased by less than bound / 2^128.
    #[doc(hidden)]
    pub fn below(&mut self, bound: u64) -> u64 {
        if let Kind::Seeded(stream) = &mut self.0 {
            return stream.below(bound);
        }
        (((u128::from(self.word()) << 64) | u128::from(self.word())) % u128::from(bound)) as u64
    }

    /// Standard normal.
    #[doc(hidden)]
    pub fn normal(&mut self) -> f64 {
        match &mut self.0 {
            Kind::Seeded(stream) => stream.normal(),
            Kind::Secret(_) => self.hardened_pair(1.0)[0],
        }
    }

    /// Adds Gaussian noise to each value. A negative `deviation` subtracts what the positive one adds.
    pub fn add_gaussian(&mut self, values: &mut [f32], deviation: f64) {
        for pair in values.chunks_mut(2) {
            if matches!(self.0, Kind::Seeded(_)) {
                pair.iter_mut().zip(self.pair(deviation)).for_each(|(value, noise)| *value += noise as f32);
                continue;
            }
            // Rounding once, from double precision, keeps the value's low bits from showing through the noise.
            for (value, noise) in pair.iter_mut().zip(self.hardened_pair(deviation)) {
                *value = (f64::from(*value) + noise) as f32;
            }
        }
    }

    /// The same with the seeded sequence that the digests of private aggregators depend on.
    #[doc(hidden)]
    pub fn add_gaussian_singly(&mut self, values: &mut [f32], deviation: f64) {
        match &mut self.0 {
            Kind::Seeded(stream) => {
                values.iter_mut().for_each(|value| *value += (deviation * stream.normal()) as f32)
            }
            Kind::Secret(_) => self.add_gaussian(values, deviation),
        }
    }

    /// Two independent Gaussians (Box and Muller, 1958).
    fn pair(&mut self, deviation: f64) -> [f64; 2] {
        let radius = deviation * (-2.0 * math::ln(self.uniform() + STEP)).sqrt();
        let angle = std::f64::consts::TAU * self.uniform();
        [radius * math::cos(angle), radius * math::sin(angle)]
    }

    /// A single draw reaches only some floating-point numbers, so an attacker can invert it to test a guess of the value
    /// underneath. A sum of four draws makes that search infeasible; Opacus' secure mode does the same.
    fn hardened_pair(&mut self, deviation: f64) -> [f64; 2] {
        (0..4)
            .map(|_| self.pair(deviation / 2.0))
            .fold([0.0; 2], |sum, pair| [sum[0] + pair[0], sum[1] + pair[1]])
    }
}
