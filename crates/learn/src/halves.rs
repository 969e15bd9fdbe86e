//! A network in two parts: the first layers with who has the samples, the others with a server. Each part of a step is a pure function,
//! and together they are one step of the whole network, to the bit. The last layers may lie with the samples too (`u_shaped`).

mod u_shaped;

use super::batch::{Batch, IGNORE, Targets};
use super::layer::{Backward, Chain, Forward, Layer, Pass};
use super::local::LocalRule;
use super::loss::Loss;
use super::model::{DataShape, Network, Output};
use super::optimizer::Step;
use hcddl_domain::work::{Activations, Cost, Half, HalfMade};
use hcddl_domain::{OptionError, Params, Strange};
use hcddl_kernels::Isa;

/// See the module.
#[derive(Debug)]
pub struct Halves {
    front: Chain,
    top: Chain,
    /// The last layers, if they are not among `top`.
    last: Option<Chain>,
    loss: Loss,
    shape: DataShape,
}

/// How large the parts are, and what they cost.
#[derive(Clone, Debug, PartialEq)]
pub struct HalfSizes {
    /// Parameters of the first layers; where they are spread over clients, of the part that each of these has.
    pub fronts: Vec<usize>,
    /// Values that come out of them for each row.
    pub width: usize,
    /// What a sample costs there (at one client) and in the others.
    pub costs: [Cost; 2],
    /// The last layers, where they lie with the clients; they are not among the others then.
    pub last: Option<LastSizes>,
    /// Values of one sample in a tensor that travels, at most.
    pub sent_max: usize,
}

/// The last layers at a client.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct LastSizes {
    /// Values that go into them for each row.
    pub width: usize,
    /// What a sample costs there.
    pub cost: Cost,
}

/// When and for whom a part of a step is made.
#[derive(Clone, Copy, Debug)]
pub(super) struct Moment {
    pub isa: Isa,
    /// Key of the batch's random numbers.
    pub key: u64,
    /// Factor of the schedule on the learning rate.
    pub factor: f64,
}

impl Moment {
    pub fn pass(self, samples: usize, steps: usize) -> Pass {
        Pass { isa: self.isa, batch: samples, steps, threads: 1, training: Some(self.key) }
    }
}

/// Time steps of a sample that are believed.
const STEPS_MAX: u32 = 1 << 20;

/// Memory of a forward pass that its backward pass reads.
pub(super) struct Run {
    pub y: Vec<f32>,
    pub kept: Vec<f32>,
    pub scratch: Vec<f32>,
}

pub(super) fn forward(chain: &Chain, pass: Pass, params: &[f32], x: &[f32]) -> Run {
    let mut run = Run {
        y: vec![0.0; chain.output_len() * chain.after(pass).rows()],
        kept: vec![0.0; chain.kept_len(pass)],
        scratch: vec![0.0; chain.scratch_len(pass)],
    };
    let Run { y, kept, scratch } = &mut run;
    chain.forward(pass, params, Forward { x, y, kept, scratch });
    run
}

/// Refuses a network that keeps running statistics: nobody would have them all.
pub(super) fn check_statistics(network: &Network) -> Result<(), OptionError> {
    if network.statistics().is_empty() {
        return Ok(());
    }
    let message = "split learning does not support running statistics";
    Err(OptionError::new("", message, "group_norm, or `statistics: batch`"))
}

impl Halves {
    /// A network of which the first `at` layers lie elsewhere.
    ///
    /// # Errors
    /// When one part would have no layer, or a layer needs more than one sample at a time.
    pub fn new(network: Network, at: usize) -> Result<Self, OptionError> {
        let shape = network.shape();
        check_statistics(&network)?;
        let (front, top, loss) = network.into_halves(at).map_err(|count| match count {
            0 | 1 => {
                let message = "this model has one layer, so it cannot be split";
                OptionError::new("", message, "a model of several layers, such as mlp")
            }
            _ => {
                let message = format!("expected layers on both sides, found {at} of {count} on the workers");
                OptionError::new("", message, format!("1 to {}", count - 1))
            }
        })?;
        Ok(Self { front, top, last: None, loss, shape })
    }

    /// How large its parts are, with batches of this size.
    #[must_use]
    pub fn sizes(&self, batch: usize) -> HalfSizes {
        let cost = |chain: &Chain| Cost {
            forward_flops: chain.forward_flops(),
            activation_bytes: 4.0 * chain.moved_values() as f64,
            params: chain.params_len(),
            batch,
        };
        let costs = [cost(&self.front), cost(&self.top)];
        let last =
            self.last.as_ref().map(|last| LastSizes { width: self.top.output_len(), cost: cost(last) });
        let width = self.front.output_len();
        let sent_max = sent_max(&self.shape, width.max(last.map_or(0, |last| last.width)));
        HalfSizes { fronts: vec![self.front.params_len()], width, costs, last, sent_max }
    }

    /// What the first layers make of a batch.
    pub(super) fn forward(&self, at: Moment, own: &Half, batch: &Batch) -> Result<Activations, String> {
        let params = values(&own.params, self.front.params_len())?;
        let run = forward(&self.front, at.pass(batch.samples, batch.steps), params, &batch.x);
        let targets = match &batch.targets {
            Targets::Classes(found) => classes(found),
            Targets::Values(values) => values.clone(),
        };
        let (samples, steps) = (batch.samples as u32, batch.steps as u32);
        Ok(Activations { values: Params::new(run.y), targets: Params::new(targets), samples, steps })
    }

    /// The other layers' step on what a client has sent.
    pub(super) fn middle(
        &self,
        at: Moment,
        rule: &LocalRule,
        own: Half,
        given: &Activations,
    ) -> Result<HalfMade, String> {
        let after = |pass| {
            let between = self.front.after(pass);
            (between, self.top.after(between))
        };
        if let Some(strange) = judge(&self.shape, given, self.front.output_len(), after) {
            return Ok(HalfMade::Refused(strange));
        }
        let pass = self.front.after(at.pass(given.samples as usize, given.steps as usize));
        let x = values(&given.values, pass.rows() * self.front.output_len())?;
        self.to_loss(at, rule, (&self.top, own), (pass, x), &expected(given, &self.shape)?)
    }

    /// The step of the layers that end in the loss.
    fn to_loss(
        &self,
        at: Moment,
        rule: &LocalRule,
        (chain, own): (&Chain, Half),
        (pass, x): (Pass, &[f32]),
        targets: &Targets,
    ) -> Result<HalfMade, String> {
        let params = values(&own.params, chain.params_len())?;
        let mut run = forward(chain, pass, params, x);
        let mut delta = vec![0.0; run.y.len()];
        let loss = self.loss.apply(at.isa, &run.y, targets, chain.output_len(), &mut delta).mean();
        let (gradient, slope) = back(chain, pass, params, x, &mut run, &mut delta);
        if !loss.is_finite() {
            return Err(format!("the loss is {loss}; try a smaller learning rate"));
        }
        let (own, slope, loss) = (step(at, rule, own, &gradient)?, Params::new(slope), loss as f32);
        Ok(HalfMade::Middle { own, slope, loss })
    }

    /// The first layers' step.
    pub(super) fn backward(
        &self,
        at: Moment,
        rule: &LocalRule,
        own: Half,
        batch: &Batch,
        slope: &Params,
    ) -> Result<Half, String> {
        let params = values(&own.params, self.front.params_len())?;
        let pass = at.pass(batch.samples, batch.steps);
        let mut run = forward(&self.front, pass, params, &batch.x);
        let mut delta = values(slope, run.y.len())?.to_vec();
        let (gradient, _) = back(&self.front, pass, params, &batch.x, &mut run, &mut delta);
        step(at, rule, own, &gradient)
    }
}

/// See [`HalfSizes::sent_max`]; rows of outputs have `width` values, and targets travel too.
pub(super) fn sent_max(shape: &DataShape, width: usize) -> usize {
    /// A server has not seen its clients' sequences, so it can only assume how long they are.
    const STEPS: usize = 4096;
    let targets = match shape.output {
        Output::Classes(_) | Output::Tags(_) => 1,
        Output::Probabilities(width) | Output::Numbers(width) => width,
    };
    width.max(targets).saturating_mul(if shape.sequence { STEPS } else { 1 })
}

/// Classes as they travel: exact below 2^24.
pub(super) fn classes(found: &[u32]) -> Vec<f32> {
    found.iter().map(|class| if *class == IGNORE { -1.0 } else { *class as f32 }).collect()
}

/// What should come out, of what a client has sent.
pub(super) fn expected(given: &Activations, shape: &DataShape) -> Result<Targets, String> {
    let sent = values(&given.targets, given.targets.len())?;
    Ok(match shape.output {
        Output::Classes(_) | Output::Tags(_) => {
            let class = |value: &f32| if *value < 0.0 { IGNORE } else { *value as u32 };
            Targets::Classes(sent.iter().map(class).collect())
        }
        Output::Probabilities(_) | Output::Numbers(_) => Targets::Values(sent.to_vec()),
    })
}

/// What is wrong with what clients have sent, if anything: nothing of it is trusted before. Of each row there are `width` values;
/// `after` says how many rows the first layers and all layers make of a batch.
pub(super) fn judge(
    shape: &DataShape,
    given: &Activations,
    width: usize,
    after: impl Fn(Pass) -> (Pass, Pass),
) -> Option<Strange> {
    let end = match judge_outputs(given, width, |pass| after(pass).0) {
        Ok(pass) => after(pass).1,
        Err(strange) => return Some(strange),
    };
    let targets = &given.targets;
    let (width, classes) = match shape.output {
        Output::Classes(classes) | Output::Tags(classes) => (1, Some(classes)),
        Output::Probabilities(width) | Output::Numbers(width) => (width, None),
    };
    if end.rows().checked_mul(width) != Some(targets.len()) {
        return Some(Strange::Length(targets.len()));
    }
    let known = |value: &f32| match classes {
        Some(classes) => *value == -1.0 || (0.0..classes as f32).contains(value),
        None => value.is_finite(),
    };
    targets.values().is_some_and(|targets| !targets.iter().all(known)).then_some(Strange::NotFinite)
}

/// The same of the outputs alone; the pass of their batch if nothing is wrong.
fn judge_outputs(given: &Activations, width: usize, after: impl Fn(Pass) -> Pass) -> Result<Pass, Strange> {
    let Activations { values, samples, steps, .. } = given;
    // A sample has a value at least, and the numbers below must not overflow.
    if !(1..=values.len()).contains(&(*samples as usize)) || !(1..=STEPS_MAX).contains(steps) {
        return Err(Strange::Length(values.len()));
    }
    let (batch, steps) = (*samples as usize, *steps as usize);
    let pass = Pass { isa: Isa::Portable, batch, steps, threads: 1, training: None };
    judge_rows(values, after(pass).rows(), width).map(|()| pass)
}

/// Whether these are so many rows of finite values.
fn judge_rows(given: &Params, rows: usize, width: usize) -> Result<(), Strange> {
    if rows.checked_mul(width) != Some(given.len()) {
        return Err(Strange::Length(given.len()));
    }
    let is_finite = given.values().is_none_or(|values| values.iter().all(|value| value.is_finite()));
    if is_finite { Ok(()) } else { Err(Strange::NotFinite) }
}

/// The gradients of the parameters and of the input.
pub(super) fn back(
    chain: &Chain,
    pass: Pass,
    params: &[f32],
    x: &[f32],
    run: &mut Run,
    dy: &mut [f32],
) -> (Vec<f32>, Vec<f32>) {
    let (mut gradient, mut dx) = (vec![0.0; params.len()], vec![0.0; x.len()]);
    let Run { y, kept, scratch } = run;
    let io = Backward { x, y, dy, dx: Some(&mut dx), kept, gradient: &mut gradient, scratch };
    chain.backward(pass, params, io);
    (gradient, dx)
}

/// A step of the local optimiser over a part of the parameters.
pub(super) fn step(at: Moment, rule: &LocalRule, own: Half, gradient: &[f32]) -> Result<Half, String> {
    let optimizer = rule.optimizer.as_ref();
    let Half { params, mut opt } = own;
    let mut x = params.into_values().ok_or("a timing-only run has no parameters to train")?;
    let mut moments: Vec<Vec<f32>> = opt.slots.drain(..).filter_map(Params::into_values).collect();
    moments.resize_with(optimizer.moments(), || vec![0.0; x.len()]);
    opt.step += 1;
    let mut slots = moments.iter_mut().map(Vec::as_mut_slice);
    let step = Step {
        isa: at.isa,
        lr: optimizer.lr() * at.factor,
        number: opt.step,
        proximal: 0.0,
        x: &mut x,
        gradient,
        // It is only looked at for the proximal term.
        start: gradient,
        moments: [slots.next().unwrap_or_default(), slots.next().unwrap_or_default()],
    };
    optimizer.step_with(step, slots.next().unwrap_or_default());
    opt.slots = moments.into_iter().map(Params::new).collect();
    Ok(Half { params: Params::new(x), opt })
}

pub(super) fn values(params: &Params, len: usize) -> Result<&[f32], String> {
    match params.values() {
        Some(values) if values.len() == len => Ok(values),
        Some(values) => {
            Err(format!("expected {len} values of a part of the network, found {}", values.len()))
        }
        None => Err("a timing-only run has no parameters to train".to_owned()),
    }
}
