//! The windows of a model that also trains on the validation and test rows.
//!
//! Each training window has a stand-in from the whole log of its device, so that shards keep their sizes and their orders.

use super::{Source, Windows};
use crate::batch::Batch;
use crate::dataset::holdout::GOLDEN;
use crate::dataset::table::log::Windowing;
use std::collections::BTreeMap;

impl Windows {
    /// Draws the stand-ins from `all`, so that those of any part of a device's windows are spread over its whole log.
    pub fn set_refit(&mut self, all: &Self) {
        let mut devices = BTreeMap::<Source, Vec<u32>>::new();
        (0..all.len()).for_each(|index| devices.entry(all.source(index)).or_default().push(index as u32));
        let stand_in = |index: usize| {
            let own = &devices[&self.source(index)];
            own[((index as f64 * GOLDEN).fract() * own.len() as f64) as usize]
        };
        self.refit = Some(Box::new(all.select(&Vec::from_iter((0..self.len()).map(stand_in)))));
    }

    pub(crate) fn set_windowing(&mut self, how: &Windowing) {
        self.how.clone_from(how);
        self.refit.iter_mut().for_each(|refit| refit.how.clone_from(how));
    }

    /// Fills a batch with the stand-ins of these windows.
    pub(crate) fn gather_refit(&self, indexes: &[usize], to: &mut Batch) {
        self.refit.as_deref().unwrap_or(self).gather(indexes, self.how.shape(0).row_len(), to);
    }
}
