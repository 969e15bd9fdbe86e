//! Chooses test rows while the file streams by, so that they never enter the statistics.

use super::{Part, Split};
use crate::error::{Result, TableError};
use crate::options::TableOptions;
use hcddl_data::dataset::holdout::{drawn, latest};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{OptionError, Stream};
use std::collections::BTreeSet;

const PURPOSE: &str = "table holdout";

#[derive(Clone, Debug)]
pub(crate) enum Holdout {
    Nothing,
    Everything,
    /// All rows after so many more.
    After(u64),
    /// Decided in an earlier pass.
    Listed(std::vec::IntoIter<bool>),
    /// The rows of each class form blocks of `1 / fraction`, and one random row of each block is held out.
    Stratified {
        fraction: f64,
        stream: Stream,
        classes: Vec<Block>,
    },
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Block {
    number: u64,
    seen: u64,
    end: u64,
    chosen: u64,
}

impl Holdout {
    /// The test rows of a training file. Unless they are drawn row by row, this reads the file.
    pub fn of(part: &mut Part, options: &TableOptions, seed: u64) -> Result<Self> {
        let fraction = options.fraction();
        if options.test.is_some() || fraction == 0.0 {
            return Ok(Self::Nothing);
        }
        if options.holdout.test_rows.is_none() && !options.has_units() && !options.has_times() {
            return Ok(Self::Stratified {
                fraction,
                stream: Stream::new(seed, PURPOSE, 0, 0),
                classes: Vec::new(),
            });
        }
        part.survey(options, Self::Everything, &mut [])?;
        let all = part.rows(Split::Test);
        if let Some(rows) = options.holdout.test_rows {
            OptionError::check(
                (1..all).contains(&rows),
                "test_rows",
                rows,
                &format!("1 to {} of the {all} rows", all - 1),
            )?;
            return Ok(Self::After(all - rows));
        }
        if !options.has_times() {
            return Ok(Self::Listed(
                drawn(&part.units, fraction, (seed, PURPOSE), !options.isolates_rows).into_iter(),
            ));
        }
        if all > 1 && part.times.iter().all(|time| *time == part.times[0]) {
            let message = "has no rows or groups that begin later than others";
            return Err(TableError::file(&part.file.path, message, "name another column, or remove `time`")
                .at("time"));
        }
        let owners = if options.has_units() { &[][..] } else { &part.owners };
        Ok(Self::Listed(latest(&part.times, owners, fraction).into_iter()))
    }

    /// Returns to training the rows of owners that a random split has left without any, and says whether there are some.
    pub fn spare_owners(&mut self, part: &Part, options: &TableOptions) -> bool {
        if !matches!(self, Self::Stratified { .. }) || options.needs.behaviour.has(Legacy::OwnersWithoutRows)
        {
            return false;
        }
        let rows = || part.splits.iter().flatten().zip(&part.owners);
        let training =
            BTreeSet::from_iter(rows().filter(|(split, _)| **split == Split::Train).map(|(_, owner)| owner));
        let is_needed = part.owners.iter().any(|owner| !training.contains(owner));
        if is_needed {
            let held = rows().map(|(split, owner)| *split == Split::Test && training.contains(owner));
            *self = Self::Listed(Vec::from_iter(held).into_iter());
        }
        is_needed
    }

    /// Whether the next row, of this class, is a test row.
    pub fn takes(&mut self, class: usize) -> bool {
        match self {
            Self::Nothing => false,
            Self::Everything | Self::After(0) => true,
            Self::After(rows) => {
                *rows -= 1;
                false
            }
            Self::Listed(rows) => rows.next().unwrap_or(false),
            Self::Stratified { fraction, stream, classes } => {
                classes.resize(classes.len().max(class + 1), Block::default());
                let block = &mut classes[class];
                if block.seen == block.end {
                    // The first row of a class is always trained on.
                    let start = block.seen.max(1);
                    block.number += 1;
                    block.end = ((block.number as f64 / *fraction).round() as u64).max(start + 1);
                    block.chosen = start + stream.below(block.end - start);
                }
                block.seen += 1;
                block.seen - 1 == block.chosen
            }
        }
    }
}
