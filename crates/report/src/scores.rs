//! Tables of a run's last evaluation, shared by the terminal and the HTML report.

use hcddl_learn::data::samples::windows::planted::Fault;
use hcddl_plan::measure::evaluation::{EvaluationSummary, SiteSummary};
use hcddl_plan::measure::metrics::Values;
use hcddl_plan::measure::record::RunRecord;
pub use hcddl_plan::measure::review::doubts;
pub(crate) use hcddl_plan::measure::review::{context, noise};

use crate::figure::Quantity;
use hcddl_learn::tally::REFERENCES;
use hcddl_plan::measure::objective::Objective;
use hcddl_plan::measure::score::{BUILT_IN, Better, Score};
/// Larger confusion matrices are left to summary.json.
const CLASSES_SHOWN: usize = 20;

/// The scores that curves and comparisons of these runs show: their objective, and the loss.
pub(crate) fn leading(records: &[&RunRecord]) -> Vec<(String, Quantity)> {
    let scored = || records.iter().filter(|record| record.score().is_some());
    let is_measured =
        |metric: &str| scored().count() > 0 && scored().all(|record| record.value(metric).is_some());
    let objective = Objective::common(scored().flat_map(|record| &record.objective), is_measured);
    let names =
        objective.map(|own| own.metric).filter(|name| name != "loss").into_iter().chain(["loss".to_owned()]);
    let largest = |name: &str| records.iter().filter_map(|record| record.value(name)).reduce(f64::max);
    names.map(|name| (name.clone(), Quantity::of_score(&name, largest(&name)))).collect()
}

/// The scores that tables of sites and models may have, with the objective first.
pub(crate) fn columns(record: &RunRecord) -> Vec<&str> {
    let first = record.objective.as_ref().map(|objective| objective.score().name);
    first
        .into_iter()
        .chain(
            BUILT_IN
                .iter()
                .map(|score| score.name)
                .filter(|name| Some(*name) != first && !misleads(record, name)),
        )
        .collect()
}

/// Even "no change" has an R² near 1 on a slow sensor.
pub(crate) fn misleads(record: &RunRecord, metric: &str) -> bool {
    Score::of(metric).name == "r2" && record.value(REFERENCES[0]).is_some()
}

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

pub(crate) fn sites(record: &RunRecord) -> Option<Grid> {
    let (evaluation, mut metrics) = (record.evaluation.as_ref()?, columns(record));
    // One naive forecast is enough beside each site.
    metrics.retain(|metric| *metric != "mae_yesterday");
    let row = |site: &SiteSummary| {
        let sizes = [site.train_samples, site.test_samples].map(|count| Some(count.to_string()));
        let share = evaluation.commit_shares.get(&site.node).map(|share| format!("{:.0} %", 100.0 * share));
        (
            site.name.clone(),
            sizes
                .into_iter()
                .chain(metrics.iter().map(|metric| cell(&site.metrics, metric)))
                .chain([share])
                .collect(),
        )
    };
    let rows: Vec<_> = evaluation.sites.iter().filter(|site| site.test_samples > 0).map(row).collect();
    let columns = [&["train", "test"][..], &metrics, &["commits"]].concat();
    let caption = if evaluation.are_own_models {
        "Each peer's own model on its test samples"
    } else {
        "The federated model on each site's test samples"
    };
    grid(caption, "site", &columns, &rows)
}

pub(crate) fn planted(record: &RunRecord) -> Option<Grid> {
    let trial = record.trial.as_ref()?;
    let time = |seconds: f64| hcddl_learn::data::table::log::duration((seconds * 1e6).round() as i64);
    let rows = Fault::ALL.map(Fault::describe).map(|(kind, size)| {
        let tried = trial.faults.iter().find(|own| own.kind == kind && own.size == size);
        let size = size.map(|size| format!("{size} std"));
        let Some(own) = tried else {
            return (kind.to_owned(), vec![size, None, Some("none planted".to_owned()), None]);
        };
        let delay = own.delay_s.map(|delay| if delay > 0.0 { time(delay) } else { "at once".to_owned() });
        (
            kind.to_owned(),
            vec![size, Some(time(own.length_s)), Some(format!("{} of {}", own.found, own.planted)), delay],
        )
    });
    // Faults that share their rows are found or missed together, so their count overstates the evidence.
    let overlap = trial.faults.iter().any(|own| own.planted as f64 * own.length_s > 2.0 * trial.watched_s);
    let doubt = if overlap {
        ". These rows are so few that the long faults overlap, so later rows can differ widely"
    } else {
        ""
    };
    grid(
        &format!("In its test rows, the model {trial}{doubt}"),
        "planted fault",
        &["size", "length", "found", "median delay"],
        &rows,
    )
}

pub(crate) fn confusion(caption: &str, classes: &[String], matrix: &[Vec<u64>]) -> Option<Grid> {
    if classes.len() > CLASSES_SHOWN {
        return None;
    }
    let cells = |counts: &Vec<u64>| (0..classes.len()).map(|i| counts.get(i).map(u64::to_string)).collect();
    let rows: Vec<_> = classes.iter().cloned().zip(matrix.iter().map(cells)).collect();
    grid(caption, "true \\ predicted", &classes.iter().map(String::as_str).collect::<Vec<_>>(), &rows)
}

/// By how much the federated model is better at a site, with the ends of an interval.
fn gain(site: &SiteSummary, metric: &str, better: Better) -> Option<[f64; 3]> {
    let (federated, alone) = (*site.metrics.get(metric)?, *site.alone.get(metric)?);
    let gain = better.cost(alone - federated);
    if let Some(margin) = site.gain_margins.get(metric) {
        return Some([gain, gain - margin, gain + margin]);
    }
    // Unless one process scored both models, the scores count as independent (R. Newcombe, 1998), which errs on the wide side.
    let (federated, alone) =
        ((federated, *site.intervals.get(metric)?), (alone, *site.alone_intervals.get(metric)?));
    let ((a, [a_low, a_high]), (b, [b_low, b_high])) =
        if better == Better::Lower { (alone, federated) } else { (federated, alone) };
    let length = |x: f64, y: f64| (x * x + y * y).sqrt();
    Some([gain, gain - length(a - a_low, b_high - b), gain + length(a_high - a, b - b_low)])
}

/// For each metric, beginning with the objective: the baselines and the federated model on each site's own test samples.
pub(crate) fn baselines_by_site(record: &RunRecord) -> impl Iterator<Item = Grid> {
    columns(record).into_iter().filter(|metric| !REFERENCES.contains(metric)).filter_map(|metric| {
        let better =
            Score::of(metric).better.or(record.objective.as_ref().map(|objective| objective.better))?;
        verdict(record.evaluation.as_ref()?, metric, better)
    })
}

fn verdict(evaluation: &EvaluationSummary, metric: &str, direction: Better) -> Option<Grid> {
    let is_paired = evaluation.sites.iter().any(|site| site.gain_margins.contains_key(metric));
    let heading = if is_paired { "gain (95 %)" } else { "gain (95 %, unpaired)" };
    let compared = evaluation
        .sites
        .iter()
        .filter(|site| site.alone.contains_key(metric) && site.metrics.contains_key(metric))
        .count();
    let gains = || evaluation.sites.iter().filter_map(|site| gain(site, metric, direction));
    let better = gains().filter(|[_, low, _]| *low > 0.0).count();
    let worse = gains().filter(|[.., high]| *high < 0.0).count();
    let caption = match gains().next() {
        Some(_) => format!(
            "On each site's own test samples, federating clearly improved {metric} at {better} of {compared} sites and worsened it at {worse}"
        ),
        None => {
            let is_ahead = |site: &&SiteSummary| {
                site.metrics
                    .get(metric)
                    .zip(site.alone.get(metric))
                    .is_some_and(|(own, alone)| direction.cost(own - alone) < 0.0)
            };
            let ahead = evaluation.sites.iter().filter(is_ahead).count();
            format!(
                "The federated model has the {} {} at {ahead} of {compared} sites; without an interval, that may be chance",
                direction.word(),
                hcddl_domain::text::in_line(metric)
            )
        }
    };
    let row = |site: &SiteSummary| {
        let scores = [&site.alone, &site.metrics, &site.pooled].map(|values| cell(values, metric));
        let gain = gain(site, metric, direction)
            .map(|[gain, low, high]| format!("{gain:+.3} ({low:+.3} to {high:+.3})"));
        (site.name.clone(), scores.into_iter().chain([gain]).collect())
    };
    let rows: Vec<_> = evaluation.sites.iter().map(row).collect();
    grid(&caption, metric, &["alone", "federated", "pooled", heading], &rows).filter(|_| compared > 0)
}

/// Every model on all test samples, which only a simulation can measure.
pub(crate) fn baselines_overall(record: &RunRecord) -> Option<Grid> {
    let (evaluation, federated, mut metrics) =
        (record.evaluation.as_ref()?, record.scores(), columns(record));
    metrics.retain(|metric| !REFERENCES.contains(metric));
    let alone = evaluation.sites.iter().map(|site| (format!("{} alone", site.name), &site.alone_overall));
    let models = [("federated".to_owned(), federated), ("pooled".to_owned(), &evaluation.pooled)]
        .into_iter()
        .chain(alone);
    let rows: Vec<_> = models
        .filter(|(_, values)| !values.is_empty())
        .map(|(name, values)| (name, metrics.iter().map(|metric| cell(values, metric)).collect()))
        .collect();
    grid("Each model on all test samples", "model", &metrics, &rows).filter(|_| rows.len() > 1)
}
