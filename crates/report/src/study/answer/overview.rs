//! Methods against conditions, which stays readable where a row for each setting does not.

use super::{Answer, markup};
use crate::page::Table;
use comfy_table::{CellAlignment, presets};
use hcddl_domain::text::{in_cell, in_line};
use hcddl_sim::study::cost::Cost;
use serde_json::{Value, json};

const MANY_METHODS: usize = 5;

impl Answer<'_> {
    #[doc(hidden)]
    #[must_use]
    pub fn has_many_methods(&self) -> bool {
        self.layout.methods.labels.len() >= MANY_METHODS
    }

    /// Methods are ranked only among those that have a result.
    fn mark(&self, setting: usize) -> &'static str {
        let condition = self.layout.conditions.of_setting[setting];
        match self.verdicts.iter().find(|verdict| verdict.condition == condition) {
            Some(_) if self.estimates[setting].reached == 0 => "",
            Some(verdict) if verdict.leader == setting => "* ",
            Some(verdict)
                if !verdict.contrasts.iter().any(|own| own.second == setting && own.is_decided()) =>
            {
                "= "
            }
            _ => "",
        }
    }

    /// A level that is a word needs no name of its axis.
    fn heading(&self, condition: usize) -> String {
        let label = &self.layout.conditions.labels[condition];
        let levels = self
            .layout
            .conditions
            .settings(condition)
            .take(1)
            .flat_map(|setting| self.study.head.axes.iter().zip(&self.study.settings[setting].levels));
        let own = Vec::from_iter(
            levels
                .filter(|(axis, _)| !self.outline.compared.contains(&axis.name))
                .map(|(axis, level)| axis.levels[*level].as_str()),
        );
        match own.iter().all(|level| crate::study::layout::is_name(level)) {
            _ if own.is_empty() => "result".to_owned(),
            true => own.join(", "),
            false => label.clone(),
        }
    }

    fn grid(&self, caption: String, cell: impl Fn(usize) -> String) -> Table {
        let methods = &self.layout.methods;
        let headings = (0..self.layout.conditions.labels.len()).map(|condition| self.heading(condition));
        let row = |(method, label): (usize, &String)| {
            [label.clone()].into_iter().chain(methods.settings(method).map(&cell)).collect()
        };
        Table {
            caption,
            header: ["method".to_owned()].into_iter().chain(headings).collect(),
            rows: methods.labels.iter().enumerate().map(row).collect(),
            words: 1,
        }
    }

    /// The results, and the comparison with any baseline. None if the ordinary table says as much.
    pub(super) fn overviews(&self) -> Vec<Table> {
        let baseline = self.baseline_name();
        if !self.has_many_methods() && baseline.is_none() && self.judge.rank_by == Cost::Time {
            return Vec::new();
        }
        let mut caption = format!(
            "The {}. * marks the best method, and = those that these seeds cannot tell from it.",
            self.measure.0
        );
        for (sign, meaning) in [
            ("≥", "some runs missed the target"),
            ("≤", "the evaluations were far apart"),
            ("≈", "some runs missed the target and the evaluations were far apart"),
        ] {
            if (0..self.estimates.len()).any(|setting| self.text(setting, None).starts_with(sign)) {
                caption += &format!(" {sign} means that {meaning}.");
            }
        }
        let results = self.grid(caption, |setting| {
            let own = &self.estimates[setting];
            let is_partial = own.reached > 0 && own.cost.is_nan();
            self.mark(setting).to_owned()
                + &if is_partial {
                    format!("{} of {} runs", own.reached, own.runs)
                } else {
                    self.text(setting, None)
                }
        });
        let against = baseline.map(|name| {
            let how = if self.is_time() {
                format!("How many times as {} as", self.adjective())
            } else {
                "How much better than".to_owned()
            };
            self.grid(format!("{how} {name} each method is. Figures in brackets are undecided."), |setting| {
                self.against_baseline(setting, false)
            })
        });
        [results].into_iter().chain(against).collect()
    }

    /// For a terminal.
    #[doc(hidden)]
    #[must_use]
    pub fn overview_text(&self) -> Option<String> {
        let draw = |Table { caption, header, rows, .. }: Table| {
            let cells = |row: &Vec<String>| Vec::from_iter(row.iter().map(|cell| in_cell(cell, 80)));
            let mut table = comfy_table::Table::new();
            table
                .load_style(presets::UTF8_BORDERS_ONLY)
                .set_header(cells(&header))
                .add_rows(rows.iter().map(cells));
            table
                .column_iter_mut()
                .skip(1)
                .for_each(|column| column.set_cell_alignment(CellAlignment::Right));
            format!("{}\n{table}\n", in_line(&caption))
        };
        self.overviews().into_iter().map(draw).reduce(|all, next| all + &next)
    }

    /// As Markdown and as LaTeX.
    #[doc(hidden)]
    #[must_use]
    pub fn overview_files(&self) -> Option<[String; 2]> {
        let tables = Some(self.overviews()).filter(|tables| !tables.is_empty())?;
        let markdown = tables.iter().map(|own| {
            format!("{}\n\n{}", markup::markdown_text(&own.caption), markup::markdown(own, 1..usize::MAX))
        });
        let latex = tables
            .iter()
            .map(|own| format!("% {}\n{}", markup::latex_text(&own.caption), markup::latex(own)));
        Some([Vec::from_iter(markdown).join("\n"), Vec::from_iter(latex).join("\n")])
    }

    pub(super) fn overview_json(&self) -> Option<Value> {
        let tables = self
            .overviews()
            .into_iter()
            .map(|own| json!({"caption": own.caption, "header": own.header, "rows": own.rows}));
        Some(json!({"text": self.overview_text()?, "tables": Value::from_iter(tables)}))
    }
}
