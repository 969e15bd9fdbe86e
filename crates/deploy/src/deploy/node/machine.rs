//! What a profile needs to know of a node's machine besides the times of its jobs: `nodes/NODE/machine.json`.

use crate::deploy::node_file;
use anyhow::Context;
use hcddl_domain::Stream;
use hcddl_domain::noise::NoiseSource;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Instant;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Machine {
    /// The threads that the node computes with.
    pub threads: u16,
    pub cores: u16,
    /// Linux on ARM, which is taken for a small board.
    pub is_board: bool,
    pub ram_bytes: Option<u64>,
    /// The time of one value of secret privacy noise.
    pub noise_ns: u32,
}

impl Machine {
    /// Takes about a millisecond. `threads` is `deploy.threads`.
    pub(super) fn measure(threads: u16) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u16);
        let (mut generator, mut values) =
            (NoiseSource::secret([0; 32]).fresh(Stream::new(0, "timing", 0, 0)), [0.0; 512]);
        let draw = |_| {
            let started = Instant::now();
            generator.add_gaussian(std::hint::black_box(&mut values), 1.0);
            (started.elapsed().as_nanos() / values.len() as u128) as u32
        };
        let mut times: [u32; 9] = std::array::from_fn(draw);
        times.sort_unstable();
        Self {
            threads: if threads == 0 { cores } else { threads },
            cores,
            is_board: cfg!(all(target_os = "linux", any(target_arch = "aarch64", target_arch = "arm"))),
            ram_bytes: ram_bytes(),
            noise_ns: times[times.len() / 2],
        }
    }

    pub(super) fn write(&self, own: &Path) -> anyhow::Result<()> {
        let path = own.join(node_file::MACHINE);
        hcddl_files::atomic::refresh(&path, hcddl_files::json(self).as_bytes())
            .with_context(|| format!("cannot write `{}`", path.display()))
    }

    /// Runs of releases up to 0.3.0 have none.
    #[must_use]
    pub fn read(run: &Path, node: &str) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(run.join("nodes").join(node).join(node_file::MACHINE)).ok()?)
            .ok()
    }
}

fn ram_bytes() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/meminfo").ok()?;
    let kibibytes: u64 = text.split_once("MemTotal:")?.1.split_whitespace().next()?.parse().ok()?;
    Some(kibibytes * 1024)
}
