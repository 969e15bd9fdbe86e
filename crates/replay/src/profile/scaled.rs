//! Devices that scale with the workload. A job takes an overhead, plus its modelled work divided by a speed factor.

use super::devices::{
    JITTER_MAX, SMALL_FOLD, alike, assemble, classes, is_training, mean_and_variance, nanoseconds,
};
use super::distribution::{median, nanos, rounded};
use super::{Interval, Sample, pause};
use hcddl_cluster::device::{JobCost, Limits, Profile};
use hcddl_deploy::deploy::node::machine::Machine;
use hcddl_deploy::deploy::trace::observed::Job;
use hcddl_domain::{NodeId, Pick, math};
use hcddl_learn::Learner;
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use hcddl_runtime::run::compute::{Compute, noise_seconds};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// Jobs whose work differs by less than this factor cannot tell overhead from speed.
const DISTINCT: f64 = 2.0;

/// A deployed run with what it trained.
#[derive(Clone, Copy)]
pub struct Workload<'a> {
    pub dir: &'a Path,
    pub plan: &'a Plan,
    pub learner: &'a dyn Learner,
    pub sample: Sample<'a>,
}

pub struct Scaled {
    /// The section `devices`.
    pub devices: Value,
    /// Whether all jobs of some device had one size, so that its overhead is an estimate.
    pub has_one_size: bool,
}

/// A job, in nanoseconds.
#[derive(Clone, Copy)]
struct Timed {
    /// On the reference device.
    work: f64,
    /// Without privacy noise, which is measured by itself.
    took: f64,
    noise: f64,
    /// The operations of a training step, or the bytes that an aggregation moves.
    size: f64,
}

/// The preset whose costs are scaled, with what a node has said of its machine.
fn reference(plan: &Plan, machine: Option<Machine>) -> Value {
    let written = Some(plan.deploy.settings.threads).filter(|threads| *threads > 0);
    let threads = machine.map(|it| it.threads.max(1)).or(written).unwrap_or(4);
    let (name, gflops) = if machine.is_some_and(|it| it.is_board) { ("pi-4b", 5.5) } else { ("pc", 35.0) };
    let mut device = json!({"name": name, "threads": threads, "gflops": gflops * f64::from(threads)});
    if let Some(machine) = machine {
        // Evaluation has a thread beside those for jobs.
        device["cores"] = threads.max(machine.cores.min(2)).into();
        device["noise_time"] = nanos(machine.noise_ns.into()).into();
        machine
            .ram_bytes
            .into_iter()
            .for_each(|bytes| device["ram"] = format!("{}MB", (bytes / 1_000_000).max(1)).into());
    }
    device
}

/// Each node's training jobs or aggregations; `None` if the learner states no cost.
fn time_jobs(run: &Workload<'_>, references: &[Value], registry: &Registry) -> Option<Vec<(NodeId, Timed)>> {
    let mut plan = run.plan.clone();
    let mut limits = BTreeMap::new();
    for (node, device) in run.plan.nodes.iter().zip(references) {
        let pick = Pick::<Profile>::from(device.clone());
        plan.hosts[node.host.index()].device = Arc::new(pick.build(registry).ok()?);
        limits.insert(node.host, Limits::of(&pick.resolve(registry).ok()?.1));
    }
    plan.evaluation.extension.limits = limits.into_iter().collect();
    let adds_noise = plan.learning.rule.privacy.take().is_some_and(|privacy| privacy.noise > 0.0);
    let (compute, params) = (Compute::new(&plan, run.learner, &[]), run.learner.params_len() as f64);
    let tier = |node: NodeId| Some(&plan.tiers[plan.nodes[node.index()].role.tier()?]);
    let mut jobs: Vec<&Job> =
        run.sample.observed.jobs.iter().filter(|job| run.sample.has(job.begin)).collect();
    let pause = pause::find(alike(&jobs));
    jobs.retain(|job| {
        !pause.is_some_and(|pause| pause.overlaps(Interval { begin: job.begin, end: job.end }))
    });
    let mut timed = Vec::new();
    for job in jobs {
        let node = &plan.nodes[job.node.index()];
        let (cost, size, noisy) = if is_training(&job) {
            let method = node.parent.and_then(tier).and_then(|tier| registry.method_of_tier(tier).ok()?);
            let extra = method
                .map(|method| method.extra(run.learner.batches_per_epoch(job.node)))
                .unwrap_or_default();
            let cost = compute.training_cost(job.node, extra.with(job.count.min(u32::MAX.into())));
            (
                cost,
                Some(hcddl_plan::footprint::step_flops(run.learner, job.node))
                    .filter(|flops| *flops > 0.0)?,
                if adds_noise { cost.steps } else { 0 },
            )
        } else if let Some(tier) = tier(job.node).filter(|_| job.label == "fold") {
            let (row, choice) = registry.folds.resolve(&tier.fold).ok()?;
            let passes = (row.build)(&choice, registry).ok()?.passes(job.count as usize);
            let cost = JobCost::fold(job.count as usize, (passes * (job.bytes / 4) as f64) as usize);
            (cost, cost.bytes, u64::from(tier.private.is_some_and(|privacy| privacy.noise > 0.0)))
        } else {
            continue;
        };
        let work = (1e9 * plan.hosts[node.host.index()].device.work_seconds(&cost)).max(1.0);
        // Where noise takes nearly all the time, its error must not leave nothing for the rest.
        let whole = nanoseconds(job).max(1.0);
        let noise = (1e9 * noise_seconds(&plan, job.node, noisy as f64 * params)).min(0.97 * whole);
        timed.push((job.node, Timed { work, took: whole - noise, noise, size }));
    }
    Some(timed)
}

/// The overhead and the time for a unit of work; the overhead is `guess` if the jobs have one size.
fn line(jobs: &[Timed], guess: f64) -> (f64, f64, bool) {
    let (least, most) =
        jobs.iter().fold((f64::MAX, 0.0f64), |(least, most), job| (least.min(job.work), most.max(job.work)));
    let centre = |is_large: bool| {
        let own: Vec<&Timed> = jobs
            .iter()
            .filter(|job| most < DISTINCT * least || (job.work > (least * most).sqrt()) == is_large)
            .collect();
        own.iter().fold((0.0, 0.0), |sum, job| {
            (sum.0 + job.work / own.len() as f64, sum.1 + job.took / own.len() as f64)
        })
    };
    let ((small, quick), (large, slow), has_one_size) =
        (centre(false), centre(true), most < DISTINCT * least);
    let overhead = match has_one_size {
        true => guess.min(slow / 2.0),
        false => (quick - small * (slow - quick) / (large - small)).clamp(0.0, quick.min(0.9 * slow)),
    };
    (overhead, (slow - overhead) / large, has_one_size)
}

fn fitted(mut device: Value, jobs: &[Timed], overhead: f64, slope: f64) -> Value {
    let squares = |of: &dyn Fn(&Timed) -> f64| jobs.iter().map(|job| of(job).powi(2)).sum::<f64>();
    let variance = squares(&|job| job.took - overhead - slope * job.work)
        / squares(&|job| overhead + slope * job.work + job.noise);
    device["speed"] = rounded(slope.recip()).into();
    device["overhead"] = nanos(overhead).into();
    device["jitter"] = rounded(math::ln(1.0 + variance).sqrt().min(JITTER_MAX)).into();
    device
}

/// Small aggregations show only the overhead. Their server's speed is then `slope`, estimated from that of the workers.
fn server(device: Value, jobs: &[Timed], slope: f64) -> Value {
    let mean = |of: fn(&Timed) -> f64| mean_and_variance(&jobs.iter().map(of).collect::<Vec<_>>()).0;
    let (work, took) = (mean(|job| job.work), mean(|job| job.took));
    let slope = if mean(|job| job.size) >= 10.0 * SMALL_FOLD { took / work } else { slope.min(took / work) };
    fitted(device, jobs, took - slope * work, slope)
}

/// Whether a deployment stretches steps to a written time, whatever the model costs.
#[must_use]
pub fn has_fixed_pace(plan: &Plan) -> bool {
    let mut devices =
        plan.nodes.iter().filter(|node| node.role.trains()).map(|node| &plan.hosts[node.host.index()].device);
    plan.deploy.settings.paced
        && devices.any(|device| device.step_time.is_some() || device.sample_time.is_some())
}

/// Fits the devices of runs with the same nodes. `None` if they trained nothing whose cost is modelled.
#[must_use]
pub fn fit(runs: &[Workload<'_>], registry: &Registry) -> Option<Scaled> {
    let Workload { dir, plan, .. } = runs.first().filter(|run| !has_fixed_pace(run.plan))?;
    let machines: Vec<Option<Machine>> =
        plan.nodes.iter().map(|node| Machine::read(dir, &node.name)).collect();
    let references: Vec<Value> = machines.iter().map(|machine| reference(plan, *machine)).collect();
    let (mut workers, mut servers) =
        (BTreeMap::<NodeId, Vec<Timed>>::new(), BTreeMap::<NodeId, Vec<Timed>>::new());
    for run in runs {
        for (node, job) in time_jobs(run, &references, registry)? {
            if plan.nodes[node.index()].role.trains() { &mut workers } else { &mut servers }
                .entry(node)
                .or_default()
                .push(job);
        }
    }
    let small = servers.values().flatten().filter(|job| job.size < SMALL_FOLD);
    let handing_over = median(small.map(|job| job.took).collect()).unwrap_or(0.0);
    let mut kinds = BTreeMap::<String, Vec<_>>::new();
    for (node, jobs) in &workers {
        let most = jobs.iter().map(|job| job.work).fold(0.0, f64::max);
        let times = jobs.iter().filter(|job| DISTINCT * job.work > most).map(|job| job.took / job.work);
        let kind = ["name", "threads", "ram"].map(|key| references[node.index()][key].to_string()).concat();
        kinds.entry(kind).or_default().push((*node, times.collect()));
    }
    let mut alike: Vec<Vec<NodeId>> =
        kinds.into_values().flat_map(|nodes| classes(nodes.into_iter())).collect();
    alike.sort_by_key(|class| std::cmp::Reverse(class.len()));
    let (mut devices, mut has_one_size) = (Vec::new(), false);
    for class in &alike {
        let jobs: Vec<Timed> = class.iter().flat_map(|node| workers[node].iter().copied()).collect();
        let (overhead, slope, is_guessed) = line(&jobs, handing_over);
        let mut device = fitted(references[class[0].index()].clone(), &jobs, overhead, slope);
        device["measured_flops"] =
            json!([f64::min, f64::max].map(|pick| jobs.iter().map(|job| rounded(job.size)).reduce(pick)));
        devices.push(device);
        has_one_size |= is_guessed;
    }
    let (worker, speed) = (alike.first()?[0], devices[0]["speed"].as_f64()?);
    let mut servers = servers.iter().map(|(node, jobs)| {
        let is_alike = references[node.index()]["name"] == references[worker.index()]["name"];
        (*node, server(references[node.index()].clone(), jobs, if is_alike { speed.recip() } else { 1.0 }))
    });
    let mut devices = assemble(plan, alike.iter().zip(devices), servers.next().map(|(_, root)| root));
    servers.for_each(|(node, device)| devices["nodes"][plan.nodes[node.index()].name.as_str()] = device);
    Some(Scaled { devices, has_one_size })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn jobs(sizes: &[(f64, f64)]) -> Vec<Timed> {
        sizes.iter().map(|&(work, took)| Timed { work, took, noise: 0.0, size: 1.0 }).collect()
    }

    #[test]
    fn two_sizes_separate_overhead_from_speed() {
        assert_eq!(line(&jobs(&[(10.0, 120.0), (10.0, 140.0), (1000.0, 3100.0)]), 7.0), (100.0, 3.0, false));
        assert_eq!(line(&jobs(&[(10.0, 127.0), (10.0, 147.0)]), 7.0), (7.0, 13.0, true));
    }

    #[test]
    fn jobs_that_vary_keep_their_mean_and_variance() {
        let jobs = jobs(&[(64.0, 128.0), (64.0, 256.0)]);
        let (overhead, slope, _) = line(&jobs, 0.0);
        // A lognormal with this sigma varies by a third of its mean.
        assert_eq!(
            fitted(json!({}), &jobs, overhead, slope),
            json!({"speed": 0.3333, "overhead": "0ns", "jitter": 0.3246})
        );
    }
}
