//! What private steps and liars can do with a network and its data, and what they cost.

use super::Engine;
use crate::data::{DataSet, Order};
use crate::layer::Layer;
use crate::model::Network;
use crate::plan::LearningPlan;
use crate::poison;
use crate::tables::LearnError;
use hcddl_data::protection::{Protection, depends_on_others};
use hcddl_domain::OptionError;
use hcddl_domain::operation::{Kind, Operation, Operations};

impl Engine {
    /// The mean number of samples in so many units of DP-SGD.
    pub(super) fn samples_in(&self, units: usize) -> usize {
        let here = self.sources.iter().filter(|source| source.local_size() > 0);
        let (samples, all) =
            here.fold((0, 0), |sum, source| (sum.0 + source.local_size(), sum.1 + source.size()));
        ((units as f64 * samples as f64 / all.max(1) as f64).round() as usize).max(units)
    }
}

/// What a step costs that takes the gradient of each sample alone, its length, and adds it up.
pub(super) fn alone(mut one: Operations, batch: usize, params: usize) -> Operations {
    for operation in &mut one.step {
        operation.times *= batch as f64;
        operation.far_bytes *= batch as f64;
        operation.near_bytes *= batch as f64;
    }
    one.step.extend([Kind::Sum, Kind::Add].map(|kind| Operation::new(kind, [params], batch)));
    one
}

/// Refuses what private steps and liars cannot do with this network and these data.
pub(super) fn check(plan: &LearningPlan, network: &Network, data: &DataSet) -> Result<(), LearnError> {
    for lie in &plan.poisoned {
        poison::check(lie.poison, &data.shape).map_err(|error| LearnError::at(&lie.key, error))?;
    }
    if let Some(limit) = plan.shard_limit.filter(|_| Protection::of(&plan.data) == Some(Protection::Records))
    {
        let error =
            depends_on_others("", &format!("`shard_limit: {limit}`"), "remove it, or shorten the files");
        return Err(LearnError::at("shard_limit", error));
    }
    if plan.rule.privacy.is_none() {
        return Ok(());
    }
    let refuse =
        |message: &str, allowed: &str| Err(LearnError::at("privacy", OptionError::new("", message, allowed)));
    if network.layers().any(|layer| layer.mixes_samples() && layer.custom_loss().is_some()) {
        return refuse(
            "class weights in a mean, or batch normalisation, mix a batch's samples, which breaks per-sample privacy",
            "a loss with `reduction=\"sum\"`, and group_norm",
        );
    }
    if network.layers().any(Layer::mixes_samples) {
        return refuse(
            "batch normalisation mixes the samples of a batch, which breaks per-sample privacy",
            "group_norm",
        );
    }
    if !network.statistics().is_empty() {
        return refuse(
            "the model has running statistics or other float buffers, which per-sample privacy would clip and add noise to",
            "a model without them, as with group_norm",
        );
    }
    match data.order {
        Order::Shuffled | Order::Bucketed => Ok(()),
        Order::Windows { .. } => refuse(
            "differential privacy needs random sampling, but this dataset is read in order",
            "other data",
        ),
    }
}
