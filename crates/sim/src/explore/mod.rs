//! Exploration: searches the orders of events that physically possible delays can bring about, for the worst result
//! and for broken laws. A schedule that breaks a law is shrunk to the few decisions that it needs.
//!
//! Read in this order: `bounds` (what is possible), `strategy` (what is tried), `laws` and `judge` (what must hold),
//! `attempt` (one run), `shrink`, `search` (all of it), `report`. Tests add `checked`, with `journal` and `orders`.

pub mod attempt;
pub mod bounds;
mod checked;
mod journal;
pub mod judge;
pub mod laws;
mod orders;
pub mod report;
pub mod search;
pub mod shrink;
mod story;
pub mod strategy;
mod variation;

pub use bounds::Reach;
pub use checked::{Checked, EXPECT, Remarks};
pub use orders::{Orders, enumerate};
pub use search::{Exploration, ExploreOptions, Finding, Tried, explore, explore_checked};
pub use strategy::Strategy;
pub use variation::Variation;
