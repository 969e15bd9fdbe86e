//! Writes a scenario to start from.

mod example;
mod layout;
mod logs;
mod pretrained;
mod private;
mod recipe;
mod selection;
mod split;
mod template;

pub use example::Example;

use crate::app::{Context, Error, Overrides, Scenario, Usage, UserError, session};
use hcddl_documents::Outline;
use layout::{Kind, Layout};
use recipe::{Recipe, noted};
use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};

/// Options of [`init()`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct InitOptions {
    /// The file to write, if any.
    pub file: Option<PathBuf>,
    /// Replaces the file if it exists.
    pub force: bool,
    /// A shipped scenario or study, instead of `data`. The files that it refers to are written beside `file`.
    pub example: Option<Example>,
    /// A table, a folder with a training and a test table, text or chats, an image folder, or a folder of sites. Default: built-in digits.
    pub data: Option<PathBuf>,
    /// A pretrained model for text or images: a Hugging Face name or a folder. Default: a small one for text, none for images.
    pub model: Option<String>,
    /// A table of test rows, if `data` is a file.
    pub test: Option<PathBuf>,
    /// A table's column of class labels.
    pub label: Option<String>,
    /// A table's columns of regression targets, instead of `label`.
    pub targets: Vec<String>,
    /// A table's columns to leave out.
    pub skip: Vec<String>,
    /// A table's column of dates or times. The latest rows are held out. Default: recognised.
    pub time: Option<String>,
    /// A table's column that names each row's subject. Whole subjects are held out. Default: recognised.
    pub group: Option<String>,
    /// A table's column that names each row's site. Each site becomes a client.
    pub site: Option<String>,
    /// Each subfolder or table in `data`, or each of its sheets, is a site. Default: only subfolders are.
    pub sites: bool,
    /// A log's columns to predict one `horizon` ahead.
    pub forecast: Vec<String>,
    /// A time such as `30min`, or a number of steps.
    pub horizon: Option<String>,
    /// Detects anomalies in a log. A `label` then only evaluates the detector.
    pub anomalies: bool,
    /// The time, or the number of steps, that a prediction reads. With `label`, it classifies windows of a log.
    pub window: Option<String>,
    /// The budget of differential privacy for a table. The scenario then trains a linear model by DP-SGD.
    pub epsilon: Option<f64>,
    /// Further options of the dataset with YAML values, such as `missing=[-999]`.
    pub data_options: Vec<String>,
}

/// Returns a commented scenario and writes it to `options.file`, like `hcddl init`.
///
/// ```
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// # let folder = tempfile::tempdir()?;
/// # let table = folder.path().join("pets.csv");
/// # std::fs::write(&table, "mass,pet\n".to_owned() + &"4,cat\n20,dog\n".repeat(10))?;
/// let mut options = InitOptions::default();
/// options.data = Some(table);
/// options.label = Some("pet".into());
/// assert!(app::init(&cx, &options)?.contains("name: table"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The data cannot be read, or the file exists or cannot be written.
pub fn init(cx: &Context<'_>, options: &InitOptions) -> Result<String, Error> {
    cx.call(|| {
        if let Some(example) = options.example {
            return for_example(cx, example, options);
        }
        let text = match &options.data {
            Some(data) => for_data(cx, data, options)?,
            None if options.model.is_some()
                || options.sites
                || options.has_table_options()
                || !options.data_options.is_empty() =>
            {
                return Err(Usage("options about data need --data PATH".to_owned()).into());
            }
            None => include_str!("digits.yml").to_owned(),
        };
        if let Some(file) = &options.file {
            write(file, &text, options.force)?;
        }
        Ok(text)
    })
}

impl InitOptions {
    fn is_log(&self) -> bool {
        !self.forecast.is_empty() || self.anomalies || self.window.is_some()
    }

    fn has_data_option(&self, key: &str) -> bool {
        self.data_options.iter().any(|option| option.split('=').next() == Some(key))
    }

    fn has_table_options(&self) -> bool {
        self.test.is_some()
            || self.is_log()
            || self.epsilon.is_some()
            || self.horizon.is_some()
            || [&self.label, &self.time, &self.group, &self.site].iter().any(|name| name.is_some())
            || !self.targets.is_empty()
            || !self.skip.is_empty()
    }
}

fn for_example(cx: &Context<'_>, example: Example, options: &InitOptions) -> anyhow::Result<String> {
    if options.data.is_some()
        || options.model.is_some()
        || options.has_table_options()
        || !options.data_options.is_empty()
    {
        return Err(Usage(
            "an example has its own dataset; remove --example, or the options about data".to_owned(),
        )
        .into());
    }
    let (text, companions) = example.write(options.file.as_deref(), options.force)?;
    companions.iter().for_each(|path| cx.step("wrote", &path.display().to_string()));
    Ok(text)
}

/// Loads the data through a draft of the scenario, which validates it and gives its size.
fn for_data(cx: &Context<'_>, data: &Path, options: &InitOptions) -> anyhow::Result<String> {
    if let Some((pattern, options)) = logs::as_recordings(data, options) {
        cx.note("label", "each file is a recording, and its folder names its class");
        return for_data(cx, &pattern, &options);
    }
    let layout = Layout::of(data, options)?;
    options.epsilon.iter().try_for_each(|epsilon| private::check(*epsilon, &layout, options))?;
    layout.unread_tables(options).inspect(|warning| cx.warn(warning));
    layout.pooling(options).inspect(|text| cx.note("sites", text));
    if layout.sites().is_some() && options.site.is_some() {
        return Err(
            Usage(format!("`{}` has a folder for each site already; remove --site", data.display())).into()
        );
    }
    let load = |recipe: &Recipe| {
        let draft = Scenario::text(template::scenario(&layout, options, None, recipe, false)?);
        session::load(&draft, &Overrides::default(), cx).map_err(without_place)
    };
    let file = std::path::absolute(options.file.as_deref().unwrap_or(Path::new("-")))?;
    if let Kind::Text(text) = &layout.kind {
        let draft = Recipe {
            dataset: Recipe::text_draft(&layout),
            ..Recipe::draft(layout.sites().unwrap_or(2), false)
        };
        let mut recipe = Recipe::for_text(text, &load(&draft)?.plan.learning.data, options, cx.registry)?;
        recipe.dataset.splice(..0, draft.dataset);
        if let (Outline::Texts(field), None) = (&text.outline, &options.label) {
            cx.note("task", &format!("a language model learns to continue the texts in `{field}`, and reads no other field; to classify them, add --label FIELD"));
        }
        if text.outline == Outline::Plain && text.files.is_none() && !options.sites {
            cx.warn("each subfolder is taken for a site, and a language model learns to continue its texts; --sites confirms that. If the subfolders are classes, write the texts into a table with a column for their class, and name it with --label");
        }
        if options.model.is_none() {
            cx.note(
                "model",
                "the scenario downloads a small English model from Hugging Face; --model names another",
            );
        }
        return Ok(template::scenario(&layout, options, file.parent(), &recipe, options.site.is_some())?);
    }
    let mut draft = Recipe::draft(layout.sites().unwrap_or(2), !layout.has_images() && !options.is_log());
    if options.epsilon.is_some() {
        draft = Recipe::private_draft(draft.clients);
    }
    let finish = |mut recipe: Recipe, found: Vec<_>, owners: Option<usize>| {
        if layout.sites().or(owners).is_some() {
            recipe.add_baselines(options);
        }
        recipe.dataset.splice(..0, found);
        // Validation may take all groups of a small site.
        if owners.is_some()
            && layout.sites().is_none()
            && recipe.dataset.iter().any(|(key, _)| *key == "validation")
        {
            let data = load(&recipe)?.holdings().map_err(without_place)?.data;
            recipe.clients = count_owners(&data).unwrap_or(recipe.clients);
        }
        Ok(template::scenario(&layout, options, file.parent(), &recipe, owners.is_some())?)
    };
    let found = if layout.has_images() {
        window(&layout)
    } else if options.is_log() {
        let (found, outline) = logs::recognise(cx, &layout, &load(&draft)?, options)?;
        // Classes and groups must be counted.
        let is_plain = logs::Task::of(options) != logs::Task::Classes
            && options.group.is_none()
            && options.data_options.is_empty();
        if let Some(windows) = outline.windows.filter(|_| is_plain) {
            outline.warnings.iter().for_each(|warning| cx.warn(warning));
            cx.note(
                "windows",
                "the log is long, so only its times were read; `hcddl check` reads its values",
            );
            let owners = outline.owner.as_ref().or(options.site.as_ref()).map(|_| outline.devices);
            return finish(
                Recipe::for_log(layout.sites().or(owners).unwrap_or(4), options, [windows, outline.window]),
                found,
                owners,
            );
        }
        found
    } else {
        split::recognise(cx, &layout, &load(&draft)?, options)
    };
    draft.dataset.extend(found.clone());
    let session = load(&draft)?;
    let is_log =
        ["time", "ordered"].into_iter().any(|key| session.plan.learning.data.options.contains_key(key));
    let data = session.holdings().map_err(without_place)?.data;
    let owners = count_owners(&data);
    if let Some(epsilon) = options.epsilon {
        let clients = layout.sites().or(owners).unwrap_or(2);
        let recipe =
            Recipe::for_privacy(cx, (epsilon, clients, layout.sites().is_some()), &data, found, options);
        let text =
            |base| template::scenario(&layout, &private::flags(options), base, &recipe, owners.is_some());
        // Privacy refuses options that the draft took.
        session::load(&Scenario::text(text(None)?), &Overrides::default(), cx)
            .and_then(|session| session.learner())
            .map_err(without_place)?;
        return Ok(text(file.parent())?);
    }
    let clients = layout.sites().or(owners).unwrap_or((data.train.len() / 32).clamp(2, 4));
    let recipe = if options.model.is_some() {
        Recipe::for_photos(clients, data.train.len(), options)
    } else if layout.has_images() {
        cx.note("model", &format!("a small CNN learns from scratch; on photos a pretrained encoder is usually far better: add --model {}", pretrained::IMAGE_ENCODER));
        Recipe::for_images(clients, &data)
    } else if let Some(how) = data.train.windows().map(|windows| windows.windowing()) {
        cx.note("windows", &how.describe());
        let mut recipe = Recipe::for_log(clients, options, [data.train.len(), how.window]);
        recipe.help_rare_classes(&data, false);
        recipe
    } else {
        let resolve = |mut recipe: Recipe| {
            recipe.dataset.splice(..0, found.clone());
            Some(load(&recipe).ok()?.plan)
        };
        let inputs = data.table_schema().map_or(&[][..], |schema| &schema.features);
        let reads_site = options.has_data_option("site_column")
            || inputs.iter().any(|input| Some(&input.name) == options.site.as_ref());
        selection::Table {
            reads_site,
            data: &data,
            clients,
            is_log,
            has_site_folders: layout.sites().is_some(),
        }
        .recipe(cx, &resolve)
    };
    cx.check_cancelled()?;
    finish(recipe, found, owners)
}

fn count_owners(data: &hcddl_learn::data::DataSet) -> Option<usize> {
    data.train.owners().map(|owners| owners.of.iter().collect::<BTreeSet<_>>().len())
}

/// The option that keeps the detail of 16-bit images.
fn window(layout: &Layout) -> Vec<(&'static str, String)> {
    let folders = match layout.kind {
        Kind::ImageSites(_) => {
            hcddl_learn::sites::subfolders(&layout.path).unwrap_or_default().into_values().collect()
        }
        _ => vec![layout.path.clone()],
    };
    let ends: BTreeSet<u16> = folders
        .iter()
        .filter_map(|folder| hcddl_learn::data::folders::deep_range(folder))
        .flatten()
        .collect();
    let window =
        ends.first().zip(ends.last()).map(|(low, high)| format!("[{}, {}]", low & !0xff, high | 0xff));
    window
        .map(|window| ("window", noted(window, "the 16-bit values that become black and white")))
        .into_iter()
        .collect()
}

/// The user has never seen the draft, so its line numbers would not help.
fn without_place(error: UserError) -> Usage {
    let allowed =
        if error.allowed.is_empty() { String::new() } else { format!("allowed: {}", error.allowed) };
    let options = "init takes the dataset's options as --data-option KEY=VALUE".to_owned();
    let parts = [error.message, allowed, error.next_step, options];
    Usage(parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("; "))
}

fn write(path: &Path, text: &str, force: bool) -> Result<(), Usage> {
    let opened = OpenOptions::new().write(true).truncate(force).create(force).create_new(!force).open(path);
    let file = path.display();
    opened.and_then(|mut opened| opened.write_all(text.as_bytes())).map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => {
            Usage(format!("`{file}` exists; name another file, or replace it with --force"))
        }
        _ => Usage(format!("cannot write `{file}`: {error}; name a file in a folder that exists")),
    })
}
