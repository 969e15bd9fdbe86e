//! Keeps the `live` folder of a simulation current.

use super::{Frame, INTERVAL, Incident, Kind, Live, NODES_MAX};
use hcddl_domain::{NodeId, Span, Time};
use hcddl_plan::measure::snapshot::{NextFrame, Snapshot};
use hcddl_plan::plan::{Fault, Plan};
use std::path::Path;

/// Up to this many nodes, a frame costs less than an event.
const CHEAP_NODES: u64 = 32;

/// Its methods serve those of the same names in `Observer`.
#[derive(Debug)]
pub struct Monitor {
    pub live: Live,
    /// The last published frame, which completes the history.
    present: Option<Frame>,
}

impl Monitor {
    #[must_use]
    pub fn open(folder: &Path, plan: &Plan) -> Option<Self> {
        let mut live = Live::open(folder, &plan.name, Kind::Simulation, INTERVAL)?;
        live.describe(plan);
        Some(Self { live, present: None })
    }

    pub fn snapshot(&mut self, snapshot: &Snapshot<'_>) {
        if self.present.is_none() {
            self.live.history.rewind(snapshot.now.seconds());
        }
        let (status, account) = (&mut self.live.status, snapshot.account);
        (status.updates, status.bytes) = (account.client_fits, account.bytes_sent());
        status.energy_j = Some(account.joules(snapshot.now));
        self.live.publish(self.present.insert(frame_of(snapshot)));
    }

    pub fn frame(&mut self, snapshot: &Snapshot<'_>, until: Time) -> NextFrame {
        self.live.history.push(frame_of(snapshot));
        // A frame visits every node, so enough events must pass to keep the cost per event constant.
        let nodes = (snapshot.plan.nodes.len() as u64).saturating_sub(CHEAP_NODES);
        let pause = if snapshot.plan.peers.is_some() { 2 * nodes } else { nodes / 2 };
        let time = Time(Span::from_seconds(self.live.history.next_moment_s(until.seconds())).0);
        NextFrame { time, events: snapshot.account.events + pause }
    }

    pub fn pause(&mut self, plan: &Plan, now: Time, server: NodeId, is_paused: bool) {
        let name = &plan.nodes[server.index()].name;
        let (kind, text) = match is_paused {
            true => ("pause", format!("{name} pauses: {}", plan.pause_cause(server))),
            false => ("back", format!("{name} continues")),
        };
        self.live.history.note(Incident {
            time_s: now.seconds(),
            kind: kind.to_owned(),
            node: Some(server.0),
            text,
        });
    }

    pub fn fault(&mut self, plan: &Plan, now: Time, fault: &Fault) {
        let name = |node: &NodeId| &plan.nodes[node.index()].name;
        let of = |kind, node: &NodeId, what: &str| (kind, Some(node.0), format!("{} {what}", name(node)));
        let (kind, node, text) = match fault {
            Fault::Crash(node) => of("crash", node, "crashed"),
            Fault::Restart(node) => of("restart", node, "restarted"),
            Fault::Leave(node) => of("leave", node, "left"),
            Fault::Join(node) => of("join", node, "joined"),
            Fault::SlowDown(node, factor) => {
                of("slow_down", node, &format!("takes {factor} times its usual compute time"))
            }
            Fault::LinkDown(a, b) => of("link_down", a, &format!("lost its link to {}", name(b))),
            Fault::LinkUp(a, b) => of("link_up", a, &format!("regained its link to {}", name(b))),
            Fault::Partition(groups) => {
                ("partition", None, format!("the network split into {} groups", groups.len()))
            }
            Fault::Heal => ("heal", None, "the network partition ended".to_owned()),
        };
        self.live.history.note(Incident { time_s: now.seconds(), kind: kind.to_owned(), node, text });
    }
}

impl Drop for Monitor {
    fn drop(&mut self) {
        let history = &mut self.live.history;
        if let Some(frame) =
            self.present.take_if(|frame| history.last().is_none_or(|last| last.time_s <= frame.time_s))
        {
            history.push(frame);
        }
    }
}

fn frame_of(snapshot: &Snapshot<'_>) -> Frame {
    let states =
        if snapshot.plan.nodes.len() <= NODES_MAX { snapshot.account.activities() } else { String::new() };
    Frame { time_s: snapshot.now.seconds(), commits: snapshot.commits, states }
}
