//! Deterministic simulations of federated learning as unit tests. They run in the test's process under a virtual clock,
//! and write no files.
//!
//! [`check()`] runs a scenario file. [`Sim`] changes a scenario, and runs it once, on many seeds or under many
//! interleavings:
//!
//! ```
//! use hcddl_test::Sim;
//!
//! let sim = Sim::yaml("{topology: flat(4), model: softmax, training: {rounds: 10}}")
//!     .set("tiers.global.policy", "fedavg")
//!     .latency("lan", "uniform(5ms, 50ms)")
//!     .crash("worker2", "100ms")
//!     .expect("every round is committed", |summary| summary.commits == 10);
//! sim.seeds(1..=5)?;
//! sim.explore(20)?;
//! # Ok::<(), hcddl_test::Error>(())
//! ```
//!
//! Cargo does not optimise dependencies in tests, so add this to the `Cargo.toml` of your workspace:
//!
//! ```toml
#![doc = include_str!("profile.toml")]
//! ```
//!
//! | Feature | Adds |
//! |---|---|
//! | `formats` | Parquet, workbooks, images, NumPy arrays and pickles |
//! | `pretrained` | `model: pretrained`, with tokenizers and downloads |

#![warn(missing_docs, unreachable_pub)]

mod error;
mod explore;
mod laws;
mod load;
mod run;
mod sim;

#[doc(hidden)]
pub use error::SearchDetails;
pub use error::{Error, Failure};
pub use explore::Exploration;
pub use hcddl_domain::error::UserError;
pub use hcddl_plan::Registry;
pub use hcddl_plan::measure::outcome::{CommitRow, EvaluationRow, Summary};
pub use hcddl_plan::measure::participation::Participation;
pub use hcddl_plan::measure::review::{Finding, FindingKind};
pub use hcddl_protocol::node::Reason;
pub use laws::{Coverage, Laws};
pub use run::Run;
pub use sim::Sim;

/// What a server policy is written with. These are the types of `hcddl`, so a tested policy deploys unchanged.
pub mod policy {
    pub use hcddl_domain::work::UpdateKind;
    pub use hcddl_domain::{
        Choice, NoOptions, NodeId, OptionError, Row, Span, Tables, Time, UpdateId, Version, options,
    };
    pub use hcddl_protocol::policy::{
        Assignment, BuildPolicy, Claims, Composition, FromOptions, Local, Policy, PolicyEvent, ServerView,
        TimerRequest, UnreadableState, UpdateMeta, Verdict, Why, algorithm, prelude,
    };
    pub use serde_json::Error as StateError;
}

// Linking them adds their components to every registry.
#[cfg(feature = "pretrained")]
use hcddl_finetune as _;
#[cfg(feature = "formats")]
use hcddl_formats as _;
use {hcddl_documents as _, hcddl_import as _, hcddl_tables as _};

/// Runs a scenario file, as `hcddl test` does.
///
/// # Panics
/// If the scenario is invalid, stalls or misses its `expect` section.
#[track_caller]
pub fn check(path: impl AsRef<std::path::Path>) -> Run {
    match Sim::file(path).run() {
        Ok(run) => run,
        Err(error) => panic!("{error}"),
    }
}
