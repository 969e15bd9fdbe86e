//! Declarations of registered components, read from the methods and claims of their traits.

use super::capability::Capability::{
    AccountedGradients, Broadcast, CompleteRounds, Compression, Differences, DirectUpdates, FixedCohorts,
    IndividualUpdates, LocalTraining, OwnAggregator, OwnPushes, OwnRule, OwnUpdateKind, ParameterServer,
    PrivateLosses, Rounds, Samples, SgdSteps, StaticGraph, Tensors, UnfragmentedUpdates, UnshardedModel,
    UnsplitModel, UpdatesOnly, WholeGradients, WorkerClients,
};
use super::{Declaration, Resolver, Server};
use crate::plan::extension::Algorithm;
use crate::plan::{PeerPlan, Plan};
use crate::scenario::aliases::standard_component;
use hcddl_domain::error::UserError;
use hcddl_domain::work::Extra;
use hcddl_protocol::attack::{self, Lie};
use hcddl_protocol::policy::Composition;

const USES_LOSSES: &str = "uses their losses, which carry no noise";

pub(super) fn policy(cx: &Resolver<'_>, server: &Server<'_>) -> Declaration {
    let Composition { policy, local, claims, rounds, .. } = &server.composition;
    let method = local.method.as_deref();
    let sends_vectors = method.is_some_and(|method| method.vectors().up > 0);
    let streams = method.is_some_and(|method| method.streams());
    let sends_gradients =
        method.is_some_and(|method| method.extra(1) != Extra::default() && !method.personal());
    let Algorithm { abilities, has_client, .. } = server.algorithm.unwrap_or_default();
    // A policy that pushes is written for every tier of a tree.
    let spans_tiers = has_client && abilities.decides_pushes;
    Declaration::new(cx, &server.keys.path("policy"), &server.tier.policy.name)
        .needs_if((method.is_some() || local.asks) && !spans_tiers, &[WorkerClients])
        .needs_if(method.is_some() || local.asks, &[OwnUpdateKind, WholeGradients])
        .needs_if(abilities.rule, &[OwnRule])
        .needs_if(
            abilities.rule || has_client,
            &[Tensors, IndividualUpdates, LocalTraining, UnshardedModel, UnsplitModel],
        )
        .needs_if(has_client && server.tier.traffic.is_between_children(), &[Broadcast])
        .needs_if(abilities.collects, &[UnshardedModel, UnsplitModel, WholeGradients, DirectUpdates])
        .needs_if(abilities.decides_pushes, &[OwnPushes])
        .consumes_if(
            has_client,
            &[UpdatesOnly, AccountedGradients],
            "has a client side, which may send values without noise",
        )
        .consumes_if(abilities.decides_pushes, &[UpdatesOnly], "may push values without noise")
        .needs_if(method.is_some(), &[UnshardedModel])
        .needs_if(method.is_some_and(|method| method.measures_steps()), &[SgdSteps])
        .needs_if(sends_vectors || streams || claims.weighs, &[IndividualUpdates])
        .needs_if(claims.own_fold, &[OwnAggregator, FixedCohorts])
        .provides_if(true, Compression)
        .provides_if(*rounds, Rounds)
        .provides_if(claims.ignores_speed && !claims.repeats && !local.asks, CompleteRounds)
        .consumes_if(streams, &[UnfragmentedUpdates], "sends the model in fragments")
        .consumes_if(sends_vectors, &[UpdatesOnly], "sends extra vectors")
        .consumes_if(sends_gradients, &[AccountedGradients], "sends extra gradients")
        .consumes_if(policy.uses_losses(), &[PrivateLosses], USES_LOSSES)
}

pub(super) fn peer_algorithm(cx: &Resolver<'_>, peers: &PeerPlan) -> Result<Declaration, UserError> {
    let algorithm = cx.rebuild(&cx.registry.peers, &peers.algorithm, "peers.algorithm")?;
    let samples_links = algorithm.drawn(2, &[(0, 1)]).is_some();
    Ok(Declaration::new(cx, "peers.algorithm", &peers.algorithm.name)
        // A neighbour that misses one difference keeps a wrong copy of the model.
        .needs_if(algorithm.agrees() || algorithm.codes_differences() || samples_links, &[StaticGraph])
        .needs_if(!algorithm.overlaps(), &[WholeGradients])
        .provides_if(algorithm.codes(), Compression)
        .consumes_if(!algorithm.codes_differences(), &[Differences], "exchanges whole models"))
}

/// The components that meet a server's policy.
pub(super) fn of_server(
    cx: &Resolver<'_>,
    plan: &Plan,
    server: &Server<'_>,
) -> Result<Vec<Declaration>, UserError> {
    let mut all = vec![aggregator(cx, server)];
    all.extend(selector(cx, server));
    if let Some(index) = server.tier.compress_up {
        let codec = codec(cx, plan, index, &server.keys.path("compression.up"))?;
        all.push(codec.needs(&[IndividualUpdates, WholeGradients]));
    }
    if let Some(index) = server.tier.compress_down {
        all.push(codec(cx, plan, index, &server.keys.path("compression.down"))?.needs(&[WholeGradients]));
    }
    all.extend(local_optimizers(cx, plan)?);
    let attacks = plan.attacks.iter().enumerate();
    all.extend(attacks.map(|(index, lie)| attack(cx, index, lie, server.clients.attacks.contains(&index))));
    Ok(all)
}

/// The components that meet a peer algorithm.
pub(super) fn of_peers(
    cx: &Resolver<'_>,
    plan: &Plan,
    peers: &PeerPlan,
) -> Result<Vec<Declaration>, UserError> {
    let codec = peers.codec.map(|index| codec(cx, plan, index, "peers.compression")).transpose()?;
    let attacks = plan.attacks.iter().enumerate();
    Ok(attacks.map(|(index, lie)| attack(cx, index, lie, !lie.liars.is_empty())).chain(codec).collect())
}

fn aggregator(cx: &Resolver<'_>, server: &Server<'_>) -> Declaration {
    let Server { aggregator, tier, keys, composition, .. } = server;
    let declaration = match keys.written("fold") {
        Some(path) => Declaration::new(cx, path, standard_component("folds", &tier.fold.name)),
        None => Declaration::new(cx, &keys.path("policy"), &tier.policy.name),
    };
    declaration
        .needs_if(aggregator.privacy().is_some(), &[UnsplitModel, UpdatesOnly, PrivateLosses])
        .needs_if(!aggregator.accepts_sums(), &[IndividualUpdates])
        .needs_if(!aggregator.is_by_value() || aggregator.knows_children(), &[UnshardedModel])
        .needs_if(aggregator.keeps_wholes(), &[UnfragmentedUpdates])
        .needs_if(aggregator.assumes().is_some_and(|steps| steps.counted), &[WorkerClients])
        .needs_if(aggregator.assumes().is_some(), &[LocalTraining])
        .consumes_if(tier.fold.name != composition.fold.name, &[OwnAggregator], "replaces it")
}

fn selector(cx: &Resolver<'_>, server: &Server<'_>) -> Option<Declaration> {
    let (selector, choice) = server.selector.as_ref().zip(server.tier.select.as_ref())?;
    let declaration = Declaration::new(cx, &server.keys.path("select"), &choice.name);
    Some(declaration.consumes_if(selector.uses_losses(), &[PrivateLosses], USES_LOSSES).consumes_if(
        selector.is_poisson(),
        &[FixedCohorts],
        "draws cohorts of varying size",
    ))
}

fn codec(cx: &Resolver<'_>, plan: &Plan, index: u16, path: &str) -> Result<Declaration, UserError> {
    let choice = &plan.codecs[usize::from(index)];
    let codec = cx.rebuild(&cx.registry.codecs, choice, path)?;
    Ok(Declaration::new(cx, path, &choice.name)
        .needs(&[Compression, UnfragmentedUpdates])
        // Only servers reassemble updates whose blocks may be lost.
        .needs_if(codec.pieces(1 << 30).is_some(), &[ParameterServer])
        .needs_if(!codec.suits_models(), &[Differences]))
}

fn local_optimizers(cx: &Resolver<'_>, plan: &Plan) -> Result<Vec<Declaration>, UserError> {
    let optimizers = cx.local_optimizers(plan)?;
    let declarations = optimizers.iter().map(|(path, optimizer)| {
        let declaration = Declaration::new(cx, path, optimizer.name());
        declaration.consumes_if(!optimizer.is_linear(), &[SgdSteps], "rescales gradients")
    });
    Ok(declarations.collect())
}

/// `is_here`: whether attackers are among the clients or peers that are being checked.
fn attack(cx: &Resolver<'_>, index: usize, lie: &Lie, is_here: bool) -> Declaration {
    let colludes = attack::agrees(lie.attack.as_ref());
    Declaration::new(cx, &format!("attacks.{index}.attack"), &lie.choice.name)
        .needs_if(lie.attack.poison().is_some(), &[Samples])
        .needs_if(colludes && is_here, &[ParameterServer, IndividualUpdates])
        .needs_if(colludes && lie.attack.measures_updates(), &[UnshardedModel])
}
