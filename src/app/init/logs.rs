//! The windows, the model and the training that `init` chooses for a sensor log.

use super::layout::Layout;
use super::recipe::{Recipe, noted};
use super::template::scalar;
use super::{InitOptions, split};
use crate::app::session::Session;
use crate::app::{Context, Usage};
use hcddl_learn::data::readers::{listed, quoted};
use hcddl_learn::sites::subfolders;
use hcddl_tables::expand;
use hcddl_tables::log::{Outline, duration, outline};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

type Entries = Vec<(&'static str, String)>;

/// Convolutions see the shape of the whole window, and the shortcut sees its last row.
const CLASSIFIER: &str = "
  name: layers
  layers:
    - name: residual
      layers:
        - {name: conv1d, filters: 32, kernel: 5, stride: STRIDE, padding: same, activation: relu}
        - {name: conv1d, filters: 32, kernel: 5, stride: 2, padding: same, activation: relu}
        - global_avg_pool
        - linear(32)
      shortcut: [last_step, linear(32)]
    - relu
    - linear(classes)";

/// The files and the options for a folder of recordings for each class, also at each site: windows are asked for, but no column to predict.
pub(super) fn as_recordings(folder: &Path, options: &InitOptions) -> Option<(PathBuf, InitOptions)> {
    let has_task = options.label.is_some()
        || options.anomalies
        || !options.forecast.is_empty()
        || !options.targets.is_empty();
    let classes =
        subfolders(folder).ok().filter(|below| below.len() > 1 && options.window.is_some() && !has_task)?;
    let mut options = InitOptions { label: Some("class".to_owned()), ..options.clone() };
    options.data_options.push("class_folders=true".to_owned());
    if let Ok(files) = expand(classes.values().next()?) {
        return Some((folder.join("*/*").with_extension(files[0].extension()?), options));
    }
    let sites: Vec<_> = classes.values().map(|site| subfolders(site).ok()).collect::<Option<_>>()?;
    let files = expand(sites[0].values().next()?).ok()?;
    // A site with few recordings of a class would not reveal its name.
    let names = BTreeSet::from_iter(sites.iter().flat_map(|classes| classes.keys()).map(|name| scalar(name)));
    let found = [
        format!("train=*/*.{}", files[0].extension()?.display()),
        format!("classes=[{}]", Vec::from_iter(names).join(", ")),
    ];
    options.data_options.splice(..0, found);
    Some((folder.to_owned(), options))
}

/// The dataset's options that follow from the times of its rows. Says what was recognised.
pub(super) fn recognise(
    cx: &Context<'_>,
    layout: &Layout,
    draft: &Session<'_>,
    options: &InitOptions,
) -> Result<(Entries, Outline), Usage> {
    let tables = split::tables(layout, draft);
    // Loading the draft reports why there are none.
    if tables.is_empty() {
        return Ok(Default::default());
    }
    let found = outline(&tables).map_err(|error| {
        Usage(format!("{error}; init takes the dataset's options as --data-option KEY=VALUE"))
    })?;
    let mut entries = Vec::new();
    if !found.time.is_empty() && found.time != options.time.as_slice() {
        cx.note("time", &format!("it is read from {}", listed(&found.time, 6)));
        entries.push((
            "time",
            format!("[{}]", found.time.iter().map(|name| scalar(name)).collect::<Vec<_>>().join(", ")),
        ));
    }
    for (key, column, what) in [("owner", &found.owner, "devices"), ("group", &found.group, "subjects")] {
        if let Some(column) = column {
            cx.note(
                "windows",
                &format!("{} seems to name {what}, so no window spans two of them", quoted(column)),
            );
            entries.push((key, scalar(column)));
        }
    }
    entries.push(("step", noted(duration(found.step_us), "each step has the latest reading of each column")));
    entries.extend(options.window.is_none().then(|| ("window", noted(found.window, "steps, or a time"))));
    entries.extend(
        (found.stride > 1).then(|| ("stride", noted(found.stride, "one in so many windows is used"))),
    );
    Ok((entries, found))
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Task {
    Forecast,
    Anomalies,
    Classes,
}

impl Task {
    pub fn of(options: &InitOptions) -> Self {
        if !options.forecast.is_empty() || options.has_data_option("forecast") {
            Self::Forecast
        } else if options.anomalies || options.data_options.iter().any(|option| option == "anomalies=true") {
            Self::Anomalies
        } else {
            Self::Classes
        }
    }
}

impl Recipe {
    /// For so many training `windows` of `window` steps.
    pub fn for_log(clients: usize, options: &InitOptions, [windows, window]: [usize; 2]) -> Self {
        let task = Task::of(options);
        // Sites pull apart in many local steps, and forecasts need precise weights.
        let (model, [rounds, steps, batch], rate, decay) = match task {
            Task::Forecast => (
                format!(
                    "{{name: forecaster, hidden: 32, l1: {:.5}, refit: true}}",
                    0.1 / (windows as f64).sqrt()
                ),
                [100, 20, 128],
                0.005,
                0.1,
            ),
            Task::Anomalies => ("mahalanobis".to_owned(), [60, 5, 128], 0.02, 0.0),
            Task::Classes => (
                CLASSIFIER.replace("STRIDE", &(window / 64).clamp(1, 4).to_string()),
                [40, 10, 64],
                0.005,
                0.1,
            ),
        };
        let mut recipe = Self {
            clients,
            dataset: Vec::new(),
            model,
            training: vec![
                ("rounds", rounds.to_string()),
                ("local", format!("{{steps: {steps}}}")),
                ("batch_size", batch.to_string()),
                (
                    "optimizer",
                    format!(
                        "{{name: adamw, learning_rate: {rate}, weight_decay: {decay}, persistent: true}}"
                    ),
                ),
                (
                    "schedule",
                    noted(
                        format!("{{name: cosine, over: {}, to: 0.002}}", rounds * steps),
                        "rounds times steps",
                    ),
                ),
            ],
            server: Vec::new(),
            evaluation: vec![(
                "every",
                noted(if task == Task::Forecast { 2 } else { 10 }, "rounds between evaluations"),
            )],
        };
        match task {
            Task::Forecast => {
                recipe.dataset.push(("coverage", noted(0.9, "the share of true values within the interval")));
                recipe
                    .evaluation
                    .push(("keep", noted("best", "saves and reports the best round on the validation rows")));
            }
            Task::Anomalies => recipe.dataset.push((
                "false_alarm_rate",
                noted(0.01, "the share of validation windows that raise an alarm"),
            )),
            Task::Classes => {}
        }
        recipe
    }
}
