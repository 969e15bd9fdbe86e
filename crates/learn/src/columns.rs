//! A network whose first layer is spread over parties that know other features of the same samples: each has the weights of its own
//! inputs, and a server the biases and the other layers. What the parties' weights make of their features, added up, is what the whole
//! layer makes of all, but for rounding; so are its gradients.

use super::batch::{Batch, Targets};
use super::halves::{
    HalfSizes, Moment, back, check_statistics, classes, expected, forward, judge, step, values,
};
use super::layer::{Chain, Layer, Linear};
use super::local::LocalRule;
use super::loss::Loss;
use super::model::{DataShape, Network};
use hcddl_domain::work::{Activations, Cost, Half, HalfMade};
use hcddl_domain::{OptionError, Params};
use hcddl_kernels::{View, elementwise, gemm};
use std::ops::Range;

/// See the module.
#[derive(Debug)]
pub struct Columns {
    first: Linear,
    others: Option<Chain>,
    loss: Loss,
    shape: DataShape,
    parties: usize,
}

/// Of so many features those that a party knows.
#[must_use]
pub fn known(features: usize, parties: usize, party: usize) -> Range<usize> {
    features * party / parties..features * (party + 1) / parties
}

impl Columns {
    /// A network over so many parties.
    ///
    /// # Errors
    /// When its first layer is not fully connected, there are fewer features than parties, or it keeps statistics.
    pub fn new(network: Network, parties: usize) -> Result<Self, OptionError> {
        let shape = network.shape();
        check_statistics(&network)?;
        let Some((first, others, loss)) = network.into_first() else {
            let message = "the first layer of this model is not fully connected, so its inputs cannot be spread over workers";
            return Err(OptionError::new("", message, "softmax, mlp, or `layers` that begin with `linear`"));
        };
        if parties > first.inputs {
            let message = format!("{parties} workers for {} features", first.inputs);
            return Err(OptionError::new("", message, "at least one feature per worker"));
        }
        Ok(Self { first, others, loss, shape, parties })
    }

    fn known(&self, party: usize) -> Range<usize> {
        known(self.first.inputs, self.parties, party)
    }

    /// How large the parts are, with batches of this size.
    #[must_use]
    pub fn sizes(&self, batch: usize) -> HalfSizes {
        let (inputs, outputs) = (self.first.inputs, self.first.outputs);
        let weights = |party| self.known(party).len() * outputs;
        let front = Cost {
            forward_flops: 2.0 * (inputs * outputs) as f64 / self.parties as f64,
            activation_bytes: 4.0 * (inputs / self.parties + outputs) as f64,
            params: inputs * outputs / self.parties,
            batch,
        };
        let others = self.others.as_ref();
        let top = Cost {
            forward_flops: outputs as f64 + others.map_or(0.0, Layer::forward_flops),
            activation_bytes: 4.0 * (2 * outputs + others.map_or(0, Layer::moved_values)) as f64,
            params: outputs + others.map_or(0, Chain::params_len),
            batch,
        };
        HalfSizes {
            fronts: (0..self.parties).map(weights).collect(),
            width: outputs,
            costs: [front, top],
            last: None,
            sent_max: super::halves::sent_max(&self.shape, outputs),
        }
    }

    /// What a party's weights make of its features in a batch; the first one also says what should come out in the end.
    pub(super) fn forward(
        &self,
        at: Moment,
        party: usize,
        own: &Half,
        batch: &Batch,
    ) -> Result<Activations, String> {
        let (known, outputs) = (self.known(party), self.first.outputs);
        let weights = values(&own.params, known.len() * outputs)?;
        let rows = at.pass(batch.samples, batch.steps).rows();
        let mut y = vec![0.0; rows * outputs];
        let x = View::rows(&batch.x[known.start..], self.first.inputs);
        gemm(at.isa, rows, outputs, known.len(), x, View::rows(weights, outputs), &mut y, false);
        let targets = match (party, &batch.targets) {
            (0, Targets::Classes(found)) => classes(found),
            (0, Targets::Values(values)) => values.clone(),
            _ => Vec::new(),
        };
        let (samples, steps) = (batch.samples as u32, batch.steps as u32);
        Ok(Activations { values: Params::new(y), targets: Params::new(targets), samples, steps })
    }

    /// The step of the biases and the other layers on what the parties' outputs add up to.
    pub(super) fn middle(
        &self,
        at: Moment,
        rule: &LocalRule,
        own: Half,
        given: &Activations,
    ) -> Result<HalfMade, String> {
        let outputs = self.first.outputs;
        let others = |pass| self.others.as_ref().map_or(pass, |others| others.after(pass));
        if let Some(strange) = judge(&self.shape, given, outputs, |pass| (pass, others(pass))) {
            return Ok(HalfMade::Refused(strange));
        }
        let len = outputs + self.others.as_ref().map_or(0, Chain::params_len);
        let (bias, params) = values(&own.params, len)?.split_at(outputs);
        let pass = at.pass(given.samples as usize, given.steps as usize);
        let mut x = values(&given.values, pass.rows() * outputs)?.to_vec();
        for row in x.chunks_mut(outputs) {
            row.iter_mut().zip(bias).for_each(|(value, bias)| *value += bias);
        }
        self.first.activation.forward(at.isa, &mut x);
        let targets = expected(given, &self.shape)?;
        let mut gradient = vec![0.0; len];
        let (loss, mut slope) = match &self.others {
            Some(others) => {
                let mut run = forward(others, pass, params, &x);
                let mut delta = vec![0.0; run.y.len()];
                let loss = self.loss.apply(at.isa, &run.y, &targets, others.output_len(), &mut delta).mean();
                let (of_others, slope) = back(others, pass, params, &x, &mut run, &mut delta);
                gradient[outputs..].copy_from_slice(&of_others);
                (loss, slope)
            }
            None => {
                let mut delta = vec![0.0; x.len()];
                (self.loss.apply(at.isa, &x, &targets, outputs, &mut delta).mean(), delta)
            }
        };
        if !loss.is_finite() {
            return Err(format!("the loss is {loss}; try a smaller learning rate"));
        }
        self.first.activation.backward(at.isa, &mut slope, &x);
        elementwise::sum_rows(at.isa, &slope, &mut gradient[..outputs]);
        let (own, slope, loss) = (step(at, rule, own, &gradient)?, Params::new(slope), loss as f32);
        Ok(HalfMade::Middle { own, slope, loss })
    }

    /// The step of a party's weights.
    pub(super) fn backward(
        &self,
        at: Moment,
        party: usize,
        rule: &LocalRule,
        own: Half,
        batch: &Batch,
        slope: &Params,
    ) -> Result<Half, String> {
        let (known, outputs) = (self.known(party), self.first.outputs);
        let rows = at.pass(batch.samples, batch.steps).rows();
        let slope = values(slope, rows * outputs)?;
        let mut gradient = vec![0.0; known.len() * outputs];
        let x = View::transposed(&batch.x[known.start..], self.first.inputs);
        gemm(at.isa, known.len(), outputs, rows, x, View::rows(slope, outputs), &mut gradient, false);
        step(at, rule, own, &gradient)
    }
}
