//! A scenario in, a result out: the simulator as one call, for programs that have tables or observers of their
//! own. The command line does the same and writes a run directory beside it.

use crate::sim::{self, RunResult};
use hcddl_domain::error::UserError;
use hcddl_plan::measure::outcome::{Observer, SimOptions};
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::{self, Written};
use hcddl_runtime::run::RunError;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// Why a scenario has no result.
#[derive(Debug, thiserror::Error)]
pub enum SimulateError {
    /// A mistake in the scenario, or data that cannot be read.
    #[error(transparent)]
    Scenario(#[from] UserError),
    /// The simulation could not run.
    #[error(transparent)]
    Sim(#[from] RunError),
}

/// Runs a scenario file to its end; `sets` are changes as `--set` takes them: `"training.rounds=5"`.
///
/// # Errors
/// [`SimulateError`]; a run whose training cannot go on is not an error, its reason is
/// [`Failed`](hcddl_protocol::node::Reason::Failed).
pub fn simulate(
    file: impl AsRef<Path>,
    sets: &[&str],
    registry: &Registry,
    options: &SimOptions,
    observer: &mut dyn Observer,
) -> Result<RunResult, SimulateError> {
    let sets: Vec<String> = sets.iter().map(|set| (*set).to_owned()).collect();
    run(&scenario::load::load(file.as_ref(), &sets)?, registry, options, observer)
}

/// Runs a scenario that is a text, for tests and examples; paths in it start from the working directory.
///
/// # Errors
/// As [`simulate`].
pub fn simulate_text(
    text: &str,
    sets: &[&str],
    registry: &Registry,
    options: &SimOptions,
    observer: &mut dyn Observer,
) -> Result<RunResult, SimulateError> {
    let sets: Vec<String> = sets.iter().map(|set| (*set).to_owned()).collect();
    run(&scenario::parse("scenario", text, &sets)?, registry, options, observer)
}

fn run(
    written: &Written,
    registry: &Registry,
    options: &SimOptions,
    observer: &mut dyn Observer,
) -> Result<RunResult, SimulateError> {
    let plan = scenario::resolve(written, registry)?;
    let learner = written.learner(&plan, registry)?;
    let interrupt = Arc::new(AtomicBool::new(false));
    let mut ran = sim::record(&plan, registry, learner, options, observer, interrupt, None)?;
    if !ran.record.warnings.is_empty() {
        ran.record.evaluation.get_or_insert_default().warnings.clone_from(&ran.record.warnings);
    }
    Ok(ran.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_plan::measure::outcome::{RunnerKind, Silent};

    /// Local SGD without a server, with a real model and an optimiser of each peer's own.
    const REPLICAS: &str = "model: softmax\ndata: {name: digits, limit_train: 400, limit_test: 200}\n\
        training: {rounds: 12, batch: 16, optimizer: {name: adamw, lr: 0.01, persistent: true}}\n\
        evaluation: {every: 4, metrics: [accuracy, clients, participation, wasted_work, goodput, utilisation, bytes]}\n";

    #[test]
    fn replicas_with_steps_of_their_own_learn_alike_however_they_are_run() {
        for (graph, algorithm) in [
            ("ring(4)", "ring_all_reduce"),
            ("complete(5)", "tree_all_reduce"),
            ("complete(5)", "two_level_all_reduce"),
            ("complete(4)", "adasum"),
        ] {
            let peers = format!("{{name: {algorithm}, every: 5, broadcast: true}}");
            let text = format!("topology: {graph}\npeers: {{algorithm: {peers}}}\n{REPLICAS}");
            let run = |threads, runner| {
                let options = SimOptions { threads, runner, ..SimOptions::default() };
                simulate_text(&text, &[], &Registry::default(), &options, &mut Silent).unwrap()
            };
            let result = run(1, RunnerKind::Direct);
            let summary = &result.summary;
            assert!(
                result.models.values().all(|model| Some(model) == result.models.values().next()),
                "{algorithm}"
            );
            assert!(summary.accuracy.unwrap() > 0.7, "{algorithm}: {summary:?}");
            let value = |name: &str| summary.metrics[name];
            assert_eq!((value("participation_jain"), value("wasted_work")), (1.0, 0.0), "{algorithm}");
            assert!(value("client_accuracy_worst_tenth") <= value("client_accuracy_mean"), "{algorithm}");
            assert!(value("goodput") > 0.0 && value("bytes_per_point") > 0.0, "{algorithm}");
            let again = run(2, RunnerKind::Actors).summary;
            assert_eq!(
                (&again.weight_digest, &again.trace_digest),
                (&summary.weight_digest, &summary.trace_digest),
                "{algorithm}"
            );
        }
    }

    /// DiLoCo with 30.8 million parameters on 4 workers over 50 Mb/s: others measured that 11.55 % of the time went into
    /// computing at 128 local steps (github.com/Adnan082/diloco-measured). That is of steps 20 to 200, with one exchange
    /// among them; a step took 26.6 ms. A ring sends 2 x 3/4 x 123.4 MB = 185.1 MB for each worker, 29.6 s at 50 Mb/s.
    #[test]
    fn diloco_costs_what_was_measured() {
        let scenario = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scenarios/diloco/cost_ring.yml");
        let run = simulate(scenario, &[], &Registry::default(), &SimOptions::default(), &mut Silent).unwrap();
        let (summary, step) = (run.summary, 0.0266);
        let rounds = summary.commits as f64;
        let sent = summary.bytes_up as f64 / (4.0 * rounds);
        assert!((sent / 185.08e6 - 1.0).abs() < 0.01, "{sent} bytes of each worker in a round");
        let exchange = summary.virtual_time_s / rounds - 128.0 * step;
        let computing = 180.0 * step / (180.0 * step + exchange);
        assert!(
            (1.0 / 1.15..1.15).contains(&(computing / 0.1155)),
            "{computing}, an exchange takes {exchange} s"
        );
    }
}
