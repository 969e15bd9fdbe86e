//! The model and the training that `init` chooses from the size of the data.

use hcddl_learn::data::DataSet;

/// With fewer training rows, a validation set would be mostly noise, and bins would be too narrow.
const SMALL: usize = 700;
/// A class is rare below this share of an even split.
const RARE: f64 = 0.4;
const WORDS: usize = 4096;
const EMBEDDING: &str = ", embedding: 8";

/// Parts of a scenario in YAML.
#[derive(Default)]
pub(super) struct Recipe {
    pub clients: usize,
    pub dataset: Vec<(&'static str, String)>,
    pub model: String,
    pub training: Vec<(&'static str, String)>,
    pub evaluation: Vec<(&'static str, String)>,
    /// The server's keys, unless it runs FedAvg.
    pub server: Vec<(&'static str, String)>,
}

/// How closely a table's model can follow its rows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Capacity {
    /// Linear in the standardised columns.
    Linear,
    /// Linear in few bins of each column, and shrunk.
    Additive,
    Regularised,
    /// A log has fewer independent rows than it seems to, and its later values drift.
    ForDrift,
    Full,
}

impl Capacity {
    pub fn usual(rows: usize, is_log: bool) -> Self {
        match (rows < SMALL, is_log) {
            (true, _) => Self::Regularised,
            (false, true) => Self::ForDrift,
            (false, false) => Self::Full,
        }
    }
}

/// A value with a comment.
pub(super) fn noted(value: impl std::fmt::Display, comment: &str) -> String {
    format!("{value}\n{comment}")
}

impl Recipe {
    /// Enough to read the data with every column that a recipe could use.
    pub fn draft(clients: usize, is_table: bool) -> Self {
        Self {
            clients,
            dataset: is_table.then(|| ("words", "1".to_owned())).into_iter().collect(),
            model: format!("{{name: mlp{EMBEDDING}}}"),
            training: vec![("rounds", "1".to_owned())],
            server: Vec::new(),
            evaluation: vec![("every", "1".to_owned())],
        }
    }

    pub fn for_images(clients: usize, data: &DataSet) -> Self {
        // About an epoch, but enough to learn from few samples and few enough to finish soon on many.
        let steps = (data.train.len() / clients / 32).clamp(10, 100);
        let mut evaluation = vec![("every", noted(5, "rounds between evaluations"))];
        if data.names.classes.len() <= hcddl_learn::tally::CLASSES_MAX {
            evaluation.push((
                "metrics",
                "[accuracy, loss, auroc, f1, balanced_accuracy, confusion_matrix]".to_owned(),
            ));
        }
        Self {
            clients,
            dataset: Vec::new(),
            model: "{name: cnn, filters: 8, kernel: 5, hidden: 64}".to_owned(),
            training: vec![
                ("rounds", "30".to_owned()),
                ("local", format!("{{steps: {steps}}}")),
                ("batch_size", "32".to_owned()),
                ("optimizer", "{name: sgd, learning_rate: 0.05, weight_decay: 0.001}".to_owned()),
                ("clip_norm", noted(5, "limits the effect of outliers")),
            ],
            server: Vec::new(),
            evaluation,
        }
    }

    /// `data` was read under the draft. Sites with their own levels need `is_synchronous` steps: in local steps each would shift the
    /// common bias instead of its level, and averaging would undo that.
    pub fn for_table(clients: usize, data: &DataSet, capacity: Capacity, is_synchronous: bool) -> Self {
        let (rows, schema) = (data.train.len(), data.table_schema().cloned().unwrap_or_default());
        let is_small = rows < SMALL;
        let (rounds, steps, batch) =
            (if is_small { 30 } else { 60 }, (rows / 400).clamp(5, 20), if rows < 5000 { 64 } else { 128 });
        // Bins multiply the inputs, and with them time and memory.
        let affordable = (1000 / schema.features.len()).min(100_000_000 / (rows * schema.features.len()));
        let (bins, rate, decay, layers) = match capacity {
            Capacity::Linear => (None, 0.05, 0.01, "[]"),
            Capacity::Additive => (Some(2), 0.03, 0.5, "[]"),
            Capacity::Regularised => (Some(2), 0.003, 1.0, "[128, 128], dropout: 0.4"),
            Capacity::ForDrift => (Some(8), 0.01, 1.0, "[128, 128], dropout: 0.15"),
            Capacity::Full => (Some(16), 0.01, 0.1, "[128, 128], dropout: 0.15"),
        };
        let bins = bins
            .map(|bins| ("bins", noted(affordable.clamp(1, bins), "quantile bins for each numeric column")));
        let mut dataset = Vec::from_iter(bins);
        if schema.features.iter().any(|feature| schema.encoding(feature).words > 0) {
            dataset.push((
                "words",
                noted(WORDS.min(40_000_000 / rows).max(64), "inputs for the words of free text"),
            ));
        }
        let embedding = if schema.embedded().next().is_some() { EMBEDDING } else { "" };
        let schedule = format!("{{name: cosine, over: {}, to: 0.02}}", rounds * steps);
        let mut server = Vec::new();
        if is_synchronous {
            server = vec![
                ("policy", noted("sync", "FedAvg would hardly learn the sites' levels")),
                ("aggregator", "weighted".to_owned()),
                ("optimizer", format!("{{name: adam, learning_rate: {rate}}}")),
                ("schedule", schedule.clone()),
            ];
        }
        let (local, optimizer) = match is_synchronous {
            true => (
                1,
                noted(format!("{{name: adam, learning_rate: {rate}, persistent: true}}"), "of the baselines"),
            ),
            false => (
                steps,
                format!("{{name: adamw, learning_rate: {rate}, weight_decay: {decay}, persistent: true}}"),
            ),
        };
        Self {
            clients,
            dataset,
            model: format!("{{name: mlp, hidden: {layers}{embedding}}}"),
            training: vec![
                ("rounds", (rounds * steps / local).to_string()),
                ("local", format!("{{steps: {local}}}")),
                ("batch_size", batch.to_string()),
                ("optimizer", optimizer),
                ("schedule", noted(schedule, "rounds times steps")),
            ],
            server,
            evaluation: vec![(
                "every",
                noted(steps / local * if is_small { 5 } else { 2 }, "rounds between evaluations"),
            )],
        }
    }

    /// Adds what a table's validation rows decide, if it can spare any.
    pub fn validated(mut self, data: &DataSet) -> Self {
        let has_validation = data.train.len() >= SMALL;
        if has_validation {
            self.dataset.push(("validation", "0.15".to_owned()));
            self.evaluation
                .push(("keep", noted("best", "saves and reports the best round on the validation rows")));
        }
        self.help_rare_classes(data, has_validation);
        self
    }

    /// A detector without labels has no score to compare.
    pub fn add_baselines(&mut self, options: &super::InitOptions) {
        if !options.anomalies || options.label.is_some() {
            self.evaluation
                .push(("baselines", noted(true, "each site also trains alone, to show what it gains")));
        }
    }

    pub fn help_rare_classes(&mut self, data: &DataSet, has_validation: bool) {
        let (names, labels) = (&data.names.classes, data.train.classes().unwrap_or_default());
        let mut counts = vec![0usize; names.len()];
        labels.iter().for_each(|class| counts[usize::from(*class)] += 1);
        let Some((rarest, count)) = counts.iter().enumerate().rev().min_by_key(|(_, count)| **count) else {
            return;
        };
        let share = (count * names.len()) as f64 / labels.len() as f64;
        if names.len() == 2 {
            // Among classes of about one size, `yes` and `1` sort last.
            let positive = if share < 0.8 { rarest } else { 1 };
            self.dataset.push((
                "positive",
                noted(super::template::scalar(&names[positive]), "the class that F1 refers to"),
            ));
        }
        // The validation rows must hold enough of the class to place a threshold.
        if share < RARE && names.len() == 2 && has_validation && *count >= 100 {
            self.evaluation.push((
                "threshold",
                noted("balanced_accuracy", "chosen on the validation rows; `f1` gives fewer false alarms"),
            ));
        } else if share < RARE {
            self.dataset.push(("class_weights", noted("sqrt", "rare classes count more in decisions")));
        }
    }
}
