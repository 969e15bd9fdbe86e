//! Whether a server can do without seeing single updates.

use super::{Below, Resolver, Written};
use crate::plan::Traffic;
use hcddl_core::error::UserError;
use hcddl_core::node::secure::LEAST;

/// Shares are points of a field of 256 elements, of which 0 is the secret itself.
const MOST: usize = 255;

pub(super) fn check(
    cx: &Resolver<'_>,
    own: &Written,
    below: &Below,
    children: usize,
) -> Result<(), UserError> {
    let Some((secure, path)) = &own.secure else { return Ok(()) };
    let threshold = secure.threshold;
    cx.check(
        threshold > 0.5 && threshold <= 1.0,
        &format!("{path}.threshold"),
        threshold,
        "above 0.5, up to 1",
    )?;
    let range = secure.range;
    cx.check(range > 0.0 && range.is_finite(), &format!("{path}.range"), range, "above 0")?;
    let policy = &own.policy.name;
    // Of a tier that names none it is the policy's.
    let fold = own.fold.as_ref().map_or(&own.composition.fold, |(fold, ..)| fold);
    let beside = own
        .composition
        .local
        .method
        .as_ref()
        .is_some_and(|method| method.vectors().up > 0 || method.streams());
    let problem = if !below.servers.is_empty() {
        Some((
            "secure aggregation does not mask updates from local servers".to_owned(),
            "a server whose children are workers",
        ))
    } else if !(LEAST..=MOST).contains(&children) {
        Some((format!("secure aggregation is not possible with {children} clients"), "3 to 255 clients"))
    } else if own.composition.policy.updates(children) < LEAST {
        let chosen = own.composition.policy.updates(children);
        Some((
            format!("{chosen} clients per round are too few for secure aggregation"),
            "3 or more in each round",
        ))
    } else if !own.composition.rounds {
        Some((
            format!("`{policy}` takes updates one by one, but secure aggregation needs a sum of several"),
            "a policy with rounds, as fedavg",
        ))
    } else if beside || own.composition.local.asks {
        Some((
            format!("clients of `{policy}` send extra data that secure aggregation does not mask"),
            "fedavg, sync",
        ))
    } else if !own.composition.claims.ignores_speed || own.composition.claims.repeats {
        Some((
            format!(
                "`{policy}` does not wait for all clients here, but secure aggregation needs whole rounds"
            ),
            "fedavg, sync",
        ))
    } else if own.composition.claims.weighs {
        Some((
            format!("`{policy}` weights individual updates, which secure aggregation hides"),
            "fedavg, sync",
        ))
    } else if own.compress_up.is_some() {
        Some(("compressed updates cannot be summed under masks".to_owned(), "no `compression.up`"))
    } else if own.traffic != Traffic::Broadcast {
        Some((
            "secure aggregation needs clients to start together, which pulling or relaying models prevents"
                .to_owned(),
            "traffic: broadcast",
        ))
    } else if own.max_norm.is_some() || !["mean", "weighted", "sum"].contains(&&*fold.name) {
        Some((
            "this aggregator or `max_norm` needs individual updates, but secure aggregation reveals only their mean".to_owned(),
            "aggregator: mean, weighted, sum",
        ))
    } else {
        None
    };
    problem.map_or(Ok(()), |(message, allowed)| Err(cx.source.error(path, message, allowed, "")))
}
