//! Small jobs that start from the same model. A product of a few rows takes about as long as reading its weights, so the batches of
//! such jobs go through the network together, forward and back; each job then sums the gradient of the parameters over its own rows. No
//! element of a product depends on the other rows, so every job has the bits that it would have alone.
//!
//! Jobs join a group until the first of them is computed, which does the joint pass. So nobody waits for a group to fill, and of a job that is
//! given up only its rows of that pass are lost.

use crate::batch::Batch;
use crate::layer::{Forward, Layer, Linear, Pass};
use crate::loss::Loss;
use hcddl_domain::work::Train;
use hcddl_domain::{NodeId, Params};
use hcddl_kernels::Isa;
use hcddl_kernels::loss::BatchLoss;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};

/// Samples of a batch up to which a job gains from a group.
const SMALL: usize = 16;
/// Samples of a group at most; more would only leave the nearest cache.
const FULL: usize = 48;

/// Puts jobs into groups, in the order in which they begin.
///
/// Members wait for the one that makes the joint pass, and threads take jobs in about this order. So there is an open group for each thread,
/// and jobs join these in turn: where there are no more jobs than threads, each one stays alone.
#[derive(Debug)]
pub struct Groups {
    /// With the samples of each.
    open: Vec<(Weak<Group>, usize)>,
    turn: usize,
}

/// A job's place in its group.
#[derive(Debug)]
pub struct Member {
    group: Arc<Group>,
    place: usize,
}

#[derive(Debug)]
struct Group {
    model: Params,
    /// Nothing once the joint pass has begun.
    members: Mutex<Option<Vec<Asked>>>,
    joint: OnceLock<Option<Joint>>,
}

/// The batch of a member.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Asked {
    pub node: NodeId,
    pub cursor: u64,
    pub version: u64,
}

impl Group {
    fn members(&self) -> MutexGuard<'_, Option<Vec<Asked>>> {
        self.members.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Groups {
    /// For jobs that so many threads compute.
    #[must_use]
    pub fn new(threads: usize) -> Self {
        Self { open: vec![Default::default(); threads.max(1)], turn: 0 }
    }

    /// Adds a job whose batch has so many samples to a group, if it is a single step on a small batch.
    pub fn join(&mut self, node: NodeId, job: &Train, samples: usize) -> Option<Member> {
        if job.steps > 1 || samples > SMALL {
            return None;
        }
        let asked = Asked { node, cursor: job.cursor, version: job.version };
        self.turn = (self.turn + 1) % self.open.len();
        let (open, filled) = &mut self.open[self.turn];
        *filled += samples;
        if let Some(group) = open.upgrade()
            && *filled <= FULL
            && group.model.shares_with(&job.model)
        {
            let place = group.members().as_mut().map(|members| (members.len(), members.push(asked)).0);
            if let Some(place) = place {
                return Some(Member { group, place });
            }
        }
        let members = Mutex::new(Some(vec![asked]));
        let group = Arc::new(Group { model: job.model.clone(), members, joint: OnceLock::new() });
        (*open, *filled) = (Arc::downgrade(&group), samples);
        Some(Member { group, place: 0 })
    }
}

impl Member {
    /// The joint pass of its group and its place in that, unless it is alone. `pass` makes it, for the first member who asks.
    pub(crate) fn joint(&self, pass: impl FnOnce(&[Asked]) -> Option<Joint>) -> Option<(&Joint, usize)> {
        let make = || {
            let members = self.group.members().take();
            members.filter(|members| members.len() > 1).and_then(|members| pass(&members))
        };
        Some((self.group.joint.get_or_init(make).as_ref()?, self.place))
    }
}

/// What batches have left on their way through fully connected layers.
#[derive(Debug)]
pub(crate) struct Joint {
    /// The rows of each batch, and its loss.
    batches: Vec<(Range<usize>, BatchLoss)>,
    /// For each layer its input `[rows, inputs]`, and the gradient with respect to what goes into its activation `[rows, outputs]`.
    inputs: Vec<Vec<f32>>,
    slopes: Vec<Vec<f32>>,
}

fn pass(isa: Isa, rows: usize) -> Pass {
    Pass { isa, batch: rows, steps: 1, threads: 1, training: Some(0) }
}

fn part(rows: &Range<usize>, width: usize) -> Range<usize> {
    rows.start * width..rows.end * width
}

impl Joint {
    /// The way forward and back of these batches, whose samples are not sequences.
    pub fn new(isa: Isa, (layers, loss): (&[Linear], Loss), params: &[f32], batches: &[Batch]) -> Self {
        let pass = pass(isa, batches.iter().map(|batch| batch.samples).sum());
        let mut inputs = vec![batches.iter().map(|batch| &batch.x[..]).collect::<Vec<_>>().concat()];
        let mut at = 0;
        for (i, layer) in layers.iter().enumerate() {
            let mut y = vec![0.0; pass.rows() * layer.outputs];
            let io = Forward { x: &inputs[i], y: &mut y, kept: &mut [], scratch: &mut [] };
            layer.forward(pass, &params[at..at + layer.params_len()], io);
            at += layer.params_len();
            inputs.push(y);
        }
        let mut slopes: Vec<Vec<f32>> = inputs[1..].iter().map(|y| vec![0.0; y.len()]).collect();
        let (last, mut row) = (layers.len() - 1, 0);
        let judge = |batch: &Batch| {
            let (rows, width) = (row..row + batch.samples, layers[last].outputs);
            row = rows.end;
            let (y, dy) = (&inputs[last + 1][part(&rows, width)], &mut slopes[last][part(&rows, width)]);
            (rows, loss.apply(isa, y, &batch.targets, width, dy))
        };
        let batches = batches.iter().map(judge).collect();
        for (i, layer) in layers.iter().enumerate().rev() {
            let (below, own) = slopes.split_at_mut(i);
            layer.activation.backward(isa, &mut own[0], &inputs[i + 1]);
            at -= layer.params_len();
            below.last_mut().into_iter().for_each(|dx| layer.slopes(pass, &params[at..], &own[0], dx));
        }
        Self { batches, inputs, slopes }
    }

    /// Writes the gradient of the mean loss of a batch; returns that loss and its samples.
    pub fn gradient(
        &self,
        isa: Isa,
        layers: &[Linear],
        place: usize,
        mut to: &mut [f32],
    ) -> (BatchLoss, usize) {
        let (rows, loss) = &self.batches[place];
        for ((layer, x), dy) in layers.iter().zip(&self.inputs).zip(&self.slopes) {
            let own;
            (own, to) = to.split_at_mut(layer.params_len());
            layer.gradient(
                pass(isa, rows.len()),
                &x[part(rows, layer.inputs)],
                &dy[part(rows, layer.outputs)],
                own,
            );
        }
        (*loss, rows.len())
    }
}
