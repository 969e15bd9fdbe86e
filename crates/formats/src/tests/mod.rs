//! The datasets that need these readers.

mod folders;
mod lidar;
mod npz;

use crate::npy;
use hcddl_data::dataset::{self, BuildData, DataContext, DataSet, Order, Samples};
use hcddl_data::shape::DataShape;
use hcddl_domain::{Choice, OptionError, Row};
use std::path::Path;

fn row(name: &str) -> Row<BuildData> {
    *dataset::table().get(name).unwrap()
}
