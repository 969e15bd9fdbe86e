//! `hcddl init [FILE]`

use crate::app::{self, InitOptions};
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct InitArgs {
    /// The file to write; `-` for stdout
    #[arg(default_value = "scenario.yml")]
    file: PathBuf,
    /// Replace the file if it exists
    #[arg(long)]
    force: bool,
    /// Your data: a table, a folder with a subfolder of images per class, or a folder with a subfolder per site
    #[arg(long, value_name = "PATH")]
    data: Option<PathBuf>,
    /// The table's column of class labels: its name, or its number from 0
    #[arg(long, value_name = "COLUMN", conflicts_with = "target")]
    label: Option<String>,
    /// A column of numbers to predict, for regression; may be repeated
    #[arg(long, value_name = "COLUMN")]
    target: Vec<String>,
    /// A column to leave out; may be repeated
    #[arg(long, value_name = "COLUMN")]
    skip: Vec<String>,
    /// A table of test rows [default: a random fifth of each class]
    #[arg(long, value_name = "FILE")]
    test: Option<PathBuf>,
    /// Another option of the dataset, such as missing=-999; may be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    data_option: Vec<String>,
}

pub fn execute(args: InitArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let InitArgs { file, force, data, label, target: targets, skip, test, data_option: data_options } = args;
    let file = Some(file).filter(|file| file.as_os_str() != "-");
    let options = InitOptions { file, force, data, test, label, targets, skip, data_options };
    let text = app::init(&context(registry), &options)?;
    output::result(&match options.file.as_ref().map(|file| file.display()) {
        Some(file) => format!("wrote {file}; next: hcddl check {file}, then hcddl sim {file}\n"),
        None => text,
    })?;
    Ok(Ending::Done)
}
