//! Deprecated: use `hcddl`, or the crates that this one re-exports. It is kept for programs that name it.

pub use hcddl_cluster::{device, inject, net, trace};
pub use hcddl_domain as domain;
pub use hcddl_domain::error;
pub use hcddl_protocol::{attack, compress, node, peer, policy, topology};
pub use hcddl_stats as stats;
pub use hcddl_yaml as yaml;
