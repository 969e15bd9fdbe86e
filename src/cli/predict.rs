//! `hcddl predict RUN_OR_MODEL INPUT --out FILE.csv`

use crate::app::{self, GenerateOptions, PredictOptions};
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
    /// Most tokens that a language model adds to each line or record
    #[arg(long, value_name = "N", default_value_t = GenerateOptions::default().max_tokens)]
    max_tokens: usize,
    /// Sampling temperature of a language model; 0 takes the likeliest token
    #[arg(long, value_name = "T", default_value_t = GenerateOptions::default().temperature)]
    temperature: f32,
    /// Seed of the sampling
    #[arg(long, value_name = "N", default_value_t = GenerateOptions::default().seed)]
    seed: u64,
    /// Give each text to a language model as a user's chat message
    #[arg(long)]
    chat: bool,
}

pub fn execute(args: PredictArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let mut generate = GenerateOptions::default();
    (generate.max_tokens, generate.temperature) = (args.max_tokens, args.temperature);
    (generate.seed, generate.chat) = (args.seed, args.chat);
    let options = PredictOptions { model: args.model, input: args.input, out: args.out, generate };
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
