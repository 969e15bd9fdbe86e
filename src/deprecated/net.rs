//! `hcddl::net` with its deprecated names.

pub use hcddl_core::net::*;

pub mod latency {
    use hcddl_core::domain::{Choice, OptionError, Pick};
    use hcddl_core::net;
    pub use hcddl_core::net::latency::*;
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
    use hcddl_core::domain::{Choice, OptionError};
    pub use hcddl_core::net::profile::*;

    #[deprecated(since = "0.2.0", note = "use `Pick::<LinkProfile>::build`")]
    pub fn link_profile(choice: &Choice) -> Result<LinkProfile, OptionError> {
        crate::deprecated::build(&table(), choice)
    }
}
