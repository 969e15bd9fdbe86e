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
    /// A table or a log, an image, a folder of images, a text file or a NumPy array; `-` for lines on standard input
    input: PathBuf,
    /// Answer each line of CSV or JSON as it arrives, with or without a header
    #[arg(long, conflicts_with = "out")]
    follow: bool,
    /// The site whose scaling or level applies [default: the host's own, or recognised]
    #[arg(long, value_name = "NAME")]
    site: Option<String>,
    /// CSV file for the predictions and probabilities [default: standard output]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// How a table differs in notation from the training file, such as decimal=, or day_first=false; may be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    data_option: Vec<String>,
    /// Most tokens that a language model adds to each line or record
    #[arg(long, value_name = "N", default_value_t = GenerateOptions::default().max_tokens)]
    max_tokens: usize,
    /// Sampling temperature of a language model; 0 takes the likeliest token
    #[arg(long, value_name = "T", default_value_t = GenerateOptions::default().temperature)]
    temperature: f32,
    /// Seed of the sampling
    #[arg(long, value_name = "N", default_value_t = GenerateOptions::default().seed)]
    seed: u64,
    /// Give each text to a language model as a user's chat message; the default for one that was trained on chats
    #[arg(long)]
    chat: bool,
    /// The folder of a pretrained model's base, if it has moved
    #[arg(long, value_name = "DIR")]
    base: Option<PathBuf>,
}

pub fn execute(args: PredictArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let mut generate = GenerateOptions::default();
    (generate.max_tokens, generate.temperature) = (args.max_tokens, args.temperature);
    (generate.seed, generate.chat) = (args.seed, args.chat);
    let options = PredictOptions {
        model: args.model,
        input: args.input,
        out: args.out,
        generate,
        data_options: args
            .data_option
            .into_iter()
            .chain(args.site.map(|site| format!("site={site}")))
            .collect(),
        follow: args.follow,
        base: args.base,
    };
    let mut rows = 0;
    let mut has_reader = true;
    let outcome = app::predict::in_parts(&context(registry), &options, &mut |part| {
        if options.out.is_none() {
            let mut csv = Vec::new();
            part.write_part(&mut csv, rows == 0)?;
            has_reader = output::delivered(&String::from_utf8(csv)?)?;
            // An endless input would otherwise outlive `| head`.
            anyhow::ensure!(has_reader, "standard output is closed");
        }
        rows += part.rows();
        Ok(())
    });
    let scores =
        if has_reader { outcome? } else { None }.map(|scores| scores.to_string()).unwrap_or_default();
    match options.out {
        Some(out) => output::result(&format!("{}: {rows} predictions\n{scores}", out.display()))?,
        // Standard output holds the table.
        None => scores.lines().for_each(|line| output::note("score", line)),
    }
    Ok(Ending::Done)
}
