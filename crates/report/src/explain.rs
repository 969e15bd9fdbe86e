//! A plan in words: `hcddl check`.

mod formula;
mod injection;

use crate::terminal::counted;
use hcddl_cluster::net::{Congestion, Resolution};
use hcddl_domain::units::Rate;
use hcddl_domain::{Choice, NodeId};
use hcddl_learn::Learner;
use hcddl_learn::privacy::Privacy;
use hcddl_plan::plan::{
    Changing, Contention, Expect, LearningPlan, LocalWork, NetworkPlan, Plan, Push, StopPlan, TierPlan,
    Traffic,
};
use hcddl_plan::scenario::draw::choice;
use hcddl_protocol::attack::Lie;
use hcddl_protocol::node::evaluation::Interval;
use hcddl_protocol::node::split::Split;
use hcddl_protocol::node::work::UpdateKind;
use std::collections::BTreeMap;
use std::fmt::Write;

/// What the plan means: a subject and a sentence each, in the order in which people ask.
#[must_use]
pub fn plan(plan: &Plan, learner: Option<&dyn Learner>) -> Vec<(String, String)> {
    let mut lines: Vec<(String, String)> = Vec::new();
    let mut say = |subject: &str, text: String| lines.push((subject.to_owned(), text));
    say("nodes", nodes(plan));
    say("devices", devices(plan));
    say("model", model(&plan.learning, learner, plan.timing_only));
    say("data", data(plan, learner));
    say("training", training(plan));
    say("ends", stop(plan));
    for (index, tier) in plan.tiers.iter().enumerate() {
        if plan.extension().algorithms.get(index).copied().flatten().is_some_and(|own| own.abilities.rule) {
            say(&format!("tier {}", tier.name), choice(&tier.policy));
            say(
                &format!("update {}", tier.name),
                "x = rule(x, updates), by the policy's own rule".to_owned(),
            );
            continue;
        }
        say(&format!("tier {}", tier.name), tier_in_words(tier, &plan.codecs));
        say(
            &format!("update {}", tier.name),
            formula::of(tier, plan.extension().weights.get(index).and_then(Option::as_deref)),
        );
    }
    if let Some(peers) = &plan.peers {
        say("peers", format!("Peers mix their models by {}.", choice(&peers.algorithm)));
    }
    say("network", network(&plan.network));
    for (key, text) in links(&plan.network) {
        say(&format!("link {key}"), text);
    }
    // Which scores there are follows from the task, whatever the plan lists.
    let further =
        plan.evaluation.metrics.iter().filter(|name| !["accuracy", "loss"].contains(&name.as_str()));
    let metrics = match Vec::from_iter(further.cloned()).join(", ") {
        further if further.is_empty() => "It scores the model".to_owned(),
        further => format!("It scores the model and measures {further}"),
    };
    say(
        "evaluation",
        match (plan.extension().evaluation_interval, plan.evaluation.every) {
            (Some(Interval::Time(span)), _) => format!("{metrics} every {span} and at the end"),
            (Some(Interval::TimeGrowth(share) | Interval::RoundGrowth(share)), _) => format!(
                "{metrics} whenever the run has grown by {} %",
                crate::figure::quantity::digits(100.0 * share)
            ),
            (None, 0) => format!("{metrics} at the end"),
            (None, 1) => format!("{metrics} at every version"),
            (None, every) => format!("{metrics} every {every} versions and at the end"),
        } + "."
            + &plan
                .stated_objective()
                .map(|own| format!(" The objective is a {} {}.", own.better.word(), own.metric))
                .unwrap_or_default(),
    );
    let (events, rules) = (plan.faults.events.len(), plan.faults.rules.len());
    if events + rules > 0 {
        let detection = plan.faults.detection;
        say(
            "faults",
            format!(
                "The run has {} and {}. A lost node is detected after {detection}.",
                counted(events, "scheduled fault"),
                counted(rules, "message rule")
            ),
        );
    }
    if !plan.injections.is_empty() {
        say(
            "injections",
            Vec::from_iter(plan.injections.iter().map(|own| injection::of(plan, own))).join(" "),
        );
    }
    if let Some(split) = plan.learning.split {
        let after = |layers: usize, how: &str| {
            format!("the first {layers} layers run on the workers, which {how}; the rest run on the server")
        };
        let text = match split {
            Split::Turns(layers) => after(layers, "take turns"),
            Split::UShaped(first, last) => format!(
                "the first {first} and the last {last} layers run on the workers, which take turns; the rest run on the server"
            ),
            Split::Together(layers) => after(layers, "train in parallel"),
            Split::Columns => {
                "vertical: each worker holds different features of all samples, and the first also holds \
                 the labels; the first layer runs on the workers, the rest on the server"
                    .to_owned()
            }
        };
        say("split", text);
    }
    for lie in &plan.attacks {
        say("attack", attack(plan, lie));
    }
    if let Some(Privacy { clip, noise, delta, epsilon, .. }) = plan.learning.rule.privacy {
        let noise = plan
            .privacy()
            .calibrated_rounds
            .map_or(noise.to_string(), |rounds| format!("calibrated for each node to {rounds} rounds"));
        let budget = epsilon.map_or(String::new(), |epsilon| format!(", until epsilon is {epsilon}"));
        say(
            "privacy",
            format!(
                "per-sample gradients clipped to norm {clip}, noise multiplier {noise}, delta {delta}{budget}"
            ),
        );
    }
    if !plan.traces.is_empty() {
        let rates = plan.traces.iter().filter(|trace| matches!(trace.what, Changing::Rate(..))).count();
        let nodes = plan.traces.len() - rates;
        say(
            "traces",
            format!(
                "Traces vary the bandwidth of {} and the availability of {}.",
                counted(rates, "link"),
                counted(nodes, "node")
            ),
        );
    }
    if plan.expect != Expect::default() {
        say("expects", expect(&plan.expect));
    }
    let seeds = plan.seeds;
    say("seeds", format!("data {}, init {}, interleaving {}", seeds.data, seeds.init, seeds.interleaving));
    if let Some(flower) = plan.flower() {
        let app = flower["app"].as_str().map_or(String::new(), |app| format!(" in {app}"));
        let of_the_app = ["model", "data", "training", "ends", "tier", "update", "evaluation"];
        lines.retain(|(subject, _)| !of_the_app.iter().any(|own| subject.starts_with(own)));
        lines.insert(
            2,
            (
                "training".to_owned(),
                format!("a Flower app{app}; the server's own computation takes no virtual time"),
            ),
        );
    }
    lines
}

fn attack(plan: &Plan, lie: &Lie) -> String {
    let named = lie.liars.iter().take(5).map(|liar| &*plan.nodes[liar.index()].name);
    let more = lie.liars.len().saturating_sub(5);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    let when = match &lie.versions {
        versions if versions.end == u64::MAX && versions.start == 0 => String::new(),
        versions if versions.end == u64::MAX => format!(", from version {}", versions.start),
        versions => format!(", from version {} to {}", versions.start, versions.end),
    };
    format!("{} by {}{more}{when}", choice(&lie.choice), named.collect::<Vec<_>>().join(", "))
}

/// The lines of [`plan`] as aligned text; ends in a line break.
#[must_use]
pub fn as_text(name: &str, lines: &[(String, String)]) -> String {
    let width = lines.iter().map(|(subject, _)| subject.chars().count()).max().unwrap_or(0);
    let mut text = format!("`{name}` is a valid scenario\n\n");
    for (subject, sentence) in lines {
        let _ = writeln!(text, "{subject:width$}  {sentence}");
    }
    text
}

fn nodes(plan: &Plan) -> String {
    let depth = plan.nodes.iter().map(|node| node.depth).max().unwrap_or(0);
    let tree = if plan.peers.is_none() { format!(", depth {depth}") } else { String::new() };
    let later = plan.nodes.iter().filter(|node| node.joins_later).count();
    let later = if later > 0 { format!(", {later} of them join later") } else { String::new() };
    format!("{}{tree}{later}", hcddl_plan::scenario::draw::census(plan.nodes.iter()))
}

fn devices(plan: &Plan) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for host in &plan.hosts {
        *counts.entry(&host.device.name).or_default() += 1;
    }
    let mut text = counts.iter().map(|(name, n)| format!("{n} x {name}")).collect::<Vec<_>>().join(", ");
    let slow = plan.nodes.iter().map(|node| node.slowdown);
    let (least, most) = slow.fold((f64::INFINITY, 0.0_f64), |(a, b), s| (a.min(s), b.max(s)));
    if most > least {
        let _ = write!(text, "; compute times x {least:.2} to x {most:.2}");
    }
    text
}

fn model(plan: &LearningPlan, learner: Option<&dyn Learner>, timing_only: bool) -> String {
    let start = plan.init_from.as_ref().map_or(String::new(), |file| format!(", from {}", file.display()));
    let size = learner.map_or(String::new(), |learner| {
        let params = learner.params_len();
        let frozen = learner.capabilities().frozen.map(|frozen| frozen.params_len());
        let frozen = frozen.map_or(String::new(), |count| format!(", and {count} frozen"));
        let base = learner.capabilities().pretrained.map(|base| super::terminal::bytes(base.bytes()));
        let frozen = base.map_or(frozen, |size| format!(", on a base of {size}"));
        format!(", {params} parameters, {} as f32{frozen}", super::terminal::bytes(params as u64 * 4))
    });
    let timing = if timing_only { "; timing only: no gradients are computed" } else { "" };
    let twice = if plan.environment.is_some() { " as actor and as critic" } else { "" };
    let trained = plan.learner.as_ref().unwrap_or(&plan.model);
    format!("{}{twice}{size}{start}{timing}", choice(trained))
}

/// Puts what is said of the samples below what is said of the data.
pub fn with_samples(lines: &mut Vec<(String, String)>, samples: Vec<(String, String)>) {
    let below = lines.iter().position(|(subject, _)| subject == "data").map_or(lines.len(), |at| at + 1);
    lines.splice(below..below, samples);
}

fn data(plan: &Plan, learner: Option<&dyn Learner>) -> String {
    let LearningPlan { data, partition, shards, .. } = &plan.learning;
    if let Some(environment) = &plan.learning.environment {
        return format!("none: each of {shards} nodes plays episodes of its own in {}", choice(environment));
    }
    if plan.learning.learner.is_some() {
        return format!("none: the learner gives each of {shards} nodes its part");
    }
    let mut text = match plan.learning.sites {
        Some(_) => format!("{} at {shards} sites", choice(data)),
        None => format!("{} split by {} into {shards} shards", choice(data), choice(partition)),
    };
    if let Some(learner) = learner {
        let trains = (0..plan.nodes.len()).filter(|i| plan.nodes[*i].shard.is_some());
        let sizes = trains.map(|i| learner.shard_len(NodeId(i as u32)));
        let (least, most) = sizes.fold((usize::MAX, 0), |(a, b), n| (a.min(n), b.max(n)));
        let _ = write!(text, " of {least} to {most} samples");
    }
    text
}

fn training(plan: &Plan) -> String {
    let (learning, rule) = (&plan.learning, &plan.learning.rule);
    let plural = |count: u64, what: &str| format!("{count} {what}{}", if count == 1 { "" } else { "s" });
    // A policy may say how many steps its children make.
    let said = plan.tiers.iter().find_map(|tier| tier.steps).map(LocalWork::Steps);
    let local = match said.unwrap_or(learning.local) {
        LocalWork::Steps(steps) => plural(steps, "gradient step"),
        LocalWork::Epochs(epochs) => plural(epochs, "epoch"),
    };
    let mut text = format!("A job is {local} with batch size {}", learning.batch);
    if !learning.own.is_empty() {
        let _ = write!(text, " (overridden for {})", plural(learning.own.len() as u64, "node"));
    }
    // Plain gradients pass no local optimiser.
    if plan.peers.is_some() || plan.tiers.iter().any(|tier| tier.update != UpdateKind::Gradient) {
        let _ = write!(text, ", local learning rate {}", rule.optimizer.lr());
        if (rule.optimizer.name(), rule.schedule.name()) != ("sgd", "constant") {
            let _ = write!(text, " ({}, {} schedule)", rule.optimizer.name(), rule.schedule.name());
        }
    }
    if let Some(norm) = rule.clip_norm {
        let _ = write!(text, ", gradients clipped to norm {norm}");
    }
    if rule.proximal > 0.0 {
        let _ = write!(text, ", proximal term {}", rule.proximal);
    }
    text + "."
}

fn stop(plan: &Plan) -> String {
    let StopPlan { rounds, time, target_accuracy } = plan.stop;
    let what = if plan.peers.is_some() { "rounds of every peer" } else { "commits of the root" };
    let mut ends = Vec::new();
    ends.extend(rounds.map(|rounds| format!("after {rounds} {what}")));
    ends.extend(time.map(|time| format!("after {time} of virtual time")));
    ends.extend(target_accuracy.map(|target| format!("at an accuracy of {target}")));
    ends.extend(
        plan.extension().target.iter().filter(|target| target.stop).map(|target| format!("with {target}")),
    );
    format!("The run ends {}.", ends.join(", or "))
}

fn tier_in_words(tier: &TierPlan, codecs: &[Choice]) -> String {
    let kind = |kind| match kind {
        UpdateKind::Gradient => "gradients",
        UpdateKind::Delta => "the change in weights",
        UpdateKind::Model => "trained models",
    };
    let schedule = tier.schedule.as_ref().map_or(String::new(), |s| format!(" ({} schedule)", choice(s)));
    let apply = tier.optimizer.as_ref().map_or("the aggregate is forwarded".to_owned(), |optimizer| {
        format!("the optimizer is {}{schedule}", choice(optimizer))
    });
    let traffic = match tier.traffic {
        Traffic::Broadcast => "the server replies with its model",
        Traffic::Pull => "pull the server's model",
        Traffic::Relay => "relay the server's model to each other",
        Traffic::Overlay => "sum them on the way. They relay the server's model to each other",
    };
    let mut text = format!(
        "The policy is {}, the aggregator is {}, and {apply}. Clients send {}{}, and {traffic}{}.",
        choice(&tier.policy),
        choice(&tier.fold),
        kind(tier.update),
        coded(tier.compress_up, codecs),
        coded(tier.compress_down, codecs),
    );
    if let Some(secure) = &tier.secure {
        let _ = write!(
            text,
            " Secure aggregation needs {:.0} % of the clients to respond.",
            100.0 * secure.threshold
        );
    }
    if let Some(uplink) = &tier.uplink {
        let when = match uplink.push {
            Push::Every(1) => "after every commit".to_owned(),
            Push::Every(k) => format!("after every {k} commits"),
            Push::OnRequest => "when its parent asks".to_owned(),
        };
        let wait =
            if uplink.wait { "its clients wait for the reply" } else { "its clients continue training" };
        let adopt = match uplink.adopt_permille {
            1000 => "adopts its parent's reply, and keeps the changes that it has not pushed".to_owned(),
            permille => format!("mixes its parent's reply in with weight {}", f64::from(permille) / 1000.0),
        };
        let _ = write!(text, " The server pushes {} {when}, and {wait}. It {adopt}.", kind(uplink.send));
    }
    text
}

fn coded(codec: Option<u16>, codecs: &[Choice]) -> String {
    codec.map_or(String::new(), |index| format!(" compressed with {}", choice(&codecs[usize::from(index)])))
}

fn network(network: &NetworkPlan) -> String {
    let contention = match network.contention {
        Contention::Tcp(settings) => {
            let bbr = if settings.congestion == Congestion::Bbr { " with BBR" } else { "" };
            let what = if settings.resolution == Resolution::Packets { "packets" } else { "windows" };
            format!("Transfers are modelled as TCP {what}{bbr}, with queues of up to {}", settings.queue)
        }
        Contention::None => "Transfers do not compete for bandwidth".to_owned(),
        Contention::Fifo => "Transfers use a link one at a time".to_owned(),
        Contention::FairShare { unfairness } if unfairness > 0.0 => {
            format!("Transfers share bandwidth, unfairness {unfairness}")
        }
        Contention::FairShare { .. } => "Transfers share bandwidth fairly".to_owned(),
    };
    let reliable = if network.reliable {
        format!(" A message is sent again every {} until it is acknowledged.", network.resend_after)
    } else {
        String::new()
    };
    format!("{contention}.{reliable}")
}

/// Each kind of link in words; those of a thousand single links are counted instead.
fn links(network: &NetworkPlan) -> Vec<(String, String)> {
    const LINKS_SHOWN: usize = 8;
    let mut lines: Vec<(String, String)> = network
        .links
        .iter()
        .take(LINKS_SHOWN)
        .map(|link| {
            let mean = link
                .latency
                .mean()
                .map_or("The latency has no mean.".to_owned(), |mean| format!("The mean latency is {mean}."));
            let rate = if link.rate_max.is_finite() {
                format!(" A transfer gets at most {}.", Rate(link.rate_max))
            } else {
                String::new()
            };
            let loss =
                if link.loss > 0.0 { format!(" The packet loss is {}.", link.loss) } else { String::new() };
            (link.name.clone(), format!("{mean}{rate}{loss}"))
        })
        .collect();
    if network.links.len() > LINKS_SHOWN {
        lines.push(("...".to_owned(), format!("and {} more kinds", network.links.len() - LINKS_SHOWN)));
    }
    lines
}

fn expect(expect: &Expect) -> String {
    let value = serde_json::to_value(expect).expect("plain data");
    let told = value.as_object().into_iter().flatten().filter(|(_, v)| !v.is_null() && **v != false);
    told.map(|(key, value)| format!("{key} {value}")).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_plan::fixture;

    #[test]
    fn a_tree_in_words() {
        let mut tree = fixture::tree(2, 2);
        tree.expect.accuracy_min = Some(0.9);
        tree.expect.no_lost_update = true;
        tree.nodes[2].slowdown = 3.0;
        insta::assert_snapshot!(as_text("tree", &plan(&tree, None)), @r#"
        `tree` is a valid scenario

        nodes          1 global server, 2 local servers, 5 workers, depth 2
        devices        8 x pi4; compute times x 1.00 to x 3.00
        model          mlp
        data           digits split by iid into 1 shards
        training       A job is 1 gradient step with batch size 32.
        ends           The run ends after 10 commits of the root.
        tier global    The policy is sync, the aggregator is mean, and the optimizer is adam. Clients send gradients, and the server replies with its model.
        update global  x = x - the step of adam for sum(w_i * gradient_i) / K, where w_i is the weight in your policy's verdict and K is the number of updates
        tier local     The policy is ssp {slack: 3}, the aggregator is mean, and the optimizer is adam. Clients send gradients, and the server replies with its model.
        update local   x = x - the step of adam for sum(w_i * gradient_i) / K, where w_i is the weight in your policy's verdict and K is the number of updates
        network        Transfers share bandwidth fairly.
        link wan       The mean latency is 20 ms. A transfer gets at most 100mbit.
        link lan       The mean latency is 200 us.
        evaluation     It scores the model and measures bytes at every version.
        expects        accuracy_min 0.9, no_lost_update true
        seeds          data 1, init 1, interleaving 1
        "#);
    }

    #[test]
    fn peers_in_words() {
        let mut ring = fixture::ring(4);
        ring.timing_only = true;
        ring.stop.time = Some(hcddl_domain::Span::from_millis(90_000));
        insta::assert_snapshot!(as_text("ring", &plan(&ring, None)), @r#"
        `ring` is a valid scenario

        nodes       4 peers
        devices     4 x pi4
        model       mlp; timing only: no gradients are computed
        data        digits split by iid into 1 shards
        training    A job is 1 gradient step with batch size 32, local learning rate 0.1.
        ends        The run ends after 10 rounds of every peer, or after 90 s of virtual time.
        peers       Peers mix their models by dpsgd.
        network     Transfers share bandwidth fairly.
        link wan    The mean latency is 20 ms. A transfer gets at most 100mbit.
        link lan    The mean latency is 200 us.
        evaluation  It scores the model and measures bytes at every version.
        seeds       data 1, init 1, interleaving 1
        "#);
    }
}
