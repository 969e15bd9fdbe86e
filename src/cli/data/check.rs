//! `hcddl data check [NAME]`

use super::megabytes;
use crate::app::data::{Verified, choose, verify_files};
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_learn::data::{DataContext, DataSet};
use hcddl_learn::model::{Input, Output};
use hcddl_learn::split::data_set;
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::data_files::data_dir;
use std::fmt::Write;
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
pub struct CheckArgs {
    /// The dataset, such as `mnist` or `{name: mnist, pool: true}` [default: all available datasets]
    name: Option<String>,
    /// Dataset directory [default: $HCDDL_DATA, else the cache of `hcddl data fetch`]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
}

pub fn execute(args: &CheckArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let directory = args.data_dir.clone().or_else(data_dir);

    let chosen = choose(args.name.as_deref(), directory.as_deref(), registry)?;
    let (mut text, mut ending) = (String::new(), Ending::Done);
    for choice in &chosen {
        if !files(&choice.name, directory.as_deref(), &mut text) {
            ending = Ending::Failed;
        }
        let context = DataContext { data_dir: directory.clone(), seed: 1 };
        match data_set(choice, &context, registry) {
            Ok((data, _)) => {
                let _ = writeln!(text, "{}: {}", choice.name, about(&data));
            }
            Err(error) => {
                let _ = writeln!(text, "{}: {error}", choice.name);
                ending = Ending::Failed;
            }
        }
    }
    output::result(&text)?;
    Ok(ending)
}

/// Adds a line for each file; false when one is wrong.
fn files(name: &str, directory: Option<&Path>, text: &mut String) -> bool {
    let mut right = true;
    for Verified { file, size, verdict } in verify_files(name, directory) {
        let _ = match verdict {
            Ok(()) if file.sha256.is_some() => {
                writeln!(text, "  ok       {} ({})", file.path, megabytes(size))
            }
            Ok(()) => {
                writeln!(text, "  unknown  {} ({}): no hash to compare with", file.path, megabytes(size))
            }
            Err(error) => {
                right = false;
                writeln!(text, "  WRONG    {error}; `hcddl data fetch {name}` fetches it again")
            }
        };
    }
    right
}

/// Counts and shapes in a line.
fn about(data: &DataSet) -> String {
    let count = |len: usize| format!("{len} samples");
    let mut text = format!("{} to train on", count(data.train.len()));
    if let Some(validation) = &data.validation {
        let _ = write!(text, ", {} to validate on", validation.len());
    }
    let _ = write!(text, ", {} to test on; ", data.test.len());
    if data.shape.sequence {
        let _ = write!(text, "sequences of {:.1} steps on average, each ", data.train.mean_steps());
    }
    let _ = match data.shape.input {
        Input::Values { channels: 1, height: 1, width } => write!(text, "{width} numbers"),
        Input::Values { channels, height, width } => write!(text, "{channels} x {height} x {width} pixels"),
        Input::Token { vocabulary } => write!(text, "one of {vocabulary} tokens"),
    };
    let _ = match data.shape.output {
        Output::Classes(classes) => write!(text, "; {classes} classes"),
        Output::Tags(tags) => write!(text, "; one of {tags} tags for each step"),
        Output::Probabilities(count) => write!(text, "; {count} probabilities"),
        Output::Numbers(count) => write!(text, "; {count} numbers to predict"),
    };
    if let Some(owners) = data.train.owners() {
        let _ = write!(text, "; from {} owners", owners.names.len());
    }
    text
}
