//! Nodes that lie, folds that withstand them, and samples that are kept private: the same in every run, on every thread.

use crate::common::{Case, digests, direct, inline, quadratic};
use hcddl::measure::outcome::{RunnerKind, SimOptions};
use hcddl::node::Reason;
use hcddl::registry::Registry;
use hcddl::stats::privacy::epsilon;
use hcddl_domain::sweep;

const DIGITS: &str = "topology: flat(5)\nmodel: {name: mlp, hidden: [16]}\nevaluation: {every: 0}\n";

/// A run of ten rounds with these attacks.
fn attacked(attacks: &str) -> Case {
    inline(&format!("{DIGITS}training: {{rounds: 10}}\nattacks: [{attacks}]\n"))
}

#[test]
fn every_attack_is_the_same_whoever_computes_it() {
    let honest = digests(&attacked("").run()).1;
    for row in Registry::default().attacks.rows() {
        let case = attacked(&format!("{{attack: {}, by: [worker2, worker4]}}", row.example));
        let actors = SimOptions { threads: 2, runner: RunnerKind::Actors, ..SimOptions::default() };
        let (one, two) = (case.run(), case.run_with(&actors));
        assert_eq!(digests(&one), digests(&two), "{}", case.line);
        assert_ne!(digests(&one).1, honest, "{}", case.line);
    }
}

#[test]
fn only_liars_lie_and_only_for_a_while() {
    let honest = digests(&attacked("").run()).1;
    let lies = |attacks: &str| digests(&attacked(attacks).run()).1 != honest;
    assert!(lies("{attack: sign_flip, by: worker1, from: 9}"));
    assert!(!lies("{attack: sign_flip, by: worker1, from: 10}"), "the last round is version 9's");
    assert!(!lies("{attack: sign_flip(-1), by: 1.0}"), "the opposite of the opposite is the truth");
    assert!(!lies("{attack: alie, by: 0}"), "nobody lies");
}

#[test]
fn a_part_is_drawn_once_and_never_twice() {
    let case = attacked("{attack: noise, by: 0.4}, {attack: alie, by: 0.4}, {attack: mimic, by: 0.2}");
    let mut all: Vec<_> = case.plan.attacks.iter().flat_map(|lie| lie.liars.clone()).collect();
    all.sort_unstable();
    let workers: Vec<_> = case.plan.nodes[0].children.clone();
    assert_eq!(all, workers, "{}", case.line);
}

/// Eleven workers with functions of their own. As long as a rule has enough honest ones it stays near the optimum, however far a lie
/// goes; beyond, it goes with the liars.
#[test]
fn each_fold_breaks_where_its_guarantee_ends() {
    let far = |fold: &str, liars: usize| {
        let liars: Vec<String> = (0..liars).map(|i| format!("worker{}", i + 1)).collect();
        let case = quadratic(&format!(
            "topology: flat(11)\ntraining: {{rounds: 80}}\nevaluation: {{every: 0}}\n\
             tiers: {{global: {{policy: sync, fold: {fold}, optimizer: sgd(0.2)}}}}\n\
             attacks: [{{attack: {{name: inner_product, epsilon: 1.0e3}}, by: [{}]}}]\n",
            liars.join(", ")
        ));
        let model = case.run().model;
        model.values().map_or(f64::INFINITY, |x| x.iter().map(|x| f64::from(*x).powi(2)).sum::<f64>().sqrt())
    };
    for (fold, withstands) in
        [("median", 5), ("trimmed_mean(0.28)", 4), ("krum(4)", 4), ("bulyan(2)", 2), ("geometric_median", 5)]
    {
        let (within, beyond) = (far(fold, withstands), far(fold, 7));
        assert!(within < 20.0, "{fold} with {withstands} liars of 11: {within}");
        assert!(beyond > 1e3 || beyond.is_nan(), "{fold} with 7 liars of 11: {beyond}");
    }
    let mean = far("mean", 1);
    assert!(mean > 1e3 || mean.is_nan(), "{mean}");
}

/// Two of seven peers step the wrong way, ten times as far. Who mixes plainly follows them.
#[test]
fn honest_peers_go_on_without_liars() {
    let least = |algorithm: &str| {
        let text = format!(
            "topology: complete(7)\nmodel: softmax\ntraining: {{rounds: 40}}\nevaluation: {{every: 0, per_node: true}}\n\
             peers: {{algorithm: {algorithm}}}\nattacks: [{{attack: sign_flip(10), by: [peer6, peer7]}}]\n"
        );
        let metrics = inline(&text).run().summary.metrics;
        (1..=5).map(|i| metrics[&format!("accuracy[peer{i}]")]).fold(1.0, f64::min)
    };
    let plain = least("d_psgd");
    assert!(plain < 0.2, "{plain}");
    // Without liars all have about .64 after so few steps.
    for fold in ["median", "'trimmed_mean(0.3)'", "'krum(2)'", "{name: private, clip: 0.02, noise: 0}"] {
        let robust = least(&format!("{{name: robust, fold: {fold}}}"));
        assert!(robust > 0.4, "{fold}: {robust}");
    }
}

#[test]
fn a_backdoor_opens_unless_a_fold_keeps_it_shut() {
    let opened = |fold: &str| {
        let text = format!(
            "{DIGITS}training: {{rounds: 60}}\ntiers: {{global: {{policy: sync, fold: {fold}, optimizer: sgd(0.5)}}}}\n\
             attacks: [{{attack: backdoor(0), by: worker1}}]\n"
        );
        let text = text.replace("{every: 0}", "{every: 0, metrics: [accuracy, backdoor]}");
        let metrics = inline(&text).run().summary.metrics;
        (metrics["accuracy"], metrics["backdoor"])
    };
    let (open, shut) = (opened("mean"), opened("krum(1)"));
    assert!(open.0 > 0.8 && shut.0 > 0.8, "nobody sees it in the accuracy: {open:?}, {shut:?}");
    assert!(open.1 > 0.8 && shut.1 < 0.1, "{open:?}, {shut:?}");
}

const PRIVATE: &str = "topology: flat(3)\nmodel: {name: mlp, hidden: [32]}\nevaluation: {every: 0, metrics: [accuracy, epsilon]}\n";

#[test]
fn privacy_is_counted_step_by_step() {
    let case = inline(&format!(
        "{PRIVATE}training: {{rounds: 30, batch: 48, privacy: {{clip: 1.0, noise: 1.0}}}}\n\
         tiers: {{global: {{policy: sync, optimizer: sgd(0.5)}}}}\n"
    ));
    let result = case.run();
    // 1,437 digits on three shards.
    let expected = epsilon(48.0 / 479.0, 1.0, 30, 1e-5);
    assert!((result.summary.metrics["epsilon"] - expected).abs() < 1e-9, "{:?}", result.summary.metrics);
    let actors = SimOptions { threads: 2, runner: RunnerKind::Actors, ..SimOptions::default() };
    assert_eq!(digests(&result), digests(&case.run_with(&actors)), "{}", case.line);
    assert!(result.summary.accuracy > Some(0.5), "{:?}", result.summary.accuracy);
}

#[test]
fn a_run_ends_with_its_budget() {
    for (policy, accountant) in
        sweep::sample(2, [("sync", "rdp"), ("async", "rdp"), ("fedavg", "rdp"), ("sync", "pld")])
    {
        let privacy = format!("{{noise: 1.0, epsilon: 4, accountant: {accountant}}}");
        let case = inline(&format!(
            "{PRIVATE}training: {{rounds: 100000, batch: 48, privacy: {privacy}}}\n\
             tiers: {{global: {{policy: {policy}}}}}\ndevices: {{heterogeneity: 'uniform(1, 2)'}}\n"
        ));
        let summary = case.run_with(&direct()).summary;
        let spent = summary.metrics["epsilon"];
        assert_eq!(summary.reason, Reason::Privacy, "{}", case.line);
        assert!(spent <= 4.0 && spent > 3.0, "{spent}: {}", case.line);
    }
}

/// Many jobs of a child may go into one commit, and peers have nobody above them.
#[test]
#[ignore = "gate: takes many seconds"]
fn no_node_exceeds_its_budget_whatever_the_run_is_like() {
    for (topology, who) in [
        ("flat(4)", "tiers: {global: {policy: fedbuff(20)}}"),
        ("flat(4)", "tiers: {global: {policy: k_batch_async(30)}}"),
        (
            "{name: tree, fanout: [2, 2]}",
            "tiers: {global: {policy: hierfavg}, local: {policy: 'hierfavg(3, 50)'}}",
        ),
        ("ring(4)", "peers: {algorithm: d_psgd}"),
        ("ring(4)", "peers: {algorithm: gossip}"),
    ] {
        let private = PRIVATE.replace("topology: flat(3)", &format!("topology: {topology}"));
        assert!(private.contains(topology), "{private}");
        let case = inline(&format!(
            "{private}training: {{rounds: 100000, batch: 48, privacy: {{noise: 1.0, epsilon: 4}}}}\n{who}\n\
             devices: {{heterogeneity: 'uniform(1, 2)'}}\n"
        ));
        let summary = case.run_with(&direct()).summary;
        let spent = summary.metrics["epsilon"];
        assert_eq!(summary.reason, Reason::Privacy, "{}", case.line);
        assert!(spent <= 4.0 && spent > 2.5, "{spent}: {}", case.line);
    }
}

/// A job alone can cost more than the budget, and its steps may be the policy's: then nothing is trained at all.
#[test]
#[ignore = "gate: takes many seconds"]
fn no_job_begins_that_would_exceed_the_budget() {
    for (policy, local) in
        [("fedavg", "steps: 400"), ("hierfavg(400)", "steps: 1"), ("local_sgd(400)", "steps: 1")]
    {
        let case = inline(&format!(
            "{PRIVATE}training: {{rounds: 9, batch: 48, local: {{{local}}}, privacy: {{noise: 1.0, epsilon: 20}}}}\n\
             tiers: {{global: {{policy: '{policy}'}}}}\n"
        ));
        let summary = case.run_with(&direct()).summary;
        assert_eq!((summary.reason, summary.commits), (Reason::Privacy, 1), "{}", case.line);
        assert!(summary.metrics["epsilon"] <= 20.0, "{}", case.line);
    }
}

/// What a fold knows of earlier commits survives interruptions, and does not depend on threads; whoever is lost meanwhile.
#[test]
#[ignore = "gate: takes many seconds"]
fn folds_that_remember_go_on_where_they_were() {
    for tier in [
        "policy: async, fold: kardam(1)",
        "policy: async, fold: zeno",
        "policy: sync, fold: dp_ftrl",
        "policy: basgd(3)",
        "policy: 'fedbuff(3)', fold: {name: by_child, buffers: 3}",
    ] {
        let case = quadratic(&format!(
            "topology: flat(5)\ntraining: {{rounds: 150}}\nevaluation: {{every: 50}}\ntiers: {{global: {{{tier}}}}}\n\
             devices: {{workers: fixed(20ms), heterogeneity: 'uniform(1, 3)'}}\nnetwork: {{lan: {{latency: 'uniform(1ms, 9ms)'}}}}\n\
             faults: {{detection: 30ms, events: [{{at: 150ms, crash: worker2}}, {{at: 400ms, restart: worker2}}, \
             {{at: 500ms, crash: global}}, {{at: 600ms, restart: global}}]}}\n"
        ));
        assert_eq!(case.repeats(10).summary.reason, Reason::Rounds, "{}", case.line);
    }
}

#[test]
fn clients_are_kept_private_by_the_fold() {
    let text = "topology: flat(8)\nmodel: softmax\nevaluation: {every: 0, metrics: [accuracy, epsilon]}\ntraining: {rounds: 20}\n\
                tiers: {global: {policy: {name: fedavg, clients: 4}, fold: {name: private, clip: 2.0, noise: 0.5}}}\n";
    let result = inline(text).run();
    // In a cohort of fixed size, a client displaces another one.
    let expected = epsilon(0.5, 0.25, 20, 1e-5);
    let found = result.summary.metrics["epsilon_clients"];
    assert!((found / expected - 1.0).abs() < 1e-9, "{found}, expected {expected}");
}

/// Everybody can tell who takes turns: each client has a part in half of the commits, and each of these counts in full. One that fills a
/// buffer of two alone counts twice in each.
#[test]
fn who_is_not_drawn_at_random_is_not_hidden_by_that() {
    let spent = |tier: &str, slow: &str| {
        let text = format!(
            "topology: flat(8)\nmodel: softmax\nevaluation: {{every: 0, metrics: [epsilon]}}\ntraining: {{rounds: 20}}\n\
             devices: {{slowdown: {{{slow}}}}}\ntiers: {{global: {{{tier}, fold: {{name: private, clip: 2.0, noise: 2}}}}}}\n"
        );
        inline(&text).run().summary.metrics["epsilon_clients"]
    };
    // The first four of eight are always the same ones.
    let slow: Vec<String> = (5..=8).map(|worker| format!("worker{worker}: 1000")).collect();
    let found = spent("policy: {name: fedavg, clients: 8, wait_for: 4}", &slow.join(", "));
    assert!((found / epsilon(1.0, 2.0, 20, 1e-5) - 1.0).abs() < 1e-9, "{found}");
    let found = spent("policy: {name: fedavg, clients: 4}, select: round_robin", "");
    assert!((found / epsilon(1.0, 2.0, 10, 1e-5) - 1.0).abs() < 1e-9, "{found}");
    let slow: Vec<String> = (2..=8).map(|worker| format!("worker{worker}: 1000")).collect();
    let found = spent("policy: fedbuff(2)", &slow.join(", "));
    assert!((found / epsilon(1.0, 1.0, 20, 1e-5) - 1.0).abs() < 1e-9, "{found}");
}

/// Who is away cannot be chosen, so the others take part more often, and that costs their privacy.
#[test]
fn clients_that_are_away_hide_nobody() {
    let spent = |workers: u32, faults: &str| {
        let text = format!(
            "topology: flat({workers})\ntraining: {{rounds: 60}}\nevaluation: {{every: 0, metrics: [epsilon]}}\n\
             tiers: {{global: {{policy: {{name: fedavg, clients: 2}}, fold: 'private(1, 2)'}}}}\n{faults}"
        );
        quadratic(&text).run().summary.metrics["epsilon_clients"]
    };
    let away: Vec<String> = (3..=10).map(|i| format!("{{at: 1us, leave: worker{i}}}")).collect();
    let few = spent(10, &format!("faults: {{detection: 1us, events: [{}]}}\n", away.join(", ")));
    let (two, ten) = (spent(2, ""), spent(10, ""));
    assert!(
        ten < 0.5 * two && (few - two).abs() < 0.01 * two,
        "{ten} of ten, {few} of two that are left, {two} of two"
    );
}
