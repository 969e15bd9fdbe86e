//! A network in slices of layers, gone through one by one: the gradients are those of the whole network, to the bit.

use super::batch::Batch;
use super::halves::{self, Moment, Run};
use super::layer::{Chain, Layer, Pass};
use super::loss::Loss;
use super::model::Network;
use hcddl_domain::Params;
use hcddl_domain::work::{Passed, SliceMade, SliceStep, SliceWay};

/// See the module.
#[derive(Debug)]
pub struct Slices {
    chains: Vec<Chain>,
    loss: Loss,
}

/// How large a slice is, and what part of a gradient step's cost it has.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct SliceSize {
    /// Its parameters.
    pub params: usize,
    /// Its part of the cost.
    pub share: f64,
}

/// Slices at most: each is a job, which takes its time beside the arithmetic.
const SLICES_MAX: usize = 16;

impl Slices {
    /// A slice for each layer with parameters; where there are many, several of them in one. Layers without stay with those below.
    #[must_use]
    pub fn new(network: Network) -> Self {
        let (mut rest, loss) = network.into_chain();
        let has_params = |layer: &dyn Layer| !layer.tensors().is_empty();
        let layers = rest.layers().filter(|layer| has_params(*layer)).count();
        let in_one = layers.div_ceil(SLICES_MAX).max(1);
        let mut chains = Vec::new();
        loop {
            let next = rest.layers().enumerate().filter(|(_, layer)| has_params(*layer)).nth(in_one);
            let Some(at) = next.map(|(at, _)| at) else { break };
            let top = rest.split_off(at);
            chains.push(std::mem::replace(&mut rest, top));
        }
        chains.push(rest);
        Self { chains, loss }
    }

    /// How large each is.
    #[must_use]
    pub fn sizes(&self) -> Vec<SliceSize> {
        let total: f64 = self.chains.iter().map(Layer::forward_flops).sum();
        let size =
            |chain: &Chain| SliceSize { params: chain.params_len(), share: chain.forward_flops() / total };
        self.chains.iter().map(size).collect()
    }

    /// Makes a part of a step.
    pub(super) fn step(&self, at: Moment, batch: &Batch, step: &SliceStep) -> Result<SliceMade, String> {
        let SliceStep { slice, params, below, way, .. } = step;
        let chain = self.chains.get(*slice).ok_or("there is no such slice of the network")?;
        let params = halves::values(params, chain.params_len())?;
        let pass = self.chains[..*slice]
            .iter()
            .fold(at.pass(batch.samples, batch.steps), |pass, chain| chain.after(pass));
        let x = match below {
            Some(below) => halves::values(&below.outputs, pass.rows() * chain.input_len())?,
            None => &batch.x,
        };
        match way {
            SliceWay::Forward => {
                let Run { y, kept, .. } = halves::forward(chain, pass, params, x);
                Ok(SliceMade::Passed(Passed { outputs: Params::new(y), kept: Params::new(kept) }))
            }
            SliceWay::Turn => {
                let mut run = halves::forward(chain, pass, params, x);
                let mut delta = vec![0.0; run.y.len()];
                let loss =
                    self.loss.apply(at.isa, &run.y, &batch.targets, chain.output_len(), &mut delta).mean();
                if !loss.is_finite() {
                    return Err(format!("the loss is {loss}; try a smaller learning rate"));
                }
                Ok(gradient(chain, pass, (params, x), &mut run, &mut delta, (batch, loss as f32)))
            }
            SliceWay::Back(passed, slope) => {
                let rows = chain.after(pass).rows();
                let mut run = Run {
                    y: halves::values(&passed.outputs, rows * chain.output_len())?.to_vec(),
                    kept: halves::values(&passed.kept, chain.kept_len(pass))?.to_vec(),
                    scratch: vec![0.0; chain.scratch_len(pass)],
                };
                let mut delta = halves::values(slope, run.y.len())?.to_vec();
                Ok(gradient(chain, pass, (params, x), &mut run, &mut delta, (batch, f32::NAN)))
            }
        }
    }
}

fn gradient(
    chain: &Chain,
    pass: Pass,
    (params, x): (&[f32], &[f32]),
    run: &mut Run,
    delta: &mut [f32],
    (batch, loss): (&Batch, f32),
) -> SliceMade {
    let (gradient, slope) = halves::back(chain, pass, params, x, run, delta);
    SliceMade::Gradient {
        gradient: Params::new(gradient),
        slope: Params::new(slope),
        samples: batch.samples as u64,
        loss,
    }
}
