//! Flows that occupy the ports on their way to different degrees.

use super::PortId;
use super::pace::Bits;
use serde::{Deserialize, Serialize};
use thin_vec::ThinVec;

/// The fraction of a flow's bytes that each port carries; 1 for a port that is not listed.
///
/// The bytes of a slow WiFi station are inflated by its airtime. Its cell carries all of them, a cable only the real ones.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PortLoads(ThinVec<(PortId, Bits)>);

impl PortLoads {
    /// The fraction at a port, above 0.
    #[inline]
    #[must_use]
    pub fn at(&self, port: PortId) -> f64 {
        self.0.iter().find(|(listed, _)| *listed == port).map_or(1.0, |(_, load)| load.0)
    }

    /// Whether every port carries all bytes.
    pub(super) fn is_uniform(&self) -> bool {
        self.0.is_empty()
    }

    /// How many of these bytes a port carries.
    pub(super) fn bytes(&self, port: PortId, bytes: u64) -> u64 {
        if self.is_uniform() { bytes } else { (bytes as f64 * self.at(port)).round() as u64 }
    }
}

impl FromIterator<(PortId, f64)> for PortLoads {
    fn from_iter<I: IntoIterator<Item = (PortId, f64)>>(loads: I) -> Self {
        Self(
            loads
                .into_iter()
                .filter(|(_, load)| *load != 1.0)
                .map(|(port, load)| (port, Bits(load)))
                .collect(),
        )
    }
}
