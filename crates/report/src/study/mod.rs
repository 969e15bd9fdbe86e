//! What a study found, as figures, tables and words.
//!
//! | file | section |
//! |---|---|
//! | `answer` | which method wins, and by how much |
//! | `results` | what was asked; a row for each setting |
//! | `curves` | accuracy and loss against time, updates, bytes, energy |
//! | `target` | time to accuracy; how often A beats B |
//! | `variance` | which seed the variance comes from |
//! | `divergence` | how far interleavings drift apart |
//! | `staleness` | staleness and participation |
//! | `spent` | where time, bytes and energy went |

mod answer;
mod criterion;
mod curves;
mod divergence;
mod layout;
mod privacy;
mod results;
mod spent;
mod staleness;
mod target;
mod variance;

#[doc(hidden)]
pub use answer::Answer;
#[doc(hidden)]
pub use criterion::Criterion;
pub use criterion::Versus;
pub use target::beats_across;

use super::carbon::Carbon;
use super::figure::{Key, Quantity};
use super::page::{Part, Section};
use super::read::Study;
use super::sheet::Sheet;
use hcddl_sim::study::outline::Outline;
use hcddl_stats::{Interval, Resampling};
use layout::Layout;

/// A study and what its sections share.
pub(super) struct Cx<'a> {
    study: &'a Study,
    outline: Outline,
    layout: Layout,
    how: Resampling,
    carbon: &'a Carbon,
    /// Before the names of files, where a report has several parts.
    prefix: &'a str,
    sheets: Vec<Sheet>,
}

/// Settings that are drawn together: the methods under one condition.
struct Facet {
    /// What they have in common; empty when there is one axis.
    label: String,
    /// Colour and position of each setting.
    settings: Vec<(usize, usize)>,
}

const SEEDS: [&str; 4] = ["data", "init", "interleaving", "hardware"];

/// Levels of an axis that a figure can tell apart.
const COLOURS: usize = 8;
/// Facets that a figure has room for.
const FACETS: usize = 6;
/// Rows that a figure has room for.
const SETTINGS: usize = 24;

/// The part of a report about a study, and the numbers behind it.
#[must_use]
pub fn part(
    study: &Study,
    carbon: &Carbon,
    validity: &[(String, String)],
    prefix: &str,
) -> (Part, Vec<Sheet>) {
    let outline = study.outline();
    let layout = Layout::of(study, &outline);
    let mut cx =
        Cx { study, outline, layout, how: Resampling::default(), carbon, prefix, sheets: Vec::new() };
    let mut answer = Answer::of(study).section(&cx.name("answer"));
    let curves = curves::section(&mut cx, &mut answer);
    let mut sections = vec![answer, results::section(&mut cx)];
    sections.extend(curves);
    let others: [fn(&mut Cx<'_>) -> Option<Section>; 6] = [
        target::section,
        variance::section,
        divergence::section,
        staleness::section,
        spent::section,
        spent::energy,
    ];
    sections.extend(others.into_iter().filter_map(|section| section(&mut cx)));
    // A study records the card of its own runs. The caller's is that of the base scenario.
    sections.push(super::validity::section(if cx.outline.validity.is_empty() {
        validity
    } else {
        &cx.outline.validity
    }));
    let about = study.head.question.clone().unwrap_or_default();
    (Part { title: study.head.name.clone(), about, sections }, cx.sheets)
}

impl Cx<'_> {
    /// The objective, and the other scores that the tables of every release have.
    fn scores(&self) -> Vec<(String, Quantity)> {
        let objective = self.study.objective().map(|objective| objective.metric);
        let others =
            ["accuracy", "reward", "loss"].into_iter().filter(|name| Some(*name) != objective.as_deref());
        objective
            .as_deref()
            .into_iter()
            .chain(others)
            .map(|name| (name.to_owned(), self.study.quantity(name)))
            .collect()
    }

    /// Those that have a curve.
    fn measures(&self) -> Vec<(String, Quantity)> {
        let is_known =
            |name: &str| (0..self.study.curves.len()).any(|run| self.study.curve(run, name).next().is_some());
        self.scores().into_iter().filter(|(name, _)| is_known(name)).collect()
    }

    /// Name of a file.
    fn name(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    fn sheet(&mut self, sheet: Sheet) {
        self.sheets.push(Sheet { name: self.name(&sheet.name), ..sheet });
    }

    fn label(&self, setting: usize) -> String {
        self.study.settings[setting].label.clone()
    }

    /// Settings with runs.
    fn settings(&self) -> Vec<usize> {
        (0..self.study.settings.len()).filter(|setting| !self.study.of_setting(*setting).is_empty()).collect()
    }

    /// Settings with runs, as many as a figure has room for.
    fn shown(&self, most: usize) -> Vec<usize> {
        self.settings().into_iter().take(most).collect()
    }

    fn colour(&self, setting: usize) -> usize {
        self.layout.methods.of_setting[setting]
    }

    fn facets(&self) -> Vec<Facet> {
        let known = self.settings();
        let facet = |(condition, label): (usize, &String)| {
            let settings = self.layout.conditions.settings(condition).enumerate().take(COLOURS);
            Facet {
                label: label.clone(),
                settings: settings.filter(|(_, setting)| known.contains(setting)).collect(),
            }
        };
        self.layout
            .conditions
            .labels
            .iter()
            .enumerate()
            .map(facet)
            .filter(|facet| !facet.settings.is_empty())
            .take(FACETS)
            .collect()
    }

    /// What the colours of facets stand for.
    fn keys(&self) -> Vec<Key> {
        layout::keys(&self.layout.methods.labels)
    }

    /// Without a seed of its own, the hardware is drawn anew for each interleaving.
    fn seed_name(&self, factor: usize) -> &'static str {
        match SEEDS[factor] {
            "interleaving" if self.outline.hardware_follows_interleaving => "interleaving and hardware",
            name => name,
        }
    }

    /// A sentence for where timing cannot be told from hardware, or nothing.
    fn mixed_seeds(&self) -> Option<&'static str> {
        self.outline.hardware_follows_interleaving.then_some("Each interleaving seed also draws other devices. Set `seeds.hardware` in the study to vary the order of events alone.")
    }

    /// What a figure with facets leaves out, as a sentence; empty when nothing.
    fn left_out(&self) -> String {
        let drawn: usize = self.facets().iter().map(|facet| facet.settings.len()).sum();
        let all = self.settings().len();
        if drawn == all {
            String::new()
        } else {
            format!(" {drawn} of {all} settings are drawn; all are in the data.")
        }
    }

    /// The interval of a column's mean. With few, skewed runs the bootstrap reaches values that cannot occur; cutting
    /// them off keeps the coverage.
    fn mean_interval(&self, runs: &[usize], column: &str, quantity: Quantity) -> Option<Interval> {
        let values = self.study.values(runs, column);
        let interval = self.study.design(runs).mean_interval(&values, &self.how)?;
        // A loss of the user's own can be negative.
        let is_positive =
            quantity != Quantity::Plain || column == "loss" && values.iter().all(|value| *value >= 0.0);
        let [low, high] = [interval.low, interval.high]
            .map(|end| self.study.clamp(column, if is_positive { end.max(0.0) } else { end }));
        Some(Interval { low, high })
    }
}
