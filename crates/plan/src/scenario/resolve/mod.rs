//! From what was written to what was meant: a [`Plan`], or the first mistake with its place.

mod attacks;
mod compatibility;
mod deploy;
mod dropout;
mod evaluation;
mod faults;
mod flower;
mod hardware;
mod injections;
mod learning;
mod lines;
mod listed;
mod machines;
mod matrix;
mod members;
mod names;
mod network;
mod pause;
mod peers;
mod personal;
mod platform;
mod privacy;
mod python;
mod schedule;
mod selection;
mod servers;
mod sites;
mod steps;
mod stop;
#[cfg(test)]
mod tests;
mod tiers;
mod topology;
mod traces;
mod unused;

use super::file::ScenarioFile;
use super::{Source, Written};
use crate::plan::{Neighbour, NodePlan, Plan, Role};
use crate::registry::Registry;
use hcddl_domain::error::UserError;
use hcddl_domain::{Build, Choice, NodeId, Pick, Pluggable, Seeds, Table};
use hcddl_learn::optimizer::LocalOptimizer;
use hcddl_protocol::compress::Codec;
use hcddl_protocol::node::split::Split;
use hcddl_protocol::topology::{NodeKind, Topology};
use names::Names;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Checks a scenario and resolves every name in it.
///
/// # Errors
/// [`UserError`]: the first mistake, with file, line, path, value, what is allowed and the next step.
pub fn resolve(written: &Written, registry: &Registry) -> Result<Plan, UserError> {
    plan_of(written, registry).map_err(|error| python::advise(written, registry, error))
}

fn plan_of(written: &Written, registry: &Registry) -> Result<Plan, UserError> {
    let restored = written.with_custom_names(registry);
    let written = restored.as_ref().unwrap_or(written);
    let mut cx = Resolver {
        file: &written.file,
        source: &written.source,
        registry,
        warnings: written.notes.clone(),
        codecs: Vec::new(),
    };
    let seeds = seeds(&written.file);
    let topology = topology::build(&cx, written.topology.as_ref())?;
    let names = Names::new(&topology);
    let tiers = tiers::resolve(&mut cx, &topology)?;
    steps::check(&mut cx, &topology, &tiers)?;
    let mut nodes = nodes(&topology, &tiers.of_node);
    acquaint(&cx, &tiers, &mut nodes)?;
    let peers = peers::resolve(&mut cx, &topology, &mut nodes)?;
    let attacks = attacks::resolve(&mut cx, &names, &nodes, &tiers.plans, seeds)?;
    let mut learning = learning::resolve(&mut cx, &topology, &names, &tiers, peers.as_ref())?;
    learning.poisoned = attacks::poisoned(&attacks, &nodes);
    learning.drawn = attacks::drawn(&cx, &attacks, &nodes)?;
    if learning.split == Some(Split::Columns) {
        nodes.iter_mut().for_each(|node| node.shard = node.shard.map(|_| 0));
    }
    let mut stop = stop::stop(&mut cx)?;
    let mut evaluation = stop::evaluation(&mut cx, &topology)?;
    evaluation.extension.push_staleness.clone_from(&tiers.push_staleness);
    evaluation.extension.algorithms.clone_from(&tiers.algorithms);
    let expect = stop::expect(&mut cx)?;
    let placed = platform::read(&matrix::World { cx: &cx, names: &names, nodes: &nodes })?;
    let machines = machines::resolve(&mut cx, &names, &mut nodes, placed.as_ref())?;
    evaluation.extension.limits = machines::limits(&machines);
    let (network, hosts) = network::resolve(&mut cx, &names, &mut nodes, machines, placed.as_ref())?;
    let faults = faults::resolve(&mut cx, &names, &mut nodes)?;
    evaluation.extension.dropout = dropout::resolve(&cx, &names, &nodes)?;
    let schedule = schedule::resolve(&mut cx, written, &names, &nodes, &faults)?;
    schedule.iter().for_each(|schedule| schedule.shorten(&mut stop));
    let world = traces::World { names: &names, hosts: &hosts, network: &network, faults: &faults, seeds };
    let (traces, mut injections) = traces::resolve(&mut cx, &world, &mut nodes)?;
    evaluation.extension.traced_injections = injections.len();
    // What is injected acts on top of recorded latencies.
    injections.extend(injections::resolve(&cx, &names, &nodes)?);
    let deploy = deploy::resolve(&mut cx, &names)?;
    let mut plan = Plan {
        name: written.file.name.clone().unwrap_or_else(|| "scenario".to_owned()),
        seeds,
        nodes,
        hosts,
        tiers: tiers.plans,
        peers,
        learning,
        stop,
        evaluation,
        network,
        faults,
        schedule,
        injections,
        attacks,
        traces,
        deploy,
        expect,
        timing_only: written.file.timing_only,
        codecs: std::mem::take(&mut cx.codecs),
        warnings: Vec::new(),
    };
    flower::check(&cx, &plan)?;
    plan.learning.sites = sites::resolve(&mut cx, &plan)?;
    evaluation::name_metrics(&mut cx, &mut plan)?;
    evaluation::complete(&mut cx, &mut plan);
    privacy::complete(&mut cx, &mut plan)?;
    selection::complete(&mut cx, &mut plan)?;
    evaluation::refine_for_target(&cx, &mut plan);
    personal::complete(&mut cx, &mut plan);
    pause::complete(&mut cx, &mut plan);
    plan.evaluation.extension.members = members::resolve(&cx)?;
    hardware::complete(&mut cx, &mut plan)?;
    python::warn(&mut cx);
    let servers = servers::of(&cx, &plan)?;
    compatibility::check(&cx, &topology, &plan, &servers)?;
    unused::warn(&mut cx, &plan, &servers)?;
    drop(servers);
    Ok(Plan { warnings: cx.into_warnings(), ..plan })
}

/// A local optimiser and its key path.
type OptimizerAt = (String, Arc<dyn LocalOptimizer>);

/// What every part of the resolution needs.
struct Resolver<'a> {
    file: &'a ScenarioFile,
    source: &'a Source,
    registry: &'a Registry,
    warnings: Vec<String>,
    codecs: Vec<Choice>,
}

impl Resolver<'_> {
    /// Builds what a choice names; returns it with the choice, its options named.
    fn build<T, M>(&self, pick: &Pick<T>, path: &str) -> Result<(M, Choice), UserError>
    where
        T: ?Sized + Pluggable<Build = Build<M>>,
    {
        let fail = |error| self.source.option_error(path, error);
        let (row, choice) = pick.resolve(self.registry).map_err(fail)?;
        Ok(((row.build)(&choice, self.registry).map_err(fail)?, choice))
    }

    /// Builds a component that the plan names.
    fn rebuild<M>(&self, table: &Table<Build<M>>, choice: &Choice, path: &str) -> Result<M, UserError> {
        let built = table.resolve(choice).and_then(|(row, choice)| (row.build)(&choice, self.registry));
        built.map_err(|error| self.source.option_error(path, error))
    }

    /// The optimiser of all training nodes, then those of individual nodes.
    fn local_optimizers(&self, plan: &Plan) -> Result<Vec<OptimizerAt>, UserError> {
        let mut all = vec![("training.optimizer".to_owned(), Arc::clone(&plan.learning.rule.optimizer))];
        for (node, own) in &self.file.training.nodes {
            let Some(pick) = &own.optimizer else { continue };
            let path = format!("training.nodes.{node}.optimizer");
            let optimizer = self.build(pick, &path)?.0;
            all.push((path, optimizer));
        }
        Ok(all)
    }

    /// What a choice names, its options named but not checked.
    fn named<T: ?Sized + Pluggable>(&self, pick: &Pick<T>, path: &str) -> Result<Choice, UserError> {
        let found = pick.resolve(self.registry).map_err(|error| self.source.option_error(path, error));
        Ok(found?.1)
    }

    /// The index of a codec; `whole` if it codes whole models, of which nothing may be left out.
    fn codec(
        &mut self,
        pick: Option<(&Pick<dyn Codec>, String)>,
        whole: bool,
    ) -> Result<Option<u16>, UserError> {
        let Some((pick, path)) = pick else { return Ok(None) };
        let (codec, choice) = self.build(pick, &path)?;
        if whole && !codec.suits_models() {
            let message = format!("`{}` is too lossy for models; it is meant for updates", choice.name);
            return Err(self.source.error(
                &path,
                message,
                "fp16, bf16",
                "use it as `compression.up` of updates",
            ));
        }
        let index = self.codecs.iter().position(|codec| *codec == choice).unwrap_or(self.codecs.len());
        if index == self.codecs.len() {
            self.codecs.push(choice);
        }
        Ok(Some(index as u16))
    }

    /// Warns that a setting has no effect, if the user wrote it. One reason is enough.
    fn without_effect(&mut self, path: &str, why: &str) {
        let start = format!("`{path}` has no effect");
        if self.source.has(path) && !self.warnings.iter().any(|warning| warning.starts_with(&start)) {
            self.warnings.push(format!("{start}: {why}"));
        }
    }

    /// A key as the user spelled it, in backticks, with its value unless that is empty.
    fn label(&self, path: &str, value: &str) -> String {
        let separator = if value.is_empty() { "" } else { ": " };
        format!("`{}{separator}{value}`", self.source.spellings.written_path(path))
    }

    /// Each warning once, with the keys in backticks as the user spelled them.
    fn into_warnings(self) -> Vec<String> {
        let respell = |warning: &String| {
            let parts = warning.split('`').enumerate().map(|(index, part)| match index % 2 {
                1 if self.source.has(part) => self.source.spellings.written_path(part),
                _ => part.into(),
            });
            parts.collect::<Vec<_>>().join("`")
        };
        let mut seen = BTreeSet::new();
        self.warnings.iter().filter(|warning| seen.insert(*warning)).map(respell).collect()
    }

    /// A number that must lie in bounds.
    fn check(
        &self,
        ok: bool,
        path: &str,
        value: impl std::fmt::Display,
        allowed: &str,
    ) -> Result<(), UserError> {
        self.source.check(ok, path, value, allowed)
    }
}

fn seeds(file: &ScenarioFile) -> Seeds {
    let all = file.seed.unwrap_or(1);
    Seeds {
        data: file.seeds.data.unwrap_or(all),
        init: file.seeds.init.unwrap_or(all),
        interleaving: file.seeds.interleaving.unwrap_or(all),
    }
}

/// The participants as the topology has them; hosts, links and neighbours come later.
fn nodes(topology: &Topology, tier_of_node: &[u16]) -> Vec<NodePlan> {
    let mut nodes: Vec<NodePlan> = Vec::with_capacity(topology.nodes.len());
    let mut shards = 0;
    for (i, node) in topology.nodes.iter().enumerate() {
        let depth = node.parent.map_or(0, |parent| nodes[parent as usize].depth + 1);
        let shard = node.kind.trains().then(|| {
            shards += 1;
            shards - 1
        });
        if let Some(parent) = node.parent {
            nodes[parent as usize].children.push(NodeId(i as u32));
        }
        nodes.push(NodePlan {
            name: node.name.clone(),
            place: i as u32,
            role: match node.kind {
                NodeKind::Server => Role::Server(tier_of_node[i]),
                // The root is the first node.
                NodeKind::Part => Role::Part(tier_of_node[0]),
                NodeKind::Worker => Role::Worker,
                NodeKind::Peer => Role::Peer,
            },
            host: hcddl_domain::HostId(0),
            parent: node.parent.or((node.kind == NodeKind::Part).then_some(0)).map(NodeId),
            children: Vec::new(),
            neighbours: Vec::new(),
            phases: Vec::new().into(),
            drawn: Vec::new(),
            position: topology.positions.get(i).copied(),
            depth,
            link: 0,
            link_down: None,
            access: None,
            slowdown: 1.0,
            joins_later: false,
            shard,
        });
    }
    introduce(&mut nodes);
    nodes
}

/// Children that pass models on to each other.
const RELAYING_MAX: usize = 100;

/// Lets the children of a server know each other who pass its models on.
fn acquaint(cx: &Resolver<'_>, tiers: &tiers::Tiers, nodes: &mut [NodePlan]) -> Result<(), UserError> {
    for i in 0..nodes.len() {
        let Role::Server(tier) = nodes[i].role else { continue };
        let children = nodes[i].children.clone();
        if !tiers.plans[usize::from(tier)].traffic.is_between_children() {
            continue;
        }
        if children.len() > RELAYING_MAX {
            let message = format!(
                "{} clients of `{}` would all need links to each other",
                children.len(),
                nodes[i].name
            );
            let path = format!("tiers.{}.traffic", tiers.plans[usize::from(tier)].name);
            return Err(cx.source.error(
                &path,
                message,
                format!("at most {RELAYING_MAX}"),
                "`broadcast`, or a tree",
            ));
        }
        for child in &children {
            let others = children.iter().filter(|other| *other != child);
            let known = others.map(|node| Neighbour { node: *node, weight: 0.0, link: 0 });
            nodes[child.index()].neighbours.extend(known);
        }
    }
    Ok(())
}

/// Lets servers that hold a part of the root's model know the root and its children, and these them.
fn introduce(nodes: &mut [NodePlan]) {
    let parts: Vec<NodeId> = (0..nodes.len() as u32)
        .map(NodeId)
        .skip(1)
        .take_while(|id| matches!(nodes[id.index()].role, Role::Part(_)))
        .collect();
    if parts.is_empty() {
        return;
    }
    let know = |others: &[NodeId]| {
        others.iter().map(|node| Neighbour { node: *node, weight: 0.0, link: 0 }).collect::<Vec<_>>()
    };
    let children = nodes[0].children.clone();
    for part in &parts {
        nodes[part.index()].neighbours = know(&children);
    }
    for other in children.into_iter().chain([NodeId(0)]) {
        nodes[other.index()].neighbours = know(&parts);
    }
}
