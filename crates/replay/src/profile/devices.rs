//! The section `devices` for a learner whose operations are unknown: a time for each step, which fits only that workload.
//! Nodes whose jobs differ by less than [`ALIKE`], or than chance explains, are one class. The largest is `workers`.

use super::Interval;
use super::distribution::{median, nanos, rounded};
use hcddl_cluster::device::JobCost;
use hcddl_deploy::deploy::trace::observed::Job;
use hcddl_domain::{NodeId, math};
use hcddl_plan::plan::{Plan, Role};
use hcddl_protocol::node::evaluation::Evaluate;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// Share by which steps of nodes of one class differ at most.
const ALIKE: f64 = 0.05;
/// Standard errors by which means of nodes of one class differ at most.
const ERRORS: f64 = 3.0;
/// Bytes moved by a fold below which handing it to a thread is what takes its time.
pub(super) const SMALL_FOLD: f64 = 1e6;
/// Sustained operations and bytes per second of a device whose jobs take their overhead alone.
const AT_ONCE: (f64, &str) = (1e6, "1000GB/s");
/// Of a device, the largest jitter that a scenario may ask for.
pub(super) const JITTER_MAX: f64 = 2.0;

/// What the jobs of nodes take.
pub(super) fn section(plan: &Plan, jobs: &[&Job]) -> Value {
    let mut of: BTreeMap<NodeId, Vec<&Job>> = BTreeMap::new();
    jobs.iter().for_each(|job| of.entry(job.node).or_default().push(job));
    let steps = |node: &NodeId| step_times(&of[node], overhead(&of[node]));
    let classes = classes(of.keys().map(|node| (*node, steps(node))));
    let device = |class: &Vec<NodeId>| {
        worker(&class.iter().flat_map(|node| of[node].iter().copied()).collect::<Vec<_>>())
    };
    let folding: Vec<&Job> = jobs
        .iter()
        .copied()
        .filter(|job| matches!(plan.nodes[job.node.index()].role, Role::Server(_)))
        .collect();
    assemble(plan, classes.iter().map(|class| (class, device(class))), server(&folding))
}

/// The section of classes of workers, the largest first.
pub(super) fn assemble<'a>(
    plan: &Plan,
    mut classes: impl Iterator<Item = (&'a Vec<NodeId>, Value)>,
    servers: Option<Value>,
) -> Value {
    let mut section = Map::from_iter([("default".to_owned(), json!("pc"))]);
    section.extend(classes.next().map(|(_, device)| ("workers".to_owned(), device)));
    section.extend(servers.map(|device| ("servers".to_owned(), device)));
    // Beside both, it would have no effect and draw a warning.
    if section.contains_key("workers") && (section.contains_key("servers") || plan.peers.is_some()) {
        section.shift_remove("default");
    }
    let mut section = Value::Object(section);
    for (class, device) in classes {
        class
            .iter()
            .for_each(|node| section["nodes"][plan.nodes[node.index()].name.as_str()] = device.clone());
    }
    section
}

/// Training jobs that should take as long as each other: those of one node with as many steps.
pub(super) fn alike(jobs: &[&Job]) -> impl Iterator<Item = Vec<Interval>> + use<> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for job in jobs.iter().copied().filter(is_training) {
        groups.entry((job.node, job.count)).or_default().push(Interval { begin: job.begin, end: job.end });
    }
    groups.into_values()
}

pub(super) fn nanoseconds(job: &Job) -> f64 {
    job.end.since(job.begin).0 as f64
}

pub(super) fn is_training(job: &&Job) -> bool {
    job.label == "train" && job.count > 0
}

/// What coding of a worker takes, which a device has as the cost of each job.
fn overhead(jobs: &[&Job]) -> f64 {
    let others = jobs.iter().filter(|job| job.label != "train" && job.label != Evaluate::LABEL);
    let shortest = jobs.iter().copied().filter(is_training).map(nanoseconds).fold(f64::INFINITY, f64::min);
    median(others.map(|job| nanoseconds(job)).collect()).unwrap_or(0.0).min(shortest)
}

/// The mean nanoseconds of a step in each training job.
fn step_times(jobs: &[&Job], overhead: f64) -> Vec<f64> {
    jobs.iter()
        .copied()
        .filter(is_training)
        .map(|job| (nanoseconds(job) - overhead) / job.count as f64)
        .collect()
}

pub(super) fn mean_and_variance(values: &[f64]) -> (f64, f64) {
    let count = values.len() as f64;
    let mean = values.iter().sum::<f64>() / count;
    (mean, values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / count)
}

/// Nodes in classes by their times for equal work, the largest class first.
pub(super) fn classes(times: impl Iterator<Item = (NodeId, Vec<f64>)>) -> Vec<Vec<NodeId>> {
    // Mean, and its squared standard error: what differs by chance is alike.
    let mean = |(node, times): (NodeId, Vec<f64>)| {
        let (mean, variance) = mean_and_variance(&times);
        (!times.is_empty()).then_some((node, (mean, variance / times.len() as f64)))
    };
    let mut means: Vec<(NodeId, (f64, f64))> = times.filter_map(mean).collect();
    means.sort_by(|a, b| a.1.0.total_cmp(&b.1.0).then(a.0.cmp(&b.0)));
    let mut classes: Vec<Vec<(NodeId, (f64, f64))>> = Vec::new();
    for (node, step) in means {
        let is_alike = |first: (f64, f64)| {
            let chance = ERRORS * (first.1 + step.1).sqrt();
            step.0 - first.0 <= (ALIKE * first.0).max(chance)
        };
        match classes.last_mut() {
            Some(class) if is_alike(class[0].1) => class.push((node, step)),
            _ => classes.push(vec![(node, step)]),
        }
    }
    // The first of several that are as large: the fastest.
    classes.sort_by_key(|class| std::cmp::Reverse(class.len()));
    classes.into_iter().map(|class| class.into_iter().map(|(node, _)| node).collect()).collect()
}

fn worker(jobs: &[&Job]) -> Value {
    let (mean, variance) = mean_and_variance(&step_times(jobs, overhead(jobs)));
    let steps =
        median(jobs.iter().copied().filter(is_training).map(|job| job.count as f64).collect()).unwrap_or(1.0);
    // A simulation draws each step. A sum of gamma variables is one too, so jobs get their measured mean and variance.
    let step_time = match mean * mean / (steps * variance) {
        shape if shape < 1e4 && mean >= 1.0 => {
            json!({"name": "gamma", "mean": nanos(mean), "shape": rounded(shape)})
        }
        _ => json!(nanos(mean)),
    };
    let mut device =
        json!({"name": "pc", "step_time": step_time, "overhead": nanos(overhead(jobs)), "jitter": 0.0});
    if jobs.iter().any(|job| job.label != "train") {
        (device["gflops"], device["memory"]) = (json!(AT_ONCE.0), json!(AT_ONCE.1));
    }
    device
}

/// Folds of large models take what their bytes take to move; of small ones, as long as handing them over.
fn server(jobs: &[&Job]) -> Option<Value> {
    let folds: Vec<&&Job> = jobs.iter().filter(|job| job.label == "fold").collect();
    let took = median(jobs.iter().map(|job| nanoseconds(job)).collect())?;
    let jitter = jitter(&jobs.iter().map(|job| nanoseconds(job)).collect::<Vec<_>>());
    let moved = |job: &Job| JobCost::fold(job.count as usize, (job.bytes / 4) as usize).bytes;
    let rates = folds.iter().filter(|job| moved(job) >= SMALL_FOLD && nanoseconds(job) > 0.0);
    Some(match median(rates.map(|job| moved(job) * 1e9 / nanoseconds(job)).collect()) {
        Some(rate) => {
            json!({"name": "pc", "gflops": AT_ONCE.0, "memory": format!("{rate:.0}B/s"), "overhead": "0ns",
                             "jitter": jitter})
        }
        None => {
            json!({"name": "pc", "gflops": AT_ONCE.0, "memory": AT_ONCE.1, "overhead": nanos(took), "jitter": 0.0})
        }
    })
}

/// Deviation of the logarithm, from quartiles: a few long ones say nothing about the others.
fn jitter(took: &[f64]) -> f64 {
    let mut logs: Vec<f64> = took.iter().filter(|took| **took > 0.0).map(|took| math::ln(*took)).collect();
    logs.sort_by(f64::total_cmp);
    let at = |share: f64| logs.get((logs.len().saturating_sub(1) as f64 * share).round() as usize).copied();
    // A normal variable's quartiles are 1.349 deviations apart.
    let sigma = at(0.75).zip(at(0.25)).map_or(0.0, |(high, low)| (high - low) / 1.349);
    (sigma.min(JITTER_MAX) * 1e4).round() / 1e4
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_domain::Time;
    use hcddl_plan::fixture;

    fn job(node: u32, label: &str, took: u64, count: u64) -> Job {
        let (begin, end) = (Time(5), Time(5 + took));
        Job { node: NodeId(node), begin, end, label: label.to_owned(), count, bytes: 400 }
    }

    #[test]
    fn nodes_of_one_kind_are_a_class_and_slow_ones_are_named() {
        // The fixture's nodes: a root, a local server, workers.
        let plan = fixture::tree(1, 4);
        let workers: Vec<u32> =
            (0..plan.nodes.len() as u32).filter(|i| plan.nodes[*i as usize].role == Role::Worker).collect();
        let mut jobs = Vec::new();
        for (i, node) in workers.iter().enumerate() {
            let step = if i == 1 { 3_000_000 } else { 1_000_000 + i as u64 };
            jobs.extend((0..20).map(|_| job(*node, "train", 4 * step, 4)));
        }
        jobs.extend((0..20).map(|_| job(0, "fold", 70_000, 4)));
        let found = section(&plan, &jobs.iter().collect::<Vec<_>>());
        assert_eq!(found["workers"]["step_time"], "1000002ns", "{found}");
        let slow = plan.nodes[workers[1] as usize].name.to_string();
        assert_eq!(found["nodes"][&slow]["step_time"], "3000000ns", "{found}");
        assert_eq!(found["nodes"].as_object().unwrap().len(), 1);
        assert_eq!(found["servers"]["overhead"], "70000ns", "{found}");
    }

    #[test]
    fn jobs_of_several_steps_vary_as_they_did() {
        let jobs = [job(0, "train", 36, 4), job(0, "train", 44, 4)];
        // Four such steps have a mean of 40 and a deviation of 4.
        assert_eq!(
            worker(&jobs.iter().collect::<Vec<_>>())["step_time"],
            json!({"name": "gamma", "mean": "10ns", "shape": 25.0})
        );
    }
}
