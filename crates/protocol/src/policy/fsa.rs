//! GeoMX's fully synchronous algorithm: gradients are added up in each party, and the sums again at the global server, whose
//! optimiser steps along the total. As its workers send the mean gradient of a batch, the step grows with their number:
//! choose the learning rate accordingly, or take `sync`, which averages.

use super::synchronous::{Sync, SyncOptions};
use super::{Composition, Local, PolicyRow, choice};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, OptionError, Row, Tables, options};

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "fsa",
        summary: "fully synchronous rounds that sum gradients at every level (GeoMX's FSA)",
        example: "{name: fsa, clients: null, fraction: null, backup: 0, wait_for: null, cancel: false, timeout: null}",
        positional: &[],
        options: options::<SyncOptions>,
        build,
    },
    trials: &["fsa"],
};

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let options = SyncOptions::checked(options)?;
    Ok(Composition {
        claims: options.claims(),
        policy: Box::new(Sync::new(options)),
        update: UpdateKind::Gradient,
        fold: choice("sum", None),
        optimizer: choice("sgd", Some(("lr", 0.1))),
        local: Local::default(),
        rounds: true,
    })
}
