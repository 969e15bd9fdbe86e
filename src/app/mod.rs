//! The commands of hcddl as typed calls. The command line and the Python package are built on them.
//!
//! | Task | Calls |
//! |---|---|
//! | Check a machine | [`doctor()`] |
//! | Write a scenario | [`init()`] |
//! | Simulate | [`simulate()`], [`study()`], [`merge_studies`], [`tune()`] |
//! | Train on real hosts | [`deploy::start`], [`deploy::status`], [`deploy::stop`], [`deploy::fetch`], [`deploy::resume`] |
//! | Watch training | [`view()`] |
//! | Use a finished run | [`replay()`], [`report()`], [`export()`], [`predict()`] |
//!
//! Each call takes a [`Context`] and options, and returns a result or an [`Error`]. A run that stalls or is cancelled
//! midway still has a result: check its [`Ending`]. No call prints or installs a signal handler. Progress and warnings
//! go to an [`Observer`], and a [`CancelToken`] stops the work. Messages name options by their command-line flags.
//!
//! Calls block and may start a Tokio runtime. From async code, run them with `spawn_blocking`.
//!
//! ```
//! use hcddl::app::{self, CancelToken, Context, Ending, Event, Scenario, SimulateOptions};
//! use std::sync::Arc;
//!
//! let (registry, token) = (hcddl::Registry::default(), CancelToken::default());
//! let cx = Context::new(&registry).with_cancel_token(token.clone());
//! let cx = cx.with_observer(Arc::new(move |event: Event<'_>| match event {
//!     Event::Warning(text) => eprintln!("warning: {text}"),
//!     Event::Progress(progress) if progress.commits >= 5 => token.cancel(),
//!     _ => {}
//! }));
//!
//! let scenario = Scenario::text("{topology: flat(2), model: softmax, training: {rounds: 10000}}");
//! let mut options = SimulateOptions::new(scenario);
//! let folder = tempfile::tempdir()?;
//! options.out = Some(folder.path().join("run"));
//! assert_eq!(app::simulate(&cx, &options)?.ending, Ending::Interrupted);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![deny(clippy::print_stdout, clippy::print_stderr, clippy::exit)]

mod again;
pub(crate) mod attack;
mod check;
mod context;
pub(crate) mod data;
pub mod deploy;
pub(crate) mod device;
mod diagnosis;
mod doctor;
pub(crate) mod engine;
mod error;
mod explore;
mod export;
pub(crate) mod gallery;
pub(crate) mod import;
mod init;
mod initial_score;
mod input;
#[doc(hidden)]
pub mod log;
mod model;
pub(crate) mod node;
pub(crate) mod observer;
pub(crate) mod predict;
pub(crate) mod profile;
mod replay;
mod report;
pub(crate) mod session;
mod simulate;
mod study;
mod tensorboard;
pub(crate) mod test;
mod tune;
mod view;

pub use context::{CancelToken, Context};
pub use doctor::{Diagnosis, DoctorOptions, SelfTest, doctor};
pub use engine::{DeviceOptions, Engine, NodeOptions, RayOptions, SlurmOptions};
pub(crate) use error::Usage;
pub use error::{Error, ErrorKind};
pub use export::{ExportFormat, ExportOptions, export};
pub use hcddl_domain::error::UserError;
pub use hcddl_report::export::predictions::Predictions;
#[doc(hidden)]
pub use hcddl_sim::sim::driven::cluster as flower_cluster;
pub use hcddl_view::{ViewOptions, Viewer};
pub use init::{Example, InitOptions, init};
pub use input::{Overrides, Scenario};
pub use observer::{Event, Observer};
pub use predict::{GenerateOptions, PredictOptions, predict};
pub use replay::{Replay, ReplayClock, ReplayOptions, ReplayOrder, replay};
pub use report::{ReportOptions, report};
pub use simulate::{SimulateOptions, SimulatedRun, Simulation, simulate};
pub(crate) use study::design as design_study;
pub use study::{StudyOptions, StudyResult, merge_studies, study};
pub use tune::{Budget, Gain, Objective, TuneOptions, TuneResult, TuneVerdict, tune};
pub use view::view;

// For the Python package.
#[doc(hidden)]
pub use check::{Checked, check};
#[doc(hidden)]
pub use explore::{Search, SearchOptions, explore};

use hcddl_learn::kernels::Isa;
use hcddl_protocol::node::end::End;

/// How a call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// It did what was asked.
    Done,
    /// A run stalled, a check failed or a host was unreachable. The result or an event has the details.
    Failed,
    /// It was cancelled; the results so far have been written.
    Interrupted,
}

impl Ending {
    /// Of a command whose run ended for this reason.
    fn of(end: &End) -> Self {
        match end {
            End::Rounds | End::Target | End::EarlyStopping | End::TimeLimit | End::PrivacyBudget => {
                Self::Done
            }
            End::Interrupted => Self::Interrupted,
            End::PauseExpired { .. }
            | End::ParentLost { .. }
            | End::ResultsUnwritten { .. }
            | End::Stalled { .. }
            | End::Failed { .. } => Self::Failed,
        }
    }
}

/// Selects the instruction set of this process by name, or else by `HCDDL_KERNELS`, before anything is computed.
#[doc(hidden)]
pub fn select_kernels(option: Option<String>) -> Result<(), Error> {
    let environment = || {
        std::env::var("HCDDL_KERNELS")
            .ok()
            .filter(|name| !name.is_empty())
            .map(|name| ("HCDDL_KERNELS", name))
    };
    let Some((from, name)) = option.map(|name| ("--kernels", name)).or_else(environment) else {
        return Ok(());
    };
    Isa::select(&name).map_err(|error| Error(Usage(format!("{from}: {error}")).into()))?;
    Ok(())
}
