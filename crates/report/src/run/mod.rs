//! What one run did, as figures, tables and words.
//!
//! | file | section |
//! |---|---|
//! | `results` | how it ended; learning curves |
//! | `evaluation` | results by site and class; baselines |
//! | `episode` | what the final policy does in its environment |
//! | `series` | forecasts and anomalies of a log |
//! | `side_by_side` | several runs in the same figures |
//! | `time` | where each node's time went; who did what when |
//! | `path` | the critical path over commits, and what lies on it |
//! | `diagnosis` | the bottleneck in one sentence |
//! | `updates` | staleness and participation |
//! | `inverted` | samples that were found in updates |
//! | `peers` | peers' own models, their graph, the maps of robots |
//! | `devices` | clocks, processors and links of a deployed run |
//! | `spent` | traffic, energy, carbon |

mod devices;
#[doc(hidden)]
pub mod diagnosis;
mod episode;
mod evaluation;
pub mod inverted;
pub mod path;
pub mod peers;
mod results;
#[doc(hidden)]
pub mod series;
mod side_by_side;
mod spent;
mod time;
mod updates;

pub use side_by_side::together;

use super::carbon::Carbon;
use super::page::{Block, Part, Section};
use super::read::Run;
use super::sheet::Sheet;
use hcddl_domain::error::UserError;
use hcddl_plan::measure::record::RunRecord;

/// A run and what its sections share.
pub(super) struct Cx<'a> {
    run: &'a Run,
    record: RunRecord,
    carbon: &'a Carbon,
    prefix: &'a str,
    sheets: Vec<Sheet>,
}

/// The part of a report about a run, and the numbers behind it.
///
/// # Errors
/// [`UserError`] when a file of the run is damaged.
pub fn part(
    run: &Run,
    carbon: &Carbon,
    validity: &[(String, String)],
    prefix: &str,
) -> Result<(Part, Vec<Sheet>), UserError> {
    let mut cx = Cx { run, record: run.record(), carbon, prefix, sheets: Vec::new() };
    let mut sections = Vec::from_iter(series::section(&mut cx)?);
    sections.push(results::section(&mut cx)?);
    sections.extend(episode::section(&mut cx)?);
    let others: [fn(&mut Cx<'_>) -> Option<Section>; 10] = [
        evaluation::section,
        evaluation::baselines,
        peers::section,
        time::section,
        path::section,
        updates::section,
        inverted::section,
        devices::section,
        spent::traffic,
        spent::energy,
    ];
    sections.extend(others.into_iter().filter_map(|section| section(&mut cx)));
    let mut card = super::validity::section(validity);
    card.blocks.push(Block::Verbatim("The scenario as it was run".to_owned(), run.plan.clone()));
    sections.push(card);
    let about = match run.unfinished() {
        Some(state) => format!("Not finished ({state}): these are the results so far."),
        None => format!("{} Ended {}.", cx.record, cx.record.ended()),
    };
    Ok((Part { title: run.summary.name.clone(), about, sections }, cx.sheets))
}

impl Cx<'_> {
    fn name(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    fn sheet(&mut self, sheet: Sheet) {
        self.sheets.push(Sheet { name: self.name(&sheet.name), ..sheet });
    }
}
