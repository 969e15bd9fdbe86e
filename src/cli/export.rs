//! `hcddl export RUN --format tensorboard|jsonl|parquet|hips|npz|onnx|peft|hf`

use crate::app::{self, ExportFormat, ExportOptions};
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::{Args, ValueEnum};
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct ExportArgs {
    /// Directory of a run, or of a study for Parquet; for ONNX, peft and hf also a model file
    #[arg(value_name = "RUN")]
    dir: PathBuf,
    /// Output format
    #[arg(long, value_enum)]
    format: Format,
    /// Output directory [default: the run directory, or RUN/hf for hf]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// The folder of a pretrained model's base, if it has moved
    #[arg(long, value_name = "DIR")]
    base: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    /// An event file, for `tensorboard --logdir DIR`
    Tensorboard,
    /// run.jsonl, with one object per line
    Jsonl,
    /// A Parquet file for each CSV file
    Parquet,
    /// A HiPS checkpoint, net.meta and net.params (safetensors), from which `hcddl import` can resume
    Hips,
    /// results.npz, with per-peer metrics named as in DiNNO's result files
    Npz,
    /// model.onnx, the final model with its preprocessing
    Onnx,
    /// The LoRA adapters of a pretrained model, for `PeftModel.from_pretrained`
    Peft,
    /// A whole pretrained model with its tokenizer and labels, for transformers or timm
    Hf,
}

pub fn execute(args: &ExportArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let format = match args.format {
        Format::Tensorboard => ExportFormat::Tensorboard,
        Format::Jsonl => ExportFormat::Jsonl,
        Format::Parquet => ExportFormat::Parquet,
        Format::Hips => ExportFormat::Hips,
        Format::Onnx => ExportFormat::Onnx,
        Format::Peft => ExportFormat::Peft,
        Format::Hf => ExportFormat::Hf,
        Format::Npz => ExportFormat::Npz,
    };
    let options =
        ExportOptions { format, dir: args.dir.clone(), out: args.out.clone(), base: args.base.clone() };
    for path in app::export(&context(registry), &options)? {
        output::result(&format!("{}\n", path.display()))?;
    }
    Ok(Ending::Done)
}
