//! What is written for a server, before what follows from it is decided.

use super::{Below, Keys, Resolver};
use crate::plan::extension::{Algorithm, PushStaleness};
use crate::plan::{Push, Secure, Traffic};
use crate::registry::Declared;
use crate::scenario::file::TierFile;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::error::UserError;
use hcddl_domain::{Choice, Pick};
use hcddl_protocol::node::work::UpdateKind;
use hcddl_protocol::policy::algorithm::has_rule;
use hcddl_protocol::policy::fold::{ClientPrivacy, FoldRule};
use hcddl_protocol::policy::{Composition, Local, Policy};
use hcddl_protocol::topology::Topology;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The settings of some keys, read and checked, defaults not yet decided.
pub(super) struct Written {
    pub(super) keys: Vec<String>,
    paths: Keys,
    pub(super) policy: Choice,
    pub(super) composition: Composition,
    pub(super) algorithm: Option<Algorithm>,
    pub(super) select: Option<Choice>,
    /// Whether children with more samples take part more often, so that these must not count once more.
    pub(super) drawn_by_samples: bool,
    /// With its path, and how many updates it needs to keep what it promises.
    pub(super) fold: Option<(Choice, String, Arc<dyn FoldRule>)>,
    /// Noise and delta of a fold that keeps clients private.
    pub(super) private: Option<ClientPrivacy>,
    pub(super) optimizer: Option<(Choice, String)>,
    pub(super) schedule: Option<(Choice, String)>,
    pub(super) update: Option<UpdateKind>,
    pub(super) max_norm: Option<f64>,
    pub(super) whole_below: Option<usize>,
    pub(super) secure: Option<(Secure, String)>,
    pub(super) traffic: Traffic,
    pub(super) push: Option<Push>,
    pub(super) send: Option<(UpdateKind, String)>,
    pub(super) wait: Option<bool>,
    pub(super) window: Option<u64>,
    pub(super) adopt: Option<(u16, String)>,
    pub(super) push_staleness: PushStaleness,
    pub(super) compress_up: Option<u16>,
    pub(super) compress_down: Option<u16>,
    /// Whether any setting of an uplink is written, and its path.
    pub(super) uplink: Option<String>,
}

/// Whether the default policy would ask the user's code for gradients that it cannot give.
fn refuses_sync(cx: &Resolver<'_>) -> bool {
    let (file, Some(host)) = (cx.file, &cx.registry.host) else { return false };
    let is_decided = ["training.update", "training.freeze"].iter().any(|key| cx.source.has(key))
        || file.tiers.iter().any(|(name, tier)| {
            tier.update.is_some() || tier.optimizer.is_some() || name != "global" && tier.policy.is_some()
        });
    let component = match &file.learner {
        _ if is_decided => return false,
        Some(learner) => learner.resolve(cx.registry).map(|(_, choice)| ("learners", choice)),
        None => file.model.resolve(cx.registry).map(|(_, choice)| ("models", choice)),
    };
    component.is_ok_and(|(table, choice)| host.lacks_gradients(table, &choice))
}

/// What the run prepares for a policy. Warns of a rule that it would not apply.
fn algorithm(
    cx: &mut Resolver<'_>,
    composition: &Composition,
    pick: &Pick<dyn Policy>,
    path: &str,
) -> Result<Option<Algorithm>, UserError> {
    let has_rule = match composition.policy.has_rule() {
        Some(known) => known,
        None => has_rule(cx.build(pick, path)?.0.policy.as_mut()),
    };
    let algorithm = Algorithm::of(composition, has_rule);
    if let Some(own) = algorithm.filter(|own| has_rule && !own.abilities.rule) {
        let cause = match own.is_declared {
            true => "its `abilities` turn it off; set their field `rule`",
            false => "its clients send gradients; give its `Composition` the update `Delta`",
        };
        cx.warnings.push(format!("`{path}`: the policy's method `rule` has no effect, because {cause}"));
    }
    Ok(algorithm)
}

impl Written {
    pub(super) fn read(cx: &mut Resolver<'_>, keys: &[String]) -> Result<Self, UserError> {
        let file = cx.file;
        let named = find(file, keys, "policy", |t| t.policy.as_ref());
        let default = Pick::text(if named.is_none() && refuses_sync(cx) { "fedavg" } else { "sync" });
        let (policy, path) = named.unwrap_or((&default, format!("tiers.{}.policy", keys[0])));
        let pick = policy;
        let (mut composition, policy) =
            cx.build(policy, &path).map_err(|error| explain_missing_python(policy, error))?;
        let algorithm = algorithm(cx, &composition, pick, &path)?;
        if algorithm.is_some_and(|algorithm| algorithm.abilities.rule) {
            // It is never run, but its server then counts each update by its sender's dataset.
            composition.fold = Choice::named("weighted");
        }
        if !cx.source.behaviour.has(Legacy::OneDefaultRate) {
            let own = cx.registry.optimizers.resolve(&composition.optimizer);
            composition.optimizer = match own.map_err(|error| cx.source.option_error(&path, error))?.1 {
                own if own == Choice::named("sgd") => super::usual_optimizer(composition.update),
                own => own,
            };
        }
        let mut drawn_by_samples = false;
        let select = match find(file, keys, "select", |t| t.select.as_ref()) {
            Some((pick, path)) => {
                let (selector, choice) = cx.build(pick, &path)?;
                drawn_by_samples = selector.draws_by_samples();
                if !composition.policy.choose_by(selector) {
                    let name = &policy.name;
                    drawn_by_samples = false;
                    let why = match algorithm {
                        Some(_) => format!("`{name}` chooses its clients itself"),
                        None => format!("all clients participate under this `{name}`"),
                    };
                    cx.without_effect(&path, &why);
                }
                Some(choice)
            }
            None => None,
        };
        let mut private = None;
        let fold = match find(file, keys, "fold", |t| t.fold.as_ref()) {
            Some((pick, path)) => {
                let (rule, choice) = cx.build(pick, &path)?;
                private = rule.privacy();
                if !rule.judges_alone() {
                    composition.policy.require_updates(rule.least());
                }
                Some((choice, path, rule))
            }
            None => None,
        };
        let optimizer = match find(file, keys, "optimizer", |t| t.optimizer.as_ref()) {
            Some((pick, path)) => Some((cx.build(pick, &path)?.1, path)),
            None => None,
        };
        let schedule = match find(file, keys, "schedule", |t| t.schedule.as_ref()) {
            Some((pick, path)) => Some((cx.build(pick, &path)?.1, path)),
            None => None,
        };
        let max_norm = match find(file, keys, "max_norm", |t| t.max_norm.as_ref()) {
            Some((norm, path)) => {
                cx.check(*norm > 0.0 && norm.is_finite(), &path, norm, "a number above 0")?;
                Some(*norm)
            }
            None => None,
        };
        let push = match find(file, keys, "uplink.push", |t| t.uplink.push.as_ref()) {
            Some((pick, path)) => Some(cx.build(pick, &path)?.0),
            None => None,
        };
        let adopt = match find(file, keys, "uplink.adopt", |t| t.uplink.adopt.as_ref()) {
            Some((adopt, path)) => {
                cx.check((0.0..=1.0).contains(adopt), &path, adopt, "0 to 1")?;
                Some(((adopt * 1000.0).round() as u16, path))
            }
            None => None,
        };
        let window = match find(file, keys, "uplink.window", |t| t.uplink.window.as_ref()) {
            Some((window, path)) => {
                cx.check(*window >= 1, &path, window, "1 or more")?;
                Some(*window)
            }
            None => None,
        };
        let update = find(file, keys, "", |t| t.update.as_ref()).map(|found| *found.0);
        let up = find(file, keys, "compression.up", |t| t.compression.up.as_ref());
        let down = find(file, keys, "compression.down", |t| t.compression.down.as_ref());
        let added = cx.source.added().tiers;
        let push_staleness = match keys.iter().find_map(|key| added.get(key)?.uplink.staleness) {
            Some(written) => written,
            None if cx.source.behaviour.has(Legacy::StalenessOfOldestWork) => PushStaleness::OldestWork,
            None => PushStaleness::LastDownload,
        };
        Ok(Self {
            push_staleness,
            algorithm,
            // What its children send is not known yet: see `compatibility`.
            compress_up: cx.codec(up, false)?,
            compress_down: cx.codec(down, true)?,
            policy,
            composition,
            select,
            drawn_by_samples,
            fold,
            private,
            optimizer,
            schedule,
            update,
            max_norm,
            whole_below: find(file, keys, "whole_below", |t| t.whole_below.as_ref()).map(|found| *found.0),
            secure: find(file, keys, "secure", |t| t.secure.as_ref()).map(|(secure, path)| (*secure, path)),
            traffic: find(file, keys, "", |t| t.traffic.as_ref()).map_or(Traffic::default(), |t| *t.0),
            push,
            send: find(file, keys, "uplink.send", |t| t.uplink.send.as_ref()).map(|(s, p)| (*s, p)),
            wait: find(file, keys, "", |t| t.uplink.wait.as_ref()).map(|found| *found.0),
            window,
            adopt,
            uplink: keys.iter().map(|key| format!("tiers.{key}.uplink")).find(|path| cx.source.has(path)),
            keys: keys.to_vec(),
            paths: Keys::new(cx, keys),
        })
    }

    /// Warns about options that speak of more children than a server has; only so many count then.
    pub(super) fn compare_counts(
        &self,
        cx: &mut Resolver<'_>,
        topology: &Topology,
        concerns: impl Fn(usize) -> bool,
    ) -> Result<(), UserError> {
        let mut children: BTreeMap<usize, usize> =
            (0..topology.nodes.len()).filter(|server| concerns(*server)).map(|server| (server, 0)).collect();
        for node in &topology.nodes {
            if let Some(count) = node.parent.and_then(|parent| children.get_mut(&(parent as usize))) {
                *count += 1;
            }
        }
        let Some((server, fewest)) = children.into_iter().min_by_key(|(_, count)| *count) else {
            return Ok(());
        };
        let name = &topology.nodes[server].name;
        for (option, count) in self.composition.policy.counts() {
            if count > fewest {
                let (policy, path) = (&self.policy.name, self.path("policy"));
                cx.warnings.push(format!(
                    "`{path}`: `{option}` of {policy} asks for {count} clients, but {name} has only \
                     {fewest}, so at most that many count"
                ));
            }
        }
        self.check_fold(cx, name, fewest)
    }

    /// A fold that withstands liars does so among enough others.
    pub(super) fn check_fold(
        &self,
        cx: &mut Resolver<'_>,
        server: &str,
        children: usize,
    ) -> Result<(), UserError> {
        let Some((fold, path, rule)) = self.fold.as_ref().filter(|(.., rule)| rule.least() > 1) else {
            return Ok(());
        };
        let (fold, least) = (&fold.name, rule.least());
        if children < least {
            let message =
                format!("`{fold}` needs {least} clients for its guarantee, but {server} has {children}");
            return Err(cx.source.error(
                path,
                message,
                format!("{least} clients or more"),
                "add clients, or relax the aggregator's options",
            ));
        }
        let updates = self.composition.policy.updates(children);
        if updates < least && self.composition.commits_several() && !rule.judges_alone() {
            let policy = cx.label(&self.path("policy"), &self.policy.name);
            let message = format!(
                "`{fold}` needs {least} updates per commit for its guarantee, but {policy} may have only {updates}"
            );
            let next = "select more clients, or relax the aggregator's options";
            return Err(cx.source.error(path, message, format!("{least} updates or more"), next));
        }
        if !self.composition.commits_several() && !rule.judges_alone() {
            let policy = &self.policy.name;
            cx.warnings.push(format!(
                "`{path}`: `{fold}` compares {least} or more updates per commit, but `{policy}` commits updates on arrival"
            ));
        }
        if let Some((option, quorum)) = self.composition.policy.quorum()
            && quorum < least
            && !rule.judges_alone()
        {
            let policy = &self.policy.name;
            cx.warnings.push(format!(
                "`{path}`: `{fold}` compares {least} or more updates per commit, but `{policy}` may commit only {quorum}; raise its `{option}`"
            ));
        }
        Ok(())
    }

    /// Whether its policy or its aggregator is a user's rule.
    pub(super) fn has_rule(&self, cx: &Resolver<'_>) -> bool {
        let named = || cx.rebuild(&cx.registry.folds, &self.composition.fold, "").ok();
        self.algorithm.is_some_and(|algorithm| algorithm.abilities.rule)
            || !cx.source.behaviour.has(Legacy::PartialAlgorithmsInTrees)
                && self
                    .fold
                    .as_ref()
                    .map(|(.., rule)| Arc::clone(rule))
                    .or_else(named)
                    .is_some_and(|rule| rule.as_server_rule().is_some())
    }

    pub(super) fn path(&self, key: &str) -> String {
        self.paths.path(key)
    }

    /// What the children send: as set, else what local servers send, else what the policy needs.
    pub(super) fn update(&self, cx: &Resolver<'_>, below: &Below) -> Result<UpdateKind, UserError> {
        let from_servers = below.servers.values().next();
        let learner = cx.file.learner.as_ref().and_then(|pick| pick.choice().ok());
        let lacks_gradients = self.composition.update == UpdateKind::Gradient
            && cx.registry.learner_declares(learner.as_ref(), Declared::SendsDeltas);
        let update = self
            .update
            .or(if below.workers { cx.file.training.update } else { None })
            .or(from_servers.map(|found| found.0))
            .or(lacks_gradients.then_some(UpdateKind::Delta))
            .unwrap_or(self.composition.update);
        if let Some((send, path)) = below.servers.values().find(|found| found.0 != update) {
            let message =
                format!("this local server sends a {}, its parent takes a {}", name(*send), name(update));
            let next = format!("set `{}: {}` or change `{}`", self.path("update"), name(*send), path);
            return Err(cx.source.error(path, message, name(update), next));
        }
        Ok(update)
    }

    /// Warns where a policy's local training does not fit its clients or their optimiser.
    pub(super) fn warn_about_local_training(
        &self,
        cx: &mut Resolver<'_>,
        below: &Below,
    ) -> Result<(), UserError> {
        let Local { method, asks, .. } = &self.composition.local;
        let (path, policy) = (self.path("policy"), &self.policy.name);
        if !below.servers.is_empty()
            && !below.workers
            && self.algorithm.is_none()
            && self.composition.policy.assigns()
        {
            let text = format!(
                "`{path}`: `{policy}` sets the amount of local training, which has no effect on local servers"
            );
            if !cx.warnings.contains(&text) {
                cx.warnings.push(text);
            }
        }
        if method.is_none() && !asks {
            return Ok(());
        }
        if *asks && cx.file.training.proximal > 0.0 {
            let text = format!(
                "`training.proximal` pulls towards the model that a job begins with, which under \
                 `{policy}` is the client's own after its first job"
            );
            if !cx.warnings.contains(&text) {
                cx.warnings.push(text);
            }
        }
        let all = [("training.optimizer".to_owned(), &cx.file.training.optimizer)].into_iter();
        let own = cx.file.training.nodes.iter();
        let own = own.filter_map(|(name, own)| {
            Some((format!("training.nodes.{name}.optimizer"), own.optimizer.as_ref()?))
        });
        for (at, pick) in all.chain(own) {
            let has_momentum = cx.build(pick, &at)?.0.moments() > 0;
            if has_momentum && method.as_ref().is_some_and(|method| method.brings_momentum()) {
                cx.warnings.push(format!(
                    "`{at}`: clients of `{policy}` already use the server's momentum, and this adds local \
                     momentum; the algorithm assumes plain `sgd`"
                ));
            }
        }
        Ok(())
    }
}

fn explain_missing_python(policy: &Pick<dyn Policy>, error: UserError) -> UserError {
    const IN_PYTHON: &str =
        "aso_fed async_hfl ca2fl fadas fedac fedat fedcompass ifca mifa mtgc pisces port safa";
    match policy.choice() {
        Ok(Choice { name, .. }) if IN_PYTHON.split(' ').any(|known| known == name) && error.message.starts_with("unknown policy") => UserError {
            message: format!("`{name}` is written in Python, and this program has no Python"),
            allowed: String::new(),
            next_step: "install the Python package (`pip install ./python` in a clone), and use its `hcddl` command".to_owned(),
            ..error
        },
        _ => error,
    }
}

/// The most specific value of a setting, and its path.
fn find<'f, T>(
    file: &'f crate::scenario::file::ScenarioFile,
    keys: &[String],
    setting: &str,
    get: impl Fn(&'f TierFile) -> Option<&'f T>,
) -> Option<(&'f T, String)> {
    keys.iter().find_map(|key| Some((get(file.tiers.get(key)?)?, format!("tiers.{key}.{setting}"))))
}

pub(super) fn name(kind: UpdateKind) -> &'static str {
    match kind {
        UpdateKind::Gradient => "gradient",
        UpdateKind::Delta => "delta",
        UpdateKind::Model => "model",
    }
}
