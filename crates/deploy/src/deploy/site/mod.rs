//! The say and the records of a registered device's owner. No request of a controller changes or removes them.

pub(super) mod budget;
mod journal;
mod policy;

pub use journal::Journal;
pub use policy::Policy;

use hcddl_files::lock::is_held;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::sync::LazyLock;

pub(super) const VARIABLE: &str = "HCDDL_DEVICE";

/// The user's own directory of hcddl.
pub(super) fn home() -> PathBuf {
    std::env::home_dir().unwrap_or_else(std::env::temp_dir).join(".hcddl")
}

/// What `hcddl node --join` tells every process below it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Device {
    pub name: String,
    pub controller: String,
    pub token: PathBuf,
    /// Only a device that runs its own program can enforce one.
    pub policy: Option<Policy>,
    /// Of a device with data: a file that is locked while its owner takes part.
    pub consent: Option<PathBuf>,
}

impl Device {
    pub fn of_process() -> Option<&'static Self> {
        // Going on without a policy that cannot be read would lift its rules.
        static DEVICE: LazyLock<Option<Device>> = LazyLock::new(|| {
            let text = std::env::var(VARIABLE).ok()?;
            Some(serde_json::from_str(&text).expect("`hcddl node --join` of this version; restart it"))
        });
        DEVICE.as_ref()
    }

    pub fn connects_directly(&self) -> bool {
        self.policy.as_ref().is_none_or(|policy| policy.direct_connections)
    }
}

/// Whether the owner of this site has ended `hcddl node --join`, in whatever way.
pub(super) fn has_left() -> bool {
    Device::of_process().and_then(|device| device.consent.as_ref()).is_some_and(|path| !is_held(path))
}
