//! Federated learning and distributed training on small machines, with deterministic simulation.
//!
//! A YAML scenario describes the topology, model, data, network and devices. hcddl runs it in a discrete-event
//! simulator, which computes real gradients and models time, or deploys it on real hosts. Both use the same
//! parameter servers, workers and peers: state machines that do no I/O ([`node::Node`]).
//!
//! Most users need only the `hcddl` command or the Python package; see the README. Use this crate to run
//! simulations from Rust or to write your own components.
//!
//! # Run a simulation
//!
//! [`app`] has the commands as typed calls, with run directories, progress and cancellation. For a run in memory,
//! [`simulate()`] takes a scenario file, and [`simulate_text`] takes its text:
//!
//! ```
//! # fn main() -> Result<(), hcddl::SimulateError> {
//! use hcddl::measure::outcome::{Silent, SimOptions};
//!
//! let scenario = "
//! topology: {name: tree, fanout: [2, 2]}   # a global server, two local ones, two workers below each
//! model: softmax
//! training: {rounds: 20, local: {epochs: 1}}
//! tiers: {global: {policy: fedavg}, local: {policy: fedasync}}
//! ";
//! let registry = hcddl::Registry::default();
//! let run = hcddl::simulate_text(scenario, &[], &registry, &SimOptions::default(), &mut Silent)?;
//! assert_eq!(run.summary.commits, 20);
//! assert!(run.summary.accuracy > Some(0.85));
//!
//! // The same scenario and seeds give the same event order and bit-identical weights.
//! let again = hcddl::simulate_text(scenario, &[], &registry, &SimOptions::default(), &mut Silent)?;
//! assert_eq!(again.summary.trace_digest, run.summary.trace_digest);
//! assert_eq!(again.summary.weight_digest, run.summary.weight_digest);
//! # Ok(())
//! # }
//! ```
//!
//! # Add a component
//!
//! Add a [`domain::Row`] with the component's name, options and constructor to a [`Registry`]. Pass the registry to
//! [`simulate()`], or to `cli::main_with` to get the whole command line with your component in it.
//! `examples/custom_policy.rs` adds a policy. `examples/candle_model.rs` adds a model.
//!
//! # Modules
//!
//! | Subject | Modules |
//! |---|---|
//! | Simulations, studies, deployments, replays, reports and exports | [`app`] |
//! | Simulations as unit tests; also a small crate of its own, `hcddl-test` | [`mod@test`] |
//! | Loading and validating scenarios | [`scenario`], [`plan`] |
//! | Run options, observers, metrics and summaries | [`measure`] |
//! | Models, data sets, partitions and local optimisers | [`learn`] |
//! | Server policies, aggregators and decentralised algorithms | [`policy`], [`peer`], [`node`] |
//! | Compression and Byzantine attacks | [`compress`], [`attack`] |
//! | The simulated cluster | [`topology`], [`net`], [`device`], [`trace`] |
//! | Identifiers, units, messages and random streams | [`domain`] |
//! | Building blocks of the commands with the same names | [`study`], [`deploy`], [`replay`], [`report`] |
//!
//! # Stability
//!
//! The documented API keeps working in later releases: a name that moves stays as a deprecated alias. `CHANGELOG.md`
//! lists the upgrade steps. Apart from those aliases and `cli::main_with`, items that this documentation hides are
//! internal and may change.

pub mod app;
#[doc(hidden)]
pub mod cli;
mod deprecated;
#[doc(hidden)]
pub mod fetch;
#[doc(hidden)]
pub mod fuzzing;

pub use hcddl_cluster::trace;
pub use hcddl_plan::{Host, Registry, measure, plan};
pub use hcddl_protocol::{attack, compress, peer, policy, topology};
pub use hcddl_replay::replay;
pub use hcddl_sim::{SimulateError, simulate, simulate_text, study};
pub use hcddl_test as test;

// Programs get these modules with their deprecated names added. The documentation shows the originals, because a
// glob re-export would lose each module's own page.
#[cfg(not(doc))]
pub use deprecated::{deploy, device, domain, learn, net, node, report, scenario};
#[cfg(doc)]
pub use hcddl_cluster::{device, net};
#[cfg(doc)]
pub use hcddl_deploy::deploy;
#[cfg(doc)]
pub use hcddl_domain as domain;
#[cfg(doc)]
pub use hcddl_protocol::node;
#[cfg(doc)]
pub use hcddl_report as report;

/// Models, datasets, partitions and local training over flat parameter vectors. Start at [`Learner`](learn::Learner).
#[cfg(doc)]
pub mod learn {
    pub use hcddl_candle::{candle, reference};
    pub use hcddl_learn::*;

    /// The datasets, and their samples.
    pub mod data {
        pub use hcddl_learn::data::*;

        /// Tables as people have them, and the schema that a model keeps of one.
        pub mod table {
            pub use hcddl_learn::data::table::*;
            pub use hcddl_tables::{TableData, TableOptions, agree, files_in, tables_besides};
        }
    }
}

/// Loads and validates scenarios. [`mod@scenario::file`] mirrors what was written, and [`plan`] is what was meant.
#[cfg(doc)]
pub mod scenario {
    pub use hcddl_import as compat;
    pub use hcddl_plan::scenario::*;

    /// From a file or a text to what a scenario says, with the files that it names.
    pub mod load {
        pub use hcddl_import::addition::given;
        pub use hcddl_plan::scenario::load::*;
    }
}

// Linking them adds their components to every registry.
use {hcddl_documents as _, hcddl_finetune as _, hcddl_formats as _, hcddl_import as _, hcddl_tables as _};

// For the program's own tests, benchmarks and examples, and for programs written against release ee39709.
#[doc(hidden)]
#[allow(deprecated)]
pub use deprecated::{actor, factory, record, sim, transport};
#[doc(hidden)]
pub use hcddl_files as files;
#[doc(hidden)]
pub use hcddl_plan::registry;
#[doc(hidden)]
pub use hcddl_sim::{explore, run};
#[doc(hidden)]
pub use hcddl_storm as storm;
#[doc(hidden)]
pub use {hcddl_cluster::inject, hcddl_domain::error, hcddl_stats as stats, hcddl_yaml as yaml};
