//! A model's tensors, memory and operations, found by a dry run of the code that computes it.

use crate::batch::{CHANNELS, MicroBatch, PIXELS, TOKENS};
use crate::compute::locked;
use crate::graph::{Record, Values};
use crate::ops::product;
use crate::pass::Pass;
use crate::{Compute, Model, Parameter, Task};
use candle_core::Tensor;
use hcddl_kernels::Isa;
use std::sync::Mutex;

/// The size of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// Text without padding.
    Tokens {
        /// Samples.
        rows: usize,
        /// Tokens of each.
        length: usize,
    },
    /// Images.
    Images {
        /// Samples.
        rows: usize,
        /// Pixels from top to bottom.
        height: usize,
        /// Pixels from left to right.
        width: usize,
    },
}

impl Extent {
    /// Samples, and the height and width of each. A text is one line.
    fn dimensions(self) -> [usize; 3] {
        match self {
            Self::Tokens { rows, length } => [rows, 1, length.max(1)],
            Self::Images { rows, height, width } => [rows, height.max(1), width.max(1)],
        }
    }
}

/// What a batch costs, including a frozen encoder. A step is [`Model::gradient`]; forward is [`Model::loss`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// The mapped files, which all nodes on a host share; 0 for a base without weights.
    pub base_bytes: u64,
    /// Peak memory of a step, without the base and the caller's vectors.
    pub step_bytes: u64,
    /// The same without gradients.
    pub forward_bytes: u64,
    /// Floating-point operations of a step's matrix multiplications; a multiply-add is two.
    pub step_flops: u64,
    /// The same without gradients.
    pub forward_flops: u64,
    /// Values that a step passes through other operations: normalisations, activations, softmax and additions.
    pub step_values: u64,
    /// The same without gradients.
    pub forward_values: u64,
}

/// The findings of a dry run of one micro-batch.
#[derive(Default)]
pub(crate) struct Survey {
    /// Every tensor that the model reads, in order of use.
    pub tensors: Vec<Parameter>,
    /// The layers that LoRA can target.
    pub adaptable: Vec<String>,
    samples: usize,
    stages: Vec<StageCost>,
}

/// Memory is counted in values.
#[derive(Default)]
struct StageCost {
    has_backward: bool,
    input: u64,
    /// What the stage holds until its backward pass.
    kept: u64,
    forward_peak: u64,
    /// Beyond what is kept.
    backward_peak: u64,
    forward_flops: u64,
    backward_flops: u64,
    values: u64,
}

impl Survey {
    pub fn of(model: &Model, extent: Extent) -> Self {
        let ([rows, height, width], reads_images) =
            (extent.dimensions(), model.base.config().image().is_some());
        let samples = rows.min(if reads_images { PIXELS } else { TOKENS } / height / width).max(1);
        let mut batch = MicroBatch::default();
        if reads_images {
            let [height, width] = model.base.config().fixed_size().unwrap_or([height, width]);
            batch.values = Some(Values::new(Vec::new(), &[samples, height, width, CHANNELS]));
        } else {
            let row = vec![0; width.min(model.base.config().positions())];
            (0..samples)
                .for_each(|_| batch.push(&row, (model.options.task == Task::NextToken).then_some(&row)));
        }
        // `Compute::new` would fix the process's instruction set before the user's choice is read.
        let compute = Compute { isa: Isa::Portable, threads: 1, recompute: false };
        let survey = Some(Mutex::new(Self { samples, ..Self::default() }));
        let pass = Pass { is_training: true, survey, ..Pass::new(model, &[], &batch, compute) };
        pass.outputs().expect("a dry run reads neither files nor input");
        pass.survey.map(|survey| std::mem::take(&mut *locked(&survey))).unwrap_or_default()
    }

    pub fn add_stage(&mut self, input: &Tensor, variables: &[(String, Tensor)], record: &Record) {
        let size = |tensor: &Tensor| product(tensor.dims());
        let (weights, outputs) =
            (variables.iter().map(|(_, tensor)| size(tensor)), record.outputs.iter().map(size));
        let largest = weights.clone().chain(outputs.clone()).max().unwrap_or(0);
        let (weights, outputs) = (weights.sum::<u64>(), outputs.sum::<u64>());
        let scratch = record.work.iter().map(|work| work.scratch).max().unwrap_or(0);
        let read = record.outputs.iter().filter(|output| record.is_read(output)).map(size).sum::<u64>();
        let mut stage = StageCost {
            has_backward: record.outputs.last().is_some_and(Tensor::track_op),
            input: size(input),
            kept: size(input) + weights + read,
            forward_peak: size(input) + weights + outputs + scratch,
            // Candle accumulates a gradient out of place, into a sum that starts as zeros.
            backward_peak: weights + outputs + 2 * largest + scratch,
            ..StageCost::default()
        };
        for (work, output) in record.work.iter().zip(&record.outputs) {
            stage.forward_flops += work.forward_flops;
            stage.backward_flops += work.backward_flops;
            stage.values += if work.forward_flops == 0 { size(output) } else { work.scores };
        }
        self.stages.push(stage);
    }
}

impl Model {
    /// Estimates the memory and counts the operations of a batch. It needs no weights.
    #[must_use]
    pub fn cost(&self, extent: Extent, recompute: bool) -> Cost {
        let (survey, [rows, height, width]) = (Survey::of(self, extent), extent.dimensions());
        let whole_batch = |count: u64| count.saturating_mul(rows as u64) / survey.samples as u64;
        // The micro-batches copy the input: three channels, or a token with its target and index. Allocators add about a quarter.
        let bytes =
            |values: u64| (values + product(&[3, rows, height, width])) * size_of::<f32>() as u64 * 5 / 4;
        let (mut cost, mut held) = (Cost { base_bytes: self.base.bytes(), ..Cost::default() }, 0);
        for (number, stage) in survey.stages.iter().enumerate() {
            let is_recomputed = recompute && stage.has_backward && number + 1 < survey.stages.len();
            let forward_runs = 1 + u64::from(is_recomputed);
            cost.forward_flops += whole_batch(stage.forward_flops);
            cost.forward_values += whole_batch(stage.values);
            cost.step_flops += whole_batch(forward_runs * stage.forward_flops + stage.backward_flops);
            cost.step_values += whole_batch((forward_runs + u64::from(stage.has_backward)) * stage.values);
            cost.forward_bytes = cost.forward_bytes.max(bytes(stage.forward_peak));
            if stage.has_backward {
                cost.step_bytes = cost.step_bytes.max(bytes(held + stage.kept + stage.backward_peak));
                held += if is_recomputed { stage.input } else { stage.kept };
            }
        }
        Cost { step_bytes: cost.step_bytes.max(cost.forward_bytes), ..cost }
    }
}
