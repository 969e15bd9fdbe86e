//! The seed of what is drawn once for a cluster, as opposed to the timing of its events.

use super::Resolver;
use crate::plan::Plan;
use crate::scenario::file::{ListByFile, MatrixByFile, PlaceFile};
use hcddl_domain::error::UserError;

impl Resolver<'_> {
    pub(super) fn hardware_seed(&self) -> u64 {
        self.source.added().seeds.hardware.unwrap_or(super::seeds(self.file).interleaving)
    }
}

pub(super) fn complete(cx: &mut Resolver<'_>, plan: &mut Plan) -> Result<(), UserError> {
    let devices = &cx.file.devices;
    let network = &cx.file.network;
    let matrices = network.latencies.iter().chain(&network.rates).map(|matrix| matrix.by);
    let mut placements = matrices.chain(network.platform.iter().map(|platform| platform.by));
    let is_random =
        |place: &PlaceFile| matches!(place, PlaceFile::Name(name) if name.trim().starts_with("random"));
    let is_drawn = cx.named(&devices.heterogeneity, "devices.heterogeneity")?.name != "none"
        || devices.list.as_ref().is_some_and(|list| list.by == Some(ListByFile::Random))
        || placements.any(|by| by == Some(MatrixByFile::Random))
        || cx.file.injections.iter().any(|injection| is_random(&injection.place))
        || super::dropout::draws_workers(cx);
    if !is_drawn {
        cx.without_effect("seeds.hardware", "no device, site or straggler is drawn at random");
    }
    plan.evaluation.extension.hardware_follows_interleaving =
        is_drawn && cx.source.added().seeds.hardware.is_none();
    Ok(())
}
