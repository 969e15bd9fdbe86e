//! The invariants that only a policy's own decisions show.

use super::laws::World;
use super::story;
use hcddl_domain::{NodeId, Span, Time};
use hcddl_protocol::policy::observed::{Step, Steps};
use hcddl_protocol::policy::{PolicyEvent, TimerRequest};
use std::collections::BTreeMap;

pub(super) const RESUMES: &str = "resumes";
pub(super) const ANSWERED: &str = "answered";
const WEIGHTS: &str = "weights";

/// A live client without work.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Idle {
    pub server: NodeId,
    pub client: NodeId,
    /// The first step that left it so.
    pub step: usize,
    pub may_be_meant: bool,
    commits: u64,
}

#[derive(Default)]
struct Server {
    commits: u64,
    clients: u64,
    selects: bool,
    has_timer: bool,
    idle: BTreeMap<NodeId, Idle>,
    /// The commits of all servers, when this one came to wait for nothing.
    stuck_since: Option<u64>,
}

#[derive(Default)]
pub(super) struct Journal {
    pub unread: Steps,
    /// Every step, if the run is to be told.
    pub kept: Option<Vec<(Time, Step)>>,
    /// The run may end when this client gets work.
    pub awaited: Option<Idle>,
    pub first_timer: Option<Span>,
    pub warnings: std::collections::BTreeSet<String>,
    steps: usize,
    commits: u64,
    servers: BTreeMap<NodeId, Server>,
    is_closed: bool,
}

impl Journal {
    /// Reads the steps since the last call, and returns the invariant that one violates.
    pub fn read(&mut self, world: World<'_>, now: Time) -> Option<(&'static str, String)> {
        let steps = std::mem::take(&mut *self.unread.lock());
        if self.is_closed || steps.is_empty() {
            return None;
        }
        // After an exception, policies are no longer asked.
        self.is_closed = world.registry.problem().is_some();
        steps.into_iter().find_map(|step| {
            self.note(world, &step);
            let violation = violation(world, &step);
            if let Some(kept) = &mut self.kept {
                kept.push((now, step));
            }
            violation
        })
    }

    fn note(&mut self, world: World<'_>, step: &Step) {
        let verdict = &step.verdict;
        let node = &world.plan.nodes[step.server.index()];
        let tier = &world.plan.tiers[node.role.tier().unwrap_or_default()];
        let server = self.servers.entry(step.server).or_default();
        let idle = || step.free.iter().filter(|client| !verdict.replies.contains_key(client));
        match step.event {
            Some(PolicyEvent::Start) => {
                server.clients = node.children.len() as u64;
                server.selects |=
                    idle().next().is_some() || tier.select.is_some() || world.claims(&tier.policy).impatient;
            }
            Some(PolicyEvent::Folded) => {
                server.commits += 1;
                self.commits += 1;
            }
            Some(PolicyEvent::Timer) => server.has_timer = false,
            _ => {}
        }
        server.has_timer = verdict.timer.map_or(server.has_timer, |request| request != TimerRequest::Clear);
        if let Some(TimerRequest::After(span)) = verdict.timer {
            self.first_timer.get_or_insert(span);
        }
        let new = |client| Idle {
            server: step.server,
            client,
            step: self.steps,
            may_be_meant: server.selects,
            commits: server.commits,
        };
        server.idle = idle()
            .map(|client| (*client, server.idle.get(client).copied().unwrap_or(new(*client))))
            .collect();
        let is_stuck =
            step.busy == 0 && verdict.replies.is_empty() && verdict.fold.is_empty() && !server.has_timer;
        server.stuck_since = is_stuck.then(|| server.stuck_since.unwrap_or(self.commits));
        self.steps += 1;
    }

    /// The client that has been idle longest, if that is so many commits for each client of its server.
    pub fn idle_for(&self, turns: u64) -> Option<Idle> {
        let overdue = self.servers.values().flat_map(|server| {
            let stuck = server.stuck_since.map_or(0, |since| self.commits - since);
            server
                .idle
                .values()
                .filter(move |idle| stuck.max(server.commits - idle.commits) >= turns * server.clients)
        });
        overdue.min_by_key(|idle| (idle.may_be_meant, idle.step)).copied()
    }

    pub fn stuck_server(&self) -> Option<NodeId> {
        self.servers.iter().find(|(_, server)| server.stuck_since.is_some()).map(|(id, _)| *id)
    }

    pub fn is_awaited_answered(&self) -> bool {
        self.awaited.is_some_and(|idle| {
            self.steps > idle.step
                && self.servers.get(&idle.server).and_then(|server| server.idle.get(&idle.client))
                    != Some(&idle)
        })
    }
}

fn violation(world: World<'_>, step: &Step) -> Option<(&'static str, String)> {
    let server = world.name(step.server);
    let total: f32 = step.verdict.fold.iter().map(|(_, weight)| weight).sum();
    if total < 0.0 || !total.is_finite() {
        return Some((
            WEIGHTS,
            format!("the weights of a commit of {server} add up to {total}, which undoes training"),
        ));
    }
    let resumed = story::verdict(world, step, step.resumed.as_ref()?);
    Some((
        RESUMES,
        format!(
            "the policy of {server} {}, but a copy resumed from its checkpoint {resumed}; keep all state in the object and in \
         `save`, and draw only from the server's streams",
            story::verdict(world, step, &step.verdict)
        ),
    ))
}
