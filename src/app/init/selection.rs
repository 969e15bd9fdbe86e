//! Chooses a table's model by cross-validation on its training rows.

use super::recipe::{Capacity, Recipe, noted};
use crate::app::Context;
use hcddl_domain::work::{Train, UpdateKind};
use hcddl_domain::{NodeId, Params};
use hcddl_learn::data::DataSet;
use hcddl_learn::engine::Engine;
use hcddl_learn::split::Holdings;
use hcddl_learn::{Learner, Split};
use hcddl_plan::plan::{LocalWork, Plan};

const FOLDS: usize = 4;
/// So many held rows decide without further folds.
const HELD_ROWS: usize = 1500;
/// With fewer rows the choice would be chance. With more, the network is rarely behind, and each trial reads the table again.
const ROWS: std::ops::Range<usize> = 40..30_000;
const CHECKS: u64 = 10;
/// The share of the usual model's loss that a linear one must stay below, and another network, whose loss varies with its seed.
const CLEAR_FOR_LINEAR: f64 = 0.98;
const CLEAR: f64 = 0.95;
/// The same for a level for each site, which obliges `predict` to know the site.
const CLEAR_FOR_SITES: f64 = 0.9;

/// The summed loss on the held rows after each tenth of the training, on one node.
fn losses(cx: &Context<'_>, plan: &Plan, all: &Holdings, [held, kept]: [Vec<u32>; 2]) -> Option<Vec<f64>> {
    let LocalWork::Steps(steps) = plan.learning.local_of(0) else { return None };
    let data = DataSet::new(all.data.shape, all.data.train.clone(), all.data.train.select(&held));
    let own = Holdings {
        data,
        augment: Default::default(),
        sizes: vec![kept.len() as u32],
        shards: vec![kept],
        held: Vec::new(),
    };
    let engine = Engine::of(own, &plan.learning, plan.seeds, &cx.registry.learn, &[Some(0)]).ok()?;
    let mut job = Train::new(
        Params::new(engine.init(plan.seeds.init)),
        plan.stop.rounds? * steps / CHECKS,
        UpdateKind::Model,
    );
    let check = |_| {
        cx.check_cancelled().ok()?;
        let trained = engine.train(NodeId(0), &job).ok()?;
        (job.model, job.opt) = (trained.tensor, trained.opt);
        job.cursor += job.steps;
        let model = job.model.values()?;
        Some(
            (0..engine.eval_parts(Split::Test))
                .map(|part| engine.evaluate(model, Split::Test, part).loss_sum)
                .sum::<f64>(),
        )
    };
    (0..CHECKS).map(check).collect()
}

/// `None` for a candidate that cannot read the data, or diverges.
fn mean_loss(cx: &Context<'_>, plan: &Plan, keeps_best: bool) -> Option<f64> {
    let all = Holdings::new(&plan.learning, plan.seeds.data, &cx.registry.learn).ok()?;
    let (mut sums, mut rows) = ([0.0; CHECKS as usize], 0);
    for fold in all.data.train.folds(FOLDS) {
        rows += fold[0].len();
        sums.iter_mut().zip(losses(cx, plan, &all, fold)?).for_each(|(sum, loss)| *sum += loss);
        // The rows of one group or period say little more than one does.
        if rows >= HELD_ROWS && all.data.test.block(0).is_none() {
            break;
        }
    }
    let sum = sums.into_iter().reduce(|before, sum| if keeps_best { before.min(sum) } else { sum })?;
    Some(sum / rows as f64).filter(|loss| loss.is_finite())
}

/// The table whose model is chosen.
pub(super) struct Table<'a> {
    pub data: &'a DataSet,
    pub clients: usize,
    pub is_log: bool,
    pub has_site_folders: bool,
    /// A column that names the sites is an input already.
    pub reads_site: bool,
}

impl Table<'_> {
    /// The usual recipe for its size, unless another is clearly better. `resolve` gives the plan of a recipe.
    pub fn recipe(&self, cx: &Context<'_>, resolve: &dyn Fn(Recipe) -> Option<Plan>) -> Recipe {
        let rows = self.data.train.len();
        let recipe = |capacity: Capacity, has_levels: bool| {
            let mut recipe =
                Recipe::for_table(self.clients, self.data, capacity, has_levels || self.reads_site);
            recipe
                .dataset
                .extend(has_levels.then(|| ("site_column", noted("site", "each site has its own level"))));
            recipe
        };
        let usual = Capacity::usual(rows, self.is_log);
        let loss_of = |recipe| {
            mean_loss(cx, &resolve(Recipe { server: Vec::new(), ..recipe })?, usual != Capacity::Regularised)
        };
        let loss = |capacity, has_levels| loss_of(recipe(capacity, has_levels));
        let gain =
            || Some(loss(usual, true)? / loss_of(Recipe::for_table(self.clients, self.data, usual, true))?);
        let has_levels = self.has_site_folders
            && !self.reads_site
            && rows >= ROWS.start
            && gain().is_some_and(|share| share < CLEAR_FOR_SITES);
        if has_levels {
            cx.note("columns", "the sites differ in their level, so the site is an input too; for a model of unknown sites, remove `dataset.site_column`");
        }
        let mut chosen = usual;
        if let Some(to_beat) = ROWS.contains(&rows).then(|| loss(usual, has_levels)).flatten() {
            let others = [Capacity::Linear, Capacity::Additive, Capacity::Regularised]
                .into_iter()
                .filter(|other| *other != usual);
            let is_clear = |(other, loss): &(Capacity, f64)| {
                *loss < to_beat * if *other == Capacity::Regularised { CLEAR } else { CLEAR_FOR_LINEAR }
            };
            let best = others
                .filter_map(|other| Some((other, loss(other, has_levels)?)))
                .filter(is_clear)
                .min_by(|a, b| a.1.total_cmp(&b.1));
            if let Some((other, least)) = best {
                let name = if other == Capacity::Regularised {
                    "a more regularised network"
                } else {
                    "a linear model"
                };
                cx.note(
                    "model",
                    &format!("{name} does better in cross-validation: loss {least:.3} against {to_beat:.3}"),
                );
                chosen = other;
            }
        }
        recipe(chosen, has_levels).validated(self.data)
    }
}
