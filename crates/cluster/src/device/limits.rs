//! The options of a device that the closed [`Profile`] cannot hold.

use super::Profile;
use hcddl_domain::Span;

/// A value of secret noise took this long on an x86-64 core of this speed.
const NOISE_SECONDS: f64 = 110e-9;
const NOISE_FLOPS: f64 = 85e9;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Limits {
    pub ram_bytes: Option<u64>,
    /// The operations of the smallest and the largest step that a profile measured.
    pub measured_flops: Option<[f64; 2]>,
    pub noise_time: Option<Span>,
}

impl Limits {
    /// The time of one value of secret noise. Wider vectors do not speed it up, so it is assumed to follow the square root of
    /// a thread's peak speed.
    #[must_use]
    pub fn noise_seconds(&self, device: &Profile) -> f64 {
        let thread = device.flops_per_second / f64::from(device.threads.max(1));
        self.noise_time.map_or(NOISE_SECONDS * (NOISE_FLOPS / thread).sqrt(), Span::seconds)
    }
}

/// The memory of each board in a common version, ascending. Ideal devices and accelerators have no limit.
pub const RAM: [(&str, u64); 7] = [
    ("pi-zero-2w", 512 << 20),
    ("pi-3b-plus", 1 << 30),
    ("pi-4b", 4 << 30),
    ("jetson-nano", 4 << 30),
    ("pi-5", 8 << 30),
    ("mini-pc", 16 << 30),
    ("pc", 32 << 30),
];
