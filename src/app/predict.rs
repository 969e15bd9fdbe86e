//! Applies a trained model to new data.

use crate::app::{Context, Error, Usage, model};
use hcddl_files::atomic::Replacement;
use hcddl_learn::data::raw::{Inputs, Preprocessing};
pub use hcddl_learn::saved::GenerateOptions;
use hcddl_learn::saved::SavedModel;
use hcddl_report::export::predictions::{History, Predictions, Scores};
use std::io::BufReader;
use std::path::{Path, PathBuf};

/// Options of [`predict()`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PredictOptions {
    /// A run directory or a model file.
    pub model: PathBuf,
    /// A table, an image, a folder of images, a text file or a NumPy array. `-` reads lines from standard input.
    pub input: PathBuf,
    /// A CSV file to write. Default: none.
    pub out: Option<PathBuf>,
    /// For a pretrained language model, which continues each line or record of the input.
    pub generate: GenerateOptions,
    /// How a table differs in notation from the training file, such as `decimal=,` or `day_first=false`.
    /// `site=NAME` names the site whose scaling or level applies.
    pub data_options: Vec<String>,
    /// Answers each line of a table as it arrives.
    pub follow: bool,
    /// The folder or Hugging Face name of a pretrained model's base, if it has moved. Its checksum must be the same.
    pub base: Option<PathBuf>,
}

impl PredictOptions {
    /// Sets the required options; the others have their defaults.
    #[must_use]
    pub fn new(model: impl Into<PathBuf>, input: impl Into<PathBuf>) -> Self {
        Self {
            model: model.into(),
            input: input.into(),
            out: None,
            generate: GenerateOptions::default(),
            data_options: Vec::new(),
            follow: false,
            base: None,
        }
    }
}

/// Preprocesses raw input as in training and predicts, like `hcddl predict`.
///
/// ```
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// # let folder = tempfile::tempdir()?;
/// # let (run, input) = (folder.path().join("run"), folder.path().join("digit.csv"));
/// # let text = "{topology: flat(2), model: softmax, training: {rounds: 2}}";
/// # let mut options = SimulateOptions::new(Scenario::text(text));
/// # options.out = Some(run.clone());
/// # app::simulate(&cx, &options)?;
/// std::fs::write(&input, ["16"; 64].join(","))?;
/// let predictions = app::predict(&cx, &PredictOptions::new(&run, &input))?;
/// assert_eq!((predictions.rows(), predictions.numbers.len()), (1, 10));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The model cannot be loaded, the input does not fit it, or the output cannot be written.
pub fn predict(cx: &Context<'_>, options: &PredictOptions) -> Result<Predictions, Error> {
    let mut all: Option<Predictions> = None;
    let scores = in_parts(cx, options, &mut |part| {
        match &mut all {
            Some(all) => all.append(part),
            None => all = Some(part),
        }
        Ok(())
    })?;
    let mut all = all.expect("an input without samples is refused");
    all.scores = scores;
    Ok(all)
}

type Sink<'a> = &'a mut dyn FnMut(Predictions) -> anyhow::Result<()>;

/// As [`predict()`], without keeping the rows of a table or the images of a folder.
pub(crate) fn in_parts(
    cx: &Context<'_>,
    options: &PredictOptions,
    sink: Sink<'_>,
) -> Result<Option<Scores>, Error> {
    cx.call(|| {
        let mut out = options.out.as_deref().map(|path| create(path, options)).transpose()?;
        let (mut model, mut is_first) = (model::load(cx, &options.model, options.base.as_deref())?, true);
        for option in &options.data_options {
            let Preprocessing::Table(schema) = &mut model.signature.preprocessing else {
                anyhow::bail!(Usage(
                    "--data-option is for tables, which this model does not read".to_owned()
                ));
            };
            match option.strip_prefix("site=") {
                Some(site) => schema.set_site(site).map_err(|error| Usage(format!("--site: {error}")))?,
                None => {
                    schema.set_notation(option).map_err(|error| Usage(format!("--data-option: {error}")))?
                }
            }
        }
        if model.signature.log().is_some() && !model.is_classifier() && model.threshold.is_none() {
            cx.warn(
                "the model was not evaluated on validation windows, so it gives no interval and no alarm",
            );
        }
        let mut write = |part: Predictions| {
            out.iter_mut().try_for_each(|out| part.write_part(out, std::mem::take(&mut is_first)))?;
            sink(part)
        };
        let scores = match model.network.is_generative() && !options.follow
            || options.generate != GenerateOptions::default()
        {
            true => write(generate(cx, &model, options)?).map(|()| None)?,
            false => infer(cx, &model, options, &mut write)?,
        };
        out.map(Replacement::keep).transpose()?;
        Ok(scores)
    })
}

fn generate(cx: &Context<'_>, model: &SavedModel, options: &PredictOptions) -> anyhow::Result<Predictions> {
    let go_on = || cx.check_cancelled().is_ok();
    let rows = model.generate(&options.input, options.generate, &go_on, &|warning| cx.warn(warning));
    cx.check_cancelled()?;
    Ok(Predictions::generated(rows.map_err(|error| Usage(error.to_string()))?))
}

fn infer(
    cx: &Context<'_>,
    model: &SavedModel,
    options: &PredictOptions,
    sink: Sink<'_>,
) -> anyhow::Result<Option<Scores>> {
    let (path, mut order) = (options.input.as_path(), InputOrder::default());
    let (input, mut before, mut outcome) = (path.display(), 0, Ok(()));
    let mut history = History::default();
    let mut handle = |inputs: Inputs| {
        anyhow::ensure!(before + inputs.samples.len() > 0, Usage(format!("`{input}` holds no samples")));
        inputs.warnings.iter().for_each(|warning| cx.warn(warning));
        if inputs.samples.is_empty() {
            return Ok(());
        }
        let outputs = model.predict(&inputs.samples, || cx.check_cancelled().is_ok());
        cx.check_cancelled()?;
        if let Some(row) =
            outputs.iter().find_map(|column| column.iter().position(|value| !value.is_finite()))
        {
            anyhow::bail!(Usage(format!(
                "prediction {} of `{input}` is not finite; check its values",
                before + row + 1
            )));
        }
        before += outputs[0].len();
        let positions: Vec<u64> = inputs.places.iter().map(|(position, _)| *position).collect();
        order
            .push(Predictions::new(model, inputs, outputs, &mut history), &positions)
            .map_or(Ok(()), &mut *sink)
    };
    let visit = &mut |inputs| {
        outcome = handle(inputs);
        outcome.is_ok()
    };
    let last = if path == Path::new("-") {
        model.signature.follow(Path::new("standard input"), Box::new(BufReader::new(std::io::stdin())), visit)
    } else if options.follow {
        if path.is_file() {
            cx.warn(
                "--follow stops at the end of a file; to go on, pipe it from `tail -n +1 -F` and name `-`",
            );
        }
        let file =
            std::fs::File::open(path).map_err(|error| Usage(format!("cannot read `{input}`: {error}")))?;
        model.signature.follow(path, Box::new(BufReader::new(file)), visit)
    } else {
        model.encode(path, visit)
    };
    outcome?;
    handle(last.map_err(|error| Usage(error.to_string()))?)?;
    if let Preprocessing::Table(schema) = &model.signature.preprocessing {
        history.warnings(schema).iter().for_each(|warning| cx.warn(warning));
    }
    let of_run = hcddl_report::read::run::record(&options.model).ok().and_then(|record| record.objective);
    Ok(history.scores(model, of_run.as_ref()))
}

/// A log is predicted in the order of time, and written in that of its rows.
#[derive(Default)]
struct InputOrder {
    waiting: Option<Predictions>,
    positions: Vec<u64>,
    rows: u64,
    end: u64,
}

impl InputOrder {
    /// Returns the rows so far, once none among them is missing.
    fn push(&mut self, part: Predictions, positions: &[u64]) -> Option<Predictions> {
        match &mut self.waiting {
            Some(waiting) => waiting.append(part),
            None => self.waiting = Some(part),
        }
        self.positions.extend(positions);
        self.rows += positions.len() as u64;
        self.end = positions.iter().fold(self.end, |end, position| end.max(position + 1));
        let mut all = self.waiting.take_if(|_| self.rows == self.end)?;
        if !self.positions.is_sorted() {
            all.arrange(&self.positions);
        }
        self.positions.clear();
        Some(all)
    }
}

fn create(out: &Path, options: &PredictOptions) -> Result<Replacement, Usage> {
    let is_out =
        |path: &Path| out.canonicalize().is_ok_and(|out| path.canonicalize().is_ok_and(|path| path == out));
    if is_out(&options.input) || is_out(&model::path(&options.model)) {
        return Err(Usage(format!("--out would overwrite `{}`; choose another file", out.display())));
    }
    if out.is_dir() || !out.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("csv")) {
        return Err(Usage(format!("--out: expected a file that ends in .csv, found `{}`", out.display())));
    }
    let created =
        out.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| Replacement::create(out));
    created.map_err(|error| Usage(format!("cannot write `{}`: {error}", out.display())))
}
