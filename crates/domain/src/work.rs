//! What jobs are about: training, folding, and what they cost. Plain data that policies, learners, devices and
//! nodes share.

use super::{NodeId, Params, Strange};
use serde::{Deserialize, Serialize};
use thin_vec::ThinVec;

/// The released `Learner` and `Reason` carry a failure as text. This mark in it encodes a divergence, so it must never change.
#[doc(hidden)]
pub const DIVERGED: &str = "`training.not_finite: skip`";

/// What a training job returns in its tensor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum UpdateKind {
    /// The mean gradient over `steps` batches, all at the given parameters.
    Gradient,
    /// Parameters after `steps` local optimiser steps minus those before.
    Delta,
    /// Parameters after `steps` local optimiser steps.
    Model,
}

/// Gradient steps: a pure function of these fields, the plan and the node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Train {
    /// Parameters to start from.
    pub model: Params,
    /// State of the local optimiser, `None` for a fresh one.
    pub opt: Option<OptState>,
    /// Batches this node has consumed before: position in its endless, shuffled sequence of batches.
    pub cursor: u64,
    /// Gradient steps to do; at least 1.
    pub steps: u64,
    /// What to return.
    pub output: UpdateKind,
    /// Factor on the configured learning rate (a schedule decided by the server); usually 1.
    pub lr_scale: f32,
    /// What the algorithm adds to the loss of every batch; usually nothing.
    pub terms: Option<Box<LossTerms>>,
    /// What came beside the model, and what the node has kept for this job; usually nothing.
    pub around: Around,
    /// Gradients that the node's algorithm takes besides; usually none.
    pub extra: Extra,
    /// The server's version of the model.
    pub version: u64,
    /// The server's version that the result is for: another one only where a child is ahead of its server.
    pub round: u64,
    /// The model that was assigned, where this job goes on from what a liar has made of that and keeps to itself.
    pub assigned: Option<Box<Params>>,
}

/// Gradients that an algorithm takes besides those of its steps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extra {
    /// Batches of which the gradient at the model is taken before the steps.
    pub first: u64,
    /// Gradients more for each step.
    pub each: u64,
}

impl Extra {
    /// All gradients of a job with so many steps.
    #[must_use]
    pub fn with(self, steps: u64) -> u64 {
        self.first + steps * (1 + self.each)
    }
}

/// Vectors of an algorithm that needs more than a model down and an update up, each as long as the model. Nodes keep and
/// carry them; only the algorithm's own arithmetic, inside training jobs and folds, looks into them. They are thin, since
/// most algorithms have none and every event is moved some times.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Around {
    /// Kept by a child from job to job.
    pub kept: ThinVec<Params>,
    /// Beside the model that came or the update that goes.
    pub beside: ThinVec<Params>,
}

impl Train {
    /// A job that starts afresh at the first batch, with the configured learning rate and the batches' own loss.
    #[must_use]
    pub fn new(model: Params, steps: u64, output: UpdateKind) -> Self {
        Self {
            model,
            opt: None,
            cursor: 0,
            steps,
            output,
            lr_scale: 1.0,
            terms: None,
            around: Around::default(),
            extra: Extra::default(),
            version: 0,
            round: 0,
            assigned: None,
        }
    }
}

/// Terms that an algorithm adds to the loss of every batch, at parameters x: <linear, x> + pull/2 |x - centre|^2.
///
/// The corrections of SCAFFOLD, the duals and penalties of ADMM-like methods and FedDyn's regulariser have this form, so
/// that no learner knows any of them. Clipping bounds the gradient of the batch's own loss; these terms come on top, and
/// running statistics have no part in them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LossTerms {
    /// Added to each gradient; as long as the model.
    pub linear: Option<Params>,
    /// Factor of the quadratic term; 0 or more.
    pub pull: f32,
    /// Where the quadratic term has its minimum; as long as the model. Without it there is no such term.
    pub centre: Option<Params>,
    /// Where each batch's gradient is taken once more and subtracted (SVRG); as long as the model. It doubles the work.
    pub anchor: Option<Params>,
}

/// The result of a training job.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Trained {
    /// Gradient, delta or model, as asked.
    pub tensor: Params,
    /// State of the local optimiser afterwards, if it is kept.
    pub opt: Option<OptState>,
    /// Steps really done: fewer than asked when cancelled with partial credit.
    pub steps: u64,
    /// Samples seen.
    pub samples: u64,
    /// Mean loss over the steps; NaN in a timing-only run.
    pub loss: f32,
    /// Forward passes of single samples.
    pub forward_passes: u64,
    /// The step (from 1) at which loss or parameters ceased to be finite, if that ended the job and the tensor
    /// therefore means no change: no samples count.
    pub skipped: Option<u64>,
    /// How far the steps would go along a gradient of 1: the sum of their learning rates, and of what momentum adds; 0 where
    /// the node makes none of its own.
    pub rates: f32,
    /// What the node keeps for its next job, and what goes beside the tensor.
    pub around: Around,
    /// Of a liar: what it knows better.
    pub honest: Option<Box<Honest>>,
}

/// What a liar goes on from, if it is to.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Honest {
    /// The model that it was assigned.
    pub assigned: Params,
    /// What it has made of that.
    pub reached: Params,
}

impl Trained {
    /// The result of so many steps over so many samples, of which nothing is kept and no loss is known.
    #[must_use]
    pub fn new(tensor: Params, steps: u64, samples: u64) -> Self {
        Self {
            tensor,
            opt: None,
            steps,
            samples,
            loss: f32::NAN,
            forward_passes: samples,
            skipped: None,
            rates: 0.0,
            around: Around::default(),
            honest: None,
        }
    }
}

/// State of an optimiser over the flat vector.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OptState {
    /// Steps taken.
    pub step: u64,
    /// One vector for each moment, in the optimiser's own order.
    pub slots: ThinVec<Params>,
}

/// The parameters of a part of a network, and the state of the optimiser over them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Half {
    /// Its values.
    pub params: Params,
    /// State of the local optimiser since the turn began.
    pub opt: OptState,
}

impl Half {
    /// Parameters that a turn begins with.
    #[must_use]
    pub fn new(params: Params) -> Self {
        Self { params, opt: OptState::default() }
    }
}

/// What the first layers make of a batch, and what should come out in the end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Activations {
    /// Outputs `[rows, width]`.
    pub values: Params,
    /// Classes, or values `[rows, outputs]`.
    pub targets: Params,
    /// Samples of the batch.
    pub samples: u32,
    /// Time steps of each.
    pub steps: u32,
}

/// A part of a gradient step, where a network is split between who has the samples and a server.
#[derive(Clone, Debug, PartialEq)]
pub enum HalfStep {
    /// The first layers on a batch.
    Forward {
        /// The first layers.
        own: Half,
        /// Which batch.
        cursor: u64,
    },
    /// The other layers on what came out, the loss, and their step.
    Middle {
        /// The other layers.
        own: Half,
        /// Whose batch it is.
        client: NodeId,
        /// Which.
        cursor: u64,
        /// What came out.
        activations: Activations,
    },
    /// The first layers' step.
    Backward {
        /// The first layers.
        own: Half,
        /// Which batch.
        cursor: u64,
        /// How the loss changes with their outputs `[rows, width]`.
        slope: Params,
    },
    /// The server's layers where the last ones lie with the client too: forward, or with a slope their step.
    Between {
        /// The server's layers.
        own: Half,
        /// Whose batch it is.
        client: NodeId,
        /// Which.
        cursor: u64,
        /// What came out of the first layers.
        activations: Activations,
        /// How the loss changes with the outputs of the server's layers.
        slope: Option<Params>,
    },
    /// The last layers at the client, the loss, and their step.
    Last {
        /// The last layers.
        own: Half,
        /// Which batch.
        cursor: u64,
        /// What came out of the server's layers `[rows, width]`.
        values: Params,
    },
}

/// The result of a part of a gradient step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum HalfMade {
    /// Of [`HalfStep::Forward`], and of [`HalfStep::Between`] without a slope.
    Forward(Activations),
    /// Of [`HalfStep::Middle`], [`HalfStep::Last`], and [`HalfStep::Between`] with a slope.
    Middle {
        /// The layers after their step.
        own: Half,
        /// How the loss changes with what went into them.
        slope: Params,
        /// Mean loss; 0 where these layers do not end in it.
        loss: f32,
    },
    /// Of a server's step on what no client sends that keeps to the rules.
    Refused(Strange),
}

/// A part of a gradient step of a worker that computes slice by slice: some layers at a time, those of slice 0 first. Each slice
/// has its own part of the parameters.
#[derive(Clone, Debug, PartialEq)]
pub struct SliceStep {
    /// Which.
    pub slice: usize,
    /// Its parameters.
    pub params: Params,
    /// Which batch.
    pub cursor: u64,
    /// What the slice below has left; nothing for the first one, whose input is the batch.
    pub below: Option<Passed>,
    /// What is to be done.
    pub way: SliceWay,
}

/// Which way a slice is gone through.
#[derive(Clone, Debug, PartialEq)]
pub enum SliceWay {
    /// Forward; not of the last slice.
    Forward,
    /// Both ways: the last slice, where the loss is.
    Turn,
    /// Back, with what the way forward has left and how the loss changes with its outputs.
    Back(Passed, Params),
}

/// What the way forward through a slice leaves.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Passed {
    /// Outputs `[rows, width]`.
    pub outputs: Params,
    /// What its layers keep for the way back.
    pub kept: Params,
}

/// The result of a part of such a step; that of the last one is a [`Trained`] with the gradient of slice 0.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum SliceMade {
    /// Of [`SliceWay::Forward`].
    Passed(Passed),
    /// Of the others.
    Gradient {
        /// Of the slice's parameters.
        gradient: Params,
        /// How the loss changes with its inputs.
        slope: Params,
        /// Samples of the batch.
        samples: u64,
        /// Mean loss of the batch, where it was worked out.
        loss: f32,
    },
}

/// One tensor of a fold.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FoldInput {
    /// Its values.
    pub tensor: Params,
    /// The weight that the policy gave it, before the rule normalises.
    pub weight: f32,
    /// Training samples behind it.
    pub samples: u64,
    /// What it counts where a rule weighs by samples: see `Counting`.
    pub counts: u64,
    /// The parameters that it was computed at, for rules that need them (DC-ASGD).
    pub snapshot: Option<Params>,
    /// Gradient steps behind it.
    pub steps: u64,
    /// What came beside it.
    pub beside: ThinVec<Params>,
}

impl FoldInput {
    /// A tensor with its weight and samples, of one step and with nothing beside.
    #[must_use]
    pub fn new(tensor: Params, weight: f32, samples: u64) -> Self {
        Self { tensor, weight, samples, counts: samples, snapshot: None, steps: 1, beside: ThinVec::new() }
    }
}

/// The result of a fold.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Folded {
    /// The model afterwards.
    pub model: Params,
    /// The optimiser's state afterwards.
    pub opt: OptState,
    /// What the server keeps beside its model afterwards.
    pub served: Vec<Params>,
    /// The aggregate, if asked for.
    pub aggregate: Option<Params>,
    /// Weight of each input that was folded, as the rule used it.
    pub weights: Vec<f32>,
    /// What was strange about which inputs, by their places; what is refused has no weight.
    pub strange: Vec<(usize, Strange)>,
}

/// What one sample costs.
#[derive(Clone, Copy, Debug, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Cost {
    /// Floating-point operations of a forward pass of one sample; a gradient step costs 3 times that.
    pub forward_flops: f64,
    /// Bytes moved by a forward pass of one sample besides the parameters (activations).
    pub activation_bytes: f64,
    /// Parameters.
    pub params: usize,
    /// Samples in a batch.
    pub batch: usize,
}
