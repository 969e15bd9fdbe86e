//! The crates without I/O under one name, for the crates that need all of them. It has no code of its own.

pub use hcddl_cluster::{device, inject, net, trace};
pub use hcddl_domain as domain;
pub use hcddl_domain::error;
pub use hcddl_protocol::{attack, compress, node, peer, policy, topology};
pub use hcddl_stats as stats;
pub use hcddl_yaml as yaml;
