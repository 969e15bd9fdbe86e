//! The table of efficiencies that built-in devices have: `efficiency.json`, as `hcddl profile --device` writes one.
//!
//! It is of a PC with AVX2, and its `unfold_strips` are its `unfold`. The kinds of convolutions that do not unfold are of a Zen 5 with the
//! same instructions; those that only move values times .46, which is how the transposes of the two compare.

use super::Efficiency;
use super::efficiency::{Grid, narrow_panel};
use hcddl_domain::operation::Kind;
use std::sync::{Arc, LazyLock};

/// The axes of a [`Grid`].
type Axes = &'static [&'static [u32]];

/// An [`Efficiency`] that lies in the program.
struct Constants {
    kinds: &'static [(Kind, Axes, &'static [f64])],
    reach: &'static [(f64, f64)],
    cache: f64,
    context: [f64; 2],
}

/// As `build.rs` has read it.
#[allow(clippy::approx_constant, reason = "they are measured")]
static CONSTANTS: Constants = include!(concat!(env!("OUT_DIR"), "/efficiency.rs"));

/// The table; all devices share it.
pub(super) fn table() -> Arc<Efficiency> {
    static TABLE: LazyLock<Arc<Efficiency>> = LazyLock::new(|| {
        let Constants { kinds, reach, cache, context } = CONSTANTS;
        let kinds = kinds.iter().map(|&(kind, axes, efficiency)| {
            (
                kind,
                Grid { axes: axes.iter().map(|axis| axis.to_vec()).collect(), efficiency: efficiency.into() },
            )
        });
        Arc::new(Efficiency {
            kinds: kinds.collect(),
            reach: reach.to_vec(),
            cache,
            context,
            panel: narrow_panel(),
        })
    });
    Arc::clone(&TABLE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_constants_are_the_file_as_a_scenario_would_read_it() {
        let read: Efficiency = serde_json::from_str(include_str!("efficiency.json")).unwrap();
        assert_eq!(read.check(), Ok(()));
        assert_eq!(*table(), read);
    }
}
