//! `hcddl::net` with its deprecated names.

pub use hcddl_cluster::net::*;

pub mod latency {
    use hcddl_cluster::net;
    pub use hcddl_cluster::net::latency::*;
    use hcddl_domain::{Choice, OptionError, Pick};
    use std::sync::Arc;

    #[deprecated(since = "0.2.0", note = "use `Pick::<dyn Distribution>::build`")]
    pub fn latency(choice: &Choice) -> Result<Arc<dyn net::Distribution>, OptionError> {
        crate::deprecated::build(&table(), choice)
    }

    #[deprecated(since = "0.2.0", note = "use `Pick::<dyn Distribution>::build`")]
    pub fn latency_from_value(value: &serde_json::Value) -> Result<Arc<dyn net::Distribution>, OptionError> {
        Pick::<dyn net::Distribution>::from(value.clone()).build(&table())
    }
}

pub mod profile {
    pub use hcddl_cluster::net::profile::*;
    use hcddl_domain::{Choice, OptionError};

    #[deprecated(since = "0.2.0", note = "use `Pick::<LinkProfile>::build`")]
    pub fn link_profile(choice: &Choice) -> Result<LinkProfile, OptionError> {
        crate::deprecated::build(&table(), choice)
    }
}
