//! A table as a sensor log, whose samples are windows of time.
//!
//! `clock` gives each row its time, `order` sorts the rows, and `resample` puts them on a grid of equal steps. Training (`load`) and
//! prediction (`apply`) share these three, and `windowing` turns a window of the grid into a model's inputs for both.

pub(crate) mod agree;
pub(crate) mod apply;
mod clock;
mod kinds;
mod load;
mod moment;
mod options;
mod order;
mod outline;
mod phase;
mod resample;
mod survey;
mod timeline;

pub use hcddl_data::dataset::table::log::*;
pub(super) use options::{LogOptions, has_windows};
pub use outline::{Outline, outline};
pub(super) use survey::{Surveyed, open};
