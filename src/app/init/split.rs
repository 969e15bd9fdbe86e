//! Chooses how a table is split, from the user's flags or else from its rows.

use super::InitOptions;
use super::layout::{Kind, Layout};
use super::recipe::noted;
use super::template::scalar;
use crate::app::Context;
use crate::app::session::Session;
use hcddl_learn::data::readers::{listed, quoted};
use hcddl_learn::sites::sites_in;
use hcddl_tables::inspect::{Dependence, Findings, inspect};
use hcddl_tables::{TableOptions, expand};

/// The table, or those of the sites. Loading the data reports what cannot be read here.
pub(super) fn tables(layout: &Layout, draft: &Session<'_>) -> Vec<TableOptions> {
    let Ok(options) = TableOptions::from_choice(&draft.plan.learning.data) else { return Vec::new() };
    let Kind::TableSites(_) = layout.kind else { return vec![options] };
    sites_in(&layout.path)
        .unwrap_or_default()
        .values()
        .filter_map(|site| options.of_site(site).ok())
        .collect()
}

/// Of the largest table.
fn findings(layout: &Layout, draft: &Session<'_>) -> Option<Findings> {
    let bytes = |own: &TableOptions| -> u64 {
        expand(&own.train).iter().flatten().flat_map(|file| file.metadata()).map(|file| file.len()).sum()
    };
    inspect(&tables(layout, draft).into_iter().max_by_key(bytes)?).ok()
}

/// The dataset's options that follow from its rows. Says what was recognised.
pub(super) fn recognise(
    cx: &Context<'_>,
    layout: &Layout,
    draft: &Session<'_>,
    flags: &InitOptions,
) -> Vec<(&'static str, String)> {
    let Some(Findings { dependence, test_fraction, mut codes, telling_site, personal, warnings }) =
        findings(layout, draft)
    else {
        return Vec::new();
    };
    let (mut options, is_written) =
        (Vec::new(), |key: &str| draft.plan.learning.data.options.contains_key(key));
    if flags.epsilon.is_some() && matches!(dependence, Some(Dependence::Time(_) | Dependence::Order)) {
        if !is_written("test") {
            cx.warn("the rows seem to be in time order, but a private run holds out random ones, so its score may be too high; name a file of later rows with --test");
        }
    } else if !["group", "time", "test_rows"].into_iter().any(is_written) {
        let is_open = !is_written("ordered");
        warnings.iter().filter(|_| is_open).for_each(|warning| cx.warn(warning));
        options.extend(dependence.filter(|_| is_open).map(|dependence| {
            let (key, value, finding, held) = match dependence {
                Dependence::Group(name) => (
                    "group",
                    scalar(&name),
                    format!("{} seems to name subjects with several rows", quoted(&name)),
                    "whole subjects",
                ),
                Dependence::Time(name) => (
                    "time",
                    scalar(&name),
                    format!("the rows seem to be a log over {}", quoted(&name)),
                    "the latest rows",
                ),
                Dependence::Order => (
                    "ordered",
                    "true".to_owned(),
                    "the rows are sorted by a column of times".to_owned(),
                    "the last rows",
                ),
            };
            cx.note(
                "split",
                &format!("{finding}, so {held} are held out; remove `dataset.{key}` for a random split"),
            );
            (key, noted(value, &format!("{held} are held out")))
        }));
        if let Some(fraction) = test_fraction.filter(|_| !is_written("test_fraction")) {
            let reason = "the label changes too rarely for a fifth of the rows to test it";
            cx.note("split", &format!("{reason}, so `dataset.test_fraction` is {fraction}"));
            options.push(("test_fraction", noted(fraction, reason)));
        }
    }
    if !personal.is_empty() && !is_written("schema") && !flags.has_data_option("skip") {
        cx.note(
            "columns",
            &format!(
                "{} may identify a person, and will be left out by `dataset.skip`",
                listed(&personal, 20)
            ),
        );
        let names: Vec<String> = flags.skip.iter().chain(&personal).map(|name| scalar(name)).collect();
        options.push(("skip", format!("[{}]", names.join(", "))));
    }
    codes.retain(|_| !["columns", "schema", "group", "time"].into_iter().any(is_written));
    if !codes.is_empty() {
        cx.note(
            "columns",
            &format!(
                "the numbers in {} seem to be codes, so they are read as categories",
                listed(&codes, 10)
            ),
        );
    }
    if let Some(site) = telling_site.filter(|_| {
        flags.epsilon.is_none()
            && flags.group != flags.site
            && !["columns", "schema"].into_iter().any(is_written)
    }) {
        cx.note("columns", &format!("the sites differ in their level, so {} is an input too; for a model of unknown sites, remove it from `dataset.columns`", quoted(&site)));
        codes.push(flags.site.clone().unwrap_or(site));
    }
    if !codes.is_empty() {
        let each: Vec<String> = codes.iter().map(|name| format!("{}: categorical", scalar(name))).collect();
        options.push(("columns", format!("{{{}}}", each.join(", "))));
    }
    options
}
