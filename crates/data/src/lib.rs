//! Training data. The unit is a [`DataSource`]: the samples of one node, with their number and [`Schema`].
//!
//! Sources come from a [`central`] dataset that is partitioned, from the [`portion`] that was pushed to a device, or from a
//! node's own folder ([`sites`]).

pub mod augment;
pub mod batch;
pub mod central;
pub mod dataset;
#[doc(hidden)]
pub mod disclosure;
#[doc(hidden)]
pub mod limits;
pub mod memory;
#[doc(hidden)]
pub mod options;
mod order;
pub mod partition;
pub mod portion;
#[doc(hidden)]
pub mod protection;
pub mod shape;
pub mod sites;
mod source;

pub use dataset::look::Look;
pub use source::{DataSource, Partitioned, Schema};
