//! Parts of steps, on batches of the nodes' own.

use super::{Engine, WORK, Work};
use crate::augment::Pipeline;
use crate::batch::Batch;
use crate::columns::Columns;
use crate::halves::{HalfSizes, Halves, Moment};
use crate::model::{DataShape, Network};
use crate::plan::LearningPlan;
use crate::tables::LearnError;
use crate::{Learner, Made};
use hcddl_domain::split::Split;
use hcddl_domain::work::{HalfMade, HalfStep, Trained};
use hcddl_domain::{NodeId, OptionError, Stream, Tables};

/// A network that is split.
#[derive(Debug)]
pub(super) enum Parted {
    /// After some layers.
    Halves(Halves),
    /// Its first layer over clients that know other features.
    Columns(Columns),
}

/// The network of a plan in parts, over so many clients.
pub(super) fn of(
    plan: &LearningPlan,
    how: Split,
    clients: usize,
    tables: &dyn Tables,
    shape: &DataShape,
) -> Result<Parted, LearnError> {
    let model = tables.of::<Network>().resolve(&plan.model);
    let network = model.and_then(|(row, choice)| (row.build)(&choice, tables, shape));
    let network = network.map_err(|error| LearnError::at("model", error))?;
    let rule = &plan.rule;
    if rule.clip_norm.is_some() || rule.proximal != 0.0 || rule.privacy.is_some() {
        let message = "`clip_norm`, `proximal_mu` and `privacy` need the whole gradient, which no node has in split learning";
        return Err(LearnError::at("split", OptionError::new("", message, "none of them")));
    }
    if network.layers().skip(1).any(|layer| layer.custom_loss().is_some()) {
        return Err(LearnError::at(
            "split",
            OptionError::new("", "the model computes its own loss", "another model, such as mlp"),
        ));
    }
    if how == Split::Columns && crate::data::Abilities::of(&plan.data).has_windows {
        return Err(LearnError::at(
            "split",
            OptionError::new("", "the windows of a log cannot be divided by their inputs", "another split"),
        ));
    }
    match how {
        Split::Turns(at) | Split::Together(at) => Halves::new(network, at).map(Parted::Halves),
        Split::UShaped(at, last) => {
            Halves::new(network, at).and_then(|halves| halves.with_last(last)).map(Parted::Halves)
        }
        Split::Columns => Columns::new(network, clients).map(Parted::Columns),
    }
    .map_err(|error| LearnError::at("split", error))
}

/// Refuses changes of pictures where each client knows some columns of them: a flip would need those of others.
pub(super) fn check_changes(plan: &LearningPlan, augment: &Pipeline) -> Result<(), LearnError> {
    if plan.split != Some(Split::Columns) || augment.is_empty() {
        return Ok(());
    }
    let message = "`augment` would move pixels between workers that hold different features";
    Err(LearnError::at("split", OptionError::new("", message, "`dataset` without `augment`")))
}

impl Parted {
    fn halves(&self) -> Result<&Halves, String> {
        match self {
            Self::Halves(halves) => Ok(halves),
            Self::Columns(_) => Err("this network is split vertically, not by layers".to_owned()),
        }
    }

    /// See [`Learner::halves`].
    pub(super) fn sizes(&self, batch: usize) -> HalfSizes {
        match self {
            Self::Halves(halves) => halves.sizes(batch),
            Self::Columns(columns) => columns.sizes(batch),
        }
    }
}

impl Engine {
    /// See [`Learner::half`].
    pub(super) fn half_step(&self, node: NodeId, step: &HalfStep) -> Result<Made, String> {
        let parted = self.halves.as_ref().ok_or("this network is not split")?;
        let (client, cursor) = match step {
            HalfStep::Forward { cursor, .. }
            | HalfStep::Backward { cursor, .. }
            | HalfStep::Last { cursor, .. } => (node, *cursor),
            HalfStep::Middle { client, cursor, .. } | HalfStep::Between { client, cursor, .. } => {
                (*client, *cursor)
            }
        };
        let (index, _) = self.size(client).ok_or_else(|| format!("{client} holds no training samples"))?;
        let mut work = WORK.take();
        let Work { network, batch, image, .. } = &mut work;
        let at = Moment {
            isa: network.isa,
            key: Stream::new(self.data_seed, "batch", u64::from(index), cursor).word(),
            factor: self.rule.schedule.factor(cursor, self.batches_per_epoch(client)),
        };
        let mut load = |batch: &mut Batch| {
            let (_, shard) = self.shard(node).ok_or_else(|| format!("{node} holds no training samples"))?;
            self.load(at.isa, index, shard, cursor, batch);
            self.augment.apply(self.data_seed, (index, self.batches.len()), cursor, batch, image);
            Ok::<(), String>(())
        };
        let party = self.shard_of[..node.index()].iter().flatten().count();
        let made = match step {
            HalfStep::Forward { own, .. } => load(batch)
                .and_then(|()| match parted {
                    Parted::Halves(halves) => halves.forward(at, own, batch),
                    Parted::Columns(columns) => columns.forward(at, party, own, batch),
                })
                .map(|activations| Made::Half(HalfMade::Forward(activations))),
            HalfStep::Middle { own, activations, .. } => match parted {
                Parted::Halves(halves) => halves.middle(at, &self.rule, own.clone(), activations),
                Parted::Columns(columns) => columns.middle(at, &self.rule, own.clone(), activations),
            }
            .map(Made::Half),
            HalfStep::Between { own, activations, slope, .. } => parted
                .halves()
                .and_then(|halves| halves.between(at, &self.rule, own.clone(), activations, slope.as_ref()))
                .map(Made::Half),
            HalfStep::Last { own, values, .. } => load(batch)
                .and_then(|()| parted.halves()?.last(at, &self.rule, own.clone(), batch, values))
                .map(Made::Half),
            HalfStep::Backward { own, slope, .. } => load(batch).and_then(|()| {
                let half = match parted {
                    Parted::Halves(halves) => halves.backward(at, &self.rule, own.clone(), batch, slope),
                    Parted::Columns(columns) => {
                        columns.backward(at, party, &self.rule, own.clone(), batch, slope)
                    }
                }?;
                let samples = batch.samples as u64;
                Ok(Made::Trained(Trained { opt: Some(half.opt), ..Trained::new(half.params, 1, samples) }))
            }),
        };
        WORK.set(work);
        made
    }
}
