//! Staleness-aware asynchronous SGD: eta_eff = eta / max(1, tau) (Zhang et al., Staleness-aware Async-SGD for
//! Distributed Deep Learning, arXiv 1511.05950).

use super::asynchronous::{Async, Weighting};
use super::{Claims, Composition, Local, PolicyRow, choice};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, NoOptions, OptionError, Row, Tables, options};

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "staleness_aware",
        summary: "asynchronous; the learning rate of an update is divided by its staleness",
        example: "{name: staleness_aware}",
        positional: &[],
        options: options::<NoOptions>,
        build,
    },
    trials: &["staleness_aware"],
};

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let NoOptions {} = options.options()?;
    Ok(Composition {
        policy: Box::new(Async::new(Weighting::Inverse, None)),
        update: UpdateKind::Gradient,
        fold: choice("sum", None),
        optimizer: choice("sgd", Some(("lr", 0.1))),
        local: Local::default(),
        rounds: false,
        claims: Claims { sequential: true, ..Claims::default() },
    })
}
