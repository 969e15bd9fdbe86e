//! What a reader must know beside the gain: how the sites fare, and where a winner's gain comes from or may end.

use super::search::Search;
use super::state::{Run, State};
use super::summary::{BEST, changes, gain_text};
use super::verdict::{Findings, reached};
use hcddl_domain::text::in_cell;
use hcddl_report::figure::Quantity;
use hcddl_stats::quantile::mean;
use serde::Serialize;

/// Means over some runs.
#[derive(Serialize)]
pub struct Site {
    name: String,
    /// Of all sites' updates.
    share: f64,
    score: Option<f64>,
}

pub fn sites(runs: &[&Run]) -> Vec<Site> {
    let all = || runs.iter().flat_map(|run| &run.sites);
    let total: u64 = all().map(|site| site.updates).sum();
    let mut names: Vec<&String> = all().map(|site| &site.name).collect();
    names.sort();
    names.dedup();
    let site = |name: &String| {
        let own = || all().filter(|site| site.name == *name);
        let scores: Vec<f64> = own().filter_map(|site| site.score).collect();
        let share = own().map(|site| site.updates).sum::<u64>() as f64 / total.max(1) as f64;
        Site { name: name.clone(), share, score: (!scores.is_empty()).then(|| mean(&scores)) }
    };
    names.into_iter().map(site).collect()
}

/// A header and a row for each site; empty without sites.
pub fn site_table(search: &Search<'_>, findings: &Findings<'_>) -> Vec<Vec<String>> {
    let (before, after, metric) =
        (sites(&findings.baseline), sites(&findings.tuned), search.task.target.base());
    let cells = |site: &Site| {
        [Quantity::Share.text(site.share), site.score.map(|score| format!("{score:.3}")).unwrap_or_default()]
    };
    let mut header = vec!["site".to_owned(), "updates".to_owned(), metric.to_owned()];
    header.extend(after.first().into_iter().flat_map(|_| [format!("{BEST}: updates"), metric.to_owned()]));
    let row = |site: &Site| {
        let tuned = after.iter().find(|other| other.name == site.name).into_iter().flat_map(cells);
        [in_cell(&site.name, 40)].into_iter().chain(cells(site)).chain(tuned).collect()
    };
    before.first().map(|_| header).into_iter().chain(before.iter().map(row)).collect()
}

/// The dimensions in which the winner has the lowest or highest level.
pub fn edges(search: &Search<'_>, state: &State, findings: &Findings<'_>) -> Vec<String> {
    let point = findings.winner.and_then(|winner| state.candidates[winner].point.as_ref());
    point.map(|point| search.space.edges(point)).unwrap_or_default()
}

/// Sentences that qualify the headline.
pub fn notes(search: &Search<'_>, state: &State, findings: &Findings<'_>) -> Vec<String> {
    let (mut notes, plain) = (Vec::new(), search.space.plain_name());
    if let Some((reference, runs)) = &findings.reference {
        let changes = Some(changes(state, *reference).join("; "))
            .filter(|text| !text.is_empty())
            .unwrap_or("your scenario".to_owned());
        notes.push(match findings.gain_over_reference() {
            _ if findings.winner.is_some_and(|winner| search.is_plain(&state.candidates[winner])) => {
                format!("The winner is {plain} with a tuned learning rate and local steps.")
            }
            Some(gain) if reached(runs) > 0 => format!(
                "Over {plain} with a tuned learning rate and local steps ({changes}), the gain is {}.",
                gain_text(gain)
            ),
            _ => format!("With a tuned learning rate and local steps alone, {plain} misses the target."),
        });
    } else if search.has_plain() && !findings.tuned.is_empty() {
        notes.push(format!(
            "The budget was too small to tune {plain} for comparison; that alone may give much of the gain."
        ));
    }
    let edges = edges(search, state, findings);
    if !edges.is_empty() {
        notes.push(format!(
            "The winner is on the edge of the space in {}; tune {BEST} again to search beyond it.",
            edges.join(" and ")
        ));
    }
    let unfair = state.stages.iter().flat_map(|stage| &stage.runs).filter(|run| run.leaves_out_sites).count();
    if unfair > 0 {
        notes.push(format!("{unfair} of the runs reached the target without some site's data, and did not count; --allow-unused-sites admits them."));
    }
    notes
}
