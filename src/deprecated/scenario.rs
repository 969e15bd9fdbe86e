//! `hcddl::scenario` with its deprecated names.

pub use hcddl_plan::plan::schedule;
pub use hcddl_plan::scenario::*;
pub use hcddl_yaml as yaml;

pub mod compat {
    pub use hcddl_import::*;

    #[deprecated(since = "0.2.0", note = "use `system_of`")]
    #[must_use]
    pub fn is_older_config(value: &serde_json::Value) -> bool {
        system_of(value).is_some_and(|system| system.signs.contains(&"parameter_server"))
    }
}

pub mod file {
    pub use hcddl_domain::Pick;
    pub use hcddl_plan::scenario::file::*;

    #[deprecated(since = "0.2.0", note = "use `hcddl::domain::Pick<dyn LocalOptimizer>`")]
    pub type OptimizerPick = Pick<dyn hcddl_learn::optimizer::LocalOptimizer>;
}

pub mod load {
    pub use hcddl_import::addition::given;
    pub use hcddl_plan::scenario::data_files::{data_dir, fetch_dir};
    pub use hcddl_plan::scenario::load::*;
}

#[deprecated(since = "0.2.0", note = "use `hcddl::plan`")]
pub mod plan {
    pub use hcddl_plan::plan::*;

    pub type Plan = hcddl_plan::plan::Plan;
}
