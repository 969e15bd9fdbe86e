//! `hcddl::report` with its deprecated names.

pub use hcddl_files::json;
pub use hcddl_report::*;
pub use hcddl_runtime::record::pace;

#[deprecated(since = "0.2.0", note = "use `Reason::to_string`")]
#[must_use]
pub fn reason(reason: &hcddl_protocol::node::Reason) -> String {
    reason.to_string()
}

pub mod page {
    pub use hcddl_report::compose::Subject;
    pub use hcddl_report::page::*;
}

pub mod read {
    pub use hcddl_report::read::*;

    pub mod run {
        pub use hcddl_report::read::commits::Commit;
        pub use hcddl_report::read::run::*;
    }
}

pub mod study {
    pub use hcddl_report::study::*;

    #[deprecated(since = "0.2.0", note = "use `Versus::of(study, study).wins()`")]
    #[must_use]
    pub fn measure(study: &hcddl_report::read::study::Study) -> &'static str {
        Versus::of(study, study).wins()
    }
}
