//! Results by site and by class, and the comparison with models that were not federated.

use super::Cx;
use crate::page::{Block, Section, Table};
use crate::scores::{self, Grid};
use crate::sheet::Sheet;
use hcddl_plan::measure::evaluation::EvaluationSummary;
use hcddl_plan::measure::score::BUILT_IN;

/// With more sites, their confusion matrices are left to summary.json.
const MATRICES_SHOWN: usize = 12;

fn block(Grid { caption, header, rows }: Grid) -> Block {
    Block::Table(Table { caption, header, rows, words: 1 })
}

pub(super) fn section(cx: &mut Cx<'_>) -> Option<Section> {
    let record = &cx.record;
    let evaluation = record.evaluation.as_ref()?;
    let mut section = Section::new("Evaluation");
    evaluation
        .caveats(record.totals.commits)
        .iter()
        .for_each(|caveat| section.text(format!("Note: {caveat}.")));
    scores::doubts(record)
        .iter()
        .filter(|doubt| !record.warnings.contains(doubt))
        .for_each(|doubt| section.text(format!("Warning: {doubt}.")));
    let matrix = |caption: &str, counts: &[Vec<u64>]| scores::confusion(caption, &evaluation.classes, counts);
    let mut grids = vec![
        scores::planted(record),
        scores::sites(record),
        matrix("Confusion matrix", &evaluation.confusion_matrix),
    ];
    for site in evaluation.sites.iter().filter(|_| evaluation.sites.len() <= MATRICES_SHOWN) {
        grids.push(matrix(&format!("Confusion matrix at {}", site.name), &site.confusion_matrix));
    }
    section.blocks.extend(grids.into_iter().flatten().map(block));
    if !evaluation.sites.is_empty() {
        cx.sheet(sheet(evaluation));
    }
    (!section.blocks.is_empty()).then_some(section)
}

pub(super) fn baselines(cx: &mut Cx<'_>) -> Option<Section> {
    let record = &cx.record;
    let mut section = Section::new("Was federating worth it?");
    section.text(
        "Each site also trained a model alone, from the same initial weights and for the same number of rounds. A \
         simulation adds a pooled model, trained on all samples in one place. Differences on few test samples may be chance.",
    );
    let by_site = scores::baselines_by_site(record);
    section.blocks.extend(scores::baselines_overall(record).into_iter().chain(by_site).map(block));
    (section.blocks.len() > 1).then_some(section)
}

/// A row for each site and model.
fn sheet(evaluation: &EvaluationSummary) -> Sheet {
    let mut rows = Vec::new();
    for site in &evaluation.sites {
        let models = [
            ("federated", &site.metrics),
            ("alone", &site.alone),
            ("alone_overall", &site.alone_overall),
            ("pooled", &site.pooled),
        ];
        rows.extend(
            models
                .into_iter()
                .filter(|(_, values)| !values.is_empty())
                .map(|(model, values)| (site, model, values)),
        );
    }
    let sheet = Sheet::new("sites")
        .text("site", rows.iter().map(|(site, ..)| site.name.clone()))
        .text("model", rows.iter().map(|(_, model, _)| (*model).to_owned()));
    // The released columns are there even if they are empty.
    let mut metrics =
        Vec::from_iter(BUILT_IN[..8].iter().map(|score| score.name).filter(|name| *name != "reward"));
    let measured = std::collections::BTreeSet::from_iter(
        rows.iter().flat_map(|(.., values)| values.keys().map(String::as_str)),
    );
    metrics.extend(Vec::from_iter(measured.into_iter().filter(|name| !metrics.contains(name))));
    metrics.into_iter().fold(sheet, |sheet, metric| {
        sheet.float(metric, rows.iter().map(|(.., values)| values.get(metric).copied().unwrap_or(f64::NAN)))
    })
}
