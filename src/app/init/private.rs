//! The scenario of `init --epsilon`. Noise grows with weights, steps and clients, so it has few of each.

use super::InitOptions;
use super::layout::{Kind, Layout};
use super::recipe::{Recipe, noted};
use super::template::scalar;
use crate::app::{Context, Usage};
use hcddl_learn::data::DataSet;
use hcddl_learn::data::table::SITE_MIN_COUNT;
use hcddl_tables::Draft;
use serde_json::{Value, json};

const ROUNDS: usize = 60;
const WORDS: usize = 512;
/// The noise grows with the largest weight.
const WEIGHT_MAX: f64 = 10.0;
/// The options that a written schema has taken in.
const DERIVING: [&str; 3] = ["columns", "classes", "standardise"];

pub(super) fn check(epsilon: f64, layout: &Layout, options: &InitOptions) -> Result<(), Usage> {
    let is_table = matches!(layout.kind, Kind::Table { .. } | Kind::TableSites(_));
    let problem = if !(epsilon > 0.0 && epsilon.is_finite()) {
        format!("expected a number above 0, such as 3, found {epsilon}")
    } else if options.is_log() {
        hcddl_learn::protection::overlapping_windows().to_string()
    } else if !is_table {
        "it needs a table; for images and text, leave it out and add `training.privacy.epsilon` to the scenario".to_owned()
    } else {
        return Ok(());
    };
    Err(Usage(format!("--epsilon: {problem}")))
}

/// The user's flags for the finished scenario.
pub(super) fn flags(options: &InitOptions) -> InitOptions {
    let mut flags = options.clone();
    flags.data_options.retain(|option| {
        options.has_data_option("schema") || !DERIVING.contains(&option.split('=').next().unwrap_or_default())
    });
    flags
}

impl Recipe {
    /// Reads the data without embeddings, and without the categories of few people.
    pub fn private_draft(clients: usize) -> Self {
        let dataset = vec![("words", WORDS.to_string()), ("min_count", SITE_MIN_COUNT.to_string())];
        Self { dataset, model: "mlp".to_owned(), ..Self::draft(clients, true) }
    }

    /// `found` are the options under which `data` was read.
    pub fn for_privacy(
        cx: &Context<'_>,
        (epsilon, clients, has_sites): (f64, usize, bool),
        data: &DataSet,
        found: Vec<(&'static str, String)>,
        options: &InitOptions,
    ) -> Self {
        let units = data.train.support() as usize;
        let batch = (units / clients / 4).next_power_of_two().clamp(16, 4096);
        let delta = (units.max(1).ilog10() + 1).max(5);
        let has_classes = !data.names.classes.is_empty();
        // Under more noise, shorter steps average more of it out.
        let rate = (epsilon * units as f64 / (clients * data.shape.row_len()).isqrt() as f64 / 1000.0)
            .sqrt()
            .clamp(0.1, 2.0);
        let mut recipe = Self {
            clients,
            dataset: found.into_iter().filter(|(key, _)| !DERIVING.contains(key)).collect(),
            model: if has_classes { "softmax" } else { "linear" }.to_owned(),
            training: vec![
                ("rounds", ROUNDS.to_string()),
                ("local", "{steps: 1}".to_owned()),
                ("batch_size", batch.to_string()),
                (
                    "optimizer",
                    format!(
                        "{{name: sgd, learning_rate: {:.2}}}",
                        if has_classes { rate } else { rate / 2.0 }
                    ),
                ),
                (
                    "schedule",
                    noted(format!("{{name: cosine, over: {ROUNDS}, to: 0.1}}"), "rounds times steps"),
                ),
                (
                    "privacy",
                    noted(
                        format!("{{epsilon: {epsilon}, delta: 1.0e-{delta}}}"),
                        "the noise follows from these",
                    ),
                ),
            ],
            server: Vec::new(),
            evaluation: vec![("every", noted(10, "rounds between evaluations"))],
        };
        if has_sites {
            let metrics = match data.names.classes.len() {
                0 => "[loss, r2]",
                2 => "[accuracy, loss, auroc]",
                _ => "[accuracy, loss]",
            };
            recipe.evaluation = vec![("metrics", noted(metrics, "once, with noise from the same budget"))];
        }
        if let Some(schema) = data.table_schema().filter(|_| !options.has_data_option("schema")) {
            cx.warn("the schema and the class weights are drafted from the data without noise, so the run lists them as public; review them in the scenario");
            recipe.dataset.extend(schema.notation_options());
            recipe.help_rare_classes(data, false);
            recipe.dataset.retain(|(key, _)| *key != "class_weights");
            recipe.dataset.extend(
                class_weights(data)
                    .map(|weights| ("class_weights", noted(weights, "these classes are found more often"))),
            );
            recipe.dataset.push((
                "drafted_from_data",
                noted(true, "remove it once the weights and the schema come from public knowledge"),
            ));
            recipe.dataset.push(("schema", block(&json!(schema.draft()))));
        }
        recipe
    }
}

/// Whole numbers that balance the classes, since clipping favours the largest.
fn class_weights(data: &DataSet) -> Option<String> {
    let mut counts = vec![0_u32; data.names.classes.len()];
    data.train.classes()?.iter().for_each(|class| counts[usize::from(*class)] += 1);
    let largest = f64::from(*counts.iter().max()?);
    let weights = counts.iter().map(|count| (largest / f64::from(*count)).floor().min(WEIGHT_MAX));
    let entries = data.names.classes.iter().zip(weights).filter(|(_, weight)| *weight > 1.0);
    let entries: Vec<String> = entries.map(|(name, weight)| format!("{}: {weight}", scalar(name))).collect();
    (!entries.is_empty()).then(|| format!("{{{}}}", entries.join(", ")))
}

/// A line for each column.
fn block(schema: &Value) -> String {
    let entry = |(key, value): (&String, &Value)| {
        let text: String = match value {
            Value::Array(items) if key != "classes" => {
                items.iter().map(|item| "\n      - ".to_owned() + &flow(item)).collect()
            }
            Value::Object(items) => items
                .iter()
                .map(|(name, item)| "\n      ".to_owned() + &scalar(name) + ": " + &flow(item))
                .collect(),
            _ => " ".to_owned() + &flow(value),
        };
        format!("\n    {key}:{text}")
    };
    schema.as_object().into_iter().flatten().map(entry).collect()
}

fn flow(value: &Value) -> String {
    match value {
        Value::String(text) => scalar(text),
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(flow)).join(", ")),
        Value::Object(items) => {
            let used = items.iter().filter(|(key, _)| {
                value["type"] != "categorical" || !["mean", "std"].contains(&key.as_str())
            });
            format!(
                "{{{}}}",
                Vec::from_iter(used.map(|(key, item)| format!("{key}: {}", flow(item)))).join(", ")
            )
        }
        _ => value.to_string(),
    }
}
