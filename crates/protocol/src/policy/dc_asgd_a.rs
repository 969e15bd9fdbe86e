//! Delay-compensated asynchronous SGD with an adaptive strength, DC-ASGD-a: g~ = g + lambda_t g*g*(x_t - x_{v_i}) with
//! lambda_t = lambda_0 / sqrt(MS + eps) and MS = m MS + (1 - m) g*g, for each parameter (Zheng et al., Asynchronous
//! Stochastic Gradient Descent with Delay Compensation, arXiv 1609.08326). The defaults are the paper's for CIFAR-10.

use super::{Composition, PolicyRow, dc_asgd};
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde::Deserialize;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "dc_asgd_a",
        summary: "dc_asgd with compensation that adapts to the gradient's magnitude (DC-ASGD-a)",
        example: "{name: dc_asgd_a, lambda: 2, decay: 0.95}",
        positional: &["lambda"],
        options: options::<Options>,
        build,
    },
    trials: &["dc_asgd_a(0.04)", "dc_asgd_a(0)"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// lambda_0: strength of the correction; 0 is plain asynchronous SGD.
    lambda: f32,
    /// m: decay of the running mean square of each gradient.
    decay: f32,
}

impl Default for Options {
    fn default() -> Self {
        Self { lambda: 2.0, decay: 0.95 }
    }
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let Options { lambda, decay } = options.options()?;
    let mut fold = Choice::named("delay_compensated");
    fold.options.insert("lambda".to_owned(), lambda.into());
    fold.options.insert("adaptive".to_owned(), true.into());
    fold.options.insert("decay".to_owned(), decay.into());
    dc_asgd::compose(fold)
}
