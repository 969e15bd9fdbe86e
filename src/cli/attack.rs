//! `hcddl attack`: what somebody who reads a run's messages can make of them.

use crate::app;
use crate::app::attack::InvertOptions;
use crate::cli::terminal::context;
use crate::cli::{Ending, Usage, output};
use clap::{Args, Subcommand};
use hcddl_learn::invert::{Effort, Inversion};
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct AttackArgs {
    #[command(subcommand)]
    attack: Attack,
}

#[derive(Debug, Subcommand)]
enum Attack {
    /// Reconstruct a worker's training samples from its update (deep leakage from gradients)
    ///
    /// The run is replayed until the server aggregates that update. The run's report shows the reconstruction.
    Dlg(DlgArgs),
}

#[derive(Debug, Args)]
struct DlgArgs {
    /// The directory of a run
    #[arg(value_name = "RUN_DIR")]
    dir: PathBuf,
    /// The worker to attack [default: the first]
    #[arg(long, value_name = "WORKER")]
    node: Option<String>,
    /// The server's model version that includes the update [default: the first with an update from this worker]
    #[arg(long, value_name = "VERSION")]
    commit: Option<u64>,
    /// Number of optimisation steps
    #[arg(long, value_name = "N", default_value_t = Effort::default().steps, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    steps: u32,
    /// Number of random restarts; the best result is kept
    #[arg(long, value_name = "N", default_value_t = Effort::default().trials, value_parser = clap::value_parser!(u32).range(1..=1000))]
    trials: u32,
    /// Weight of the smoothness prior on neighbouring pixels
    #[arg(long, value_name = "WEIGHT", default_value_t = Effort::default().smoothness)]
    smoothness: f64,
    /// Dataset directory [default: that of the run]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
}

pub fn execute(args: &AttackArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let Attack::Dlg(args) = &args.attack;
    if !(args.smoothness.is_finite() && args.smoothness >= 0.0) {
        return Err(Usage(format!("--smoothness: expected 0 or more, found {}", args.smoothness)).into());
    }
    let effort =
        Effort { steps: args.steps, trials: args.trials, smoothness: args.smoothness, ..Effort::default() };
    let options = InvertOptions {
        effort,
        dir: args.dir.clone(),
        node: args.node.clone(),
        commit: args.commit,
        data_dir: args.data_dir.clone(),
    };
    let (found, picture) = app::attack::invert(&context(registry), &options)?;
    output::note("image", &format!("{}: originals above, reconstructions below", picture.display()));
    output::screen(&table(&found))?;
    Ok(Ending::Done)
}

fn table(found: &Inversion) -> String {
    let mut text = "class  found  PSNR in dB\n".to_owned();
    for pair in &found.pairs {
        text += &format!("{:>5}  {:>5}  {:>10.1}\n", pair.class, pair.found_class, pair.psnr);
    }
    text + &format!("1 - cosine of the gradients: {:.3e}\n", found.distance)
}
