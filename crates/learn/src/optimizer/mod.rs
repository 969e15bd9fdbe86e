//! Local optimisers: what a worker does with the gradient of a batch. One file and one row each; pure.

mod adam;
mod sgd;

use crate::team;
use hcddl_domain::operation::{Kind, Operation};
use hcddl_domain::{Build, OptionError, Pluggable, Row, Table};
use hcddl_kernels::Isa;
use std::sync::Arc;

/// Parameters from which on a step is shared out. Tests share out everything.
const SHARED_FROM: usize = if cfg!(test) { 1 } else { team::OWN_CACHE };

/// Moves parameters against gradients, one step at a time.
pub trait LocalOptimizer: Send + Sync + std::fmt::Debug {
    /// Its name in the table.
    fn name(&self) -> &'static str;
    /// Learning rate before any factor.
    fn lr(&self) -> f64;
    /// Vectors that it remembers from step to step: 0 to 3.
    fn moments(&self) -> usize;
    /// Whether these survive from job to job.
    fn persistent(&self) -> bool;
    /// How far a gradient that does not change moves the parameters in a step, in learning rates: the one of this number,
    /// from 1, since the moments were 0. 1 without momentum, and of optimisers whose steps do not grow with the gradient.
    fn reach(&self, number: u64) -> f64 {
        let _ = number;
        1.0
    }
    /// Whether steps are linear in the gradients, as in SGD with or without momentum, so that a policy can infer gradients from them.
    fn is_linear(&self) -> bool {
        false
    }
    /// Whether each parameter moves by itself, so that threads may each take some.
    fn is_elementwise(&self) -> bool {
        false
    }
    /// Whether a step without a proximal term is x = fma(-lr, gradient, x) in f32 and nothing else, which may then be done in other ways.
    fn is_plain(&self) -> bool {
        false
    }
    /// One step.
    fn step(&self, step: Step<'_>);
    /// One step with the third moment, for which [`Step`] has no room. It is empty unless there are three.
    fn step_with(&self, step: Step<'_>, _third: &mut [f32]) {
        self.step(step);
    }
}

/// One with so many moments (0 to 2), to be measured.
#[must_use]
pub(crate) fn with_moments(moments: usize) -> Arc<dyn LocalOptimizer> {
    match moments {
        0 => sgd(0.1),
        1 => Arc::new(sgd::Sgd { momentum: 0.9, ..sgd::Sgd::default() }),
        _ => Arc::new(adam::Adam::default()),
    }
}

/// What a step over so many parameters does.
#[must_use]
pub fn operation(optimizer: &dyn LocalOptimizer, params: usize) -> Operation {
    let kind = match optimizer.moments() {
        0 => Kind::Sgd,
        1 => Kind::Momentum,
        _ => Kind::Adam,
    };
    Operation::new(kind, [params], 1).far((2 + 2 * optimizer.moments()) * params)
}

/// What a step reads and changes: all parameters, or a range of them.
#[derive(Debug)]
pub struct Step<'a> {
    /// Instruction set of the kernels.
    pub isa: Isa,
    /// Learning rate, all factors included.
    pub lr: f64,
    /// Number of this step, from 1, since the moments were 0.
    pub number: u64,
    /// Factor mu of the proximal term mu/2 |x - start|^2, whose gradient counts as part of the batch's.
    pub proximal: f32,
    /// Parameters.
    pub x: &'a mut [f32],
    /// Gradient of the batch's loss.
    pub gradient: &'a [f32],
    /// Parameters at the start of the job.
    pub start: &'a [f32],
    /// The first [`LocalOptimizer::moments`] are as long as `x`, the others empty; zeros before the first step.
    pub moments: [&'a mut [f32]; 2],
}

impl Step<'_> {
    /// Takes this step, on so many threads if it has more parameters than a core's own cache holds. No bits depend on that.
    pub fn take(self, optimizer: &dyn LocalOptimizer, threads: usize) {
        self.take_with(&mut [], optimizer, threads);
    }

    pub(crate) fn take_with(self, third: &mut [f32], optimizer: &dyn LocalOptimizer, threads: usize) {
        if threads < 2 || !optimizer.is_elementwise() || self.x.len() < SHARED_FROM {
            return optimizer.step_with(self, third);
        }
        let Self { isa, lr, number, proximal, x, gradient, start, moments } = self;
        let len = x.len().div_ceil(threads);
        let mut moments = moments.map(|moment| moment.chunks_mut(len));
        let mut thirds = third.chunks_mut(len);
        let parts = x.chunks_mut(len).zip(gradient.chunks(len)).zip(start.chunks(len)).map(
            |((x, gradient), start)| {
                let moments = moments.each_mut().map(|parts| parts.next().unwrap_or_default());
                (
                    Step { isa, lr, number, proximal, x, gradient, start, moments },
                    thirds.next().unwrap_or_default(),
                )
            },
        );
        team::each(parts, |(step, third)| optimizer.step_with(step, third));
    }
}

/// Makes a local optimiser from its options.
pub type BuildLocalOptimizer = Build<Arc<dyn LocalOptimizer>>;

impl Pluggable for dyn LocalOptimizer {
    type Build = BuildLocalOptimizer;
    const KIND: &'static str = "local optimiser";
    const LIST: &'static str = "local-optimizers";
    const UNNAMED: Option<&'static str> = Some("sgd");
}

/// All local optimisers.
#[must_use]
pub fn table() -> Table<BuildLocalOptimizer> {
    Table::new::<dyn LocalOptimizer>(vec![sgd::ROW, adam::ROW, adam::DECOUPLED_ROW])
}

/// Plain SGD.
#[must_use]
pub fn sgd(lr: f64) -> Arc<dyn LocalOptimizer> {
    Arc::new(sgd::Sgd { lr, ..sgd::Sgd::default() })
}

type OptimizerRow = Row<BuildLocalOptimizer>;

/// The gradient with an L2 penalty and the proximal term.
#[inline(always)]
fn direction(x: f32, gradient: f32, start: f32, weight_decay: f32, proximal: f32) -> f32 {
    proximal.mul_add(x - start, weight_decay.mul_add(x, gradient))
}

fn check_lr(lr: f64) -> Result<(), OptionError> {
    OptionError::check(lr > 0.0 && lr.is_finite(), "lr", lr, "above 0")
}

fn check_share(key: &str, value: f64) -> Result<(), OptionError> {
    OptionError::check((0.0..1.0).contains(&value), key, value, "0 to below 1")
}

fn check_not_negative(key: &str, value: f64) -> Result<(), OptionError> {
    OptionError::check(value >= 0.0 && value.is_finite(), key, value, "0 or more")
}
