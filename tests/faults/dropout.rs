//! Jobs that fail and updates that are lost cost their work, and never their client.

use crate::common::{Log, quadratic};
use hcddl::domain::NodeId;
use hcddl::node::Reason;
use std::collections::BTreeSet;

const WORLD: &str =
    "devices: {workers: fixed(5ms), servers: instant, slowdown: {worker2: 1.1, worker3: 1.2, worker4: 1.3}}";

/// How many of a server's commits hold an update of a worker.
fn contributions(log: &Log, worker: u32) -> usize {
    log.commits.iter().filter(|row| row.contributors.iter().any(|one| one.node == NodeId(worker))).count()
}

fn keeps_its_clients(topology: &str, tier: &str, faults: &str) {
    for policy in hcddl::policy::trials().into_iter().flatten() {
        let policy = if policy.starts_with('{') { (*policy).to_owned() } else { format!("'{policy}'") };
        let case = quadratic(&format!(
            "topology: {topology}\ntiers: {{{tier}: {{policy: {policy}}}}}\ntraining: {{rounds: 80}}\n{WORLD}\n{faults}"
        ));
        let (result, log) = case.logged();
        assert_eq!(result.summary.reason, Reason::Rounds, "{}", case.line);
        let summary = &result.summary;
        assert!(summary.metrics.contains_key("failed_jobs") || summary.lost_updates > 0, "{}", case.line);
        let late = log
            .spans
            .iter()
            .filter(|span| span.label == "train" && span.start.seconds() > summary.virtual_time_s / 2.0);
        assert_eq!(late.map(|span| span.node).collect::<BTreeSet<_>>().len(), 4, "{}", case.line);
    }
}

#[test]
fn every_policy_keeps_committing_under_dropout() {
    keeps_its_clients("flat(4)", "global", "faults: {dropout: 0.2}");
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_policy_keeps_committing_under_dropout_at_a_local_server() {
    keeps_its_clients("{name: tree, fanout: [1, 4]}", "local", "faults: {dropout: 0.2}");
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_policy_keeps_committing_when_messages_are_lost_and_not_resent() {
    let faults = "network: {reliable: false}\nfaults: {detection: 20ms, messages: [{loss: 0.1}]}";
    keeps_its_clients("flat(4)", "global", faults);
    keeps_its_clients("{name: tree, fanout: [1, 4]}", "local", faults);
}

/// The failure of the slowest client ends its round, and must not cost it the next one too.
#[test]
fn each_client_takes_part_as_often_as_its_jobs_succeed() {
    let run = |policy: &str, dropout: &str| {
        let text = format!(
            "topology: flat(4)\ntiers: {{global: {{policy: {policy}}}}}\ntraining: {{rounds: 400}}\n{WORLD}\nfaults: {{dropout: {dropout}}}"
        );
        let log = quadratic(&text).logged().1;
        [1, 2, 3, 4].map(|worker| contributions(&log, worker))
    };
    for policy in ["fedavg", "deadline(1s)"] {
        let counts = run(policy, "0.3");
        assert!(counts.iter().all(|count| (255..=305).contains(count)), "{policy}: {counts:?}");
    }
    let [first, second, third, slowest] = run("fedavg", "{worker4: 0.5}");
    assert!([first, second, third] == [400; 3] && (170..=230).contains(&slowest), "{slowest}");
    assert_eq!(
        run("fedavg", "{global: 0.5, 'random(3)': 0}").iter().filter(|count| **count == 400).count(),
        3
    );
}

#[test]
fn secure_aggregation_gives_the_mean_of_the_jobs_that_succeed() {
    let model = |tier: &str| {
        let text = format!(
            "topology: flat(8)\ntiers: {{global: {{policy: fedavg, {tier}}}}}\ntraining: {{rounds: 6}}\n{WORLD}\nfaults: {{dropout: 0.2}}"
        );
        quadratic(&text).repeats(3).model.values().unwrap().to_vec()
    };
    for (secure, plain) in model("secure: {threshold: 0.51}").iter().zip(model("")) {
        assert!((secure - plain).abs() < 1e-3, "{secure} for {plain}");
    }
}
