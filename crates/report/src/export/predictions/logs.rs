//! The columns of forecasts and of anomalies.

use super::Predictions;
use hcddl_learn::data::table::log::Windowing;
use hcddl_learn::data::table::{Decoding, TableSchema};
use hcddl_learn::tally::anomaly_score;

/// A column is named if it has this share of the largest contribution.
const NOTABLE: f64 = 0.33;
const COLUMNS_NAMED: usize = 3;

impl Predictions {
    /// Replaces the model's outputs by what they mean.
    pub(super) fn decode(
        &mut self,
        (schema, how): (&TableSchema, &Windowing),
        places: &[(u64, Option<Decoding>)],
        threshold: Option<f64>,
    ) {
        let outputs = std::mem::take(&mut self.numbers);
        let value = |row: usize, output: usize, shift: f64| {
            places[row]
                .1
                .as_ref()
                .map_or(f64::NAN, |own| own[output][0] + own[output][1] * (outputs[output].1[row] + shift))
        };
        let rows = 0..places.len();
        if how.targets().is_empty() {
            let errors = |row: usize| (0..outputs.len()).map(move |output| value(row, output, 0.0));
            let scores: Vec<f64> = rows.clone().map(|row| anomaly_score(errors(row))).collect();
            if let Some(threshold) = threshold {
                self.text.push((
                    "prediction".to_owned(),
                    scores.iter().map(|score| u8::from(*score >= threshold).to_string()).collect(),
                ));
                let named = rows.map(|row| {
                    if scores[row] >= threshold {
                        contributors(schema, how, errors(row))
                    } else {
                        String::new()
                    }
                });
                self.text.push(("columns".to_owned(), named.collect()));
            }
            return self.numbers.push(("score".to_owned(), scores));
        }
        for (output, (heading, _)) in outputs.iter().enumerate() {
            for (name, shift) in [("prediction", 0.0)]
                .into_iter()
                .chain(threshold.into_iter().flat_map(|radius| [("lower", -radius), ("upper", radius)]))
            {
                self.numbers.push((
                    heading.replacen("prediction", name, 1),
                    rows.clone().map(|row| value(row, output, shift)).collect(),
                ));
            }
        }
    }
}

/// The columns with the largest squared errors, the largest first.
fn contributors(schema: &TableSchema, how: &Windowing, errors: impl Iterator<Item = f64>) -> String {
    let mut sums: Vec<(&str, f64)> =
        schema.features.iter().map(|feature| (feature.name.as_str(), 0.0)).collect();
    for (error, feature) in
        errors.take(how.scaled_inputs()).zip(schema.channel_features().into_iter().cycle())
    {
        sums[feature].1 += error * error;
    }
    sums.sort_by(|a, b| b.1.total_cmp(&a.1));
    sums.iter()
        .take(COLUMNS_NAMED)
        .filter(|(_, sum)| *sum >= NOTABLE * sums[0].1)
        .map(|(name, _)| *name)
        .collect::<Vec<_>>()
        .join("; ")
}
