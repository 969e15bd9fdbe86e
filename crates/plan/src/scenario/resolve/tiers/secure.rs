//! The numeric limits of secure aggregation.

use super::{Resolver, Written};
use hcddl_domain::error::UserError;
use hcddl_protocol::node::secure::LEAST;

/// Shares are points of a field of 256 elements, of which 0 is the secret itself.
const MOST: usize = 255;

pub(super) fn check(cx: &Resolver<'_>, own: &Written, children: usize) -> Result<(), UserError> {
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
    if !(LEAST..=MOST).contains(&children) {
        let message = format!("secure aggregation is not possible with {children} clients");
        return Err(cx.source.error(path, message, "3 to 255 clients", ""));
    }
    let chosen = own.composition.policy.updates(children);
    if chosen < LEAST {
        let policy = own.path("policy");
        let message = format!("{chosen} clients per round (`{policy}`) are too few for secure aggregation");
        return Err(cx.source.error(path, message, "3 or more in each round", ""));
    }
    Ok(())
}
