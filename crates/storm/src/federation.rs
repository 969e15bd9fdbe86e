//! Runs that must pause rather than commit with too few workers, use no mask twice, and shut a revoked worker out.

use super::weather::{Fault, Weather, fault, pick};
use super::world::World;
use hcddl_domain::{Data, Message, NodeId, Span, Stream, Time};
use hcddl_plan::plan::{Plan, Role};
use std::collections::BTreeSet;

/// A running server has heard of a revocation by then.
const NOTICE: Span = Span::from_millis(200);

impl Weather {
    /// The weather of a seed for a run with `deploy.min_workers`, and in half of them secure aggregation.
    #[must_use]
    pub fn of_federation(seed: u64) -> Self {
        let stream = &mut Stream::new(seed, "federation storm", 0, 0);
        let secure = pick(stream, &["null", "null", "{threshold: 0.6}", "{threshold: 0.6, scheme: coded}"]);
        let (shape, nodes, workers) = match stream.below(3) {
            0 => (
                format!(
                    "{{name: tree, fanout: [2, 4]}}\ntiers: {{global: {{policy: fedavg}}, local: {{policy: fedavg, secure: {secure}}}}}"
                ),
                11,
                8,
            ),
            _ => (
                format!(
                    "flat(5)\ntiers: {{global: {{policy: {}, secure: {secure}}}}}",
                    pick(stream, &["fedavg", "sync"])
                ),
                6,
                5,
            ),
        };
        let (spare, detection) = (stream.below(3), pick(stream, &[300, 1000]));
        let scenario = format!(
            "name: storm\ntopology: {shape}\nmodel: softmax\ntraining: {{rounds: 30, batch: 8, local: {{steps: 1}}}}\n\
             evaluation: {{every: 1000000}}\ndeploy: {{detection: {detection}ms, heartbeat: {}ms, start_timeout: 10s, \
             checkpoint_every: 2, checkpoint_interval: 0ms, min_workers: {}}}\n",
            detection / 10,
            workers - spare
        );
        let mut faults: Vec<Fault> = (0..2 + stream.below(8)).map(|_| fault(stream, nodes)).collect();
        faults.extend((spare > 0 && stream.below(2) == 0).then_some(Fault::Revoke { node: nodes - 1 }));
        let mut faults: Vec<_> =
            faults.into_iter().map(|fault| (Time(stream.below(5_000) * 1_000_000), fault)).collect();
        faults.sort_by_key(|(at, _)| *at);
        Self { seed, scenario, slow: 1, nodes, faults }
    }
}

/// Watches what the nodes send.
#[derive(Default)]
pub(super) struct Wiretap {
    keys: BTreeSet<Vec<u8>>,
    /// Workers that have published keys, and masked no update with them yet.
    unused: BTreeSet<NodeId>,
    pub revoked: Option<(NodeId, Time)>,
    pub violation: Option<String>,
}

impl World<'_> {
    pub(super) fn excluded(&self) -> Vec<String> {
        self.wiretap
            .revoked
            .iter()
            .map(|(node, _)| self.ready.plan.nodes[node.index()].name.to_string())
            .collect()
    }

    pub(super) fn overhear(&mut self, from: NodeId, to: NodeId, message: &Message) {
        let is_suspended = self
            .weather
            .faults
            .iter()
            .any(|(_, fault)| matches!(fault, Fault::Pause { node, .. } if *node == from.0));
        let tap = &mut self.wiretap;
        let problem = match message.bodies.first().map(|body| &body.data) {
            _ if !is_suspended
                && tap.revoked.is_some_and(|(node, since)| node == to && self.now > since + NOTICE) =>
            {
                "sends to a revoked worker"
            }
            // A message that is sent again has the same bytes.
            Some(Data::Coded(coded)) if message.kind.name() == "secure_keys" || coded.codec == "masked" => {
                let is_new = tap.keys.insert(coded.payload.as_deref().cloned().unwrap_or_default());
                if coded.codec != "masked" {
                    return tap.unused.extend(is_new.then_some(from));
                }
                if !is_new || tap.unused.remove(&from) {
                    return;
                }
                "uses its masks twice"
            }
            _ => return,
        };
        tap.violation.get_or_insert(format!("node {} {problem} at {}", from.0, self.now));
    }
}

/// No commit of a server above workers has fewer than its part of the minimum.
pub(super) fn check_commits(plan: &Plan, server: usize, table: &str) -> Result<(), String> {
    let (node, is_worker) = (&plan.nodes[server], |id: usize| plan.nodes[id].role == Role::Worker);
    let Some(minimum) = plan.deploy.settings.min_workers else { return Ok(()) };
    let spare = (0..plan.nodes.len()).filter(|id| is_worker(*id)).count() - minimum as usize;
    let needed =
        node.children.iter().filter(|child| is_worker(child.index())).count().saturating_sub(spare).max(2);
    match hcddl_files::columns::read(table, ["contributors", "bytes"])
        .find(|[names, _]| names.split(';').count() < needed)
    {
        Some([names, _]) => {
            Err(format!("{} needs {needed} contributors, and commits with {names}", node.name))
        }
        None => Ok(()),
    }
}
