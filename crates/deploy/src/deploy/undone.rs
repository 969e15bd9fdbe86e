//! What a node has done between its last checkpoint and its end when it was killed: its next life goes on from the checkpoint, so
//! that never was.

use super::node_file;
use hcddl_plan::plan::{Plan, Role};
use hcddl_runtime::record::order::{self, What};
use std::collections::BTreeMap;
use std::path::Path;

/// A life that went on from a checkpoint.
struct Rebirth {
    life: u32,
    /// The version that it began with, and the last one before.
    from: u64,
    reached: u64,
}

fn rebirths(run: &Path, node: &str) -> Vec<Rebirth> {
    let Ok((_, entries)) = order::read(&run.join("nodes").join(node).join(node_file::ORDER)) else {
        return Vec::new();
    };
    let (mut version, mut at_checkpoint, mut all) = (0, BTreeMap::new(), Vec::new());
    for entry in entries {
        match entry.what {
            What::Commit { version: committed, .. } => version = committed.0,
            What::Checkpoint { number } => {
                at_checkpoint.insert(number, version);
            }
            What::Born { life, checkpoint } if life > 0 => {
                let from = checkpoint.and_then(|number| at_checkpoint.get(&number)).copied().unwrap_or(0);
                all.push(Rebirth { life, from, reached: version });
                version = from;
            }
            _ => {}
        }
    }
    all
}

/// For each life of a node that was followed by another one: the last version of it that still counts.
pub(super) fn last_versions(run: &Path, node: &str, lives: usize) -> Vec<u64> {
    let all = if lives > 1 { rebirths(run, node) } else { Vec::new() };
    let after = |life: usize| all.iter().filter(move |rebirth| rebirth.life as usize > life);
    (0..lives).map(|life| after(life).map(|rebirth| rebirth.from).min().unwrap_or(u64::MAX)).collect()
}

/// Commits of a root that are undone, each time a sentence.
pub(super) fn lost_commits(run: &Path, plan: &Plan) -> Vec<String> {
    let is_root =
        |node: &&hcddl_plan::plan::NodePlan| node.parent.is_none() && matches!(node.role, Role::Server(_));
    let mut lost = Vec::new();
    for node in plan.nodes.iter().filter(is_root) {
        lost.extend(rebirths(run, &node.name).into_iter().map(|Rebirth { from, reached, .. }| {
            format!(
                "{} restarted from version {from}: {} commits since its last checkpoint are lost",
                node.name,
                reached.saturating_sub(from)
            )
        }));
    }
    lost
}
