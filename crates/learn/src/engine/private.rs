//! What private steps and liars can do with a network and its data, and what they cost.

use crate::data::{DataSet, Order};
use crate::layer::Layer;
use crate::model::Network;
use crate::plan::LearningPlan;
use crate::poison;
use crate::tables::LearnError;
use hcddl_domain::OptionError;
use hcddl_domain::operation::{Kind, Operation, Operations};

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
