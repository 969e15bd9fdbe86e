//! `hcddl compare A B`

use super::{Ending, Usage, output};
use anyhow::Context;
use clap::Args;
use hcddl_report::compare;
use hcddl_report::read::Source;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct CompareArgs {
    /// Directory of a run or a study
    #[arg(value_name = "A")]
    a: PathBuf,
    /// Directory of the run or study to compare it with
    #[arg(value_name = "B")]
    b: PathBuf,
    /// Draw a deployed study over its simulation, as SVG
    #[arg(long, value_name = "FILE")]
    figure: Option<PathBuf>,
}

pub fn execute(args: &CompareArgs) -> anyhow::Result<Ending> {
    let sources = (Source::read(&args.a)?, Source::read(&args.b)?);
    let text = match &sources {
        (Source::Run(a), Source::Run(b)) => compare::runs(a, b)?,
        (Source::Study(a), Source::Study(b)) => compare::studies(a, b)?,
        _ => {
            let text = "one is a run and the other a study; compare two runs or two studies";
            return Err(Usage(text.to_owned()).into());
        }
    };
    if let Some(path) = &args.figure {
        let text = "--figure needs a file ending in .svg, and a study with an axis, once simulated and once deployed";
        let svg = figure(&sources)
            .filter(|_| path.extension().is_some_and(|ending| ending == "svg"))
            .ok_or_else(|| Usage(text.to_owned()))?;
        hcddl_files::atomic::replace(path, svg.as_bytes())
            .with_context(|| format!("cannot write `{}`", path.display()))?;
    }
    output::screen(&text)?;
    Ok(Ending::Done)
}

fn figure(sources: &(Source, Source)) -> Option<String> {
    let (Source::Study(a), Source::Study(b)) = sources else { return None };
    let [simulated, measured] = compare::simulated_and_measured(a, b)?;
    simulated.svg(Some(&measured))
}
