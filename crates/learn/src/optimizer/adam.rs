//! Adam (Kingma and Ba, arXiv 1412.6980) with an L2 penalty, as PyTorch has it: g += weight_decay x;
//! m = b1 m + (1 - b1) g; v = b2 v + (1 - b2) g^2; x -= lr / (1 - b1^t) m / (sqrt(v) / sqrt(1 - b2^t) + epsilon).
//! AdamW (Loshchilov and Hutter, arXiv 1711.05101) has no penalty and begins with x *= 1 - lr weight_decay.
//! AMSGrad (Reddi et al., arXiv 1904.09237) divides by the largest v so far.
//! The factors of a step are computed in f64 and rounded once.

use super::{LocalOptimizer, OptimizerRow, Step, check_lr, check_not_negative, check_share, direction};
use hcddl_domain::{OptionError, math, options};
use hcddl_kernels::multiversion;
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: OptimizerRow = OptimizerRow {
    name: "adam",
    summary: "Adam with an L2 penalty",
    example: "{name: adam, lr: 0.001, beta1: 0.9, beta2: 0.999, epsilon: 1.0e-8, weight_decay: 0.0, \
              persistent: false}",
    positional: &["lr"],
    options: options::<Adam>,
    build: |choice, _| checked(choice.options()?),
};

pub(super) const DECOUPLED_ROW: OptimizerRow = OptimizerRow {
    name: "adamw",
    summary: "Adam with decoupled weight decay",
    example: "{name: adamw, lr: 0.001, beta1: 0.9, beta2: 0.999, epsilon: 1.0e-8, weight_decay: 0.01, \
              persistent: false}",
    positional: &["lr"],
    options: |generator| {
        let mut schema = options::<Adam>(generator);
        schema.ensure_object()["properties"]["weight_decay"]["default"] = DECOUPLED_DECAY.into();
        schema
    },
    build: |choice, _| {
        let adam: Adam = choice.options()?;
        let is_given = choice.options.contains_key("weight_decay");
        let weight_decay = if is_given { adam.weight_decay } else { DECOUPLED_DECAY };
        checked(Adam { weight_decay, is_decoupled: true, ..adam })
    },
};

/// The one default in which PyTorch's AdamW differs from its Adam.
const DECOUPLED_DECAY: f64 = 0.01;

#[derive(Clone, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Adam {
    /// Learning rate.
    lr: f64,
    /// Decay of the mean of the gradients.
    beta1: f64,
    /// Decay of the mean of the squared gradients.
    beta2: f64,
    /// Added to the denominator.
    epsilon: f64,
    /// Weight decay: an L2 penalty added to the gradient in `adam`, decoupled decay in `adamw`.
    weight_decay: f64,
    /// Whether the moment estimates are kept between jobs.
    persistent: bool,
    /// Whether to divide by the largest mean of squares so far, as PyTorch's option of this name does.
    amsgrad: bool,
    #[serde(skip)]
    is_decoupled: bool,
}

impl Default for Adam {
    fn default() -> Self {
        Self {
            lr: 1e-3,
            beta1: 0.9,
            beta2: 0.999,
            epsilon: 1e-8,
            weight_decay: 0.0,
            persistent: false,
            amsgrad: false,
            is_decoupled: false,
        }
    }
}

fn checked(adam: Adam) -> Result<Arc<dyn LocalOptimizer>, OptionError> {
    check_lr(adam.lr)?;
    check_share("beta1", adam.beta1)?;
    check_share("beta2", adam.beta2)?;
    OptionError::check(adam.epsilon > 0.0 && adam.epsilon.is_finite(), "epsilon", adam.epsilon, "above 0")?;
    check_not_negative("weight_decay", adam.weight_decay)?;
    Ok(Arc::new(adam))
}

impl LocalOptimizer for Adam {
    fn name(&self) -> &'static str {
        if self.is_decoupled { DECOUPLED_ROW.name } else { ROW.name }
    }

    fn lr(&self) -> f64 {
        self.lr
    }

    fn moments(&self) -> usize {
        2 + usize::from(self.amsgrad)
    }

    fn persistent(&self) -> bool {
        self.persistent
    }

    fn is_elementwise(&self) -> bool {
        true
    }

    fn step(&self, step: Step<'_>) {
        self.step_with(step, &mut []);
    }

    fn step_with(&self, step: Step<'_>, largest: &mut [f32]) {
        let (decay, penalty) =
            if self.is_decoupled { (self.weight_decay, 0.0) } else { (0.0, self.weight_decay) };
        let rates = Rates::new(&step, [self.beta1, self.beta2], self.epsilon, decay);
        let penalties = [penalty as f32, step.proximal];
        let Step { isa, x, gradient, start, moments: [m, v], .. } = step;
        descend(isa, rates, penalties, x, gradient, start, [m, v, largest]);
    }
}

/// The factors of one step.
#[derive(Clone, Copy, Debug)]
struct Rates {
    /// lr / (1 - b1^t).
    rate: f32,
    /// 1 - b1.
    new1: f32,
    beta2: f32,
    /// 1 - b2.
    new2: f32,
    /// 1 / sqrt(1 - b2^t).
    scale: f32,
    epsilon: f32,
    /// 1 - lr times the decoupled decay.
    kept: f32,
}

impl Rates {
    #[inline(always)]
    fn average(self, direction: f32, m: &mut f32, v: &mut f32) {
        *m = self.new1.mul_add(direction - *m, *m);
        *v = self.beta2.mul_add(*v, self.new2 * direction * direction);
    }

    #[inline(always)]
    fn moved(self, x: f32, m: f32, v: f32) -> f32 {
        (-self.rate).mul_add(m / v.sqrt().mul_add(self.scale, self.epsilon), self.kept * x)
    }

    /// `decoupled` is the weight decay of AdamW.
    fn new(step: &Step<'_>, [beta1, beta2]: [f64; 2], epsilon: f64, decoupled: f64) -> Self {
        let t = step.number as f64;
        Self {
            rate: (step.lr / (1.0 - math::pow(beta1, t))) as f32,
            new1: (1.0 - beta1) as f32,
            beta2: beta2 as f32,
            new2: (1.0 - beta2) as f32,
            scale: (1.0 / (1.0 - math::pow(beta2, t)).sqrt()) as f32,
            epsilon: epsilon as f32,
            kept: (1.0 - step.lr * decoupled) as f32,
        }
    }
}

multiversion! {
    /// `penalties`: factors of the L2 penalty and of the proximal term.
    fn descend(
        rates: Rates,
        penalties: [f32; 2],
        x: &mut [f32],
        gradient: &[f32],
        start: &[f32],
        moments: [&mut [f32]; 3],
    ) {
        let [m, v, largest] = moments;
        let all = x.iter_mut().zip(gradient).zip(start).zip(m).zip(v);
        if largest.is_empty() {
            for ((((x, g), s), m), v) in all {
                rates.average(direction(*x, *g, *s, penalties[0], penalties[1]), m, v);
                *x = rates.moved(*x, *m, *v);
            }
        } else {
            for (((((x, g), s), m), v), largest) in all.zip(largest) {
                rates.average(direction(*x, *g, *s, penalties[0], penalties[1]), m, v);
                *largest = largest.max(*v);
                *x = rates.moved(*x, *m, *largest);
            }
        }
    }
}
