//! Applies a trained model to new data.

use crate::app::{Context, Error, Usage, model};
use hcddl_files::atomic::Replacement;
use hcddl_learn::data::raw::{Inputs, Preprocessing};
pub use hcddl_learn::saved::GenerateOptions;
use hcddl_learn::saved::SavedModel;
use hcddl_report::export::predictions::Predictions;
use std::path::{Path, PathBuf};

/// Options of [`predict()`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PredictOptions {
    /// A run directory or a model file.
    pub model: PathBuf,
    /// A table, an image, a folder of images, a text file or a NumPy array.
    pub input: PathBuf,
    /// A CSV file to write. Default: none.
    pub out: Option<PathBuf>,
    /// For a pretrained language model, which continues each line or record of the input.
    pub generate: GenerateOptions,
    /// How a table differs in notation from the training file, such as `decimal=,` or `day_first=false`.
    pub data_options: Vec<String>,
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
    in_parts(cx, options, &mut |part| {
        match &mut all {
            Some(all) => all.append(part),
            None => all = Some(part),
        }
        Ok(())
    })?;
    Ok(all.expect("an input without samples is refused"))
}

type Sink<'a> = &'a mut dyn FnMut(Predictions) -> anyhow::Result<()>;

/// As [`predict()`], without keeping the rows of a table or the images of a folder.
pub(crate) fn in_parts(cx: &Context<'_>, options: &PredictOptions, sink: Sink<'_>) -> Result<(), Error> {
    cx.call(|| {
        let mut out = options.out.as_deref().map(|path| create(path, options)).transpose()?;
        let (mut model, mut is_first) = (model::load(cx, &options.model)?, true);
        for option in &options.data_options {
            let Preprocessing::Table(schema) = &mut model.signature.preprocessing else {
                anyhow::bail!(Usage(
                    "--data-option is for tables, which this model does not read".to_owned()
                ));
            };
            schema.set_notation(option).map_err(|error| Usage(format!("--data-option: {error}")))?;
        }
        let mut write = |part: Predictions| {
            out.iter_mut().try_for_each(|out| part.write_part(out, std::mem::take(&mut is_first)))?;
            sink(part)
        };
        match model.network.is_generative() || options.generate != GenerateOptions::default() {
            true => write(generate(cx, &model, options)?)?,
            false => infer(cx, &model, &options.input, &mut write)?,
        }
        out.map(Replacement::keep).transpose()?;
        Ok(())
    })
}

fn generate(cx: &Context<'_>, model: &SavedModel, options: &PredictOptions) -> anyhow::Result<Predictions> {
    let rows = model.generate(&options.input, options.generate, &|| cx.check_cancelled().is_ok());
    cx.check_cancelled()?;
    Ok(Predictions::generated(rows.map_err(|error| Usage(error.to_string()))?))
}

fn infer(cx: &Context<'_>, model: &SavedModel, path: &Path, sink: Sink<'_>) -> anyhow::Result<()> {
    let (input, mut before, mut outcome) = (path.display(), 0, Ok(()));
    let mut handle = |inputs: Inputs| {
        anyhow::ensure!(!inputs.samples.is_empty(), Usage(format!("`{input}` holds no samples")));
        inputs.warnings.iter().for_each(|warning| cx.warn(warning));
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
        sink(Predictions::new(model, inputs, outputs))
    };
    let last = model.encode(path, &mut |inputs| {
        outcome = handle(inputs);
        outcome.is_ok()
    });
    outcome?;
    handle(last.map_err(|error| Usage(error.to_string()))?)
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
