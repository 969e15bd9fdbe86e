//! The latest model of a run whose root has left no result, because it is still running or has crashed.

use super::gather::Results;
use super::node::checkpoint::Saved;
use super::trace::lives;
use super::{NodeProgress, node_file};
use anyhow::Context;
use hcddl_files::atomic;
use hcddl_learn::{Learner, safetensors};
use hcddl_plan::measure::metrics::is_counter;
use hcddl_plan::plan::Plan;
use hcddl_protocol::node::end::End;
use hcddl_runtime::record::checkpoint::Content;
use hcddl_runtime::record::rundir::file;
use std::path::Path;
use std::sync::Arc;

/// Completes what was gathered with the root's snapshot or checkpoint, whichever is newer.
///
/// # Errors
/// The model cannot be written.
pub fn complete(
    run: &Path,
    plan: &Plan,
    gathered: &mut Results,
    is_running: bool,
    learner: impl FnOnce() -> Option<Arc<dyn Learner>>,
) -> anyhow::Result<()> {
    let (Some(root), Some(None)) = (plan.nodes.first(), gathered.nodes.first()) else { return Ok(()) };
    let write = |name: &str, bytes: &[u8]| {
        let path = run.join(name);
        atomic::replace(&path, bytes).with_context(|| format!("cannot write `{}`", path.display()))
    };
    let record = &mut gathered.record;
    // `gather` has copied the snapshot's model.
    let snapshot =
        lives(run, &root.name).pop().and_then(|life| std::fs::read(life.join(node_file::SNAPSHOT)).ok());
    if let Some(progress) = snapshot.and_then(|bytes| serde_json::from_slice::<NodeProgress>(&bytes).ok()) {
        record.totals.commits = progress.commits;
        record.model.scores.extend(progress.accuracy.map(|accuracy| ("accuracy".to_owned(), accuracy)));
    }
    if let Ok(saved) = Content::Node.read::<Saved>(&run.join("nodes").join(&root.name))
        && plan.last_whole(saved.version).0 > record.totals.commits
        && let Some(model) = saved.model.or_else(|| saved.state.model())
        && let Some(learner) = learner()
        && let Some(values) = model.values().filter(|values| values.len() == learner.params_len())
    {
        write(
            file::MODEL,
            &safetensors::model_to_bytes(learner.as_ref(), values).map_err(anyhow::Error::msg)?,
        )?;
        record.totals.commits = plan.last_whole(saved.version).0;
        record.model.scores = saved
            .probe
            .last
            .into_iter()
            .filter(|(name, _)| super::gather::is_column(name) && !is_counter(name))
            .collect();
    }
    if is_running {
        record.end = End::Interrupted;
    }
    Ok(())
}
