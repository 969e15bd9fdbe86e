//! What `hcddl report` shows of peers beyond the files of a run: their graph, from the scenario, and the maps that robots have
//! learned, from the models that were kept.

use crate::app::Context;
use crate::app::session::Session;
use hcddl_domain::NodeId;
use hcddl_learn::data::{DataContext, lidar};
use hcddl_learn::{Learner, safetensors};
use hcddl_plan::plan::{LocalWork, Plan};
use hcddl_plan::scenario::shape;
use hcddl_report::read::Run;
use hcddl_report::read::peers::{Graph, Maps};
use hcddl_runtime::record::rundir::file;
use std::f64::consts::PI;
use std::path::Path;

/// Places along the longer side of a map.
const SIDE: usize = 180;
/// Maps in an animation.
const FRAMES_MAX: usize = 24;

/// Adds what there is; why a map is missing is said.
pub fn add(cx: &Context<'_>, run: &mut Run, session: &Session<'_>) {
    let plan = &session.plan;
    if plan.peers.is_none() {
        return;
    }
    run.graph = Some(graph(plan));
    if plan.learning.data.name == "lidar" && run.dir.join(file::MODELS).is_dir() {
        match maps(run, session) {
            Ok(maps) => run.maps = Some(maps),
            Err(error) => cx.note("note", &format!("no maps of the building: {error:#}")),
        }
    }
}

/// The graph of the peers in its first round.
pub fn graph(plan: &Plan) -> Graph {
    let n = plan.nodes.len();
    let circle = |i: usize| {
        let angle = 2.0 * PI * i as f64 / n.max(1) as f64;
        [0.5 + 0.5 * hcddl_domain::math::sin(angle), 0.5 - 0.5 * hcddl_domain::math::cos(angle)]
    };
    // A ring is drawn in its own order.
    let around = || plan.nodes.iter().map(|node| circle(node.place as usize)).collect();
    Graph {
        names: plan.nodes.iter().map(|node| node.name.to_string()).collect(),
        places: shape::places(plan).unwrap_or_else(around),
        links: shape::links(plan),
    }
}

fn maps(run: &Run, session: &Session<'_>) -> anyhow::Result<Maps> {
    let plan = &session.plan;
    let context = DataContext { data_dir: plan.learning.data_dir.clone(), seed: plan.seeds.data };
    let site =
        lidar::look(&plan.learning.data, &context, SIDE).map_err(|error| anyhow::anyhow!("{error}"))?;
    let learner = session.learner()?;
    let mut versions = versions(&run.dir.join(file::MODELS))?;
    let step = versions.len().div_ceil(FRAMES_MAX).max(1);
    // The last one is the end; the first ones are where most happens.
    let mut picked: Vec<u64> = versions.iter().rev().step_by(step).copied().collect();
    picked.reverse();
    versions = picked;
    let frozen = learner.capabilities().frozen;
    let len = learner.params_len() + frozen.map_or(0, |frozen| frozen.params_len());
    let tensors: Vec<(String, Vec<usize>)> =
        plan.nodes.iter().map(|node| (node.name.to_string(), vec![len])).collect();
    let mut maps = Maps { columns: site.columns, truth: site.densities.clone(), ..Maps::default() };
    for version in versions {
        let path = run.dir.join(file::MODELS).join(format!("{version}.safetensors"));
        let flat = safetensors::from_bytes(&std::fs::read(&path)?, &tensors).map_err(anyhow::Error::msg)?;
        let learned = flat.chunks(len).map(|model| match frozen {
            Some(frozen) => learner.respond(&frozen.trainable(model), &site.grid),
            None => learner.respond(model, &site.grid),
        });
        maps.learned.push((version, learned.collect()));
        let at = site.ways.iter().enumerate().map(|(robot, (_, way))| {
            let window = site.window.min(way.len());
            window - 1 + epoch(plan, learner.as_ref(), robot, version) % (way.len() - window + 1)
        });
        maps.at.push(at.collect());
    }
    // From pixels around the middle to places of the grid.
    let corner = [site.grid[0], site.grid[1]].map(f64::from);
    let step = f64::from(site.grid[2]) - corner[0];
    let ways = site.ways.into_iter().zip(&plan.nodes);
    maps.ways = ways
        .map(|((_, way), node)| {
            let place = |place: &[f64; 2]| [(place[0] - corner[0]) / step, (place[1] - corner[1]) / step];
            (node.name.to_string(), way.iter().map(place).collect())
        })
        .collect();
    Ok(maps)
}

/// Windows of its way that a robot has gone through.
fn epoch(plan: &Plan, learner: &dyn Learner, robot: usize, version: u64) -> usize {
    let batches = learner.batches_per_epoch(NodeId(robot as u32));
    match plan.learning.local {
        LocalWork::Steps(steps) => (version * steps / batches) as usize,
        LocalWork::Epochs(epochs) => (version * epochs) as usize,
    }
}

/// Versions whose models were kept, ascending.
fn versions(folder: &Path) -> anyhow::Result<Vec<u64>> {
    let mut versions: Vec<u64> = std::fs::read_dir(folder)?
        .filter_map(|entry| entry.ok()?.path().file_stem()?.to_str()?.parse().ok())
        .collect();
    versions.sort_unstable();
    Ok(versions)
}
