//! The answer as a table, also in Markdown and LaTeX.

use super::{Answer, Criterion};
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
        let Table { header, rows, words, .. } = self.table();
        let line = |cells: &Vec<String>| {
            let cell = |(column, text): (usize, &String)| {
                if (words..words + 3).contains(&column) { text.clone() } else { markdown(text) }
            };
            format!("| {} |\n", cells.iter().enumerate().map(cell).collect::<Vec<_>>().join(" | "))
        };
        let rule = format!("|{}{}\n", "---|".repeat(words), "--:|".repeat(header.len() - words));
        [line(&header), rule].into_iter().chain(rows.iter().map(line)).collect()
    }

    /// It needs no package.
    #[must_use]
    pub fn latex(&self) -> String {
        let Table { header, rows, words, .. } = self.table();
        let line = |cells: &Vec<String>| {
            let text = cells.iter().map(|cell| latex(cell)).collect::<Vec<_>>().join(" & ");
            // The `\\` before would take these as its arguments.
            format!("{}{text} \\\\\n", if text.starts_with(['[', '*']) { "{}" } else { "" })
        };
        let columns = "l".repeat(words) + &"r".repeat(header.len() - words);
        let body: String = rows.iter().map(line).collect();
        format!(
            "\\begin{{tabular}}{{{columns}}}\n\\hline\n{}\\hline\n{body}\\hline\n\\end{{tabular}}\n",
            line(&header)
        )
    }
}

fn markdown(text: &str) -> String {
    let escape = |c: char| match c {
        '<' => "&lt;".to_owned(),
        '&' => "&amp;".to_owned(),
        '\\' | '|' | '*' | '_' | '`' | '[' | ']' | '~' | '$' => format!("\\{c}"),
        c if c.is_control() => " ".to_owned(),
        c => c.to_string(),
    };
    text.chars().map(escape).collect()
}

fn latex(text: &str) -> String {
    let escape = |c: char| match c {
        '&' | '%' | '$' | '#' | '_' | '{' | '}' => format!("\\{c}"),
        '<' | '>' | '|' => format!("${c}$"),
        '\\' => r"\textbackslash{}".to_owned(),
        '~' => r"\textasciitilde{}".to_owned(),
        '^' => r"\textasciicircum{}".to_owned(),
        '≥' => r"$\geq$".to_owned(),
        '≤' => r"$\leq$".to_owned(),
        '≈' => r"$\approx$".to_owned(),
        '∞' => r"$\infty$".to_owned(),
        'µ' => r"$\mu$".to_owned(),
        '–' => "--".to_owned(),
        '\u{202f}' => r"\,".to_owned(),
        c if c.is_control() => " ".to_owned(),
        c => c.to_string(),
    };
    text.chars().map(escape).collect()
}
