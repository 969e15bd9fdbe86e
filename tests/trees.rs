//! A policy at a local server is the policy that it is at a root: with the same staleness, the same clock and the same weights.

use crate::common::{Case, Log, composition, quadratic};
use hcddl::domain::NodeId;
use hcddl::node::{Cx, Effects, Event, Node, NodeState};

/// Draws from the streams of the root, as the flat run's server does.
struct AsRoot(Box<dyn Node>);

impl Node for AsRoot {
    fn on(&mut self, cx: &Cx, event: Event, out: &mut Effects) {
        self.0.on(&Cx { me: NodeId(0), ..*cx }, event, out);
    }

    fn save(&self) -> NodeState {
        self.0.save()
    }
}

const DEVICES: &str = "devices: {workers: fixed(17ms), servers: instant, slowdown: {worker2: 1.37, worker3: 1.71, worker4: 7.13}}";

fn case(topology: &str, tiers: &str, rounds: u64, wan: &str) -> Case {
    let mut case = quadratic(&format!(
        "topology: {topology}\ntiers: {tiers}\ntraining: {{rounds: {rounds}}}\n{DEVICES}\n\
         network: {{contention: none, lan: {{profile: ideal, latency: 1ms}}, wan: {{profile: ideal, latency: {wan}}}}}"
    ));
    case.registry.around = Some(|_, node| Box::new(AsRoot(node)));
    case
}

/// One local server, whose parent returns each model unchanged.
fn tree(policy: &str, uplink: &str, rounds: u64, wan: &str) -> Case {
    let tiers = format!(
        "{{global: {{policy: fedavg, update: model}}, local: {{policy: {policy}, uplink: {{send: model, {uplink}}}}}}}"
    );
    case("{name: tree, fanout: [1, 4]}", &tiers, rounds, wan)
}

/// Each commit of a server: the place and the staleness of its contributors.
fn staleness(log: &Log, server: u32) -> Vec<Vec<(u32, u64)>> {
    let rows = log.commits.iter().filter(|row| row.node == NodeId(server));
    rows.map(|row| {
        row.contributors.iter().map(|one| (one.node.0 - server, row.version.0 - 1 - one.base.0)).collect()
    })
    .collect()
}

fn quoted(policy: &str) -> String {
    if policy.starts_with('{') { policy.to_owned() } else { format!("'{policy}'") }
}

#[test]
fn the_only_local_server_of_a_tree_trains_as_a_root() {
    for policy in hcddl::policy::trials().into_iter().flatten() {
        let commits = 12 * composition(policy).policy.pushes_every().unwrap_or(1);
        let policy = quoted(policy);
        let (flat, expected) =
            case("flat(4)", &format!("{{global: {{policy: {policy}}}}}"), commits, "0ms").logged();
        for wait in ["wait: true", "wait: false"] {
            let tree = tree(&policy, wait, 12, "0ms");
            let (result, log) = tree.logged();
            assert_eq!(staleness(&log, 1)[..commits as usize], staleness(&expected, 0), "{}", tree.line);
            for (got, expected) in result.model.values().unwrap().iter().zip(flat.model.values().unwrap()) {
                assert!((got - expected).abs() < 1e-5, "{got} for {expected}: {}", tree.line);
            }
        }
    }
}

/// The slowest worker takes 123 ms, and the way to the parent and back 400 ms.
#[test]
fn a_round_below_a_distant_parent_lasts_from_when_the_clients_get_its_model() {
    for policy in ["deadline(50ms)", "{name: fedavg, timeout: 50ms}"] {
        let (_, log) = tree(policy, "", 5, "200ms").logged();
        let rows = log.commits.iter().filter(|row| row.node == NodeId(1));
        let ends: Vec<_> = rows.map(|row| (row.at.0 / 1_000_000, row.contributors.len())).collect();
        assert_eq!(ends[..3], [(250, 3), (700, 3), (1150, 3)], "{policy}");
    }
}

/// Three local servers take turns, so two commit between a download and the next push.
#[test]
fn a_push_is_as_stale_as_the_last_download_unless_the_scenario_says_otherwise() {
    let mean = |uplink: &str| {
        let tiers = format!(
            "{{global: {{policy: fedasync}}, local: {{policy: fedasync, uplink: {{push: every(8), {uplink}}}}}}}"
        );
        case("{name: tree, fanout: [3, 4]}", &tiers, 60, "50ms").run().summary.staleness.mean
    };
    assert!((1.8..=2.0).contains(&mean("")), "{}", mean(""));
    assert!(mean("staleness: oldest_work") > 3.0);
}
