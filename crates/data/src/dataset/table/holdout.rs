//! Chooses test rows while the file streams by, so that they never enter the statistics.

use crate::dataset::unit::draw;
use hcddl_domain::Stream;

#[derive(Debug)]
pub(super) enum Holdout {
    Nothing,
    Everything,
    /// All rows after so many more.
    After(u64),
    /// Each unit by its own draw.
    Units {
        fraction: f64,
        seed: u64,
    },
    /// The rows of each class form blocks of `1 / fraction`, and one random row of each block is held out.
    Stratified {
        fraction: f64,
        stream: Stream,
        classes: Vec<Block>,
    },
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Block {
    number: u64,
    seen: u64,
    end: u64,
    chosen: u64,
}

impl Holdout {
    pub fn stratified(fraction: f64, seed: u64) -> Self {
        Self::Stratified { fraction, stream: Stream::new(seed, "table holdout", 0, 0), classes: Vec::new() }
    }

    /// Whether the next row, of this class and unit, is a test row.
    pub fn takes(&mut self, class: usize, unit: Option<u64>) -> bool {
        match self {
            Self::Nothing => false,
            Self::Everything | Self::After(0) => true,
            Self::After(rows) => {
                *rows -= 1;
                false
            }
            Self::Units { fraction, seed } => {
                unit.is_some_and(|key| draw(key, *seed, "table holdout") < *fraction)
            }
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
