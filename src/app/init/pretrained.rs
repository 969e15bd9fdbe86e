//! Recognises text, and chooses how a pretrained model learns text or photos. Nothing is downloaded for text.

use super::InitOptions;
use super::layout::{Kind, Layout};
use super::recipe::{Recipe, noted};
use super::template::scalar;
use crate::app::Usage;
use hcddl_documents::{self as documents, Outline};
use hcddl_domain::{Choice, Tables};
use hcddl_learn::data::folders::class_counts;
use hcddl_learn::sites::{sites_in, subfolders};
use std::path::{Path, PathBuf};

const LANGUAGE_MODEL: &str = "HuggingFaceTB/SmolLM2-135M-Instruct";
const TEXT_ENCODER: &str = "sentence-transformers/all-MiniLM-L6-v2";
pub(super) const IMAGE_ENCODER: &str = "timm/resnet18.a1_in1k";
/// In English prose.
const BYTES_PER_TOKEN: usize = 4;
const BATCH: usize = 4;
/// A language model's evaluation of more rows would take as long as its training.
const TEST_ROWS: usize = 200;

pub(super) struct Text {
    pub outline: Outline,
    /// The training and any test data, unless there are sites.
    pub files: Option<(PathBuf, Option<PathBuf>)>,
    pub sites: Vec<PathBuf>,
}

/// Refuses the data of a task that is not supported, unless the user says how to read it.
pub(super) fn check_task(path: &Path, options: &InitOptions) -> Result<(), Usage> {
    if options.is_log() || ["text", "prompt", "words"].iter().any(|key| options.has_data_option(key)) {
        return Ok(());
    }
    let is_tags = |label: &String| {
        ["tag", "labels", "ner", "entities", "spans", "score"].iter().any(|part| label.contains(part))
    };
    if let Some(problem) =
        options.label.as_ref().is_none_or(is_tags).then(|| documents::unsupported_task(path)).flatten()
    {
        return Err(Usage(format!("{problem}; init takes the dataset's options as --data-option KEY=VALUE")));
    }
    if options.model.is_some() && !options.targets.is_empty() {
        return Err(Usage("regression with a pretrained model is not supported; round the values to classes and use --label, or remove --model".to_owned()));
    }
    Ok(())
}

/// The text at a path, unless that or the options speak for a table or for images.
pub(super) fn recognise(path: &Path, test: Option<&PathBuf>, options: &InitOptions) -> Option<Text> {
    let written = |key: &str| options.data_options.iter().find_map(|option| option.strip_prefix(key));
    let is_meant = options.model.is_some()
        || options.label.is_none()
        || written("text=").or(written("prompt=")).is_some();
    let is_table = options.is_log()
        || !options.targets.is_empty()
        || !is_meant && (options.time.is_some() || options.site.is_some())
        || written("words=").is_some();
    let below =
        if options.sites && path.is_dir() { sites_in(path) } else { subfolders(path) }.unwrap_or_default();
    if is_table
        || below.values().map(PathBuf::as_path).chain([path]).any(|folder| class_counts(folder).is_ok())
    {
        return None;
    }
    let ignored: Vec<&str> = options
        .label
        .iter()
        .chain(&options.group)
        .chain(&options.site)
        .chain(&options.time)
        .chain(&options.skip)
        .map(String::as_str)
        .collect();
    let outline = |path: &Path| {
        let found = documents::outline(
            path,
            &ignored,
            options.label.as_deref(),
            written("text=").or(written("prompt=")),
        )?;
        Some(match written("prompt=") {
            None => found,
            Some(_) if options.label.is_none() => Outline::Chats,
            Some(_) => Outline::Texts("text".to_owned()),
        })
    };
    let train = below.get("train").map_or(path, PathBuf::as_path);
    if train == path
        && below.len() > 1
        && test.is_none()
        && let Some(outline) = below.values().find_map(|site| outline(site))
    {
        return Some(Text { outline, files: None, sites: below.into_values().collect() });
    }
    Some(Text {
        outline: outline(train).filter(|_| !options.sites)?,
        files: Some((train.to_owned(), test.or(below.get("test")).cloned())),
        sites: Vec::new(),
    })
}

/// A folder gets its whole path, since the scenario may be written elsewhere.
fn base(options: &InitOptions, default: &str) -> String {
    let name = options.model.as_deref().unwrap_or(default);
    let folder = std::path::absolute(name).ok().filter(|path| path.is_dir());
    scalar(&folder.map_or(name.to_owned(), |path| path.display().to_string()))
}

/// An adapter brings its own rank and layers.
fn is_adapter(options: &InitOptions) -> bool {
    options.model.as_ref().is_some_and(|folder| Path::new(folder).join("adapter_config.json").is_file())
}

impl Recipe {
    /// The options with which text is read.
    pub fn text_draft(layout: &Layout) -> Vec<(&'static str, String)> {
        let Kind::Text(text) = &layout.kind else { return Vec::new() };
        let answers_only = ("assistant_only", noted(true, "the loss counts only the answers"));
        match &text.outline {
            Outline::Chats => vec![answers_only],
            Outline::Pairs([prompt, answer]) => vec![
                ("prompt", noted(scalar(prompt), "a pattern over the fields")),
                ("answer", scalar(answer)),
                answers_only,
            ],
            Outline::Texts(field) => vec![("text", scalar(field))],
            Outline::Plain => Vec::new(),
        }
    }

    /// `data` is the dataset of the draft.
    pub fn for_text(
        text: &Text,
        data: &Choice,
        options: &InitOptions,
        tables: &dyn Tables,
    ) -> Result<Self, Usage> {
        let folders =
            text.sites.iter().map(PathBuf::as_path).chain(text.files.as_ref().map(|_| Path::new("")));
        let sizes: Result<Vec<_>, _> =
            folders.clone().map(|folder| documents::size(data, folder, tables)).collect();
        let (records, bytes): (Vec<_>, Vec<_>) =
            sizes.map_err(|error| Usage(error.to_string()))?.into_iter().unzip();
        // Even a short note needs rows for each client and for the test.
        let length = (bytes.iter().min().unwrap_or(&0) / BYTES_PER_TOKEN / 8).clamp(8, documents::LENGTH);
        let is_plain = text.outline == Outline::Plain;
        let rows = if is_plain {
            bytes.iter().sum::<usize>() / BYTES_PER_TOKEN / length
        } else {
            records.iter().sum()
        };
        let clients = if text.sites.is_empty() {
            documents::owners(data, tables).unwrap_or((rows / 100).clamp(2, 4))
        } else {
            text.sites.len()
        };
        if options.label.is_some() {
            return Ok(Self::for_head(clients, rows, options, TEXT_ENCODER, 0.01));
        }
        let mut recipe = Self::for_language(clients, rows, &text.outline, options);
        recipe.dataset.extend(is_plain.then(|| ("length", noted(length, "tokens per row"))));
        let mut prompts = folders.map(|folder| documents::shared_system(data, folder, tables));
        let system =
            prompts.next().flatten().filter(|first| prompts.all(|other| other.as_ref() == Some(first)));
        recipe.dataset.extend(system.map(|text| ("system", noted(scalar(&text), "`predict` uses it too"))));
        Ok(recipe)
    }

    pub fn for_photos(clients: usize, rows: usize, options: &InitOptions) -> Self {
        Self::for_head(clients, rows, options, IMAGE_ENCODER, 0.005)
    }

    /// Features are cached, so many epochs cost little more than one.
    fn for_head(clients: usize, rows: usize, options: &InitOptions, default: &str, rate: f64) -> Self {
        let base = base(options, default);
        let (trained, rate) = match is_adapter(options) {
            true => ("lora", 0.0005),
            false => (
                "head                   # `lora`, at a learning rate of 0.0005, is slower and often better",
                rate,
            ),
        };
        let (rounds, steps) = (30, (rows / clients / 32).clamp(10, 200));
        Self {
            clients,
            dataset: Vec::new(),
            model: format!("\n  name: pretrained\n  from: {base}\n  train: {trained}"),
            training: training(rounds, steps, 32, rate),
            server: Vec::new(),
            evaluation: vec![("every", noted(5, "rounds between evaluations"))],
        }
    }

    fn for_language(clients: usize, rows: usize, outline: &Outline, options: &InitOptions) -> Self {
        let epoch = rows.div_ceil(clients * BATCH);
        // Few records are usually answers to be learned by heart, and averaging dilutes what only one client knows.
        let is_few = *outline != Outline::Plain && epoch <= 20;
        let (steps, rate) = if is_few { (80, 0.001) } else { (epoch.clamp(10, 2000), 0.0003) };
        let rounds = if is_few { 20 } else { 10 };
        let lora =
            if is_adapter(options) { "" } else { "\n  lora: {rank: 16, alpha: 32, targets: [all-linear]}" };
        let limit = (rows > 10 * TEST_ROWS).then(|| ("limit_test", TEST_ROWS.to_string()));
        Self {
            clients,
            dataset: limit.into_iter().collect(),
            model: format!(
                "\n  name: pretrained\n  from: {}{lora}\n  # quantise: 8                 # less memory; 4 for a billion weights in 2 GB\n  # recompute: true             # less memory, more time",
                base(options, LANGUAGE_MODEL)
            ),
            training: [
                training(rounds, steps.div_ceil(rounds), BATCH, rate),
                vec![("clip_norm", "1".to_owned())],
            ]
            .concat(),
            server: Vec::new(),
            evaluation: vec![("every", noted(5, "rounds between evaluations"))],
        }
    }
}

fn training(rounds: usize, steps: usize, batch: usize, rate: f64) -> Vec<(&'static str, String)> {
    vec![
        ("rounds", rounds.to_string()),
        ("local", format!("{{steps: {steps}}}")),
        ("batch_size", batch.to_string()),
        ("optimizer", format!("{{name: adamw, learning_rate: {rate}, persistent: true}}")),
        (
            "schedule",
            noted(format!("{{name: cosine, over: {}, to: 0.1}}", rounds * steps), "rounds times steps"),
        ),
    ]
}
