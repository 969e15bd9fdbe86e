//! The rows that an error or a warning is about.

pub use hcddl_data::dataset::table::error::*;
use std::fmt;

/// The rows in which something happened.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    pub count: u64,
    pub first_row: u64,
    pub example: String,
}

impl Tally {
    pub fn add(&mut self, row: u64, example: impl fmt::Display) {
        if self.count == 0 {
            (self.first_row, self.example) = (row, example.to_string());
        }
        self.count += 1;
    }

    pub fn add_several(&mut self, first_row: u64, count: u64) {
        if self.count == 0 {
            self.first_row = first_row;
        }
        self.count += count;
    }

    /// The rows in words, if there are any.
    pub fn rows(&self) -> Option<String> {
        match self.count {
            0 => None,
            1 => Some(format!("row {}", self.first_row)),
            count => Some(format!("row {} and {} more", self.first_row, count - 1)),
        }
    }
}
