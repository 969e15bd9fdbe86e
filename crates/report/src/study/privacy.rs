//! The epsilon of each setting, in every table that compares settings.

use super::Cx;
use crate::figure::Quantity;
use crate::page::Section;
use crate::read::Study;
use crate::read::csv::Csv;

const EPSILONS: [&str; 2] = ["epsilon", "epsilon_clients"];

impl Cx<'_> {
    /// Adds a table whose rows begin with the label of a setting.
    pub(super) fn table(
        &self,
        section: &mut Section,
        caption: &str,
        header: &[&str],
        text_columns: usize,
        mut rows: Vec<Vec<String>>,
    ) {
        let mut header: Vec<String> = header.iter().map(|name| (*name).to_owned()).collect();
        for (name, cells) in epsilons(self.study) {
            header.push(format!("largest {name}"));
            for row in &mut rows {
                let setting =
                    self.study.settings.iter().position(|setting| row.first() == Some(&setting.label));
                row.push(setting.map_or_else(String::new, |setting| cells[setting].clone()));
            }
        }
        section.table(caption, &header.iter().map(String::as_str).collect::<Vec<_>>(), text_columns, rows);
    }
}

/// Each kind of epsilon that a run has, with a cell for each setting.
pub(super) fn epsilons(study: &Study) -> Vec<(&'static str, Vec<String>)> {
    let is_known = |name: &&str| study.runs.iter().any(|run| !run.value(name).is_nan());
    let column = |name: &'static str| {
        // `StudyRun` holds only numbers.
        let runs = Csv::read_if_there(&study.dir.join("runs.csv")).unwrap_or_default();
        let cell = |setting| epsilon(study, name, setting, &runs).unwrap_or_else(|| "–".to_owned());
        (name, (0..study.settings.len()).map(cell).collect())
    };
    EPSILONS.into_iter().filter(is_known).map(column).collect()
}

fn epsilon(study: &Study, name: &str, setting: usize, runs: &Csv) -> Option<String> {
    let values = study.of_setting(setting).into_iter().map(|run| (run, study.runs[run].value(name)));
    let (run, largest) = values.filter(|(_, value)| !value.is_nan()).max_by(|a, b| a.1.total_cmp(&b.1))?;
    let term = |term: &str| runs.texts(runs.find(&format!("{name}_{term}"))?).nth(run);
    let terms = term("delta").zip(term("unit")).map(|(delta, unit)| format!("delta {delta}, {unit}"));
    Some(format!(
        "{} ({})",
        Quantity::Plain.text(largest),
        terms.as_deref().unwrap_or("may be too low: begun before 0.3.0")
    ))
}
