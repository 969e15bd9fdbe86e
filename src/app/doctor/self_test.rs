//! Short simulations whose digests are the same on every machine.

use crate::app::Context;
use hcddl_plan::measure::outcome::{Silent, SimOptions};
use hcddl_sim::simulate::simulate_text;
use serde::{Deserialize, Serialize};

struct Case {
    name: &'static str,
    scenario: &'static str,
    weight_digest: &'static str,
    trace_digest: &'static str,
}

/// Between them: matrix multiplication, convolution, two optimisers, random streams, and the network and device models.
const CASES: [Case; 2] = [
    Case {
        name: "mlp",
        scenario: "
topology: {name: tree, fanout: [2, 2]}
dataset: digits
model: {name: mlp, hidden: [256, 128]}
training: {rounds: 4, batch_size: 32, local: {steps: 10}, optimizer: {learning_rate: 0.05, momentum: 0.9}}
tiers:
  local: {policy: fedasync, uplink: {push: every(4), send: delta, wait: true}}
  global: {policy: fedavg}
network: {lan: {profile: lan-gige}, wan: {profile: wan-eu}}
devices: {workers: pi-4b, servers: pc, heterogeneity: 'uniform(1, 2)'}
",
        weight_digest: "6d2a551ced2f998fb716a5d047329a47",
        trace_digest: "4eb95217d164a3d299aea6641c808fcd",
    },
    Case {
        name: "cnn",
        scenario: "
topology: flat(4)
dataset: digits
partition: dirichlet(1)
model: {name: cnn, filters: 16, kernel: 3, hidden: 64}
training: {rounds: 5, batch_size: 32, local: {steps: 10}, optimizer: {name: adamw, learning_rate: 0.003}}
tiers: {global: {policy: fedavg}}
",
        weight_digest: "d9870394d0f0dc1dd0bd5fafade5d653",
        trace_digest: "81a2ec44d52858bd0e2e3b3c3647ceaa",
    },
];

/// One simulation of the self-test.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[non_exhaustive]
pub struct SelfTest {
    /// The model that it trains.
    pub name: String,
    /// The threads that computed gradients.
    pub threads: usize,
    /// The digest of the final weights.
    pub weight_digest: String,
    /// The digest of all events.
    pub trace_digest: String,
    /// Gradient steps per second of wall-clock time.
    pub steps_per_second: u64,
}

pub(super) fn run(cx: &Context<'_>) -> anyhow::Result<Vec<SelfTest>> {
    // Each case has four workers. A single core still tests that threads change no result.
    let several = std::thread::available_parallelism().map_or(1, usize::from).clamp(2, 4);
    let mut tests = Vec::new();
    for (case, threads) in CASES.iter().flat_map(|case| [(case, 1), (case, several)]) {
        cx.check_cancelled()?;
        let options = SimOptions { threads, ..SimOptions::default() };
        let summary = simulate_text(case.scenario, &[], cx.registry, &options, &mut Silent)?.summary;
        tests.push(SelfTest {
            name: case.name.to_owned(),
            threads,
            steps_per_second: (summary.gradient_steps as f64 / summary.wall_time_s).round() as u64,
            weight_digest: summary.weight_digest,
            trace_digest: summary.trace_digest,
        });
    }
    Ok(tests)
}

/// How the results of any machine differ from what this program expects.
pub(super) fn problems(tests: &[SelfTest]) -> Vec<String> {
    let mut problems = Vec::new();
    for Case { name, weight_digest, trace_digest, .. } in CASES {
        if tests.iter().all(|test| test.name != name) {
            problems.push(format!("the self-test `{name}` has no result"));
        }
        for test in tests.iter().filter(|test| test.name == name) {
            let digests =
                [("weight", &test.weight_digest, weight_digest), ("trace", &test.trace_digest, trace_digest)];
            problems.extend(digests.into_iter().filter(|(_, found, expected)| found != expected).map(|(kind, found, expected)| {
                format!("the self-test `{name}` (threads: {}) has the {kind} digest {found} instead of {expected}", test.threads)
            }));
        }
    }
    if !problems.is_empty() {
        problems.push("results here will differ from other machines'; try HCDDL_KERNELS=portable, and report this output".to_owned());
    }
    problems
}
