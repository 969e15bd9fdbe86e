//! Policies and aggregators that run without a part of what their name or options promise.

use super::{Resolver, Server};
use crate::scenario::aliases::standard_component;
use crate::scenario::resolve::tiers::usual_optimizer;
use hcddl_domain::{Choice, Table};
use serde_json::Value;

pub(super) fn warn(cx: &mut Resolver<'_>, server: &Server<'_>) {
    let policy = cx.label(&server.keys.path("policy"), &server.tier.policy.name);
    let warnings = [
        replaced_optimizer(server, &policy),
        replaced_aggregator(cx, server, &policy),
        no_staleness(server, &policy),
        interrupted_stream(server, &policy),
        unprotected_losses(cx, server, &policy),
        unbounded_values(server, &policy),
    ];
    cx.warnings.extend(warnings.into_iter().flatten());

    let (Server { tier, keys, composition, aggregator, .. }, registry) = (server, cx.registry);
    let mut of_policy = composition.policy.unused_options();
    match keys.written("fold") {
        Some(path) => options(cx, path, &registry.folds, &tier.fold, &aggregator.unused_options()),
        // A policy passes its options on to its own aggregator.
        None => of_policy.extend(aggregator.unused_options()),
    }
    options(cx, &keys.path("policy"), &registry.policies, &tier.policy, &of_policy);
}

/// Plain SGD is only a default. Any other optimiser is part of the algorithm.
fn replaced_optimizer(server: &Server<'_>, policy: &str) -> Option<String> {
    let own = &server.composition.optimizer;
    if *own == usual_optimizer(server.composition.update) || *own == Choice::named("sgd") {
        return None;
    }
    match &server.tier.optimizer {
        Some(used) if keeps(used, own) => None,
        Some(used) => {
            Some(replacement(&server.keys.path("optimizer"), "server optimiser", policy, used, own))
        }
        None => Some(format!(
            "{policy} runs without its server optimiser `{}`, because this local server only forwards gradients; set \
             `{}: delta`",
            own.name,
            server.keys.path("uplink.send")
        )),
    }
}

/// An average is only a default. Any other aggregator is part of the algorithm, and so is the sum over a round.
fn replaced_aggregator(cx: &Resolver<'_>, server: &Server<'_>, policy: &str) -> Option<String> {
    let path = server.keys.written("fold")?;
    let (used, own) = (&server.tier.fold, &server.composition.fold);
    let aggregator = cx.rebuild(&cx.registry.folds, own, path).ok()?;
    let is_essential = !aggregator.accepts_sums() || (aggregator.adds_up() && server.composition.rounds);
    let shown = Choice { name: standard_component("folds", &used.name).to_owned(), ..used.clone() };
    (is_essential && !keeps(used, own)).then(|| replacement(path, "aggregator", policy, &shown, own))
}

/// Whether `used` is the policy's own component, at most with further options.
fn keeps(used: &Choice, own: &Choice) -> bool {
    let agrees =
        |(key, value): (&String, &Value)| used.options.get(key).is_some_and(|used| is_same(used, value));
    used.name == own.name && own.options.iter().all(agrees)
}

fn is_same(a: &Value, b: &Value) -> bool {
    a == b || (a.is_number() && a.as_f64() == b.as_f64())
}

fn replacement(path: &str, kind: &str, policy: &str, used: &Choice, own: &Choice) -> String {
    let instead = match used.name == own.name {
        true => "without the policy's options".to_owned(),
        false => format!("instead of `{}`", own.name),
    };
    format!(
        "`{path}` replaces the {kind} of {policy}: the server runs `{}` {instead}; remove `{path}` to run the policy's own",
        used.name
    )
}

fn no_staleness(server: &Server<'_>, policy: &str) -> Option<String> {
    let Server { composition, aggregator, keys, tier, .. } = server;
    let path = keys.written("fold")?;
    let is_fresh = composition.rounds
        && composition.claims.ignores_speed
        && tier.uplink.is_none_or(|uplink| uplink.wait);
    (is_fresh && aggregator.needs_snapshots() && aggregator.least() <= 1)
        .then(|| format!("`{path}` corrects stale updates, but {policy} has none"))
}

fn interrupted_stream(server: &Server<'_>, policy: &str) -> Option<String> {
    let method = server.composition.local.method.as_ref()?;
    (method.streams() && server.tier.uplink.is_some()).then(|| {
        format!(
            "{policy} never merges a fragment here, because a local server always sends its whole model; use it on the \
             global server, or use `diloco`"
        )
    })
}

fn unbounded_values(server: &Server<'_>, policy: &str) -> Option<String> {
    let (path, method) = (server.keys.written("max_norm")?, server.composition.local.method.as_ref()?);
    if method.client().is_some() {
        return Some(format!(
            "`{path}` bounds the updates, but not the values that the clients of {policy} send beside them"
        ));
    }
    (method.vectors().up > 0 && server.composition.policy.updates(server.clients.workers) < 3).then(|| {
        format!("`{path}` also clips the extra vectors of {policy}, which may stop it from learning; with three clients in a round, they bound each other instead")
    })
}

fn unprotected_losses(cx: &Resolver<'_>, server: &Server<'_>, policy: &str) -> Option<String> {
    let keys = &server.keys;
    let defence =
        keys.written("max_norm").or(keys.written("fold").filter(|_| server.aggregator.least() > 1))?;
    let user = match (&server.selector, &server.tier.select) {
        _ if server.composition.policy.uses_losses() => policy.to_owned(),
        (Some(selector), Some(choice)) if selector.uses_losses() => {
            cx.label(&keys.path("select"), &choice.name)
        }
        _ => return None,
    };
    Some(format!("`{defence}` does not cover the losses that clients report, which {user} trusts"))
}

/// Warns about unused options, unless they are copied from the example of `hcddl list`, which spells out all options.
fn options<B>(cx: &mut Resolver<'_>, path: &str, table: &Table<B>, choice: &Choice, unused: &[(&str, &str)]) {
    for (option, reason) in unused {
        let Some(value) = choice.options.get(*option).filter(|value| !value.is_null()) else { continue };
        let example = table.get(&choice.name).ok().and_then(|row| hcddl_yaml::parse(row.example).ok());
        if !example.is_some_and(|example| is_same(&example.value[*option], value)) {
            cx.warnings.push(format!("`{path}.{option}` has no effect: {reason}"));
        }
    }
}
