//! The codecs of a plan, and what updates that travel in pieces need around servers and children.

use super::Factory;
use crate::plan::{NodePlan, Plan, Role, TierPlan};
use crate::registry::Registry;
use hcddl_domain::{NodeId, OptionError, Params};
use hcddl_learn::Learner;
use hcddl_protocol::compress::{Codec, Pieces, SharedOnly, fitted};
use hcddl_protocol::node::Node;
use hcddl_protocol::node::lossy::{Lossy, LossyConfig, LossyState};
use hcddl_protocol::node::work::UpdateKind;
use std::sync::Arc;

/// The codecs of a plan, for models of this learner; behind them those for each part of a model that several servers hold
/// ([`Plan::codec_of`]).
///
/// # Errors
/// When one cannot be built (those of a checked plan always can).
pub fn codecs(
    plan: &Plan,
    registry: &Registry,
    learner: &dyn Learner,
) -> Result<Vec<Arc<dyn Codec>>, OptionError> {
    if plan.codecs.is_empty() && plan.extension().local_layers_tier.is_none() {
        return Ok(Vec::new());
    }
    let codec =
        |choice| registry.codecs.resolve(choice).and_then(|(row, choice)| (row.build)(&choice, registry));
    let usual: Vec<Arc<dyn Codec>> = plan.codecs.iter().map(codec).collect::<Result<_, _>>()?;
    let fit = |tensors: &[_], statistics: &[_]| -> Vec<_> {
        usual.iter().map(|codec| fitted(Arc::clone(codec), tensors, statistics)).collect()
    };
    let (tensors, statistics) = (learner.tensors(), learner.statistics());
    let mut codecs = fit(&tensors, &statistics);
    if let Some(cut) = plan.cut(&tensors) {
        for part in 0..plan.holders().count() {
            codecs.extend(fit(cut.tensors_of(part), &cut.within(part, &statistics)));
        }
    }
    codecs.extend(without_local_layers(plan, registry, learner, &usual)?);
    Ok(codecs)
}

/// For each tier, the codec of its updates and that of its models. Servers keep the initial values of personal layers.
fn without_local_layers(
    plan: &Plan,
    registry: &Registry,
    learner: &dyn Learner,
    usual: &[Arc<dyn Codec>],
) -> Result<Vec<Arc<dyn Codec>>, OptionError> {
    let Some(tier) = plan.extension().local_layers_tier.map(|tier| &plan.tiers[tier]) else {
        return Ok(Vec::new());
    };
    let tensors = learner.tensors();
    let statistics = learner.statistics();
    let method = registry.method_of_tier(tier)?.map(|method| method.fitted_to_roles(&tensors, &statistics));
    let method =
        method.transpose().map_err(|error| error.below(&format!("tiers.{}.policy", tier.name)))?.flatten();
    let local = method.as_ref().and_then(|method| method.local_ranges()).unwrap_or_default();
    let model = if plan.timing_only {
        Params::absent(learner.params_len())
    } else {
        Params::new(learner.init(plan.seeds.init))
    };
    // A delta holds the values of running statistics.
    let no_change = statistics.iter().fold(model.zeros(), |all, range| all.with(range, &model.part(range)));
    let codec = |inner: Option<u16>, filler: &Params| -> Arc<dyn Codec> {
        let inner = inner.map(|index| Arc::clone(&usual[usize::from(index)]));
        Arc::new(SharedOnly::new(inner, &tensors, &statistics, local, filler.clone()))
    };
    let of_tier = |tier: &TierPlan| {
        [
            codec(tier.compress_up, if tier.update == UpdateKind::Model { &model } else { &no_change }),
            codec(tier.compress_down, &model),
        ]
    };
    Ok(plan.tiers.iter().flat_map(of_tier).collect())
}

impl Factory<'_> {
    /// How encodings of each codec travel, for the lengths that there are.
    pub(super) fn in_pieces(&self) -> Vec<Option<Pieces>> {
        let codecs = codecs(self.plan, self.registry, self.learner).unwrap_or_default();
        let len = |at: usize| match (at / self.plan.codecs.len().max(1), &self.cut) {
            (part @ 1.., Some(cut)) => cut.len_of(part - 1),
            _ => self.init.len(),
        };
        codecs.iter().enumerate().map(|(at, codec)| codec.pieces(len(at))).collect()
    }

    /// Whether any update travels in pieces.
    #[must_use]
    pub fn sends_pieces(&self) -> bool {
        self.pieces.iter().any(Option::is_some)
    }

    /// How updates come to a server.
    fn pieces_to(&self, server: NodeId) -> Option<Pieces> {
        let codec = self.codecs(server, true).0?;
        *self.pieces.get(usize::from(codec))?
    }

    /// The node with what updates in pieces need around it, if any of its own or of its children travel so.
    pub(super) fn lossy(
        &self,
        id: NodeId,
        plan: &NodePlan,
        node: Box<dyn Node>,
        state: Option<LossyState>,
    ) -> Box<dyn Node> {
        if !self.sends_pieces() {
            return node;
        }
        let above: Vec<NodeId> = match plan.parent {
            Some(parent) if self.plan.nodes[parent.index()].parent.is_none() => self.plan.holders().collect(),
            parent => parent.into_iter().collect(),
        };
        let is_server = matches!(plan.role, Role::Server(_) | Role::Part(_));
        // Servers of one model are nobody's children.
        let above = above.into_iter().filter(|_| !matches!(plan.role, Role::Part(_)));
        let up = above.filter_map(|server| Some((server, self.pieces_to(server)?))).collect();
        let config = LossyConfig { up, own: if is_server { self.pieces_to(id) } else { None } };
        match config == LossyConfig::default() {
            true => node,
            false => Box::new(Lossy::new(node, config, state)),
        }
    }
}
