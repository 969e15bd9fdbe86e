//! A node's learner, from pushed samples, the host's copy of the dataset, or the node's own site.

use super::{Place, evaluates};
use crate::deploy::survey::{SitesRecord, same_data};
use crate::deploy::{Deployment, bundle};
use anyhow::Context;
use hcddl_learn::Learner;
use hcddl_learn::engine::Engine;
use hcddl_learn::model::pretrained::use_pushed;
use hcddl_learn::portion::Portion;
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::Written;
use std::sync::Arc;

pub(super) fn learner(
    place: &Place,
    deployment: &Deployment,
    written: &Written,
    plan: &Plan,
    registry: &Registry,
) -> anyhow::Result<Arc<dyn Learner>> {
    super::admission::check(place, deployment, plan, registry)?;
    // Servers must know how many samples their children have, though this process holds no more than its own.
    let shards: Vec<Option<u32>> = plan.nodes.iter().map(|node| node.shard).collect();
    if let Some(learner) = written.without_data(plan, registry, &shards)? {
        return Ok(learner);
    }
    let mut on_host = plan.clone();
    use_pushed(&mut on_host.learning.model, &place.run.join("data"), bundle::runs_model(plan, place.me));
    let plan = &on_host;
    let engine = if plan.reads_local_data() {
        let sources = SitesRecord::read(&place.run, plan)?.sources(plan, place.me, registry)?;
        written.engine_of(sources, plan, registry)?
    } else {
        portion(place, deployment, written, plan, registry)?
            .holdings(&plan.learning, &registry.learn)
            .and_then(|holdings| {
                Engine::of_run(
                    holdings.into(),
                    &plan.learning,
                    plan.behaviour(),
                    plan.seeds,
                    &registry.learn,
                    &shards,
                )
            })
            .map_err(|error| written.learn_error(error))?
    };
    let threads = match deployment.settings.threads {
        0 => std::thread::available_parallelism().map_or(1, usize::from),
        threads => usize::from(threads),
    };
    engine.offer_threads(threads);
    hcddl_plan::footprint::Needs::of(plan, &engine, registry)?.ensure(place.me)?;
    Ok(Arc::new(engine))
}

/// The node's part of a central dataset.
fn portion(
    place: &Place,
    deployment: &Deployment,
    written: &Written,
    plan: &Plan,
    registry: &Registry,
) -> anyhow::Result<Portion> {
    let node = &plan.nodes[place.me.index()];
    let Some(dir) = &deployment.settings.data_on_device else {
        let path = place.run.join("data").join(format!("{}.bin", node.name));
        let file = std::fs::File::open(&path).with_context(|| format!("cannot read `{}`", path.display()))?;
        return Portion::read(&mut &file, file.metadata()?.len())
            .map_err(|problem| anyhow::anyhow!("`{}` {problem}", path.display()));
    };
    same_data(&place.run, &deployment.nodes[place.me.index()].host, dir, plan, registry)?;
    let mut on_device = plan.clone();
    on_device.learning.data_dir = Some(dir.clone());
    // What others hold need not stay in memory.
    let whole = written.holdings(&on_device, registry)?;
    Ok(Portion::of(&whole, node.shard.as_slice(), evaluates(plan, place.me)))
}
