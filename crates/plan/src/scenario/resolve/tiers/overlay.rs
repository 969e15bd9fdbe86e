//! Whether the children of a server can add up their updates on the way.

use super::{Resolver, Written};
use crate::plan::Traffic;
use hcddl_core::error::UserError;

pub(super) fn check(cx: &Resolver<'_>, own: &Written) -> Result<(), UserError> {
    if own.traffic != Traffic::Overlay {
        return Ok(());
    }
    let (composition, policy) = (&own.composition, &own.policy.name);
    let fold = own.fold.as_ref().map_or(&composition.fold, |(fold, ..)| fold);
    let beside =
        composition.local.method.as_ref().is_some_and(|method| method.vectors().up > 0 || method.streams());
    let problem = if !composition.rounds {
        Some((format!("`{policy}` takes updates one by one"), "a policy with rounds, as fedavg"))
    } else if beside || composition.claims.weighs {
        Some((format!("`{policy}` needs individual updates"), "fedavg, sync"))
    } else if own.compress_up.is_some() {
        Some(("compressed updates cannot be summed".to_owned(), "no `compression.up`"))
    } else if own.max_norm.is_some() || !["mean", "weighted", "sum"].contains(&&*fold.name) {
        let message = format!("`{}` needs individual updates, but would receive sums", fold.name);
        Some((message, "aggregator: mean, weighted, sum, without `max_norm`"))
    } else {
        None
    };
    let next = "or use `traffic: relay`, which sends each update to the server";
    problem.map_or(Ok(()), |(message, allowed)| {
        Err(cx.source.error(&own.path("traffic"), message, allowed, next))
    })
}
