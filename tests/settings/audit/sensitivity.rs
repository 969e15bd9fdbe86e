//! Between neighbouring files, every sum that gets noise moves by no more than the accountant assumes.
//!
//! Distances are in units of that bound. Neighbours are made by editing the files, without the product's idea of a unit.

use super::{Audit, Case, read};
use anyhow::{Result, ensure};
use hcddl::Registry;
use hcddl::app::SimulatedRun;
use hcddl::domain::noise::NoiseSource;
use hcddl::domain::work::{Train, UpdateKind};
use hcddl::domain::{NodeId, Params, Stream};
use hcddl::learn::privacy::Privacy;
use hcddl::learn::{Learner, Split};
use hcddl::plan::{Plan, TierPlan};
use hcddl::policy::fold::Slice;
use hcddl_plan::measure::evaluation::{Scorer, clients};
use hcddl_plan::scenario::defaults::{Defaults, Revision};
use hcddl_plan::scenario::{Written, load::load};
use std::fs;
use std::sync::Arc;

/// The bound, with room for rounding.
const BOUND: f64 = 1.002;
/// So small that every gradient is clipped.
const CLIP: f64 = 1e-4;
const NEIGHBOURS: u64 = 4;

struct Subject<'a> {
    case: &'a Case<'a>,
    written: Written,
    plan: Plan,
    registry: Registry,
}

fn distance<T: Copy + Into<f64>>(a: &[T], b: &[T]) -> f64 {
    a.iter().zip(b).map(|(a, b)| (*a).into() - (*b).into()).map(|gap| gap * gap).sum::<f64>().sqrt()
}

/// A node's epsilon stands for the run only if no unit is in two nodes, so their distances add up.
fn total(a: &[Vec<f64>], b: &[Vec<f64>]) -> f64 {
    a.iter().zip(b).map(|(a, b)| distance(a, b)).sum()
}

impl<'a> Subject<'a> {
    /// The scenario with every unit in every batch, and without the noise of DP-SGD.
    fn new(case: &'a Case<'a>, revision: Revision) -> Result<Self> {
        let (mut written, registry) = (load(&case.path("scenario.yml"), &case.sets)?, Registry::default());
        let (mut plan, _) = Defaults::new(revision, Default::default()).resolve(&mut written, &registry)?;
        let learning = &mut plan.learning;
        learning.own.clear();
        (learning.batch, learning.rule.clip_norm) = (1000, None);
        learning.rule.privacy =
            learning.rule.privacy.map(|privacy| Privacy { clip: CLIP, noise: 0.0, epsilon: None, ..privacy });
        Ok(Self { case, written, plan, registry })
    }

    fn learner(&self) -> Result<Arc<dyn Learner>> {
        Ok(self.written.learner(&self.plan, &self.registry)?)
    }

    fn has_files(&self) -> bool {
        self.plan.learning.data.name != "digits"
    }

    /// Learners over the files with one record or group less. Those that leave too little data are refused, and left out.
    fn neighbours(&self) -> Result<Vec<Arc<dyn Learner>>> {
        let (learning, mut found) = (&self.plan.learning, Vec::new());
        let has = |key: &str| learning.data.options.get(key).is_some_and(|value| !value.is_null());
        for turn in 0..NEIGHBOURS {
            let mut stream = Stream::new(self.case.seed, "neighbour", turn, 0);
            let site = if learning.sites.is_some() {
                format!("sites/site{}/", stream.below(6))
            } else {
                String::new()
            };
            let path = self.case.path(
                &(site
                    + &match &*learning.data.name {
                        "folders" => format!("photos/dog/{}.png", stream.below(7)),
                        "documents" => "notes.jsonl".to_owned(),
                        _ if has("test") && turn == 0 => "test.csv".to_owned(),
                        _ => "train.csv".to_owned(),
                    }),
            );
            let whole = fs::read(&path)?;
            if let Ok(text) = std::str::from_utf8(&whole) {
                let lines: Vec<&str> = text.split_inclusive('\n').collect();
                let (gone, pet) = (1 + stream.below(lines.len() as u64 - 1) as usize, |at: usize| {
                    lines[at].split(',').next()
                });
                let kept = (0..lines.len())
                    .filter(|at| if has("group") { pet(*at) != pet(gone) } else { *at != gone });
                fs::write(&path, kept.map(|at| lines[at]).collect::<String>())?;
            } else {
                fs::remove_file(&path)?;
            }
            found.extend(self.learner());
            fs::write(&path, whole)?;
        }
        Ok(found)
    }

    fn gradients(&self, learner: &dyn Learner) -> Vec<Vec<f32>> {
        let job = Train::new(Params::new(learner.init(1)), 1, UpdateKind::Gradient);
        clients(&self.plan)
            .map(|node| learner.train(node, &job).unwrap().tensor.values().unwrap().to_vec())
            .collect()
    }

    /// Each node's sum of clipped gradients, and the sums of its evaluation if these get noise.
    fn sums(&self, learner: &dyn Learner) -> [Vec<Vec<f64>>; 2] {
        let sum = |(node, mean): (NodeId, Vec<f32>)| {
            mean.iter().map(|value| f64::from(*value) * learner.shard_len(node) as f64 / CLIP).collect()
        };
        let (scoring, wanted) =
            (learner.capabilities().scoring.unwrap(), Scorer::new(&self.plan, learner).statistics());
        let noisy = clients(&self.plan).filter(|_| self.plan.privacy().site_scores.multiplier().is_some());
        let scores = noisy.flat_map(|node| {
            [Split::Test, Split::Validation]
                .map(|split| scoring.clipped_sums(&learner.init(1), node, split, wanted))
        });
        [
            clients(&self.plan).zip(self.gradients(learner)).map(sum).collect(),
            scores
                .flatten()
                .map(|sums| sums.values().iter().map(|value| value / sums.sensitivity()).collect())
                .collect(),
        ]
    }

    fn effect_of_a_record(&self) -> Result<f64> {
        let whole = self.sums(self.learner()?.as_ref());
        let others = self.neighbours()?.into_iter().map(|learner| self.sums(learner.as_ref()));
        Ok(others.flat_map(|sums| [0, 1].map(|kind| total(&whole[kind], &sums[kind]))).fold(0.0, f64::max))
    }

    /// How far the first client moves a private sum and its count of unclipped updates. Its update is multiplied by `factor`,
    /// or left out. Both aggregations draw the same noise, which cancels.
    fn effect_of_a_client(&self, tier: &TierPlan, factor: Option<f32>) -> Result<f64> {
        let updates = self.gradients(self.learner()?.as_ref());
        let (row, choice) = self.registry.folds.resolve(&tier.fold)?;
        let expected = factor.is_none().then_some(updates.len());
        let rule =
            (row.build)(&choice, &self.registry)?.with_noise(NoiseSource::default(), expected).unwrap();
        let changed: Option<Vec<f32>> =
            factor.map(|factor| updates[0].iter().map(|value| value * factor).collect());
        let [(mean, state), (other_mean, other_state)] = [Some(&updates[0]), changed.as_ref()].map(|first| {
            let inputs: Vec<_> = first
                .into_iter()
                .chain(&updates[1..])
                .map(|values| Slice { values, weight: 1.0, snapshot: None })
                .collect();
            let (base, mut mean) = (vec![0.0; updates[0].len()], vec![0.0; updates[0].len()]);
            let mut state: Vec<_> = (0..rule.slots()).map(|slot| rule.first(slot, &base)).collect();
            rule.fold(&inputs, &base, &mut state, &mut mean);
            (mean, state)
        });
        let option = |key: &str| choice.options.get(key).and_then(|value| value.as_f64());
        let of_count = option("quantile").map_or(0.0, |_| {
            2.0 * hcddl::domain::math::ln(f64::from(state[0][0] / other_state[0][0])).abs()
                / option("rate").unwrap_or(0.2)
        });
        Ok(updates.len() as f64 * of_count.max(distance(&mean, &other_mean) / option("clip").unwrap_or(1.0)))
    }
}

pub fn of_records(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    let subject = Subject::new(case, Revision::CURRENT)?;
    if !run.summary.privacy.contains_key("epsilon") || !subject.has_files() {
        return Ok(false);
    }
    let effect = subject.effect_of_a_record()?;
    ensure!(effect <= BOUND, "it moves one by {effect} times the bound");
    Ok(effect > 0.99)
}

pub fn of_clients(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    let Some(terms) = run.summary.privacy.get("epsilon_clients") else { return Ok(false) };
    let subject = Subject::new(case, Revision::CURRENT)?;
    let (factor, bound) = match &terms.neighbouring_relation {
        relation if relation.contains("Poisson") => (None, BOUND),
        relation if relation.contains("fixed-size") => (Some(-1.0), 2.0 * BOUND),
        _ => (Some(0.0), BOUND),
    };
    for tier in subject.plan.tiers.iter().filter(|tier| tier.private.is_some()) {
        let effect = subject.effect_of_a_client(tier, factor)?;
        ensure!(effect <= bound, "it moves one by {effect} clipping norms: {}", terms.neighbouring_relation);
    }
    // Other partitioners make up their clients, which the files know nothing of.
    let learning = &subject.plan.learning;
    if subject.has_files() && (learning.sites.is_some() || learning.partition.name == "natural") {
        let whole = subject.gradients(subject.learner()?.as_ref());
        for other in subject.neighbours()? {
            let changed =
                subject.gradients(other.as_ref()).iter().zip(&whole).filter(|(a, b)| a != b).count();
            ensure!(changed <= 1, "one client's records change the updates of {changed} clients");
        }
    }
    Ok(true)
}

/// Resumed runs of 0.2.0 keep its splits, and it counted a zero update as any short one.
#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn the_faults_of_0_2_0_exceed_the_bound() {
    let audit: Audit = read("audit/private.yml");
    let case = |sets: &[&str]| {
        let sets = ["topology=flat(6)", "sites=sites", "evaluation.metrics=[]"].iter().chain(sets);
        audit.case(1, sets.map(|set| (*set).to_owned()).collect(), &mut Stream::new(1, "files", 0, 0))
    };
    let dp_sgd = "training.privacy={noise: 1}";
    let table = "dataset={name: table, train: train.csv, label: kind, schema: {classes: [cat, dog, fox], features: [{name: age, mean: 7}]}}";
    let text = "dataset={name: documents, train: notes.jsonl, test: notes.jsonl, length: 4}";
    for case in [case(&[dp_sgd, table]), case(&[dp_sgd, text, "model={name: pretrained, from: base}"])] {
        let [then, now] = [Revision::THIRD, Revision::CURRENT]
            .map(|revision| Subject::new(&case, revision).unwrap().effect_of_a_record().unwrap());
        println!("{then} then, {now} now");
        assert!(then > 1.5 && (0.99..BOUND).contains(&now), "{:?}", case.sets);
    }
    let case = case(&[table, "tiers.global.aggregator={name: dp_fedavg, clip: 0.001, quantile: 0.5}"]);
    let subject = Subject::new(&case, Revision::CURRENT).unwrap();
    let [then, now] =
        [1e-9, 0.0].map(|factor| subject.effect_of_a_client(&subject.plan.tiers[0], Some(factor)).unwrap());
    assert!(then > 1.99 && now < BOUND, "{then} then, {now} now");
}
