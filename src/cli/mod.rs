//! The command line: each subcommand parses its arguments, calls [`crate::app`] and prints the result.
//!
//! Results go to stdout and nothing else does; progress, warnings and errors go to stderr. Exit codes: 0 done,
//! 1 the run or a test failed, 2 a mistake in a file or on the command line, 130 interrupted.

#![deny(clippy::print_stdout, clippy::print_stderr)]
#![allow(rustdoc::invalid_html_tags, reason = "comments on arguments are the text of --help")]

mod attack;
pub mod caller;
mod check;
mod compare;
mod completions;
mod data;
mod deploy;
mod doctor;
mod engine;
mod explore;
mod export;
mod flower;
mod from;
mod help;
mod import;
mod init;
pub mod interrupt;
mod list;
mod log;
mod man;
mod node;
mod output;
mod predict;
mod profile;
mod replay;
mod report;
mod schema;
mod sim;
mod slow_build;
mod study;
mod terminal;
mod test;
mod topo;
mod tune;
mod view;

pub use crate::app::Ending;
pub use terminal::Bars;

use crate::app::{self, Overrides, Usage};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Args, Parser, Subcommand};
use hcddl_deploy::deploy::agent::FULL_CODE;
use hcddl_plan::registry::Registry;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

/// Federated learning and distributed training on small machines: deterministic simulation, and
/// deployment of the same scenario to real devices.
#[derive(Debug, Parser)]
#[command(name = "hcddl", version = env!("HCDDL_VERSION"), arg_required_else_help = true, max_term_width = 100)]
pub struct Cli {
    /// What to do.
    #[command(subcommand)]
    command: Command,
    /// The command line for a service of `--autostart`.
    #[arg(skip)]
    service_arguments: Vec<String>,
    #[command(flatten)]
    log: log::LogArgs,
    /// In a terminal, print every figure of a result, as in a pipe
    #[arg(long, global = true)]
    details: bool,
    /// Instruction set: portable, avx2, avx512f or neon; results are bit-identical [default:
    /// $HCDDL_KERNELS, else the fastest of this machine]
    #[arg(long, global = true, value_name = "NAME")]
    kernels: Option<String>,
}

// The arguments of a subcommand are built only if it is the one asked for. Their types have plain comments: a doc comment would
// replace the description here.
#[derive(Debug, Subcommand)]
#[command(defer = true)]
enum Command {
    /// Simulate a scenario deterministically in virtual time
    Sim(Box<sim::SimArgs>),
    /// Run a parameter sweep over scenario keys and seeds
    Study(Box<study::StudyArgs>),
    /// Search for the settings that reach the target accuracy at the lowest cost
    Tune(Box<tune::TuneArgs>),
    /// Run an unchanged Flower app on a simulated network and devices
    Flower(Box<flower::FlowerArgs>),
    /// Validate a scenario and explain its settings
    Check(check::CheckArgs),
    /// Search event orderings for worst cases and invariant violations
    Explore(explore::ExploreArgs),
    /// Draw a scenario's topology
    Topo(topo::TopoArgs),
    /// List components: policies, aggregators, models, datasets, devices and more
    List(list::ListArgs),
    /// List, download and verify datasets, and show how they are partitioned
    Data(data::DataArgs),
    /// Write a commented scenario to start from
    Init(init::InitArgs),
    /// Convert another framework's configuration into a scenario
    Import(import::ImportArgs),
    /// Run scenarios and check their `expect` sections
    Test(test::TestArgs),
    /// Run one node of a deployment, or register this device with a controller
    Node(node::NodeArgs),
    /// Measure real devices and links to calibrate the simulator
    Profile(Box<profile::ProfileArgs>),
    /// Re-execute a run and verify that every model is bit-identical
    Replay(replay::ReplayArgs),
    /// Run a privacy attack on the updates of a run
    Attack(attack::AttackArgs),
    /// Watch runs and studies in a browser, live or finished
    View(view::ViewArgs),
    /// Write an HTML report on runs and studies
    Report(report::ReportArgs),
    /// Compare two runs or studies, or a deployment with its simulation
    Compare(compare::CompareArgs),
    /// Apply a trained model to a table, images or text
    Predict(predict::PredictArgs),
    /// Export a model to ONNX, or results to TensorBoard, Parquet and other formats
    Export(export::ExportArgs),
    /// Train on real devices, or with processes on this machine
    Deploy(Box<deploy::DeployArgs>),
    /// Supervise the nodes of a host
    #[command(hide = true)]
    Agent(deploy::AgentArgs),
    /// Answer the controller's questions about the data on a host
    #[command(hide = true)]
    Survey,
    /// Execute runs of a study on a Ray or Slurm node
    #[command(hide = true)]
    StudyWorker(engine::WorkerArgs),
    /// Relay the controller's commands on a host
    #[command(hide = true)]
    Remote(deploy::RemoteArgs),
    /// Run a host's part of `deploy check`
    #[command(hide = true)]
    Rehearse(deploy::rehearse::RehearseArgs),
    /// Describe this machine or your devices, and test their results and speed
    Doctor(doctor::DoctorArgs),
    /// Print the JSON Schema of a scenario, for editors
    Schema(schema::SchemaArgs),
    /// Print a completion script for a shell
    Completions(completions::CompletionsArgs),
    /// Write a man page for every command
    Man(man::ManArgs),
}

impl Command {
    /// The directory that `--view` serves.
    fn viewed(&self) -> Option<PathBuf> {
        match self {
            Self::Sim(args) => args.viewed(),
            Self::Study(args) => args.viewed(),
            Self::Deploy(args) => args.viewed(),
            _ => None,
        }
    }

    /// The scenarios or studies that the user gave, with their `--set` options. A run's directory is none of them.
    fn scenarios(&self) -> Option<(&[PathBuf], &[String])> {
        let one = std::slice::from_ref;
        Some(match self {
            Self::Sim(args) => (args.file.as_slice(), &args.scenario.sets),
            Self::Study(args) => (args.run.file.as_slice(), &args.run.sets),
            Self::Tune(args) => (one(&args.file), &args.sets),
            Self::Check(args) => (one(&args.file), &args.scenario.sets),
            Self::Explore(args) => (one(&args.file), &args.scenario.sets),
            Self::Topo(args) => (one(&args.file), &args.scenario.sets),
            Self::Test(args) => (&args.paths, &args.scenario.sets),
            Self::Deploy(args) => (args.target().file.as_slice(), &args.target().scenario.sets),
            _ => return None,
        })
    }

    /// Who writes the records of a deployed run.
    fn node(&self) -> Option<&str> {
        match self {
            Self::Node(args) => Some(args.name()),
            Self::Agent(_) => Some("supervisor"),
            _ => None,
        }
    }
}

// Which scenario, and what is changed in it.
#[derive(Clone, Debug, Default, Args)]
struct ScenarioArgs {
    /// Set all seeds (data, init, interleaving)
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Override a scenario key, for example tiers.global.policy=async; repeatable
    #[arg(long = "set", value_name = "PATH=VALUE")]
    sets: Vec<String>,
    /// Dataset directory [default: the scenario's data_dir, else $HCDDL_DATA, else the cache of
    /// `hcddl data fetch`]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Skip training; simulate only time, traffic, versions and staleness
    #[arg(long)]
    timing_only: bool,
    /// Use the delays in a schedule file from `hcddl explore`
    #[arg(long, value_name = "FILE")]
    schedule: Option<PathBuf>,
}

impl ScenarioArgs {
    fn overrides(&self) -> Overrides {
        Overrides {
            seed: self.seed,
            sets: self.sets.clone(),
            data_dir: self.data_dir.clone(),
            timing_only: self.timing_only,
            schedule: self.schedule.clone(),
        }
    }
}

/// The whole program with these tables: the `main` of a crate that adds rows of its own.
#[must_use]
pub fn main_with(registry: &Registry) -> ExitCode {
    run(std::env::args_os(), registry)
}

/// Reads a command line (program name first), does what it says and reports errors.
pub fn run(arguments: impl IntoIterator<Item = OsString>, registry: &Registry) -> ExitCode {
    ExitCode::from(run_code(arguments, registry))
}

/// As [`run`], with the exit code as a number.
pub fn run_code(arguments: impl IntoIterator<Item = OsString>, registry: &Registry) -> u8 {
    let arguments: Vec<OsString> = arguments.into_iter().collect();
    let cli = match help::parse(&arguments) {
        Ok(cli) => cli,
        Err(error) => {
            // Help and version are results, mistakes are not: clap knows which goes where.
            let _ = error.print();
            if let Some(hint) = key_for(&error) {
                output::note("note", &hint);
            }
            return u8::try_from(error.exit_code()).unwrap_or(hcddl_domain::error::EXIT_USER);
        }
    };
    let run = if let Command::Node(args) = &cli.command { args.run() } else { None };
    log::to_stderr(&cli.log, cli.command.node(), run);
    output::want_details(cli.details);
    if cli.log.verbose > 1 && matches!(cli.command, Command::Deploy(_)) {
        output::note(
            "note",
            "-vv traces the controller; with `--set deploy.log=debug`, the nodes trace in their logs",
        );
    }
    let is_node = cli.command.node().is_some();
    match perform_with_downloads(cli, &arguments, registry) {
        Ok(Ending::Done) => hcddl_domain::error::EXIT_OK,
        Ok(Ending::Failed) => hcddl_domain::error::EXIT_FAILED,
        Ok(Ending::Interrupted) => interrupt::EXIT_INTERRUPTED,
        Err(error) => {
            output::note("error", &format!("{error:#}"));
            let error = app::Error::from(error);
            init::hint(&error).inspect(|hint| output::note("note", hint));
            if is_node && lacks_room(&error.0) { FULL_CODE } else { exit_code(&error) }
        }
    }
}

/// Whether something could not be written because a disk is full.
fn lacks_room(error: &anyhow::Error) -> bool {
    use hcddl_runtime::record::RecordError;
    use hcddl_runtime::record::checkpoint::CheckpointError;
    let io = |cause: &(dyn std::error::Error + 'static)| match cause.downcast_ref() {
        Some(CheckpointError::Io { error, .. }) => Some(error.kind()),
        _ => match cause.downcast_ref() {
            Some(RecordError::Io { error, .. }) => Some(error.kind()),
            _ => cause.downcast_ref::<std::io::Error>().map(std::io::Error::kind),
        },
    };
    error.chain().any(|cause| io(cause) == Some(std::io::ErrorKind::StorageFull))
}

/// Does what a command line says.
fn perform(cli: Cli, registry: &Registry) -> anyhow::Result<Ending> {
    app::select_kernels(cli.kernels).map_err(|error| error.0)?;
    let imported = match (&registry.host, cli.command.scenarios()) {
        (Some(host), Some((paths, sets))) => host.import_named(paths, sets).map_err(Usage)?,
        _ => None,
    };
    let registry = imported.as_ref().unwrap_or(registry);
    let ending = view::during(cli.command.viewed(), registry, || {
        execute(cli.command, &cli.service_arguments, registry)
    });
    // Callers downcast to the cause.
    ending.map_err(|error| app::Error::from(error).0)
}

/// Repeats the command after each missing dataset that the user agrees to download. Commands read their data before they write.
fn perform_with_downloads(cli: Cli, arguments: &[OsString], registry: &Registry) -> anyhow::Result<Ending> {
    match perform(cli, registry).map_err(app::Error::from) {
        Err(error) if data::offer::download(&error, registry)? => {
            perform_with_downloads(help::parse(arguments)?, arguments, registry)
        }
        result => result.map_err(|error| error.0),
    }
}

/// The key of a scenario that an unknown option is called like.
fn key_for(error: &clap::Error) -> Option<String> {
    let option = match (error.kind(), error.get(ContextKind::InvalidArg)?) {
        (ErrorKind::UnknownArgument, ContextValue::String(option)) => option,
        _ => return None,
    };
    let name = option.trim_start_matches('-').split('=').next()?.replace('-', "_");
    let key = hcddl_plan::scenario::schema::paths_of(&name).into_iter().next()?;
    Some(format!("`{key}` is a key of the scenario: --set {key}=VALUE"))
}

fn execute(command: Command, service_arguments: &[String], registry: &Registry) -> anyhow::Result<Ending> {
    match command {
        Command::Sim(args) => sim::execute(&args, registry),
        Command::Study(args) => study::execute(&args, registry),
        Command::Tune(args) => tune::execute(&args, registry),
        Command::Flower(args) => flower::execute(&args),
        Command::Check(args) => check::execute(&args, registry),
        Command::Explore(args) => explore::execute(&args, registry),
        Command::Topo(args) => topo::execute(&args, registry),
        Command::List(args) => list::execute(&args, registry),
        Command::Data(args) => data::execute(&args, registry),
        Command::Init(args) => init::execute(args, registry),
        Command::Import(args) => import::execute(&args, registry),
        Command::Test(args) => test::execute(&args, registry),
        Command::Node(args) => node::execute(&args, service_arguments, registry),
        Command::Profile(args) => profile::execute(&args, registry),
        Command::Replay(args) => replay::execute(&args, registry),
        Command::Attack(args) => attack::execute(&args, registry),
        Command::View(args) => view::execute(&args, registry),
        Command::Report(args) => report::execute(&args, registry),
        Command::Compare(args) => compare::execute(&args),
        Command::Predict(args) => predict::execute(args, registry),
        Command::Export(args) => export::execute(&args, registry),
        Command::Deploy(args) => deploy::execute(&args, service_arguments, registry),
        Command::Survey => deploy::survey(registry),
        Command::StudyWorker(args) => engine::work(&args, registry),
        Command::Agent(args) => deploy::agent(&args),
        Command::Rehearse(args) => deploy::rehearse::execute(&args, registry),
        Command::Remote(args) => deploy::remote(&args, registry),
        Command::Doctor(args) => doctor::execute(args, registry),
        Command::Schema(args) => schema::execute(&args, registry),
        Command::Completions(args) => completions::execute(&args),
        Command::Man(args) => man::execute(&args),
    }
}

fn exit_code(error: &app::Error) -> u8 {
    match error.kind() {
        app::ErrorKind::InvalidFile | app::ErrorKind::InvalidRequest => hcddl_domain::error::EXIT_USER,
        app::ErrorKind::Cancelled => interrupt::EXIT_INTERRUPTED,
        app::ErrorKind::Failed => hcddl_domain::error::EXIT_FAILED,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    /// Arguments are added late, and clap then takes a doc comment on their type for the description of the subcommand.
    #[test]
    fn the_help_of_a_subcommand_begins_with_its_own_description() {
        let descriptions = |cli: &clap::Command| -> Vec<_> {
            let own = cli.get_subcommands().filter(|command| command.get_name() != "help");
            own.map(|command| {
                format!("{}: {:?}", command.get_name(), command.get_about().map(ToString::to_string))
            })
            .collect()
        };
        let mut cli = Cli::command();
        let listed = descriptions(&cli);
        cli.build();
        assert_eq!(descriptions(&cli), listed);
    }
}
