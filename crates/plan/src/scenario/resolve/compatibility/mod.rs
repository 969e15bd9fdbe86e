//! Which settings can be combined.
//!
//! Each component and setting declares the capabilities that it needs, provides and consumes. Declarations meet at a
//! server or among the peers. There, a need is met if the capability is provided and nothing consumes it. No declaration
//! names another component, so a user's component is checked like a built-in one.

mod capability;
mod components;
mod settings;

use super::Resolver;
use super::servers::Server;
use crate::plan::Plan;
use capability::{Capability, Description};
use hcddl_domain::error::UserError;
use hcddl_protocol::topology::Topology;

/// What one component or setting needs, provides and consumes.
struct Declaration {
    path: String,
    /// How messages refer to it.
    label: String,
    needs: Vec<Capability>,
    provides: Vec<Capability>,
    /// Each with a clause that says how.
    consumes: Vec<(Capability, &'static str)>,
}

impl Declaration {
    /// `value` is empty if the key says enough.
    fn new(cx: &Resolver<'_>, path: &str, value: &str) -> Self {
        let label = cx.label(path, value);
        Self { path: path.to_owned(), label, needs: Vec::new(), provides: Vec::new(), consumes: Vec::new() }
    }

    fn needs(mut self, capabilities: &[Capability]) -> Self {
        self.needs.extend(capabilities);
        self
    }

    fn needs_if(self, condition: bool, capabilities: &[Capability]) -> Self {
        if condition { self.needs(capabilities) } else { self }
    }

    fn provides_if(mut self, condition: bool, capability: Capability) -> Self {
        self.provides.extend(condition.then_some(capability));
        self
    }

    fn consumes(mut self, capabilities: &[Capability], how: &'static str) -> Self {
        self.consumes.extend(capabilities.iter().map(|capability| (*capability, how)));
        self
    }

    fn consumes_if(self, condition: bool, capabilities: &[Capability], how: &'static str) -> Self {
        if condition { self.consumes(capabilities, how) } else { self }
    }
}

/// Refuses the first need that is not met.
pub(super) fn check(
    cx: &Resolver<'_>,
    topology: &Topology,
    plan: &Plan,
    servers: &[Server<'_>],
) -> Result<(), UserError> {
    for server in servers {
        let mut others = components::of_server(cx, plan, server)?;
        others.extend(settings::of_server(cx, plan, server));
        others.extend(settings::of_training(cx, plan, server.clients.workers > 0));
        check_together(cx, &components::policy(cx, server), &others)?;
    }
    if let Some(peers) = &plan.peers {
        let mut others = components::of_peers(cx, plan, peers)?;
        others.push(settings::peer_graph(cx, topology));
        others.extend(settings::of_training(cx, plan, true));
        check_together(cx, &components::peer_algorithm(cx, peers)?, &others)?;
    }
    Ok(())
}

/// `algorithm` is the policy or peer algorithm, which provides the capabilities that the runtime does not.
fn check_together(
    cx: &Resolver<'_>,
    algorithm: &Declaration,
    others: &[Declaration],
) -> Result<(), UserError> {
    let all = || std::iter::once(algorithm).chain(others);
    for (needer, need) in all().flat_map(|one| one.needs.iter().map(move |need| (one, *need))) {
        let Description { name, allowed } = need.description();
        let missing = need.if_not_provided().filter(|_| !algorithm.provides.contains(&need));
        let consumer =
            all().find_map(|one| Some((one, one.consumes.iter().find(|(used, _)| *used == need)?.1)));
        if let Some((other, how)) = missing.map(|how| (algorithm, how)).or(consumer) {
            let message = format!("{} needs {name}, but {} {how}", needer.label, other.label);
            let place = if need.is_reported_at_consumer() { other } else { needer };
            return Err(cx.source.error(&place.path, message, allowed, "change one of the two settings"));
        }
    }
    Ok(())
}
