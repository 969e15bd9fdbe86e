//! Declarations of the settings that are not components.

use super::capability::Capability::{
    AccountedGradients, Broadcast, CompleteRounds, Differences, DirectUpdates, FixedCohorts,
    IndividualUpdates, LocalTraining, OwnPushes, OwnRule, OwnUpdateKind, ParameterServer, PrivateLosses,
    Rounds, Samples, StaticGraph, Tensors, UnshardedModel, UnsplitModel, WholeGradients, WorkerClients,
};
use super::{Declaration, Resolver, Server};
use crate::plan::{LocalWork, Plan, Traffic};
use crate::scenario::resolve::dropout;
use crate::scenario::resolve::tiers::Keys;
use hcddl_domain::work::UpdateKind;
use hcddl_learn::local::NotFinite;
use hcddl_protocol::topology::Topology;

pub(super) fn of_server(cx: &Resolver<'_>, plan: &Plan, server: &Server<'_>) -> Vec<Declaration> {
    let declare = |setting: &str| Declaration::new(cx, &server.keys.path(setting), "");
    let topology = Declaration::new(cx, "topology", "")
        .consumes_if(
            server.clients.local_servers > 0,
            &[WorkerClients],
            "puts local servers below this server",
        )
        .consumes_if(server.is_sharded, &[UnshardedModel], "shards it across several");
    let secure = server.tier.secure.map(|_| {
        declare("secure")
            .needs(&[UnsplitModel, WorkerClients, UnshardedModel, WholeGradients])
            .needs(&[Rounds, CompleteRounds, FixedCohorts, Broadcast])
            .consumes(&[IndividualUpdates], "reveals only their sum")
    });
    let clipping =
        server.tier.max_norm.map(|_| declare("max_norm").needs(&[IndividualUpdates, UnshardedModel]));
    // Local servers pass their clients' losses on.
    let private_below = server.clients.private_server.map(|below| {
        let path = Keys::of_node(cx, &plan.nodes[below.index()]).path("fold");
        Declaration::new(cx, &path, "").needs(&[PrivateLosses])
    });
    let all =
        [Some(topology), secure, clipping, traffic(cx, server), Some(update(cx, server)), private_below];
    let overrides =
        [("fold", OwnRule), ("optimizer", OwnRule), ("schedule", OwnRule), ("uplink.push", OwnPushes)].map(
            |(key, capability)| {
                server.keys.written(key).map(|_| declare(key).consumes(&[capability], "decides that too"))
            },
        );
    all.into_iter().chain(overrides).flatten().collect()
}

fn traffic(cx: &Resolver<'_>, server: &Server<'_>) -> Option<Declaration> {
    let declare = |value: &str| {
        Declaration::new(cx, &server.keys.path("traffic"), value)
            .needs_if(server.tier.traffic.is_between_children(), &[UnshardedModel, WholeGradients])
            .consumes(&[Broadcast], "delivers the model at different times")
    };
    match server.tier.traffic {
        Traffic::Broadcast => None,
        Traffic::Pull => Some(declare("pull")),
        Traffic::Relay => Some(declare("relay")),
        Traffic::Overlay => Some(
            declare("overlay")
                .needs(&[Rounds])
                .consumes(&[IndividualUpdates, DirectUpdates], "sums them on the way"),
        ),
    }
}

/// The kind of update, attributed to the setting that decides it.
fn update(cx: &Resolver<'_>, server: &Server<'_>) -> Declaration {
    let Server { tier, keys, clients, composition, .. } = server;
    let declaration = match keys.written("update") {
        Some(path) => Declaration::new(cx, path, ""),
        None if clients.workers > 0 && cx.file.training.update.is_some() => {
            Declaration::new(cx, "training.update", "")
        }
        None if clients.local_servers > 0 => Declaration::new(cx, "tiers.local.uplink.send", ""),
        None => Declaration::new(cx, &keys.path("policy"), &tier.policy.name),
    };
    declaration
        .needs_if(tier.update != UpdateKind::Gradient, &[WholeGradients])
        .consumes_if(tier.update != composition.update, &[OwnUpdateKind], "sets another")
        .consumes_if(tier.update == UpdateKind::Gradient, &[LocalTraining], "makes clients send gradients")
        .consumes_if(tier.update == UpdateKind::Model, &[Differences], "makes clients send whole models")
}

pub(super) fn peer_graph(cx: &Resolver<'_>, topology: &Topology) -> Declaration {
    Declaration::new(cx, "topology", "").consumes(&[ParameterServer], "has only peers").consumes_if(
        !topology.phases.is_empty(),
        &[StaticGraph],
        "changes over time",
    )
}

/// The settings of the whole run. `trains_here` is false for a server whose clients are all local servers.
pub(super) fn of_training(cx: &Resolver<'_>, plan: &Plan, trains_here: bool) -> Vec<Declaration> {
    let (learning, rule) = (&plan.learning, &plan.learning.rule);
    let declare = |path: &str| Declaration::new(cx, path, "");
    let without_samples =
        |path: &str| declare(path).needs(&[WholeGradients]).consumes(&[Samples], "replaces it");
    let several_steps = |path: &str| {
        Declaration { label: format!("a job of several steps (`{path}`)"), ..declare(path) }
            .needs(&[WholeGradients])
    };
    let is_several = |work: LocalWork| work != LocalWork::Steps(1);
    let has_datasets =
        learning.learner.is_some() && cx.registry.learner_reads_data(learning.learner.as_ref());
    let privacy = [UnsplitModel, WholeGradients, AccountedGradients, PrivateLosses];
    let all = [
        (learning.overlap && trains_here).then(|| {
            declare("training.overlap")
                .needs(&[WorkerClients])
                .consumes(&[WholeGradients], "sends it layer by layer")
        }),
        learning
            .split
            .map(|_| declare("training.split").needs(&[Samples]).consumes(&[UnsplitModel], "splits it")),
        rule.privacy
            .is_some()
            .then(|| declare("training.privacy").needs_if(!has_datasets, &[Samples]).needs(&privacy)),
        rule.clip_norm.map(|_| declare("training.clip_norm").needs(&[UnsplitModel, WholeGradients])),
        (!learning.freeze.is_empty())
            .then(|| declare("training.freeze").needs(&[Samples, UnsplitModel, WholeGradients])),
        (rule.proximal > 0.0).then(|| declare("training.proximal").needs(&[UnsplitModel])),
        (rule.not_finite != NotFinite::Stop).then(|| declare("training.not_finite").needs(&[WholeGradients])),
        is_several(learning.local).then(|| several_steps("training.local")),
        learning
            .own
            .values()
            .filter_map(|own| own.local)
            .any(is_several)
            .then(|| several_steps("training.nodes")),
        (!plan.attacks.is_empty())
            .then(|| declare("attacks").needs(&[UnsplitModel, WholeGradients, DirectUpdates])),
        (trains_here && !plan.extension().dropout.is_empty()).then(|| {
            declare(dropout::KEY).needs(&[
                ParameterServer,
                UnsplitModel,
                UnshardedModel,
                WholeGradients,
                DirectUpdates,
            ])
        }),
        plan.timing_only.then(|| declare("timing_only").consumes(&[Tensors], "computes none")),
        learning.environment.is_some().then(|| without_samples("environment")),
        learning.learner.is_some().then(|| without_samples("learner")),
    ];
    all.into_iter().flatten().collect()
}
