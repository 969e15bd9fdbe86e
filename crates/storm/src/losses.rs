//! Nodes that are lost for good, under any topology. Every survivor must finish or end resumably, by itself and in time.

use super::weather::{Fault, Weather, fault, pick, shape};
use super::world::World;
use hcddl_deploy::deploy::node_file;
use hcddl_deploy::deploy::result::NodeResult;
use hcddl_domain::{NodeId, Stream, Time};
use hcddl_protocol::node::end::End;

/// The milliseconds of a fault that does not end.
pub(super) const FOR_GOOD: u64 = 1 << 40;

impl Weather {
    /// The weather of a seed in which any set of nodes is lost for good.
    #[doc(hidden)]
    #[must_use]
    pub fn of_losses(seed: u64) -> Self {
        let stream = &mut Stream::new(seed, "storm of losses", 0, 0);
        let mut split = "null";
        let (topology, nodes, how) = match seed % 4 {
            0 => shape(stream),
            1 => {
                split = pick(stream, &["1", "together(1)", "u_shaped", "vertical"]);
                ("flat(2)".to_owned(), 3, "dataset: digits".to_owned())
            }
            2 if stream.below(2) == 0 => {
                let algorithm = pick(stream, &ALL_REDUCE);
                let graph = if algorithm.starts_with("ring") { "ring(4)" } else { "complete(4)" };
                (graph.to_owned(), 4, format!("peers: {{algorithm: {algorithm}}}"))
            }
            _ => {
                let graph = pick(stream, &GRAPHS);
                (graph.to_owned(), 8, format!("peers: {{algorithm: {}}}", pick(stream, &ALGORITHMS)))
            }
        };
        let scenario = format!(
            "name: storm\ntopology: {topology}\n{how}\nmodel: {{name: mlp, hidden: [4, 4]}}\nevaluation: {{every: 1000000}}\n\
             training: {{rounds: 30, batch: 8, split: {split}, local: {{steps: 1}}}}\n\
             deploy: {{detection: 1s, heartbeat: 300ms, start_timeout: 5s, max_pause: 20s, checkpoint_every: 5}}\n"
        );
        let mut faults: Vec<Fault> = (0..stream.below(3)).map(|_| fault(stream, nodes)).collect();
        let share = 1 + stream.below(3);
        faults.extend(
            (0..nodes)
                .filter(|_| stream.below(5) < share)
                .map(|node| Fault::PowerCut { node, down: FOR_GOOD }),
        );
        let mut faults: Vec<_> =
            faults.into_iter().map(|fault| (Time(stream.below(1500) * 1_000_000), fault)).collect();
        faults.sort_by_key(|(at, _)| *at);
        Self { seed, scenario, slow: 1, nodes, faults }
    }

    pub(super) fn has_losses(&self) -> bool {
        self.faults.iter().any(|(_, fault)| fault.lasts() == FOR_GOOD)
    }
}

const ALL_REDUCE: [&str; 3] = ["ring_all_reduce", "tree_all_reduce", "adasum"];
/// Each has eight peers.
const GRAPHS: [&str; 12] = [
    "ring(8)",
    "star(8)",
    "wheel(8)",
    "complete(8)",
    "{name: grid, rows: 2, columns: 4}",
    "hypercube(3)",
    "{name: barbell, peers: 4}",
    "{name: regular, peers: 8, degree: 3}",
    "{name: watts_strogatz, peers: 8}",
    "{name: random, peers: 8}",
    "{name: delaunay, peers: 8}",
    "{name: disk, peers: 8, radius: 0.5}",
];
const ALGORITHMS: [&str; 10] =
    ["d_psgd", "dsgt", "dinno", "extra", "d2", "choco", "push_sum", "matcha", "gossip", "ad_psgd"];

impl World<'_> {
    /// Returns the fewest commits of a surviving root or peer.
    pub(super) fn check_survivors(&self) -> Result<u64, String> {
        let mut commits = Vec::new();
        for (node, slot) in
            (0..).map(NodeId).zip(&self.slots).filter(|(node, slot)| !slot.is_lost && self.is_top(*node))
        {
            let path = self.own(node).join(format!("life{}", slot.lives - 1)).join(NodeResult::FILE);
            let result: NodeResult =
                serde_json::from_slice(&std::fs::read(&path).unwrap_or_default()).unwrap_or_default();
            let has_checkpoint = self.own(node).join(node_file::CHECKPOINT).exists();
            // An all-reduce continues as a new run, from its model.
            let has_model = self
                .ready
                .plan
                .peers
                .as_ref()
                .is_some_and(|peers| ALL_REDUCE.contains(&peers.algorithm.name.as_str()))
                && path.with_file_name("model.safetensors").exists();
            if !has_model
                && !result.reason.is_some_and(|reason| {
                    reason.is_complete() || End::from(&reason).is_resumable() && has_checkpoint
                })
            {
                return Err(format!(
                    "{} cannot be resumed: {:?}; checkpoint: {has_checkpoint}",
                    self.name(node),
                    slot.ended
                ));
            }
            commits.push(result.version);
        }
        Ok(commits.into_iter().min().unwrap_or(0))
    }
}
