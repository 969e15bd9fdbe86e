//! `hcddl export RUN --format tensorboard|jsonl|parquet|hips|npz`

use super::{Ending, Usage, output};
use anyhow::Context;
use clap::{Args, ValueEnum};
use hcddl_report::export::{jsonl, npz, parquet, tensorboard};
use hcddl_report::read::csv::Csv;
use hcddl_report::read::{Run, Source};
use hcddl_report::sheet::Sheet;
use hcddl_sim::record::rundir::file;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
pub struct ExportArgs {
    /// Directory of a run, or of a study for Parquet
    #[arg(value_name = "RUN")]
    dir: PathBuf,
    /// Output format
    #[arg(long, value_enum)]
    format: Format,
    /// Output directory [default: the run directory]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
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
}

pub fn execute(args: &ExportArgs) -> anyhow::Result<Ending> {
    let source = Source::read(&args.dir)?;
    let out = args.out.as_deref().unwrap_or(&args.dir);
    let files = match (args.format, &source) {
        (Format::Parquet, _) => tables(&args.dir)?,
        (Format::Tensorboard, Source::Run(run)) => events(run)?,
        (Format::Jsonl, Source::Run(run)) => vec![("run.jsonl".to_owned(), jsonl::lines(run)?.into_bytes())],
        (Format::Hips, Source::Run(_)) => hips(&args.dir)?,
        (Format::Npz, Source::Run(run)) => {
            let bytes = npz::file(&run.metrics)?.ok_or_else(|| {
                let text = "this format is for runs of peers whose own models were evaluated: run one with `evaluation.per_node: true`";
                Usage(text.to_owned())
            })?;
            vec![("results.npz".to_owned(), bytes)]
        }
        (_, Source::Study(_)) => {
            let text =
                "a study has no single curve: export one of its runs, or the study with --format parquet";
            return Err(Usage(text.to_owned()).into());
        }
    };
    std::fs::create_dir_all(out).with_context(|| format!("cannot create `{}`", out.display()))?;
    for (name, bytes) in files {
        let path = out.join(name);
        std::fs::write(&path, bytes).with_context(|| format!("cannot write `{}`", path.display()))?;
        output::result(&format!("{}\n", path.display()))?;
    }
    Ok(Ending::Done)
}

fn events(run: &Run) -> anyhow::Result<Vec<(String, Vec<u8>)>> {
    Ok(vec![(tensorboard::FILE.to_owned(), tensorboard::file(&tensorboard::scalars(run)?))])
}

/// Where a run stands as HiPS writes it down: rounds, accuracy, learning rate, batch, and when it began (seconds of the
/// epoch, by the file that a run writes first).
fn hips(dir: &Path) -> anyhow::Result<Vec<(String, Vec<u8>)>> {
    let read = |name: &str| {
        let path = dir.join(name);
        std::fs::read(&path).with_context(|| format!("cannot read `{}`: is the run over?", path.display()))
    };
    let summary: Value = serde_json::from_slice(&read(file::SUMMARY)?)?;
    let plan = hcddl_core::domain::text::decode(read(file::PLAN)?).map_err(Usage)?;
    let (_, plan) = hcddl_plan::scenario::Source::read(file::PLAN, &plan)?;
    let optimizer = &plan["training"]["optimizer"];
    let began = std::fs::metadata(dir.join(file::PLAN)).and_then(|file| file.modified())?;
    let began = began.duration_since(std::time::UNIX_EPOCH).map_or(0.0, |time| time.as_secs_f64());
    let meta = json!({
        "global_iters": summary["commits"],
        "test_acc": summary["accuracy"],
        "learning_rate": optimizer["lr"],
        "batch_size": plan["training"].get("batch").cloned().unwrap_or_else(|| 32.into()),
        "begin_time": began,
    });
    Ok(vec![
        ("net.meta".to_owned(), format!("{meta}\n").into_bytes()),
        ("net.params".to_owned(), read(file::MODEL)?),
    ])
}

/// Every CSV file of a directory, in order of their names.
fn tables(dir: &Path) -> anyhow::Result<Vec<(String, Vec<u8>)>> {
    let entries = std::fs::read_dir(dir).with_context(|| format!("cannot read `{}`", dir.display()))?;
    let mut paths: Vec<PathBuf> = entries.filter_map(|entry| Some(entry.ok()?.path())).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "csv"));
    paths.sort();
    let table = |path: PathBuf| {
        let name = path.file_stem().map_or(String::new(), |stem| stem.to_string_lossy().into_owned());
        let sheet = Sheet::of_csv(&name, &Csv::read_if_there(&path)?);
        Ok((format!("{name}.parquet"), parquet::file(&sheet)))
    };
    paths.into_iter().map(table).collect()
}
