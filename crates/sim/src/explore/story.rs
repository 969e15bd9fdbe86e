//! A policy's events and decisions in words.

use super::laws::World;
use hcddl_domain::{NodeId, Time, UpdateId};
use hcddl_protocol::policy::observed::Step;
use hcddl_protocol::policy::{PolicyEvent, TimerRequest, Verdict};

const LAST: usize = 8;

/// The last steps of a server, after the few earlier ones in which a node came or went.
pub(super) fn lines(world: World<'_>, steps: &[(Time, Step)], server: NodeId) -> Vec<String> {
    let own: Vec<_> = steps.iter().filter(|(_, step)| step.server == server).collect();
    let (earlier, last) = own.split_at(own.len().saturating_sub(LAST));
    let changes = earlier.iter().filter(|(_, step)| {
        matches!(step.event, Some(PolicyEvent::Start | PolicyEvent::Joined(_) | PolicyEvent::Lost(_)))
    });
    let line = |(at, step): &&(Time, Step)| {
        format!(
            "{at}, version {}: {}; {} {}",
            step.version.0,
            event(world, step),
            world.name(server),
            verdict(world, step, &step.verdict)
        )
    };
    let mut lines: Vec<String> = changes.rev().take(LAST / 2).map(line).collect();
    lines.reverse();
    if let count @ 1.. = earlier.len() - lines.len() {
        lines.push(format!("({count} more)"));
    }
    lines.extend(last.iter().map(line));
    lines
}

fn event(world: World<'_>, step: &Step) -> String {
    match step.event {
        Some(PolicyEvent::Start) => "start".to_owned(),
        Some(PolicyEvent::Update(id)) => {
            let (sender, staleness) = step.pending[&id];
            format!("update from {}, staleness {staleness}", world.name(sender))
        }
        Some(PolicyEvent::Folded) => "folded".to_owned(),
        Some(PolicyEvent::Joined(client)) => format!("{} joined", world.name(client)),
        Some(PolicyEvent::Lost(client)) => format!("{} lost", world.name(client)),
        Some(PolicyEvent::Timer) => "timer".to_owned(),
        None => "a client asks how to go on".to_owned(),
    }
}

pub(super) fn verdict(world: World<'_>, step: &Step, verdict: &Verdict) -> String {
    // A faulty verdict may name anything.
    let name = |node: &NodeId| {
        world.plan.nodes.get(node.index()).map_or(format!("node {}", node.0), |node| node.name.to_string())
    };
    let sender =
        |id: &UpdateId| step.pending.get(id).map_or(format!("update {}", id.0), |(sender, _)| name(sender));
    let weighted = |(id, weight): &(UpdateId, f32)| {
        if *weight == 1.0 { sender(id) } else { format!("{} x {weight}", sender(id)) }
    };
    let lists: [(&str, Vec<String>); 4] = [
        ("drops", verdict.dropped.iter().map(|(id, _)| sender(id)).collect()),
        ("cancels", verdict.cancel.iter().map(name).collect()),
        ("replies to", verdict.replies.keys().map(name).collect()),
        ("folds", verdict.fold.iter().map(weighted).collect()),
    ];
    let mut parts: Vec<String> = lists
        .iter()
        .filter(|(_, names)| !names.is_empty())
        .map(|(verb, names)| format!("{verb} {}", names.join(", ")))
        .collect();
    parts.extend(verdict.timer.map(|request| match request {
        TimerRequest::After(span) => format!("sets the timer to {span}"),
        TimerRequest::Clear => "stops the timer".to_owned(),
    }));
    if parts.is_empty() { "does nothing".to_owned() } else { parts.join(" and ") }
}
