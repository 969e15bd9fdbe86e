//! The answer as a table, also in Markdown and LaTeX.

use super::{Answer, Criterion, markup};
use crate::page::Table;
use crate::read::study::short_names;
use crate::study::privacy;

impl Answer<'_> {
    /// On which side of the truth a result lies, if it is not exact.
    pub(super) fn bound(&self, setting: usize) -> &'static str {
        let estimate = &self.estimates[setting];
        match (estimate.reached < estimate.runs, estimate.is_coarse) {
            (false, false) => "",
            (true, false) => "≥",
            (false, true) => "≤",
            (true, true) => "≈",
        }
    }

    pub(crate) fn cell(&self, setting: usize) -> String {
        self.text(setting, self.result(setting).1)
    }

    pub(crate) fn text(&self, setting: usize, interval: Option<[f64; 2]>) -> String {
        let estimate = &self.estimates[setting];
        if self.judge.criterion == Criterion::Target && estimate.reached == 0 && estimate.runs > 0 {
            return "not reached".to_owned();
        }
        let value = self.result(setting).0;
        let text = self.column.cell(value, interval);
        if value.is_nan() { text } else { format!("{} {text}", self.bound(setting)).trim().to_owned() }
    }

    fn behind(&self, setting: usize) -> Option<String> {
        let verdict = self
            .verdicts
            .iter()
            .find(|verdict| verdict.condition == self.layout.conditions.of_setting[setting])?;
        if verdict.leader == setting && self.estimates[setting].reached > 0 {
            return Some(if verdict.is_decided { "wins" } else { "undecided" }.to_owned());
        }
        self.amount(verdict.contrasts.iter().find(|contrast| contrast.second == setting)?)
    }

    pub(super) fn table(&self) -> Table {
        let axes = &self.study.head.axes;
        let names = short_names(axes);
        let mut order: Vec<usize> = (0..axes.len()).collect();
        order.sort_by_key(|axis| self.outline.compared.contains(&axes[*axis].name));
        let mut header: Vec<String> = order.iter().map(|axis| names[*axis].clone()).collect();
        header.extend(
            self.outline.tuned.keys().map(|axis| format!("best {}", axis.rsplit('.').next().unwrap_or(axis))),
        );
        let words = header.len();
        let counted = if self.judge.criterion == Criterion::Target { "reached" } else { "runs" };
        let behind = if self.is_time() { "times the best" } else { "behind the best" };
        header.extend([counted, &self.measure.0, behind].map(str::to_owned));
        let baseline = self.baseline_name();
        header.extend(baseline.map(|name| self.baseline_heading(name)));
        let epsilons = privacy::epsilons(self.study);
        header.extend(epsilons.iter().map(|(name, _)| format!("largest {name}")));
        let row = |setting: usize| {
            let levels = &self.study.settings[setting].levels;
            let mut row: Vec<String> =
                order.iter().map(|axis| axes[*axis].levels[levels[*axis]].clone()).collect();
            row.extend(self.outline.chosen(setting));
            row.push(format!("{} of {}", self.estimates[setting].reached, self.estimates[setting].runs));
            row.push(self.cell(setting));
            row.push(self.behind(setting).unwrap_or_else(|| "–".to_owned()));
            row.extend(baseline.map(|_| self.against_baseline(setting, true)));
            row.extend(epsilons.iter().map(|(_, cells)| cells[setting].clone()));
            row
        };
        let conditions = &self.layout.conditions;
        let rows = (0..conditions.labels.len())
            .flat_map(|condition| conditions.settings(condition))
            .map(row)
            .collect();
        Table {
            caption: "Each setting, and its distance from the best over runs with the same seeds.".to_owned(),
            header,
            rows,
            words,
        }
    }

    #[must_use]
    pub fn markdown(&self) -> String {
        let table = self.table();
        markup::markdown(&table, table.words..table.words + 3 + usize::from(self.baseline_name().is_some()))
    }

    /// It needs no package.
    #[must_use]
    pub fn latex(&self) -> String {
        markup::latex(&self.table())
    }
}
