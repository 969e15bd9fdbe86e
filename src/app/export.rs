//! Converts results to the formats of other tools.

use crate::app::{Context, Error, Usage, model};
use anyhow::Context as _;
use hcddl_learn::model::pretrained::Export;
use hcddl_learn::safetensors;
use hcddl_report::export::{jsonl, npz, onnx, parquet, tensorboard};
use hcddl_report::read::csv::Csv;
use hcddl_report::read::{Run, Source};
use hcddl_report::sheet::Sheet;
use hcddl_runtime::record::rundir::file;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// Options of [`export()`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ExportOptions {
    /// The directory of a run, or of a study for Parquet. The formats of a model also take a model file.
    pub dir: PathBuf,
    /// The output format.
    pub format: ExportFormat,
    /// The output directory. Default: `dir`, or `hf` within it for [`ExportFormat::Hf`].
    pub out: Option<PathBuf>,
    /// The folder or Hugging Face name of a pretrained model's base, if it has moved. Its checksum must be the same.
    pub base: Option<PathBuf>,
}

impl ExportOptions {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(dir: impl Into<PathBuf>, format: ExportFormat) -> Self {
        Self { dir: dir.into(), format, out: None, base: None }
    }
}

/// What [`export()`] writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExportFormat {
    /// An event file, for `tensorboard --logdir DIR`.
    Tensorboard,
    /// run.jsonl, with one object per line.
    Jsonl,
    /// A Parquet file for each CSV file.
    Parquet,
    /// A HiPS checkpoint, net.meta and net.params (safetensors), from which `hcddl import` can resume.
    Hips,
    /// results.npz, with per-peer metrics named as in DiNNO's result files.
    Npz,
    /// model.onnx, the final model with its preprocessing.
    Onnx,
    /// adapter_config.json and adapter_model.safetensors, the LoRA adapters of a pretrained model.
    Peft,
    /// A whole pretrained model with its tokenizer and labels, for transformers or timm.
    Hf,
}

/// Converts results for other tools, like `hcddl export`, and returns the paths of the files.
///
/// ```
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// # let folder = tempfile::tempdir()?;
/// # let dir = folder.path().join("run");
/// # let text = "{topology: flat(2), model: softmax, training: {rounds: 2}}";
/// # let mut options = SimulateOptions::new(Scenario::text(text));
/// # options.out = Some(dir.clone());
/// # app::simulate(&cx, &options)?;
/// let files = app::export(&cx, &ExportOptions::new(&dir, ExportFormat::Parquet))?;
/// assert!(files.contains(&dir.join("metrics.parquet")));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The results cannot be read or do not fit the format, or a file cannot be written.
pub fn export(cx: &Context<'_>, options: &ExportOptions) -> Result<Vec<PathBuf>, Error> {
    cx.call(|| write(cx, options))
}

fn write(cx: &Context<'_>, options: &ExportOptions) -> anyhow::Result<Vec<PathBuf>> {
    let beside = options.dir.parent().filter(|_| options.dir.is_file());
    let out = options.out.as_deref().or(beside).unwrap_or(&options.dir);
    match options.format {
        ExportFormat::Hf if options.out.is_none() => return pretrained(cx, options, &out.join("hf")),
        ExportFormat::Hf | ExportFormat::Peft => return pretrained(cx, options, out),
        _ => anyhow::ensure!(
            options.base.is_none(),
            Usage("--base applies to --format hf and peft; remove it".to_owned())
        ),
    }
    let files = convert(cx, options)?;
    cx.check_cancelled()?;
    std::fs::create_dir_all(out).with_context(|| format!("cannot create `{}`", out.display()))?;
    let mut paths = Vec::new();
    for (name, bytes) in files {
        let path = out.join(name);
        std::fs::write(&path, bytes).with_context(|| format!("cannot write `{}`", path.display()))?;
        paths.push(path);
    }
    Ok(paths)
}

fn pretrained(cx: &Context<'_>, options: &ExportOptions, folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let model = model::load(cx, &options.dir, options.base.as_deref())?;
    let other = || Usage("this format needs a run with `model: pretrained`; use --format onnx".to_owned());
    let header = safetensors::header(&model::path(&options.dir)).unwrap_or_default();
    let entries = header["__metadata__"].as_object().into_iter().flatten();
    let metadata: Vec<_> =
        entries.filter_map(|(key, text)| Some((key.clone(), text.as_str()?.to_owned()))).collect();
    let export = Export {
        is_adapter: options.format == ExportFormat::Peft,
        weights: &model.weights,
        signature: &model.signature,
        metadata: &metadata,
        folder,
    };
    cx.check_cancelled()?;
    let exported = model
        .network
        .pretrained()
        .ok_or_else(other)?
        .export(&export)
        .map_err(|error| Usage(error.to_string()))?;
    let threshold = model.threshold.map(|threshold| format!("`predict` takes the second class from a probability of {threshold:.4}; other libraries take the likelier one"));
    exported.warnings.iter().chain(&threshold).for_each(|warning| cx.warn(warning));
    Ok(exported.files)
}

fn convert(cx: &Context<'_>, options: &ExportOptions) -> anyhow::Result<Vec<(String, Vec<u8>)>> {
    if options.format == ExportFormat::Onnx {
        let model = model::load(cx, &options.dir, None)?;
        let refusal = "a pretrained model has no ONNX export; use --format hf, or `hcddl predict`";
        anyhow::ensure!(model.network.pretrained().is_none(), Usage(refusal.to_owned()));
        let privacy = safetensors::metadata(&std::fs::read(model::path(&options.dir))?, safetensors::PRIVACY);
        let bytes = onnx::file(&model, privacy).map_err(|error| Usage(error.to_string()))?;
        onnx::omission(&model).inspect(|text| cx.warn(text));
        // best.safetensors must not replace the export of the final model.
        let name = model::path(&options.dir).with_extension("onnx");
        return Ok(vec![(name.file_name().unwrap_or_default().to_string_lossy().into_owned(), bytes)]);
    }
    Ok(match (options.format, &Source::read(&options.dir)?) {
        (ExportFormat::Parquet, source) => tables(&options.dir, source)?,
        (ExportFormat::Tensorboard, Source::Run(run)) => events(run)?,
        (ExportFormat::Jsonl, Source::Run(run)) => {
            vec![("run.jsonl".to_owned(), jsonl::lines(run)?.into_bytes())]
        }
        (ExportFormat::Hips, Source::Run(_)) => hips(&options.dir)?,
        (ExportFormat::Npz, Source::Run(run)) => {
            let bytes = npz::file(&run.metrics)?.ok_or_else(|| {
                let text = "this format needs per-peer metrics; run a decentralised scenario with `evaluation.per_node: true`";
                Usage(text.to_owned())
            })?;
            vec![("results.npz".to_owned(), bytes)]
        }
        _ => {
            let text =
                "a study has no single curve: export one of its runs, or the study with --format parquet";
            return Err(Usage(text.to_owned()).into());
        }
    })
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
    let plan = hcddl_domain::text::decode(read(file::PLAN)?).map_err(Usage)?;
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
fn tables(dir: &Path, source: &Source) -> anyhow::Result<Vec<(String, Vec<u8>)>> {
    let entries = std::fs::read_dir(dir).with_context(|| format!("cannot read `{}`", dir.display()))?;
    let mut paths: Vec<PathBuf> = entries.filter_map(|entry| Some(entry.ok()?.path())).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "csv"));
    paths.sort();
    let axes = if let Source::Study(study) = source { &study.head.axes[..] } else { &[] };
    let labels: Vec<&str> =
        axes.iter().filter(|axis| !axis.is_numeric()).map(|axis| axis.name.as_str()).collect();
    let table = |path: PathBuf| {
        let name = path.file_stem().map_or(String::new(), |stem| stem.to_string_lossy().into_owned());
        let sheet = Sheet::of_csv_with_labels(&name, &Csv::read_if_there(&path)?, &labels);
        Ok((format!("{name}.parquet"), parquet::file(&sheet)))
    };
    paths.into_iter().map(table).collect()
}
