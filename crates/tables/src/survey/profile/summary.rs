//! What a site reveals of one column. Its counts always add up to its rows, so no withheld one follows by subtraction.

use super::Profile;
use crate::cell::{Cell, Missing, boolean};
use crate::schema::Kind;
use crate::survey::quantiles;
use crate::survey::summary::{ColumnSummary, Content, Moments};
use hcddl_data::disclosure::{Gate, Statistic, Topic};

impl Profile {
    pub fn summary(&self, name: &str, gate: &Gate, file_rows: u64) -> ColumnSummary {
        let content = self.content(name, file_rows);
        let mut summary = ColumnSummary {
            name: name.to_owned(),
            content,
            has_gaps: self.missing > 0,
            is_prose: self.spaces >= 3 * self.present().max(1),
            ..ColumnSummary::default()
        };
        let Content::Values(kind) = content else { return summary };
        let gaps =
            if kind == Kind::Categorical { self.missing } else { self.add_numbers(&mut summary, kind, gate) };
        if matches!(kind, Kind::Categorical | Kind::Boolean) {
            self.add_levels(&mut summary, self.shown_rows(gaps, gate), gate);
        }
        summary.has_gaps = gaps > 0;
        // The gaps of a column with few values would count those.
        if gaps > 0 && (summary.moments.count > 0 || !summary.levels.is_empty() || !self.hides_counts(gate)) {
            let gaps = Statistic::new(gaps, self.support_of_gaps(gaps));
            summary.missing = gate.release_one(Topic::Sizes, &format!("gaps in {name}"), gaps).unwrap_or(0);
        }
        summary
    }

    fn hides_counts(&self, gate: &Gate) -> bool {
        gate.min_count() > 1 && !self.has_exact_counts
    }

    fn support_of_gaps(&self, gaps: u64) -> u64 {
        self.people_with_gaps.as_ref().map_or(gaps, |people| people.len().max(1) as u64)
    }

    /// The rows that the counts of the values must add up to, unless those are exact.
    fn shown_rows(&self, gaps: u64, gate: &Gate) -> Option<u64> {
        let shown_gaps = if self.support_of_gaps(gaps) < gate.min_count() { 0 } else { gaps };
        self.hides_counts(gate).then(|| self.missing + self.present() - shown_gaps)
    }

    fn add_levels(&self, summary: &mut ColumnSummary, shown_rows: Option<u64>, gate: &Gate) {
        let texts =
            self.texts.supported().map(|(text, rows, support)| Statistic::new((text.clone(), rows), support));
        let numbers = self.numbers.levels(|value| value.to_string());
        let dates = self.dates.levels(|days| Cell::Date(days).to_string());
        // These are no training rows, so they would show as a surplus.
        let absent = self.texts.supported().skip(self.texts.len() - self.absent_labels);
        let surplus: u64 =
            absent.filter(|(.., support)| *support < gate.min_count()).map(|(_, rows, _)| rows).sum();
        summary.levels = gate.release_adjusted(
            Topic::Categories,
            &summary.name,
            texts.chain(numbers).chain(dates),
            |levels| {
                let released: u64 = levels.iter().map(|(_, rows)| rows).sum();
                summary.has_rare = released < self.present();
                if let (Some(shown), Some((_, rows))) =
                    (shown_rows, levels.iter_mut().max_by_key(|(_, rows)| *rows))
                {
                    *rows += shown.saturating_sub(released + surplus);
                }
            },
        );
    }

    /// Returns the number of rows without a value.
    fn add_numbers(&self, summary: &mut ColumnSummary, kind: Kind, gate: &Gate) -> u64 {
        let (values, floor) =
            (if kind == Kind::Date { &self.dates } else { &self.numbers }, gate.min_count());
        let has_flags =
            kind == Kind::Boolean || kind == Kind::Numeric && (!self.is_exact || values.are_bits());
        let words = self.texts.supported().filter(|(text, ..)| has_flags && !Missing::is_placeholder(text));
        let flags: Vec<_> = words
            .filter_map(|(text, rows, support)| Some((Moments::constant(boolean(text)?, rows), support)))
            .collect();
        let gaps = self.missing + self.present()
            - values.count
            - flags.iter().map(|(part, _)| part.count).sum::<u64>();
        let shown_rows = self.shown_rows(gaps, gate);
        let flags = flags.into_iter().map(|(part, support)| Statistic::new(part, support));
        let numbers = (values.count > 0).then(|| values.moments(floor));
        summary.moments =
            gate.release_adjusted(Topic::Moments, &summary.name, flags.chain(numbers), |parts| {
                let all: Moments = parts.iter().copied().collect();
                if let Some(rows) = shown_rows
                    .filter(|rows| all.count > 0 && (all.count != *rows || values.has_rare_levels(floor)))
                {
                    *parts = vec![all.blurred(rows, floor)];
                }
            });
        let centroids =
            quantiles::centroids(self.all.as_deref().unwrap_or_default(), &self.people, floor as usize);
        summary.centroids = gate.release_adjusted(Topic::Quantiles, &summary.name, centroids, |centroids| {
            let released: u64 = centroids.iter().map(|(_, rows)| rows).sum();
            // The last has the remainder anyway, so it does not stand out.
            if let (Some(shown), Some((_, rows))) = (shown_rows, centroids.last_mut()) {
                *rows += shown.saturating_sub(released);
            }
        });
        summary.is_measured = !values.are_bits();
        summary.has_fractions = kind == Kind::Date && values.has_fractions;
        summary.day_first = self.notation.day_first.filter(|_| kind == Kind::Date);
        gaps
    }
}
