//! Threads that compute one step together, and when that pays.

mod sharing;

pub(crate) use hcddl_kernels::team::{dismiss, each};
pub(crate) use sharing::OWN_CACHE;
pub use sharing::Sharing;
