//! The search space: dimensions with a few levels each, and random points in it.

mod built_in;
mod given;
mod run_config;
mod tier;
mod topology;

use super::TuneOptions;
use super::task::{Changes, Task};
use hcddl_domain::Stream;
use hcddl_plan::scenario::aliases::stored_path;
use tier::Tier;

/// The index of a level in each dimension.
pub type Point = Vec<usize>;

pub struct Space {
    pub dimensions: Vec<Dimension>,
    /// What is left out of the built-in space, and why.
    pub notes: Vec<String>,
    tiers: Vec<Tier>,
}

pub struct Dimension {
    pub name: String,
    pub levels: Vec<Level>,
    /// Whether neighbouring levels are similar.
    is_ordered: bool,
    /// The probability that a random point keeps the user's setting. Few points would work if everything changed at once.
    inertia: f64,
    /// Whether it is the clients' learning rate or their local steps.
    is_basic: bool,
}

pub struct Level {
    pub label: String,
    edit: Edit,
}

/// What a level does. The indices are those of tiers.
enum Edit {
    Keep,
    Set(Changes),
    /// Switches between a flat topology and a tree.
    Reshape(Changes),
    /// Sets a key of a tier, if the topology has that tier.
    Tier(usize, &'static str, serde_json::Value),
    Policy(usize, &'static str),
    /// A commit takes this fraction of the clients: the fastest if true, or else a random sample.
    Cohort(usize, f64, bool),
    /// Multiplies the server's learning rate.
    ServerRate(usize, f64),
}

impl Dimension {
    fn kept(&self) -> Option<usize> {
        self.levels.iter().position(|level| matches!(level.edit, Edit::Keep))
    }

    fn fedavg(&self) -> Option<usize> {
        self.levels.iter().position(|level| matches!(level.edit, Edit::Policy(_, "fedavg")))
    }

    fn draw(&self, stream: &mut Stream) -> usize {
        let kept = self.kept().filter(|_| stream.uniform() < self.inertia);
        kept.unwrap_or_else(|| stream.below(self.levels.len() as u64) as usize)
    }

    fn near(&self, level: usize, stream: &mut Stream) -> usize {
        if !self.is_ordered {
            return self.draw(stream);
        }
        let step = [-2, -1, -1, -1, 1, 1, 1, 2][stream.below(8) as usize];
        level.saturating_add_signed(step).min(self.levels.len() - 1)
    }
}

impl Space {
    pub fn new(task: &Task<'_>, options: &TuneOptions) -> anyhow::Result<Self> {
        Ok(match &options.space {
            Some(path) => given::read(task, path)?,
            None if task.plan.flower().is_some() => run_config::space(task, &options.only)?,
            None => built_in::space(task, &options.only)?,
        })
    }

    /// The user's scenario, if the space contains it.
    pub fn origin(&self) -> Option<Point> {
        self.dimensions.iter().map(Dimension::kept).collect()
    }

    /// The nearest point of FedAvg in which only the learning rate and the local steps vary. `None` if the space has no
    /// such points, or only such.
    pub fn plain(&self, point: &[usize]) -> Option<Point> {
        let basic = self.dimensions.iter().filter(|dimension| dimension.is_basic).count();
        let level = |(dimension, level): (&Dimension, &usize)| {
            if dimension.is_basic { Some(*level) } else { dimension.fedavg().or(dimension.kept()) }
        };
        (1..self.dimensions.len())
            .contains(&basic)
            .then(|| self.dimensions.iter().zip(point).map(level).collect())?
    }

    /// What those points are called. The policy stays where it is not searched.
    pub fn plain_name(&self) -> &'static str {
        let is_own = self.tiers.first().is_some_and(|root| root.policy.name == "fedavg");
        if is_own || self.dimensions.iter().any(|dimension| dimension.fedavg().is_some()) {
            "FedAvg"
        } else {
            "your policy"
        }
    }

    /// The ordered dimensions in which a point has an outermost level, with that level.
    pub fn edges(&self, point: &[usize]) -> Vec<String> {
        let edge = |(dimension, level): (&Dimension, &usize)| {
            let label = &dimension.levels[*level].label;
            // Nothing lies below one step.
            let is_outermost = *level + 1 == dimension.levels.len() || *level == 0 && label != "1";
            (dimension.is_ordered && is_outermost && dimension.kept() != Some(*level))
                .then(|| format!("{} ({label})", dimension.name))
        };
        self.dimensions.iter().zip(point).filter_map(edge).collect()
    }

    pub fn random(&self, stream: &mut Stream) -> Point {
        self.dimensions.iter().map(|dimension| dimension.draw(stream)).collect()
    }

    /// A random point with the learning rate and the local steps of another.
    pub fn random_around(&self, point: &[usize], stream: &mut Stream) -> Point {
        self.dimensions
            .iter()
            .zip(point)
            .map(|(dimension, level)| if dimension.is_basic { *level } else { dimension.draw(stream) })
            .collect()
    }

    /// A point that takes some levels from `other`, and moves in one or two dimensions.
    pub fn offspring(&self, parent: &[usize], other: &[usize], stream: &mut Stream) -> Point {
        let inherit = |(own, other): (&usize, &usize)| if stream.below(4) == 0 { *other } else { *own };
        let mut point: Point = parent.iter().zip(other).map(inherit).collect();
        for _ in 0..=stream.below(2) {
            let index = stream.below(point.len() as u64) as usize;
            point[index] = self.dimensions[index].near(point[index], stream);
        }
        point
    }

    pub fn changes(&self, task: &Task<'_>, point: &[usize]) -> Changes {
        let (mut changes, mut tiers) = (Changes::new(), self.tiers.clone());
        for (dimension, level) in self.dimensions.iter().zip(point) {
            let (index, settings) = match &dimension.levels[*level].edit {
                Edit::Keep => continue,
                edit @ (Edit::Set(own) | Edit::Reshape(own)) => {
                    changes.extend(own.clone());
                    if matches!(edit, Edit::Reshape(_)) {
                        tiers.iter_mut().for_each(|tier| tier.children = tier.children_reshaped);
                    }
                    continue;
                }
                Edit::Tier(index, key, value) => (*index, vec![(*key, value.clone())]),
                Edit::Policy(index, name) => (*index, tiers[*index].switch_policy(task, name)),
                Edit::Cohort(index, fraction, fastest) => (*index, tiers[*index].cohort(*fraction, *fastest)),
                Edit::ServerRate(index, factor) => (*index, tiers[*index].scale_rate(task, *factor)),
            };
            let tier = &tiers[index];
            for (key, value) in settings.into_iter().filter(|_| tier.children > 0) {
                changes.insert(format!("tiers.{}.{key}", tier.key), value);
            }
        }
        let is_written = |path: &str| task.written.source.has(&stored_path(path));
        changes.retain(|path, value| !value.is_null() || is_written(path));
        changes
    }

    /// Differs between spaces in which a point means different things.
    pub fn identity(&self) -> String {
        let levels = self.dimensions.iter().flat_map(|dimension| {
            dimension.levels.iter().map(|level| match &level.edit {
                Edit::Set(changes) => serde_json::json!(changes).to_string(),
                _ => format!("{}={};", dimension.name, level.label),
            })
        });
        levels.collect()
    }
}
