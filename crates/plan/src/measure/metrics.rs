//! Metrics by name: an open set. Accuracy and loss come from evaluating a model; the others are read off the
//! run's books or computed from the models.

use super::account::Account;
use super::fairness::jain;
use crate::plan::Plan;
use hcddl_domain::{NoOptions, NodeId, Params, Pluggable, Row, Table, Time, options};
use hcddl_learn::Learner;
use std::collections::BTreeMap;

/// What a computed metric may look at.
pub struct MetricView<'a> {
    /// The run's plan.
    pub plan: &'a Plan,
    /// What was trained.
    pub learner: &'a dyn Learner,
    /// The run's books.
    pub account: &'a Account,
    /// The moment.
    pub now: Time,
    /// The model of the root, or of every peer.
    pub models: &'a BTreeMap<NodeId, Params>,
    /// Mean training loss of the updates committed since the last evaluation.
    pub train_loss: f64,
    /// Of each node that trains: its training loss, where each job counts for a fifth of what came before it.
    pub moving_loss: &'a BTreeMap<NodeId, f64>,
    /// Mean training loss of all jobs so far; none before the first.
    pub regret: Option<f64>,
}

/// Named values of a metric: one, or one for each node.
pub type Values = BTreeMap<String, f64>;

/// Where a metric comes from.
#[derive(Clone, Copy)]
pub enum Metric {
    /// From evaluating a model on the test set.
    Evaluated,
    /// From evaluating a model on each client's own samples: of servers the root's, of peers and personal models each one's own.
    Clients,
    /// From the books of all nodes, which only a simulation has.
    OfAll(&'static (dyn Fn(&MetricView<'_>) -> Values + Send + Sync)),
    /// From the run itself.
    Computed(&'static (dyn Fn(&MetricView<'_>) -> Values + Send + Sync)),
}

impl Pluggable for Metric {
    type Build = Self;
    const KIND: &'static str = "metric";
    const LIST: &'static str = "metrics";
}

/// Whether a metric describes the run so far. Any other describes the evaluated model, as users' own metrics do.
#[doc(hidden)]
#[must_use]
pub fn is_counter(name: &str) -> bool {
    const NAMES: &str = "train_loss moving_loss regret forward_passes samples batches epochs staleness bytes energy \
        participation participation_jain wasted_work goodput utilisation epsilon epsilon_clients secret_generators \
        client_time_to_target_s commits_after_target updates_open skipped_jobs skipped_evaluations lost_pieces resends \
        target_missed_s timers_only_s failed_jobs rounds_repeated pauses paused_s evaluation_pause_s checkpoint_pause_s central_evaluation_s final_evaluation_s";
    let name = name.split('[').next().unwrap_or(name);
    NAMES.split(' ').chain(hcddl_domain::Strange::COUNTERS).any(|counter| counter == name)
}

fn row(name: &'static str, summary: &'static str, build: Metric) -> Row<Metric> {
    Row { name, summary, example: name, positional: &[], options: options::<NoOptions>, build }
}

/// The metrics that [`super::evaluation`] computes from a model's predictions.
fn detailed() -> [Row<Metric>; 6] {
    [
        ("auroc", "area under the ROC curve; with more than two classes, the one-versus-rest macro average"),
        ("f1", "F1 score of the second of two classes; with more classes, the macro average"),
        ("balanced_accuracy", "mean recall of the classes"),
        ("confusion_matrix", "test samples by true and predicted class, in the summary and the report"),
        ("mae", "mean absolute error of a regression, in the target's units"),
        ("r2", "coefficient of determination (R squared) of a regression"),
    ]
    .map(|(name, summary)| row(name, summary, Metric::Evaluated))
}

/// All metrics.
#[must_use]
pub fn table() -> Table<Metric> {
    let mut rows = vec![
        row("accuracy", "fraction of the test set classified correctly", Metric::Evaluated),
        row(
            "reward",
            "in an environment: rewards of all learning agents in an episode, mean over the test episodes",
            Metric::Evaluated,
        ),
        row("loss", "mean loss on the test set; in an environment that of the critic", Metric::Evaluated),
        row(
            "train_loss",
            "mean training loss of the most recently committed updates",
            Metric::Computed(&train_loss),
        ),
        row(
            "consensus_error",
            "mean distance between two peers' normalised models",
            Metric::Computed(&pairwise),
        ),
        row(
            "consensus_to_mean",
            "mean distance of the peers' normalised models to their mean",
            Metric::Computed(&to_mean),
        ),
        row(
            "disagreement",
            "pairwise distances between the peers' normalised models, with the lowest and highest mean per peer (including its own 0)",
            Metric::Computed(&disagreement),
        ),
        row(
            "moving_loss",
            "exponential moving average of each node's training loss, with weight 0.2 for the latest job",
            Metric::Computed(&moving_loss),
        ),
        row(
            "regret",
            "online loss: the mean over all nodes and batches so far, each measured before training on it",
            Metric::Computed(&regret),
        ),
        row("forward_passes", "forward passes of single samples so far", Metric::OfAll(&forward_passes)),
        row("samples", "training samples seen so far", Metric::OfAll(&samples)),
        row("batches", "batches that each node has trained on", Metric::OfAll(&batches)),
        row("epochs", "local epochs completed by each node", Metric::OfAll(&epochs)),
        row(
            "staleness",
            "mean staleness of the updates that the root has committed so far",
            Metric::Computed(&staleness),
        ),
        row("bytes", "bytes sent so far, in total and per point of accuracy", Metric::OfAll(&bytes)),
        row("energy", "joules of all hosts so far, idle included", Metric::OfAll(&energy)),
        row(
            "clients",
            "per-client accuracy and loss on local data (a client's own test samples if there are any, otherwise \
             training data), with mean, variance, worst 10 % and time to target (simulated only)",
            Metric::Clients,
        ),
        row(
            "participation",
            "committed updates per client, and their Jain's fairness index (1 if all are equal)",
            Metric::Computed(&participation),
        ),
        row(
            "epsilon",
            "privacy budget spent: the maximum over nodes for `training.privacy`, or client-level for the aggregator `dp_fedavg`",
            Metric::Computed(&super::privacy::epsilon),
        ),
        row(
            "backdoor",
            "attack success rate: fraction of test images from other classes that the trigger turns into the backdoor's target",
            Metric::Computed(&backdoor),
        ),
        row(
            "wasted_work",
            "fraction of the processed samples that reached no commit: cancelled, dropped or still in flight",
            Metric::OfAll(&wasted_work),
        ),
        row("goodput", "committed samples per second", Metric::Computed(&goodput)),
        row("utilisation", "fraction of the time that clients spent computing", Metric::OfAll(&utilisation)),
    ];
    rows.extend(detailed());
    Table::new::<Metric>(rows)
}

fn one(name: &str, value: f64) -> Values {
    BTreeMap::from([(name.to_owned(), value)])
}

fn train_loss(view: &MetricView<'_>) -> Values {
    // Before the first commit there is none.
    if view.train_loss.is_nan() { Values::new() } else { one("train_loss", view.train_loss) }
}

/// Of learners that see each sample once: sum of the losses of N nodes in t rounds / (N t), as FedML's decentralised online
/// learning has it. What the best fixed model would have lost is not taken off.
fn regret(view: &MetricView<'_>) -> Values {
    view.regret.map_or_else(Values::new, |regret| one("regret", regret))
}

/// DiNNO's training loss: t <- 0.8 t + 0.2 loss.
pub const MOVING_DECAY: f64 = 0.2;

fn moving_loss(view: &MetricView<'_>) -> Values {
    let all = view.moving_loss.iter();
    all.map(|(id, loss)| (format!("moving_loss[{}]", name(view, *id)), *loss)).collect()
}

fn forward_passes(view: &MetricView<'_>) -> Values {
    one("forward_passes", view.account.forward_passes as f64)
}

fn samples(view: &MetricView<'_>) -> Values {
    one("samples", view.account.samples as f64)
}

fn batches(view: &MetricView<'_>) -> Values {
    trained(view).map(|(id, n)| (format!("batches[{}]", name(view, id)), n as f64)).collect()
}

fn epochs(view: &MetricView<'_>) -> Values {
    let epochs = |id, n| n as f64 / view.learner.batches_per_epoch(id) as f64;
    let all = trained(view)
        .fold((0, 0), |(steps, batches), (id, n)| (steps + n, batches + view.learner.batches_per_epoch(id)));
    let total = (all.1 > 0).then(|| ("epochs".to_owned(), all.0 as f64 / all.1 as f64));
    let each = trained(view).map(|(id, n)| (format!("epochs[{}]", name(view, id)), epochs(id, n)));
    total.into_iter().chain(each).collect()
}

/// Nodes that have trained, and on how many batches.
fn trained(view: &MetricView<'_>) -> impl Iterator<Item = (NodeId, u64)> {
    let all = view.account.batches.iter().enumerate().map(|(i, n)| (NodeId(i as u32), *n));
    all.filter(|(_, batches)| *batches > 0)
}

fn name<'a>(view: &'a MetricView<'_>, id: NodeId) -> &'a str {
    &view.plan.nodes[id.index()].name
}

fn staleness(view: &MetricView<'_>) -> Values {
    one("staleness", view.account.staleness().mean)
}

fn bytes(view: &MetricView<'_>) -> Values {
    one("bytes", view.account.bytes_sent() as f64)
}

fn energy(view: &MetricView<'_>) -> Values {
    one("energy", view.account.joules(view.now))
}

fn participation(view: &MetricView<'_>) -> Values {
    let clients = view.plan.nodes.iter().zip(&view.account.parts).filter(|(node, _)| node.shard.is_some());
    let parts: Vec<(&str, f64)> = clients.map(|(node, parts)| (&*node.name, *parts as f64)).collect();
    let all: Vec<f64> = parts.iter().map(|(_, parts)| *parts).collect();
    if view.account.commits > 0 && all.iter().all(|parts| *parts == 0.0) {
        // The root of a deployed tree does not know who is below its local servers.
        return Values::new();
    }
    let each = parts.into_iter().map(|(name, parts)| (format!("participation[{name}]"), parts));
    each.chain([("participation_jain".to_owned(), jain(&all))]).collect()
}

fn wasted_work(view: &MetricView<'_>) -> Values {
    let Account { samples, samples_committed, activity, .. } = view.account;
    let processed = *samples as f64 + activity.cancelled_samples;
    one("wasted_work", if processed == 0.0 { 0.0 } else { 1.0 - *samples_committed as f64 / processed })
}

/// Of several peers the mean.
fn backdoor(view: &MetricView<'_>) -> Values {
    let open = |model: &Params| view.learner.backdoor(model.values()?);
    let all: Vec<f64> = view.models.values().filter_map(open).collect();
    match all.is_empty() {
        true => Values::new(),
        false => one("backdoor", all.iter().sum::<f64>() / all.len() as f64),
    }
}

fn goodput(view: &MetricView<'_>) -> Values {
    let seconds = view.now.seconds();
    one("goodput", if seconds > 0.0 { view.account.samples_committed as f64 / seconds } else { 0.0 })
}

fn utilisation(view: &MetricView<'_>) -> Values {
    one("utilisation", view.account.utilisation(view.plan, view.now))
}

/// Parameter vectors scaled to length 1, as DiNNO's consensus error has them (Yu, Vincent, Schwager, 2022).
fn normalised(models: &BTreeMap<NodeId, Params>) -> Vec<Vec<f64>> {
    let unit = |values: &[f32]| {
        let norm = values.iter().map(|v| f64::from(*v) * f64::from(*v)).sum::<f64>().sqrt();
        values.iter().map(|v| f64::from(*v) / if norm > 0.0 { norm } else { 1.0 }).collect()
    };
    models.values().filter_map(Params::values).map(unit).collect()
}

fn distance(a: &[f64], b: &[f64]) -> f64 {
    a.iter().zip(b).map(|(a, b)| (a - b) * (a - b)).sum::<f64>().sqrt()
}

fn pairwise(view: &MetricView<'_>) -> Values {
    // A deployed peer sees no model but its own.
    if view.models.len() < 2 {
        return Values::new();
    }
    let models = normalised(view.models);
    let (mut sum, mut pairs) = (0.0, 0u64);
    for (i, a) in models.iter().enumerate() {
        for b in &models[i + 1..] {
            sum += distance(a, b);
            pairs += 1;
        }
    }
    one("consensus_error", sum / pairs.max(1) as f64)
}

/// The whole matrix of distances, and of the rows' means the least and the greatest, as DiNNO tells them: a peer's distance
/// to itself, 0, counts in its mean.
fn disagreement(view: &MetricView<'_>) -> Values {
    if view.models.len() < 2 {
        return Values::new();
    }
    let models = normalised(view.models);
    let names: Vec<&str> = view.models.keys().map(|id| name(view, *id)).collect();
    let mut sums = vec![0.0; models.len()];
    let mut values = Values::new();
    for (i, a) in models.iter().enumerate() {
        for (j, b) in models.iter().enumerate().skip(i + 1) {
            let distance = distance(a, b);
            sums[i] += distance;
            sums[j] += distance;
            values.insert(format!("disagreement[{}:{}]", names[i], names[j]), distance);
        }
    }
    let means = || sums.iter().map(|sum| sum / models.len() as f64);
    values.insert("disagreement_min".to_owned(), means().reduce(f64::min).unwrap_or(0.0));
    values.insert("disagreement_max".to_owned(), means().reduce(f64::max).unwrap_or(0.0));
    values
}

fn to_mean(view: &MetricView<'_>) -> Values {
    if view.models.len() < 2 {
        return Values::new();
    }
    let models = normalised(view.models);
    let Some(first) = models.first() else { return one("consensus_to_mean", 0.0) };
    let mut mean = vec![0.0; first.len()];
    for model in &models {
        mean.iter_mut().zip(model).for_each(|(m, v)| *m += v / models.len() as f64);
    }
    let distances: Vec<f64> = models.iter().map(|m| distance(m, &mean)).collect();
    let mut values = one("consensus_to_mean", distances.iter().sum::<f64>() / models.len() as f64);
    if view.plan.evaluation.per_node {
        let each = view.models.keys().zip(distances);
        values
            .extend(each.map(|(id, distance)| (format!("consensus_to_mean[{}]", name(view, *id)), distance)));
    }
    values
}
