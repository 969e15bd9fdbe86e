//! `hcddl predict RUN_OR_MODEL INPUT --out FILE.csv`

use crate::app::{self, PredictOptions};
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct PredictArgs {
    /// Directory of a run, or a model file
    #[arg(value_name = "RUN_OR_MODEL")]
    model: PathBuf,
    /// A table, an image, a folder of images, a text file or a NumPy array
    input: PathBuf,
    /// CSV file for the predictions and probabilities [default: standard output]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
}

pub fn execute(args: PredictArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let options = PredictOptions { model: args.model, input: args.input, out: args.out };
    let predictions = app::predict(&context(registry), &options)?;
    let Some(out) = options.out else {
        let mut csv = Vec::new();
        predictions.write_csv(&mut csv)?;
        output::result(&String::from_utf8(csv)?)?;
        return Ok(Ending::Done);
    };
    output::result(&format!("{}: {} predictions\n", out.display(), predictions.rows()))?;
    if let Some(accuracy) = predictions.accuracy {
        output::result(&format!(
            "accuracy {accuracy:.4} on the {} with a known label\n",
            predictions.labelled
        ))?;
    }
    Ok(Ending::Done)
}
