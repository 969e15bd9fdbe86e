//! `hcddl profile SCENARIO -i INVENTORY`, `hcddl profile RUN_DIR` and `hcddl profile --device`

use crate::app;
use crate::app::deploy::StartOptions;
use crate::cli::deploy::TargetArgs;
use crate::cli::terminal::Terminal;
use crate::cli::{Ending, output, slow_build};
use clap::Args;
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct ProfileArgs {
    #[command(flatten)]
    target: TargetArgs,
    /// Benchmark only this machine (about a minute) and write a device profile for scenarios
    #[arg(long, conflicts_with_all = ["file", "inventory", "inventory_json", "local", "join", "group", "limit"])]
    device: bool,
    /// With --device: number of repetitions, of which the fastest is kept; use more on a busy machine [default: 4]
    #[arg(long, value_name = "N", requires = "device", conflicts_with = "file", value_parser = clap::value_parser!(u16).range(1..=100))]
    passes: Option<u16>,
    /// Output directory for the calibration runs, the profile and its certificate; must be empty or new [default:
    /// runs/<UTC>-profile-<name>, or the directory of a profiled run]. With --device: a new output file [default:
    /// device.json]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

pub fn execute(args: &ProfileArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let cx = &Terminal::new(true, false).into_context(registry);
    let (target, out) = (&args.target, args.out.as_deref());
    slow_build::note_measurement();
    let text = if args.device {
        app::device::measure(cx, out, args.passes)?
    } else if target.file()?.is_dir() {
        app::profile::of_run(&target.file()?, &target.scenario.overrides(), out, cx)?
    } else {
        app::profile::measure(&StartOptions { out: args.out.clone(), ..target.options()? }, cx)?
    };
    output::screen(&text)?;
    Ok(Ending::Done)
}
