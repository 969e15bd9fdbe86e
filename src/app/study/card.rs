//! The validity card of a study: the cards of all its settings, with each fact once.

use hcddl_domain::error::UserError;
use hcddl_report::validity::{self, Calibrated};
use hcddl_sim::study::Study;
use hcddl_sim::study::added::HARDWARE;
use hcddl_sim::study::design::Cell;
use std::collections::BTreeMap;

pub(super) fn of(study: &Study<'_>) -> Result<Vec<(String, String)>, UserError> {
    let cells: Vec<Cell<'_>> =
        (0..study.runs).step_by(study.runs_of_setting() as usize).map(|run| study.cell(run)).collect();
    let mut subjects = Vec::new();
    let mut holders: BTreeMap<(String, String), Vec<&Cell<'_>>> = BTreeMap::new();
    for cell in &cells {
        let written = study.scenario(cell)?;
        let plan = study.plan_of(cell, &written)?;
        let mut card = if study.outline.is_deployed {
            validity::deployed_as(&plan)
        } else {
            let mut sections =
                serde_json::json!({"devices": written.file.devices, "network": written.file.network});
            remove_nulls(&mut sections);
            validity::card(&plan, Calibrated::of(&sections))
        };
        // The plan only counts them, and they may be all that the levels differ in.
        if let Some((_, text)) = card.iter_mut().find(|(subject, _)| subject == "injections") {
            let mut injections = serde_json::json!(written.file.injections);
            injections.as_array_mut().into_iter().flatten().for_each(remove_nulls);
            *text = hcddl_domain::text::in_cell(&hcddl_sim::study::file::label(&injections), 300);
        }
        for fact in card {
            if !subjects.contains(&fact.0) {
                subjects.push(fact.0.clone());
            }
            holders.entry(fact).or_default().push(cell);
        }
    }
    let mut facts: Vec<_> = holders.into_iter().collect();
    facts.sort_by_key(|((subject, _), own)| {
        (subject == "weak point", subjects.iter().position(|known| known == subject), own[0].combination)
    });
    let qualified = |((subject, text), own): ((String, String), Vec<&Cell<'_>>)| {
        (
            subject,
            if own.len() >= cells.len() { text } else { format!("at {}: {text}", describe(study, &own)) },
        )
    };
    Ok(facts.into_iter().map(qualified).collect())
}

/// A key that was not written serialises as null.
fn remove_nulls(value: &mut serde_json::Value) {
    if let Some(map) = value.as_object_mut() {
        map.retain(|_, value| !value.is_null());
        map.values_mut().for_each(remove_nulls);
    }
}

/// Names some settings by the levels that set them apart, or else one by one.
fn describe(study: &Study<'_>, cells: &[&Cell<'_>]) -> String {
    let mut parts = Vec::new();
    let mut product = 1;
    for (index, axis) in study.axes.iter().enumerate().filter(|(_, axis)| axis.name != HARDWARE) {
        let labels = axis.levels.iter().map(|level| level.label.as_str());
        let own: Vec<&str> =
            labels.filter(|label| cells.iter().any(|cell| cell.levels[index].label == *label)).collect();
        product *= own.len();
        if own.len() < axis.levels.len() {
            parts.push(format!("{}={}", axis.name, own.join(" or ")));
        }
    }
    if product == cells.len() {
        parts.join(", ")
    } else {
        cells.iter().map(|cell| study.levels(cell)).collect::<Vec<_>>().join("; ")
    }
}
