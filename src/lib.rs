//! Federated learning and distributed training on small machines, with deterministic simulation.
//!
//! A YAML scenario describes the topology, model, data, network and devices. hcddl runs it in a discrete-event
//! simulator, which computes real gradients and models time, or deploys it on real hosts. Both use the same
//! parameter servers, workers and peers: state machines that do no I/O ([`node::Node`]).
//!
//! This page writes an aggregation policy, tests it, simulates it and deploys it. Your crate needs `hcddl`, and `serde`
//! with the feature `derive`.
//!
//! # Write a policy
//!
//! Most algorithms are a [`Rule`](policy::algorithm::Rule), which computes a server's next model from its clients' updates.
//! This one averages their changes, and adds momentum. Checkpoints store the struct, and default weights are zero.
//!
//! ```
//! use hcddl::policy::prelude::*;
//!
//! #[derive(Default, serde::Serialize, serde::Deserialize)]
//! struct Damped {
//!     momentum: Weights,
//! }
//!
//! impl Rule for Damped {
//!     fn next(&mut self, model: &Weights, updates: &[RuleUpdate], _: &Context) -> Result<Weights> {
//!         let step = average(updates.iter().map(RuleUpdate::delta))?;
//!         self.momentum = 0.5 * (&self.momentum + step);
//!         Ok(model + &self.momentum)
//!     }
//! }
//! ```
//!
//! A schedule decides when the rule runs. [`Buffered<Damped>`](policy::algorithm::Buffered) runs it after every few arrivals, as
//! FedBuff does, and [`Rounds<Damped>`](policy::algorithm::Rounds) when all clients have answered, as FedAvg does. Both are a
//! [`Policy`](policy::Policy), which you can also implement yourself: it gets one event at a time, and answers with a
//! [`Decision`](policy::algorithm::Decision). It never waits or sends, so the same code runs simulated and deployed.
//!
//! # Test it
//!
//! [`Laws`](test::Laws) runs the policy as a root and as a local server, under many message orders, crashes and restarts. It
//! fails if the policy hangs, loses an update, or decides differently after a checkpoint.
//!
//! ```
//! # use hcddl::policy::prelude::*;
//! # #[derive(Default, serde::Serialize, serde::Deserialize)] struct Damped(Weights);
//! # impl Rule for Damped { fn next(&mut self, w: &Weights, u: &[RuleUpdate], _: &Context) -> Result<Weights> {
//! #     self.0 = 0.5 * (&self.0 + average(u.iter().map(RuleUpdate::delta))?); Ok(w + &self.0) } }
//! hcddl::test::Laws::of::<Buffered<Damped>>().schedules(10).check()?;
//! # Ok::<(), hcddl::test::Error>(())
//! ```
//!
//! # Simulate it
//!
//! Register the policy under a name, and use that name in a scenario. [`Sim`](test::Sim) trains the real model in memory under a
//! virtual clock, so the same seeds give the same weights.
//!
//! ```
//! # use hcddl::policy::prelude::*;
//! # #[derive(Default, serde::Serialize, serde::Deserialize)] struct Damped(Weights);
//! # impl Rule for Damped { fn next(&mut self, w: &Weights, u: &[RuleUpdate], _: &Context) -> Result<Weights> {
//! #     self.0 = 0.5 * (&self.0 + average(u.iter().map(RuleUpdate::delta))?); Ok(w + &self.0) } }
//! let sim = hcddl::test::Sim::yaml("
//! topology: {name: tree, fanout: [2, 2]}   # a global server, two local ones, and two workers below each
//! model: softmax
//! training: {rounds: 20, local: {epochs: 1}}
//! tiers: {global: {policy: damped(2)}, local: {policy: fedavg}}
//! ")
//! .register(|registry| registry.policy::<Buffered<Damped>>("damped"))
//! .latency("wan", "uniform(20ms, 80ms)");
//!
//! let run = sim.run()?;
//! assert!(run.summary.accuracy > Some(0.8));
//! assert_eq!(sim.run()?.weights, run.weights);
//! # Ok::<(), hcddl::test::Error>(())
//! ```
//!
//! [`app`] has the commands as typed calls, with run directories, progress and cancellation. [`simulate()`] takes an observer.
//!
//! # Deploy it
//!
//! This `main` is the whole `hcddl` command, with your policy in it:
//!
//! ```no_run
//! # use hcddl::policy::prelude::*;
//! # #[derive(Default, serde::Serialize, serde::Deserialize)] struct Damped(Weights);
//! # impl Rule for Damped { fn next(&mut self, w: &Weights, u: &[RuleUpdate], _: &Context) -> Result<Weights> {
//! #     self.0 = 0.5 * (&self.0 + average(u.iter().map(RuleUpdate::delta))?); Ok(w + &self.0) } }
//! fn main() -> std::process::ExitCode {
//!     let mut registry = hcddl::Registry::default();
//!     registry.policy::<Buffered<Damped>>("damped");
//!     hcddl::cli::main_with(&registry)
//! }
//! ```
//!
//! ```sh
//! cargo run --release -- deploy tree.yml --local --out real   # each node is a process of your program
//! cargo run --release -- replay real                          # computes the same weights from the logs
//! ```
//!
//! With `-i hosts.ini` in the place of `--local`, the program copies itself over SSH to hosts of its own architecture.
//!
//! Any other component is a [`domain::Row`] of the [`Registry`]. For example, `examples/candle_model.rs` adds a model.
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
