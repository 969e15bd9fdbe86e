//! Settings of servers: which key applies to whom, and what follows from the policy where nothing is set.

mod keys;
mod local_training;
mod secure;
mod written;

use super::Resolver;
use super::names::some_of;
use crate::plan::extension::{Algorithm, PushStaleness};
use crate::plan::{Push, TierPlan, UplinkPlan};
use hcddl_domain::Choice;
use hcddl_domain::error::UserError;
use hcddl_domain::table::nearest;
use hcddl_protocol::node::work::UpdateKind;
use hcddl_protocol::topology::{NodeKind, Topology};
use std::collections::{BTreeMap, BTreeSet};
use written::{Written, name};

pub(super) use keys::Keys;

/// The distinct settings, and which of them each node has (0 for nodes that are not servers).
#[derive(Default)]
pub(super) struct Tiers {
    pub(super) plans: Vec<TierPlan>,
    pub(super) of_node: Vec<u16>,
    /// For each of `plans`.
    pub(super) push_staleness: Vec<PushStaleness>,
    pub(super) algorithms: Vec<Option<Algorithm>>,
    /// The local optimiser that a policy brings along for its workers.
    pub(super) optimizer: Option<Choice>,
}

pub(super) fn resolve(cx: &mut Resolver<'_>, topology: &Topology) -> Result<Tiers, UserError> {
    let mut tiers = Tiers { of_node: vec![0; topology.nodes.len()], ..Tiers::default() };
    if topology.is_peer_graph() {
        cx.without_effect("tiers", "this topology has peers and no servers");
        return Ok(tiers);
    }
    let depths = depths(topology);
    check_keys(cx, topology, &depths)?;
    let mut written: BTreeMap<Vec<String>, Written> = BTreeMap::new();
    let mut keys_of = vec![Vec::new(); topology.nodes.len()];
    let mut below: Vec<Below> = vec![Below::default(); topology.nodes.len()];
    for (i, node) in topology.nodes.iter().enumerate() {
        if node.kind == NodeKind::Server {
            let keys = keys(cx, &node.name, depths[i]);
            if !written.contains_key(&keys) {
                written.insert(keys.clone(), Written::read(cx, &keys)?);
            }
            keys_of[i] = keys;
        }
        if let Some(parent) = node.parent {
            below[parent as usize].children += 1;
            below[parent as usize].workers |= node.kind != NodeKind::Server;
        }
    }
    local_training::follow(cx, &mut written, &keys_of, &below);
    // Children come after their parents, so backwards is bottom-up: what a server gets from its local
    // servers decides what it expects.
    let mut seen: BTreeMap<(Vec<String>, Shape), u16> = BTreeMap::new();
    let mut optimizers = Vec::new();
    for i in (0..topology.nodes.len()).rev().filter(|i| topology.nodes[*i].kind == NodeKind::Server) {
        let own = &written[&keys_of[i]];
        let parent = topology.nodes[i].parent;
        let above = parent.map(|p| Above::of(&written[&keys_of[p as usize]]));
        let update = own.update(cx, &below[i])?;
        own.warn_about_local_training(cx, &below[i])?;
        let children = below[i].children;
        secure::check(cx, own, children)?;
        if below[i].workers {
            optimizers.push((own.path("policy"), &own.composition.local.optimizer));
        }
        // Who has more samples takes part more often, unless all do.
        let drawn = own.drawn_by_samples && own.composition.policy.updates(children) < children;
        let shape = Shape { update: update as u8, above, drawn };
        let (plan, send) = own.plan(cx, update, above, drawn)?;
        if let (Some(parent), Some(send)) = (parent, send) {
            below[parent as usize].servers.insert(send as u8, (send, own.path("uplink.send")));
        }
        let index = *seen.entry((keys_of[i].clone(), shape)).or_insert_with(|| {
            tiers.plans.push(plan);
            tiers.algorithms.push(own.algorithm);
            tiers.push_staleness.push(own.push_staleness);
            tiers.plans.len() as u16 - 1
        });
        tiers.of_node[i] = index;
    }
    tiers.optimizer = optimizer_of_all(cx, &optimizers)?;
    for (keys, own) in &written {
        own.compare_counts(cx, topology, |server| keys_of[server] == *keys)?;
    }
    Ok(tiers)
}

/// The optimiser that the policies of all servers with workers bring along for these; nothing for the usual one.
fn optimizer_of_all(
    cx: &Resolver<'_>,
    brought: &[(String, &Option<Choice>)],
) -> Result<Option<Choice>, UserError> {
    let Some((_, first)) = brought.first() else { return Ok(None) };
    let other = brought.iter().find(|(_, other)| other != first);
    if let Some((path, _)) = other.filter(|_| !cx.source.has("training.optimizer")) {
        let message = "the servers' policies imply different worker optimisers";
        return Err(cx.source.error(
            path,
            message,
            "one optimiser for all workers",
            "write `training.optimizer`",
        ));
    }
    Ok((*first).clone())
}

/// What tells two servers with the same keys apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Shape {
    update: u8,
    above: Option<Above>,
    /// Whether children are drawn by their samples.
    drawn: bool,
}

/// What a local server's usual settings depend on of its parent's policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Above {
    /// Whether it commits in rounds.
    rounds: bool,
    /// Whether its rule is about the models of its children, and not about their changes.
    models: bool,
    /// Whether it makes steps of its own along the changes of its children's models, which gradients are not.
    steps: bool,
}

impl Above {
    fn of(parent: &Written) -> Self {
        let update = parent.update.unwrap_or(parent.composition.update);
        Self {
            rounds: parent.composition.rounds,
            models: update == UpdateKind::Model,
            steps: update == UpdateKind::Delta && parent.optimizer.is_none() && parent.steps_otherwise()
                || parent.algorithm.is_some_and(|algorithm| algorithm.abilities.rule),
        }
    }
}

/// What arrives from below.
#[derive(Clone, Debug, Default)]
struct Below {
    children: usize,
    workers: bool,
    /// What local servers send, and the key that would change it.
    servers: BTreeMap<u8, (UpdateKind, String)>,
}

fn depths(topology: &Topology) -> Vec<usize> {
    let mut depths: Vec<usize> = Vec::with_capacity(topology.nodes.len());
    for node in &topology.nodes {
        depths.push(node.parent.map_or(0, |parent| depths[parent as usize] + 1));
    }
    depths
}

/// The keys that apply to a server and are written, the most specific first.
fn keys(cx: &Resolver<'_>, name: &str, depth: usize) -> Vec<String> {
    let general = if depth == 0 {
        vec!["global".to_owned()]
    } else {
        vec![format!("local-{depth}"), "local".to_owned()]
    };
    let mut keys = vec![name.to_owned()];
    keys.extend(general.into_iter().filter(|key| key != name));
    keys.retain(|key| cx.file.tiers.contains_key(key));
    if keys.is_empty() {
        keys.push(if depth == 0 { "global" } else { "local" }.to_owned());
    }
    keys
}

fn check_keys(cx: &Resolver<'_>, topology: &Topology, depths: &[usize]) -> Result<(), UserError> {
    let servers = || topology.nodes.iter().enumerate().filter(|(_, node)| node.kind == NodeKind::Server);
    let names: BTreeSet<&str> = servers().map(|(_, node)| node.name.as_str()).collect();
    let mut general = vec!["global".to_owned()];
    let deepest = servers().map(|(i, _)| depths[i]).max().unwrap_or(0);
    if deepest > 0 {
        general.push("local".to_owned());
        general.extend((1..=deepest).map(|depth| format!("local-{depth}")));
    }
    for key in cx.file.tiers.keys() {
        if general.contains(key) || names.contains(key.as_str()) {
            continue;
        }
        let others = names.iter().copied().filter(|name| *name != "global");
        let allowed = general.iter().map(String::as_str).chain(others);
        let next = nearest(key, allowed.clone())
            .map_or_else(|| "`hcddl topo` shows the servers".to_owned(), |n| format!("did you mean `{n}`?"));
        let message = format!("no server of this topology is called `{key}`");
        return Err(cx.source.error(&format!("tiers.{key}"), message, some_of(allowed), next));
    }
    Ok(())
}

impl Written {
    /// The settings, and what the server sends to its parent.
    fn plan(
        &self,
        cx: &mut Resolver<'_>,
        update: UpdateKind,
        above: Option<Above>,
        drawn: bool,
    ) -> Result<(TierPlan, Option<UpdateKind>), UserError> {
        let uplink = match above {
            Some(above) => Some(self.uplink(cx, update, above)?),
            None => {
                if let Some(path) = &self.uplink {
                    cx.without_effect(path, "the root has no parent");
                }
                if let Some(every) = self.composition.policy.pushes_every().filter(|every| *every > 1) {
                    let (path, name) = (self.path("policy"), &self.policy.name);
                    cx.warnings.push(format!(
                        "`{path}`: {name} would push after every {every} rounds, but the root has no parent"
                    ));
                }
                None
            }
        };
        let forwards = uplink.is_some_and(|uplink| uplink.send == UpdateKind::Gradient);
        if let (true, Some((optimizer, path))) = (forwards, &self.optimizer) {
            let message = format!(
                "the optimiser `{}` cannot run on a local server that only forwards gradients",
                optimizer.name
            );
            let next = format!("leave it out, or set `{}: delta`", self.path("uplink.send"));
            return Err(cx.source.error(path, message, "no optimizer here", next));
        }
        if let (true, Some((_, path))) = (forwards, &self.schedule) {
            cx.without_effect(path, "this local server only forwards gradients; its parent takes the steps");
        }
        let optimizer = match &self.optimizer {
            _ if forwards => None,
            Some((optimizer, _)) => Some(optimizer.clone()),
            None if update == self.composition.update || self.steps_otherwise() => {
                Some(self.composition.optimizer.clone())
            }
            None => Some(usual_optimizer(update)),
        };
        let plan = TierPlan {
            name: self.keys[0].clone(),
            policy: self.policy.clone(),
            select: self.select.clone(),
            fold: self
                .fold
                .as_ref()
                .map_or_else(|| self.composition.fold.clone(), |(choice, ..)| choice.clone()),
            alike: drawn && self.fold.is_none(),
            optimizer,
            schedule: self.schedule.as_ref().map(|(choice, _)| choice.clone()),
            update,
            uplink,
            secure: self.secure.as_ref().map(|(secure, _)| *secure),
            private: self.private,
            sampled: self.composition.claims.ignores_speed
                && self.select.as_ref().is_none_or(|select| select.name == "uniform"),
            remembers: self.has_rule(cx)
                || self.composition.local.method.as_ref().is_some_and(|method| method.vectors().served > 0),
            steps: self.composition.policy.steps(),
            max_norm: self.max_norm,
            whole_below: self.whole_below.unwrap_or(WHOLE_BELOW),
            traffic: self.traffic,
            compress_up: self.compress_up,
            compress_down: self.compress_down,
        };
        Ok((plan, uplink.map(|uplink| uplink.send)))
    }

    /// Whether the policy brings an optimiser along that does more than to apply what its children send.
    fn steps_otherwise(&self) -> bool {
        self.composition.optimizer != usual_optimizer(self.composition.update)
    }

    fn uplink(&self, cx: &Resolver<'_>, update: UpdateKind, above: Above) -> Result<UplinkPlan, UserError> {
        let send = match (&self.send, &self.optimizer) {
            (Some((send, _)), _) => *send,
            (None, None) if update == UpdateKind::Gradient && !above.steps => UpdateKind::Gradient,
            // With an optimiser of its own it has a model of its own: that, or its change.
            _ if above.models => UpdateKind::Model,
            _ => UpdateKind::Delta,
        };
        let forwards = send == UpdateKind::Gradient;
        if forwards && update != UpdateKind::Gradient {
            let message =
                format!("this local server cannot send a gradient: its children send a {}", name(update));
            return Err(cx.source.error(&self.path("uplink.send"), message, "delta, model", ""));
        }
        let adopt_permille = match &self.adopt {
            Some((adopt, path)) if forwards && *adopt != 1000 => {
                let message = "a local server that forwards gradients has no model of its own to mix";
                return Err(cx.source.error(path, message, "1", "leave it out"));
            }
            Some((adopt, _)) => *adopt,
            None => 1000,
        };
        let rounds = self.composition.rounds;
        let usual = self.composition.policy.pushes_every().map(Push::Every);
        if let (Some(push), Some(usual)) = (self.push, usual)
            && usual != Push::Every(1)
            && push != usual
        {
            let (path, policy) = (self.path("uplink.push"), &self.policy.name);
            let message = format!("`{policy}` already sets how often this server pushes");
            return Err(cx.source.error(&path, message, "the policy's own rounds", "leave it out"));
        }
        let push = self.push.or(usual).unwrap_or(if forwards && !rounds && above.rounds {
            Push::OnRequest
        } else {
            Push::Every(1)
        });
        let is_led_by_policy = self.algorithm.is_some_and(|algorithm| algorithm.abilities.decides_pushes);
        // Clients that trained on while a push travels would spend the budget of later commits.
        let wait = self.wait.unwrap_or(
            rounds || is_led_by_policy || push != Push::OnRequest && super::privacy::calibrates(cx),
        );
        let window = self.window.unwrap_or(WINDOW);
        if above.rounds && window > 1 && window != UplinkPlan::UNBOUNDED {
            let path = self.path("uplink.window");
            let message =
                format!("the parent takes one push of each server in a round, found a window of {window}");
            return Err(cx.source.error(
                &path,
                message,
                "1",
                "leave it out, or give the parent a policy without rounds",
            ));
        }
        Ok(UplinkPlan { push, send, wait, window, adopt_permille })
    }
}

/// Values below which a tensor is not worth cutting, when nothing is said.
const WHOLE_BELOW: usize = 1000;

/// Pushes that wait for an answer, when nothing is said: with one, what a parent with rounds is sent is never late.
const WINDOW: u64 = 1;

/// The optimiser of a policy that gets another kind of update than its usual one: the change as it is, or a
/// step of .1 along the gradient.
pub(super) fn usual_optimizer(update: UpdateKind) -> Choice {
    let mut choice = Choice::named("sgd");
    let lr = if update == UpdateKind::Gradient { 0.1 } else { 1.0 };
    choice.options.insert("lr".to_owned(), lr.into());
    choice
}
