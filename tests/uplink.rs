//! What a local server commits reaches its parent exactly once, whatever happens while it waits for an answer.

use crate::common::{Case, custom};
use hcddl::domain::{NodeId, Params};
use hcddl::learn::{Cost, EvalPart, Learner, Split};
use hcddl::node::{Train, Trained};
use std::sync::Arc;

/// One parameter whose gradient is always 1, so that a model counts the commits behind it.
struct Counter;

impl Learner for Counter {
    fn params_len(&self) -> usize {
        1
    }
    fn init(&self, _: u64) -> Vec<f32> {
        vec![0.0]
    }
    fn train(&self, _: NodeId, job: &Train) -> Result<Trained, String> {
        let tensor = Params::new(vec![1.0]);
        Ok(Trained {
            tensor,
            opt: None,
            steps: job.steps,
            samples: 1,
            loss: 0.0,
            forward_passes: 1,
            skipped: None,
            rates: 0.0,
            around: Default::default(),
            honest: None,
        })
    }
    fn evaluate(&self, _: &[f32], _: Split, _: usize) -> EvalPart {
        EvalPart { loss_sum: 0.0, correct: 0.0, count: 1 }
    }
    fn eval_parts(&self, _: Split) -> usize {
        1
    }
    fn shard_len(&self, _: NodeId) -> usize {
        1
    }
    fn batches_per_epoch(&self, _: NodeId) -> u64 {
        1
    }
    fn cost(&self) -> Cost {
        Cost { forward_flops: 1.0, activation_bytes: 0.0, params: 1, batch: 1 }
    }
    fn tensors(&self) -> Vec<(String, Vec<usize>)> {
        vec![("x".to_owned(), vec![1])]
    }
}

/// Asynchronous local servers with a model of their own, far from an asynchronous root.
fn tree(locals: usize, every: u64, wait: bool, adopt: f64) -> Case {
    let text = format!(
        "topology: {{name: tree, fanout: [{locals}, 3]}}\nseed: 5\ntraining: {{rounds: 40}}\n\
         tiers:\n  global: {{policy: async, update: delta, optimizer: sgd(1)}}\n  \
         local: {{policy: async, optimizer: sgd(1), uplink: {{push: every({every}), send: delta, wait: {wait}, adopt: {adopt}}}}}\n\
         network: {{lan: {{latency: 1ms}}, wan: {{latency: 50ms}}}}\n\
         devices: {{default: {{name: fixed, step_time: 10ms}}, heterogeneity: 'uniform(1, 3)'}}"
    );
    custom(&text, |_| Arc::new(Counter))
}

#[test]
fn commits_made_while_the_parent_answers_are_neither_lost_nor_sent_twice() {
    for (locals, every, wait, adopt) in [
        (1, 1, false, 1.0),
        (1, 2, false, 1.0),
        (1, 2, true, 1.0),
        (2, 1, false, 1.0),
        (3, 4, true, 1.0),
        (3, 2, false, 1.0),
        (1, 1, false, 0.0),
        (2, 2, false, 0.5),
        (3, 2, true, 0.25),
    ] {
        let case = tree(locals, every, wait, adopt);
        let (result, log) = case.logged();
        let at_root = log.commits.iter().filter(|row| row.node == NodeId(0));
        let pushed: u64 = at_root.flat_map(|row| &row.contributors).map(|c| c.samples).sum();
        assert!(pushed >= 40 * every, "{pushed} commits were pushed: {}", case.line);
        let model = result.model.values().expect("a real run")[0];
        let lost = model + pushed as f32;
        assert!(lost.abs() < 1e-3, "{locals} local servers, wait {wait}, {lost} lost: {}", case.line);
    }
}

/// Pushes that are coded, and answers that are mixed in, overlap in all ways.
#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn what_is_being_mixed_in_is_not_pushed_beside() {
    for latency in 50..66 {
        for (window, adopt) in [(1, 1.0), (8, 1.0), (8, 0.5)] {
            let case = custom(
                &format!(
                    "topology: {{name: tree, fanout: [1, 3]}}\ntraining: {{rounds: 100, local: {{steps: 1}}}}\n\
                     tiers:\n  global: {{policy: async, update: delta, optimizer: sgd(1), compression: {{up: fp16}}}}\n  \
                     local: {{policy: async, optimizer: sgd(1), \
                     uplink: {{push: every(1), send: delta, wait: false, window: {window}, adopt: {adopt}}}}}\n\
                     network: {{wan: {{latency: {latency}ms}}}}\n\
                     devices: {{servers: {{name: instant, overhead: 5ms}}, workers: fixed(37ms), \
                     slowdown: {{worker2: 1.13, worker3: 1.31}}}}"
                ),
                |_| Arc::new(Counter),
            );
            let (result, log) = case.logged();
            let at_root = log.commits.iter().filter(|row| row.node == NodeId(0));
            let pushed: u64 = at_root.flat_map(|row| &row.contributors).map(|c| c.samples).sum();
            let lost = result.model.values().expect("a real run")[0] + pushed as f32;
            assert!(lost.abs() < 0.1, "{lost} of {pushed} commits lost: {}", case.line);
        }
    }
}

/// Where a parent takes models as they are, its own is as far as the one child that has sent it.
#[test]
fn what_is_committed_after_a_model_was_pushed_counts_once() {
    for policy in ["policy: async, optimizer: sgd(1)", "policy: fedavg"] {
        let case = custom(
            &format!(
                "topology: {{name: tree, fanout: [1, 1]}}\ntraining: {{rounds: 40, local: {{steps: 1}}}}\n\
                 tiers:\n  global: {{policy: fedavg, update: model}}\n  \
                 local: {{{policy}, uplink: {{send: model, wait: false}}}}\n\
                 network: {{wan: {{latency: 25ms}}}}\ndevices: {{default: {{name: fixed, step_time: 10ms}}}}"
            ),
            |_| Arc::new(Counter),
        );
        let (result, log) = case.logged();
        let at_root = log.commits.iter().filter(|row| row.node == NodeId(0));
        let pushed: u64 = at_root.flat_map(|row| &row.contributors).map(|c| c.samples).sum();
        let model = result.model.values().expect("a real run")[0].abs();
        assert!(pushed > 100 && model == pushed as f32, "{model} after {pushed} commits: {}", case.line);
    }
}
