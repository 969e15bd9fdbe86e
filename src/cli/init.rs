//! `hcddl init [FILE]`

use crate::app::{self, Example, InitOptions};
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
pub struct InitArgs {
    /// The file to write; `-` for stdout [default: scenario.yml, or study.yml for a study]
    file: Option<PathBuf>,
    /// A shipped scenario or study, with the files that it refers to; without NAME, list them
    #[arg(long, value_name = "NAME", conflicts_with_all = ["data", "model", "label", "target", "skip", "test", "time", "group", "site", "data_option", "forecast", "horizon", "anomalies", "window", "epsilon"])]
    example: Option<Option<String>>,
    /// Replace the file if it exists
    #[arg(long)]
    force: bool,
    /// Your data: a table, text or chats, the folder or pattern of a log, a folder with a subfolder of images per class, or a folder with a subfolder per site
    #[arg(long, value_name = "PATH")]
    data: Option<PathBuf>,
    /// A pretrained model to fine-tune on text or images: a Hugging Face name or a folder [default: a small one for text]
    #[arg(long, value_name = "NAME")]
    model: Option<String>,
    /// The table's column of class labels: its name, or its number from 0
    #[arg(long, value_name = "COLUMN", conflicts_with = "target")]
    label: Option<String>,
    /// A column of numbers to predict, for regression; may be repeated
    #[arg(long, value_name = "COLUMN")]
    target: Vec<String>,
    /// A column of a sensor log to predict ahead; may be repeated
    #[arg(long, value_name = "COLUMN", requires = "horizon", conflicts_with_all = ["label", "target", "anomalies"])]
    forecast: Vec<String>,
    /// How far ahead to forecast: a time such as 30min, or a number of steps
    #[arg(long, value_name = "TIME", requires = "forecast")]
    horizon: Option<String>,
    /// Detect anomalies in a sensor log; --label then only evaluates the detector
    #[arg(long, conflicts_with = "target")]
    anomalies: bool,
    /// The time or the number of steps that a prediction reads; with --label, classify windows of a sensor log
    #[arg(long, value_name = "TIME", conflicts_with = "target")]
    window: Option<String>,
    /// A column to leave out; may be repeated
    #[arg(long, value_name = "COLUMN")]
    skip: Vec<String>,
    /// The column of dates or times; the latest rows are held out [default: recognised]
    #[arg(long, value_name = "COLUMN")]
    time: Option<String>,
    /// The column that names each row's subject; whole subjects are held out [default: recognised]
    #[arg(long, value_name = "COLUMN")]
    group: Option<String>,
    /// The column that names each row's site; each site becomes a client
    #[arg(long, value_name = "COLUMN")]
    site: Option<String>,
    /// Each subfolder or table in the folder, or each sheet of the workbook, is a site
    #[arg(long, conflicts_with_all = ["site", "test", "example"])]
    sites: bool,
    /// A table of test rows [default: a fifth of the rows]
    #[arg(long, value_name = "FILE")]
    test: Option<PathBuf>,
    /// Train on a table with differential privacy, within this budget
    #[arg(long, value_name = "E")]
    epsilon: Option<f64>,
    /// Another option of the dataset, such as missing=-999; may be repeated
    #[arg(long, value_name = "KEY=VALUE")]
    data_option: Vec<String>,
}

pub fn execute(args: InitArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let InitArgs {
        file,
        example,
        force,
        data,
        model,
        label,
        target: targets,
        skip,
        test,
        time,
        group,
        site,
        sites,
        forecast,
        horizon,
        anomalies,
        window,
        epsilon,
        data_option: data_options,
    } = args;
    if example == Some(None) {
        return output::result(&list()).map(|()| Ending::Done);
    }
    let example = example.flatten().as_deref().map(Example::find).transpose()?;
    let file = file.unwrap_or_else(|| example.map_or("scenario.yml", Example::default_file).into());
    let file = Some(file).filter(|file| file.as_os_str() != "-");
    let options = InitOptions {
        file,
        force,
        example,
        data,
        model,
        test,
        label,
        targets,
        skip,
        time,
        group,
        site,
        sites,
        forecast,
        horizon,
        anomalies,
        window,
        epsilon,
        data_options,
    };
    let text = app::init(&context(registry), &options)?;
    output::result(&match (
        options.file.as_deref().map(Path::display),
        example.map_or("sim", Example::command),
    ) {
        (Some(file), "sim") => format!("wrote {file}; next: hcddl check {file}, then hcddl sim {file}\n"),
        (Some(file), command) => format!("wrote {file}; next: hcddl {command} {file}\n"),
        (None, _) => text,
    })?;
    Ok(Ending::Done)
}

fn list() -> String {
    let width = Example::all().map(|example| example.name().len()).max().unwrap_or(0);
    Example::all()
        .map(|example| format!("{:width$}  {:5}  {}\n", example.name(), example.command(), example.summary()))
        .collect()
}

/// For a command that was copied from the manual, and names a file of the repository.
pub fn hint(error: &app::Error) -> Option<String> {
    let file = &error.location()?.file;
    let example =
        Example::find(file).ok().filter(|_| file.contains("scenarios/") && !Path::new(file).exists())?;
    Some(format!(
        "`hcddl init --example {}` writes this example to {}",
        example.name(),
        example.default_file()
    ))
}
