//! Tables of a run's last evaluation, shared by the terminal and the HTML report.

use hcddl_plan::measure::evaluation::{EvaluationSummary, SiteSummary};
use hcddl_plan::measure::metrics::Values;

/// The metrics in the order of their columns.
pub(crate) const METRICS: [&str; 7] = ["accuracy", "auroc", "f1", "balanced_accuracy", "r2", "mae", "loss"];
/// Larger confusion matrices are left to summary.json.
const CLASSES_SHOWN: usize = 20;

/// A table whose first column holds names.
pub(crate) struct Grid {
    pub caption: String,
    pub header: Vec<String>,
    pub rows: Vec<Vec<String>>,
}

/// Named rows against the columns for which any row has a value. `None` if there is no such column.
fn grid(
    caption: &str,
    corner: &str,
    columns: &[&str],
    rows: &[(String, Vec<Option<String>>)],
) -> Option<Grid> {
    let used: Vec<usize> =
        (0..columns.len()).filter(|i| rows.iter().any(|(_, cells)| cells[*i].is_some())).collect();
    let row = |(name, cells): &(String, Vec<Option<String>>)| {
        let cells = used.iter().map(|i| cells[*i].clone().unwrap_or_else(|| "-".to_owned()));
        std::iter::once(name.clone()).chain(cells).collect()
    };
    let header = std::iter::once(corner).chain(used.iter().map(|i| columns[*i])).map(str::to_owned).collect();
    (!used.is_empty()).then(|| Grid {
        caption: caption.to_owned(),
        header,
        rows: rows.iter().map(row).collect(),
    })
}

fn cell(values: &Values, metric: &str) -> Option<String> {
    values.get(metric).map(|value| format!("{value:.4}{}", noise(values, metric)))
}

/// What follows a score that has privacy noise: its standard deviation.
pub(crate) fn noise(values: &Values, metric: &str) -> String {
    values
        .get(&format!("{metric}_noise_std"))
        .map_or_else(String::new, |deviation| format!(" ± {deviation:.4}"))
}

pub(crate) fn sites(evaluation: &EvaluationSummary) -> Option<Grid> {
    let row = |site: &SiteSummary| {
        let sizes = [site.train_samples, site.test_samples].map(|count| Some(count.to_string()));
        (
            site.name.clone(),
            sizes.into_iter().chain(METRICS.map(|metric| cell(&site.metrics, metric))).collect(),
        )
    };
    let rows: Vec<_> = evaluation.sites.iter().filter(|site| site.test_samples > 0).map(row).collect();
    let columns = [&["train", "test"][..], &METRICS].concat();
    grid("The federated model on each site's test samples", "site", &columns, &rows)
}

pub(crate) fn confusion(caption: &str, classes: &[String], matrix: &[Vec<u64>]) -> Option<Grid> {
    if classes.len() > CLASSES_SHOWN {
        return None;
    }
    let cells = |counts: &Vec<u64>| (0..classes.len()).map(|i| counts.get(i).map(u64::to_string)).collect();
    let rows: Vec<_> = classes.iter().cloned().zip(matrix.iter().map(cells)).collect();
    grid(caption, "true \\ predicted", &classes.iter().map(String::as_str).collect::<Vec<_>>(), &rows)
}

/// One metric of the baselines and the federated model, on each site's own test samples.
pub(crate) fn baselines_by_site(evaluation: &EvaluationSummary, metric: &str) -> Option<Grid> {
    let gain = |site: &SiteSummary| {
        let (alone, federated) = (site.alone.get(metric)?, site.metrics.get(metric)?);
        Some(if matches!(metric, "mae" | "loss") { alone - federated } else { federated - alone })
    };
    let gains: Vec<f64> = evaluation.sites.iter().filter_map(gain).collect();
    let (better, worse) =
        (gains.iter().filter(|gain| **gain > 0.0).count(), gains.iter().filter(|gain| **gain < 0.0).count());
    let caption = format!(
        "On each site's own test samples, federating improved {metric} at {better} of {} sites and worsened it at {worse}",
        gains.len()
    );
    let row = |site: &SiteSummary| {
        (
            site.name.clone(),
            [&site.alone, &site.metrics, &site.pooled].map(|values| cell(values, metric)).to_vec(),
        )
    };
    let rows: Vec<_> = evaluation.sites.iter().map(row).collect();
    grid(&caption, metric, &["alone", "federated", "pooled"], &rows).filter(|_| !gains.is_empty())
}

/// Every model on all test samples, which only a simulation can measure.
pub(crate) fn baselines_overall(evaluation: &EvaluationSummary, federated: &Values) -> Option<Grid> {
    let alone = evaluation.sites.iter().map(|site| (format!("{} alone", site.name), &site.alone_overall));
    let models = [("federated".to_owned(), federated), ("pooled".to_owned(), &evaluation.pooled)]
        .into_iter()
        .chain(alone);
    let rows: Vec<_> = models
        .filter(|(_, values)| !values.is_empty())
        .map(|(name, values)| (name, METRICS.map(|metric| cell(values, metric)).to_vec()))
        .collect();
    grid("Each model on all test samples", "model", &METRICS, &rows).filter(|_| rows.len() > 1)
}
