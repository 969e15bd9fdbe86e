//! The paths and names of release ee39709, kept so that programs written against it still compile.
//!
//! Each module re-exports the current module of the same name and adds the old names; the crate root exports it in
//! that module's place. Rust cannot warn about a re-export, so the main structs are deprecated type aliases. Enums,
//! traits and unit structs are re-exports, because an alias cannot replace them everywhere (`use Enum::Variant`).

#![allow(deprecated)]

pub mod deploy;
pub mod learn;
pub mod net;
pub mod report;
pub mod scenario;
pub mod sim;

use hcddl_domain::{Build, Choice, OptionError, Table};
use hcddl_plan::Registry;

fn build<T>(table: &Table<Build<T>>, choice: &Choice) -> Result<T, OptionError> {
    let (row, choice) = table.resolve(choice)?;
    (row.build)(&choice, &Registry::default()).map_err(|error| error.with_example(row.example))
}

#[deprecated(since = "0.2.0", note = "this module has no public items: remove the import")]
pub mod actor {}

pub mod device {
    pub use hcddl_cluster::device::*;
    use hcddl_domain::{Choice, OptionError};

    #[deprecated(since = "0.2.0", note = "use `Pick::<Profile>::build`")]
    pub fn device(choice: &Choice) -> Result<Profile, OptionError> {
        super::build(&table(), choice)
    }
}

pub mod domain {
    pub use hcddl_domain::*;

    pub mod table {
        pub use hcddl_domain::table::*;
        pub use hcddl_domain::{Choice, OptionError};
    }
}

pub mod factory {
    pub use hcddl_plan::factory::{Begin as Birth, *};
}

pub mod record {
    pub use hcddl_runtime::record::*;

    #[deprecated(since = "0.2.0", note = "use `hcddl::yaml::block`")]
    pub mod yaml {
        pub use hcddl_yaml::block::block;
    }
}

pub mod transport {
    pub use hcddl_deploy::transport::*;

    pub mod wire {
        pub use hcddl_deploy::transport::wire::*;
        pub use hcddl_files::bytes::{from_bytes, to_bytes};
    }
}

pub mod node {
    pub use hcddl_protocol::node::*;

    pub mod uplink {
        pub use hcddl_protocol::node::uplink::*;

        #[deprecated(since = "0.2.0", note = "use `UplinkState`")]
        pub type Uplink = UplinkState;
    }
}
