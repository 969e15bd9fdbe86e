//! Steps slice by slice, on batches of the nodes' own.

use super::{Engine, WORK, Work};
use crate::halves::Moment;
use crate::model::{DataShape, Network};
use crate::plan::LearningPlan;
use crate::slices::Slices;
use crate::tables::LearnError;
use hcddl_domain::work::{SliceMade, SliceStep};
use hcddl_domain::{NodeId, OptionError, Stream, Tables};

/// The network of a plan in slices.
pub(super) fn of(plan: &LearningPlan, tables: &dyn Tables, shape: &DataShape) -> Result<Slices, LearnError> {
    let model = tables.of::<Network>().resolve(&plan.model);
    let network = model.and_then(|(row, choice)| (row.build)(&choice, tables, shape));
    let network = network.map_err(|error| LearnError::at("model", error))?;
    if network.layers().any(|layer| layer.custom_loss().is_some()) {
        let error = OptionError::new("", "the model computes its own loss", "a loss without options");
        return Err(LearnError::at("overlap", error));
    }
    Ok(Slices::new(network))
}

impl Engine {
    /// See [`crate::Learner::slice`].
    pub(super) fn slice_step(&self, node: NodeId, step: &SliceStep) -> Result<SliceMade, String> {
        let slices = self.slices.as_ref().ok_or("this model does not support layer-by-layer overlap")?;
        let (index, shard) = self.shard(node).ok_or_else(|| format!("{node} holds no training samples"))?;
        let mut work = WORK.take();
        let Work { network, batch, image, .. } = &mut work;
        self.load(network.isa, index, shard, step.cursor, batch);
        self.augment.apply(self.data_seed, (index, self.batches.len()), step.cursor, batch, image);
        let key = Stream::new(self.data_seed, "batch", u64::from(index), step.cursor).word();
        let made = slices.step(Moment { isa: network.isa, key, factor: 1.0 }, batch, step);
        WORK.set(work);
        made
    }
}
