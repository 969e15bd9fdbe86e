//! Delay-compensated asynchronous SGD: g~ = g + lambda g*g*(x_t - x_{v_i}), where x_{v_i} is the snapshot that
//! this very worker computed on (Zheng et al., Asynchronous Stochastic Gradient Descent with Delay
//! Compensation, arXiv 1609.08326). The compensation is the fold `delay_compensated`.

use super::asynchronous::{Async, Weighting};
use super::fold::delay_compensated::{DelayCompensated, Snapshot, parse};
use super::{Claims, Composition, Local, PolicyRow, choice};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, OptionError, Row, Tables, options};

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "dc_asgd",
        summary: "asynchronous SGD with delay compensation of stale gradients (DC-ASGD)",
        example: "{name: dc_asgd, lambda: 0.04, adaptive: false, decay: 0.95, snapshot: own}",
        positional: &["lambda"],
        options: options::<DelayCompensated>,
        build,
    },
    trials: &[
        "dc_asgd",
        "dc_asgd(0)",
        "{name: dc_asgd, lambda: 0.1, adaptive: true}",
        "{name: dc_asgd, snapshot: shared}",
    ],
};

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    compose(Choice { name: "delay_compensated".to_owned(), ..options.clone() })
}

/// Asynchronous SGD with this compensation.
pub(super) fn compose(fold: Choice) -> Result<Composition, OptionError> {
    let DelayCompensated { lambda, snapshot, .. } = parse(&fold)?;
    let sequential = lambda == 0.0 || snapshot == Snapshot::Own;
    Ok(Composition {
        policy: Box::new(Async::new(Weighting::One, None)),
        update: UpdateKind::Gradient,
        fold,
        optimizer: choice("sgd", Some(("lr", 0.1))),
        local: Local::default(),
        rounds: false,
        claims: Claims { sequential, ..Claims::default() },
    })
}
