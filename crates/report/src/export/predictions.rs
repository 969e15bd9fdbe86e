//! A model's predictions as a table.

mod logs;
mod scores;

#[doc(hidden)]
pub use logs::History;
pub use scores::Scores;

use hcddl_learn::data::raw::Inputs;
use hcddl_learn::saved::SavedModel;
use hcddl_runtime::record::cell::escape;
use std::io::{self, Write};

/// Named columns with a row for each sample, or for each token of a tagged sentence.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Predictions {
    /// The file or text that each row is about, if any, then the class or the generated text as `prediction`.
    pub text: Vec<(String, Vec<String>)>,
    /// `probability_CLASS` for each class. Regression has `prediction`, or `prediction_TARGET` for each of several targets.
    /// A forecast adds `lower` and `upper`, and anomalies have a `score`. A row without a prediction has NaN.
    pub numbers: Vec<(String, Vec<f64>)>,
    /// The input's own columns that identify a table's rows. They are written last.
    pub identifiers: Vec<(String, Vec<String>)>,
    /// The number of rows for which the input names one of the model's classes.
    pub labelled: usize,
    /// The accuracy on those rows, if there are any.
    pub accuracy: Option<f64>,
    /// All scores on the rows whose truth the input has.
    pub scores: Option<Scores>,
}

impl Predictions {
    /// Names the columns of [`SavedModel::predict`].
    #[doc(hidden)]
    #[must_use]
    pub fn new(
        model: &SavedModel,
        mut inputs: Inputs,
        outputs: Vec<Vec<f64>>,
        history: &mut History,
    ) -> Self {
        let (names, mut text) = (model.signature.output_names(), std::mem::take(&mut inputs.keys));
        let (labelled, mut accuracy) = (inputs.labels.iter().flatten().count(), None);
        if model.is_classifier() {
            // The first of equal classes wins, as in evaluation.
            let best = |row: usize| {
                let weighted = |class: usize| outputs[class][row] * model.class_weight(class);
                if let Some(threshold) = model.threshold {
                    return usize::from(weighted(1) >= threshold * (weighted(0) + weighted(1)));
                }
                (1..outputs.len()).fold(
                    0,
                    |best, class| {
                        if weighted(class) > weighted(best) { class } else { best }
                    },
                )
            };
            let classes: Vec<usize> = (0..outputs[0].len()).map(best).collect();
            let correct = classes
                .iter()
                .zip(&inputs.labels)
                .filter(|(class, label)| label.map(usize::from) == Some(**class));
            accuracy = (labelled > 0).then(|| correct.count() as f64 / labelled as f64);
            text.push(("prediction".to_owned(), classes.iter().map(|class| names[*class].clone()).collect()));
        }
        let heading = |name: &String| match (model.is_classifier(), names.len()) {
            (true, _) => format!("probability_{name}"),
            (false, 1) => "prediction".to_owned(),
            (false, _) => format!("prediction_{name}"),
        };
        let mut all = Self {
            text,
            numbers: names.iter().map(heading).zip(outputs).collect(),
            identifiers: Vec::new(),
            labelled,
            accuracy,
            scores: None,
        };
        match model.signature.log().filter(|_| !model.is_classifier()) {
            Some((schema, how)) if how.targets().is_empty() => {
                all.decode_anomalies(schema, &inputs.places, model.threshold, history)
            }
            Some((schema, _)) => all.decode_forecasts(schema, &inputs.places, model.threshold, history),
            None => {}
        }
        for row in (0..inputs.places.len()).filter(|row| inputs.places[*row].1.is_none()) {
            all.text.iter_mut().for_each(|(_, cells)| cells[row].clear());
            all.numbers.iter_mut().for_each(|(_, cells)| cells[row] = f64::NAN);
        }
        history.scoring.add(model, &inputs, &all);
        let is_taken = |name: &str| {
            name.starts_with("prediction")
                || name.starts_with("probability_")
                || all.numbers.iter().any(|own| own.0 == name)
                || all.text.iter().any(|own| own.0 == name)
        };
        let identifiers = inputs
            .identifiers
            .into_iter()
            .map(|(name, cells)| (if is_taken(&name) { format!("input_{name}") } else { name }, cells));
        Self { identifiers: identifiers.collect(), ..all }
    }

    /// Sorts the rows by their positions.
    #[doc(hidden)]
    pub fn arrange(&mut self, positions: &[u64]) {
        let mut order = Vec::from_iter(0..positions.len());
        order.sort_unstable_by_key(|row| positions[*row]);
        for (_, cells) in self.text.iter_mut().chain(&mut self.identifiers) {
            *cells = order.iter().map(|row| std::mem::take(&mut cells[*row])).collect();
        }
        self.numbers.iter_mut().for_each(|(_, cells)| *cells = order.iter().map(|row| cells[*row]).collect());
    }

    /// Appends the predictions for the next rows of the same input.
    #[doc(hidden)]
    pub fn append(&mut self, more: Self) {
        let correct = self.correct() + more.correct();
        self.labelled += more.labelled;
        self.accuracy = self.accuracy.or(more.accuracy).map(|_| correct / self.labelled as f64);
        let texts = self.text.iter_mut().chain(&mut self.identifiers);
        texts.zip(more.text.into_iter().chain(more.identifiers)).for_each(|(own, more)| own.1.extend(more.1));
        self.numbers.iter_mut().zip(more.numbers).for_each(|(own, more)| own.1.extend(more.1));
    }

    /// The number of labelled rows that were predicted rightly.
    fn correct(&self) -> f64 {
        (self.accuracy.unwrap_or(0.0) * self.labelled as f64).round()
    }

    /// Names the columns of [`SavedModel::generate`].
    #[doc(hidden)]
    #[must_use]
    pub fn generated(rows: Vec<(String, String)>) -> Self {
        let (prompts, continuations) = rows.into_iter().unzip();
        let text = vec![("text".to_owned(), prompts), ("prediction".to_owned(), continuations)];
        Self { text, numbers: Vec::new(), identifiers: Vec::new(), labelled: 0, accuracy: None, scores: None }
    }

    /// The number of rows.
    #[must_use]
    pub fn rows(&self) -> usize {
        let texts = self.text.first().map_or(0, |(_, column)| column.len());
        self.numbers.first().map_or(texts, |(_, column)| column.len())
    }

    /// Writes the table. Text that a spreadsheet would run as a formula gets a leading apostrophe.
    ///
    /// # Errors
    /// Those of the writer.
    pub fn write_csv(&self, to: &mut dyn Write) -> io::Result<()> {
        self.write_part(to, true)
    }

    /// The same, with a header only for the first part of a table.
    #[doc(hidden)]
    pub fn write_part(&self, to: &mut dyn Write, is_first: bool) -> io::Result<()> {
        let mut csv = csv::Writer::from_writer(to);
        if is_first {
            let names =
                self.text.iter().map(|(name, _)| name).chain(self.numbers.iter().map(|(name, _)| name));
            csv.write_record(
                names
                    .chain(self.identifiers.iter().map(|(name, _)| name))
                    .map(|name| escape(name).to_string()),
            )?;
        }
        for row in 0..self.rows() {
            let text = |(_, column): &(String, Vec<String>)| {
                // Users compare these cells with their own labels, and one that begins with an apostrophe is no formula.
                let cell = column.get(row).map_or("", String::as_str);
                if cell.starts_with('\'') { cell.to_owned() } else { escape(cell).to_string() }
            };
            // Unlike `Display`, `Debug` writes tiny probabilities with an exponent.
            let numbers = self.numbers.iter().map(|(_, column)| {
                if column[row].is_nan() { String::new() } else { format!("{:?}", column[row]) }
            });
            csv.write_record(
                self.text.iter().map(text).chain(numbers).chain(self.identifiers.iter().map(text)),
            )?;
        }
        csv.flush()
    }
}
