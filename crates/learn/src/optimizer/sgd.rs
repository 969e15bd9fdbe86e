//! SGD with momentum (Polyak, 1964) or Nesterov's form of it, and an L2 penalty. As PyTorch's SGD without
//! dampening: d = g + weight_decay x; v = momentum v + d; x -= lr (nesterov ? d + momentum v : v).

use super::{LocalOptimizer, OptimizerRow, Step, check_lr, check_not_negative, check_share, direction};
use hcddl_domain::{Choice, OptionError, Tables, math, options};
use hcddl_kernels::{elementwise, multiversion};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: OptimizerRow = OptimizerRow {
    name: "sgd",
    summary: "SGD with optional momentum, Nesterov momentum and weight decay",
    example: "{name: sgd, lr: 0.1, momentum: 0.0, nesterov: false, weight_decay: 0.0, persistent: false}",
    positional: &["lr"],
    options: options::<Sgd>,
    build,
};

#[derive(Clone, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Sgd {
    /// Learning rate.
    pub(super) lr: f64,
    /// Momentum; 0 for plain SGD.
    pub(super) momentum: f64,
    /// Whether to use Nesterov momentum.
    pub(super) nesterov: bool,
    /// Factor of the L2 penalty, added to the gradient.
    pub(super) weight_decay: f64,
    /// Whether momentum is kept between jobs.
    pub(super) persistent: bool,
}

impl Default for Sgd {
    fn default() -> Self {
        Self { lr: 0.1, momentum: 0.0, nesterov: false, weight_decay: 0.0, persistent: false }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn LocalOptimizer>, OptionError> {
    let sgd: Sgd = choice.options()?;
    check_lr(sgd.lr)?;
    check_share("momentum", sgd.momentum)?;
    check_not_negative("weight_decay", sgd.weight_decay)?;
    if sgd.nesterov && sgd.momentum == 0.0 {
        let message = "`nesterov` needs momentum";
        return Err(OptionError::new("nesterov", message, "with `momentum` above 0"));
    }
    Ok(Arc::new(sgd))
}

impl LocalOptimizer for Sgd {
    fn name(&self) -> &'static str {
        "sgd"
    }

    fn lr(&self) -> f64 {
        self.lr
    }

    fn moments(&self) -> usize {
        usize::from(self.momentum != 0.0)
    }

    fn persistent(&self) -> bool {
        self.persistent
    }

    /// The velocity is then 1 + m + m^2 .. of the gradient; Nesterov's form is one step ahead.
    fn reach(&self, number: u64) -> f64 {
        if self.momentum == 0.0 {
            return 1.0;
        }
        let terms = number + u64::from(self.nesterov);
        (1.0 - math::pow(self.momentum, terms as f64)) / (1.0 - self.momentum)
    }

    fn is_elementwise(&self) -> bool {
        true
    }

    fn is_plain(&self) -> bool {
        self.momentum == 0.0 && self.weight_decay == 0.0
    }

    fn step(&self, step: Step<'_>) {
        let Step { isa, x, gradient, start, proximal, moments: [velocity, _], .. } = step;
        let (lr, decay, momentum) = (step.lr as f32, self.weight_decay as f32, self.momentum as f32);
        if momentum != 0.0 {
            with_momentum(isa, lr, decay, proximal, momentum, self.nesterov, x, gradient, start, velocity);
        } else if decay == 0.0 && proximal == 0.0 {
            elementwise::add_scaled(isa, x, -lr, gradient);
        } else {
            without_momentum(isa, lr, decay, proximal, x, gradient, start);
        }
    }

    fn is_linear(&self) -> bool {
        true
    }
}

multiversion! {
    fn without_momentum(lr: f32, decay: f32, proximal: f32, x: &mut [f32], gradient: &[f32], start: &[f32]) {
        for ((x, g), s) in x.iter_mut().zip(gradient).zip(start) {
            *x = (-lr).mul_add(direction(*x, *g, *s, decay, proximal), *x);
        }
    }

    fn with_momentum(
        lr: f32,
        decay: f32,
        proximal: f32,
        momentum: f32,
        nesterov: bool,
        x: &mut [f32],
        gradient: &[f32],
        start: &[f32],
        velocity: &mut [f32],
    ) {
        for (((x, g), s), v) in x.iter_mut().zip(gradient).zip(start).zip(velocity) {
            let d = direction(*x, *g, *s, decay, proximal);
            *v = momentum.mul_add(*v, d);
            let d = if nesterov { momentum.mul_add(*v, d) } else { *v };
            *x = (-lr).mul_add(d, *x);
        }
    }
}
