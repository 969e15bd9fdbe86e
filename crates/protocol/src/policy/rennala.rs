//! Rennala SGD: x+ = x - eta (1/K) sum of K gradients at x itself. A worker that is done gets x again until there are K;
//! what was begun at an older x is finished and thrown away (Tyurin and Richtarik, Optimal Time Complexities of Parallel
//! Stochastic Optimization Methods Under a Fixed Computation Model, arXiv 2305.12387). It is K-batch-sync without the
//! message that tells the others to stop.

use super::{Composition, PolicyRow, k_batch_sync};
use hcddl_domain::{Choice, OptionError, Row, Tables, options};

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "rennala",
        summary: "commits K batches of the newest version and ignores older ones (Rennala SGD)",
        example: "{name: rennala, k: 4}",
        positional: &["k"],
        options: options::<k_batch_sync::Options>,
        build,
    },
    trials: &["rennala", "rennala(1)", "rennala(7)"],
};

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    k_batch_sync::compose(options, false)
}
