//! The one metric by which a run, a study and a model are judged.

use super::fairness::CLIENT;
use super::metrics::is_counter;
pub use super::score::Objective;
use super::score::{Better, Score};
use crate::plan::{BestBy, Plan};

/// A class is rare if always answering the most frequent one is right more often than this.
const CONSTANT_ACCURACY_MAX: f64 = 0.8;

/// What the default objective depends on, besides what was measured.
#[derive(Clone, Copy, Default)]
pub struct Task {
    pub has_rare_class: bool,
    pub generates_text: bool,
    /// Whether clients have models of their own, and test samples for them.
    pub is_personal: bool,
}

impl Task {
    #[must_use]
    pub fn of(has_threshold: bool, constant_accuracy: Option<f64>) -> Self {
        // With a tuned threshold, accuracy mostly shows where that threshold fell.
        let has_rare_class =
            has_threshold || constant_accuracy.is_some_and(|share| share > CONSTANT_ACCURACY_MAX);
        Self { has_rare_class, ..Self::default() }
    }
}

impl Objective {
    /// `None` unless the metric's direction is built in.
    #[must_use]
    pub fn named(metric: &str) -> Option<Self> {
        Some(Self { metric: metric.to_owned(), better: Score::of(metric).better? })
    }

    /// The default, among the metrics that were measured.
    pub fn for_task(task: Task, is_measured: impl Fn(&str) -> bool) -> Option<Self> {
        // Fine-tuning a language model lowers its loss, but rarely changes the likeliest token.
        let first = task.generates_text.then_some("loss").or(task.has_rare_class.then_some("auroc"));
        let metric = first
            .into_iter()
            .chain(["accuracy", "reward", "mae", "auroc", "loss"])
            .find(|name| is_measured(name))?;
        let of_clients = format!("{CLIENT}{metric}_mean");
        Self::named(if task.is_personal && is_measured(&of_clients) { &of_clients } else { metric })
    }

    /// The objective of several runs together, among the metrics that all of them measured. A choice that some run has a
    /// reason for, such as personal models, goes before the plain default of the others.
    pub fn common<'a>(
        each: impl IntoIterator<Item = &'a Self>,
        is_measured: impl Fn(&str) -> bool,
    ) -> Option<Self> {
        let plain = Self::for_task(Task::default(), &is_measured);
        let mut special = each.into_iter().filter(|own| Some(*own) != plain.as_ref());
        special.find(|own| is_measured(&own.metric)).cloned().or(plain)
    }

    #[must_use]
    pub fn score(&self) -> Score<'_> {
        Score::of(&self.metric)
    }
}

#[doc(hidden)]
impl Plan {
    /// `evaluation.objective`, or else the score that the target is about.
    #[must_use]
    pub fn stated_objective(&self) -> Option<Objective> {
        let of_target =
            self.target().filter(|target| !is_counter(&target.metric)).map(|target| target.objective());
        self.extension().objective.clone().or(of_target)
    }

    /// `evaluation.best`.
    #[must_use]
    pub fn selection_objective(&self) -> Objective {
        let (metric, better) = match self.evaluation.best {
            BestBy::ValLoss => ("val_loss", Better::Lower),
            BestBy::ValAccuracy => ("val_accuracy", Better::Higher),
        };
        self.extension().best.clone().unwrap_or(Objective { metric: metric.to_owned(), better })
    }

    /// The keys that name a metric, which must therefore be measured.
    #[must_use]
    pub fn named_metrics(&self) -> Vec<(&'static str, Objective)> {
        let own = self.extension();
        let keys = [
            ("evaluation.objective", own.objective.clone()),
            ("evaluation.best", own.best.clone()),
            ("training.target.metric", own.target.as_ref().map(|target| target.objective())),
        ];
        keys.into_iter().filter_map(|(key, named)| Some((key, named?))).collect()
    }

    /// The metrics of a user's code that sites send. Nothing leaves a site that the scenario does not name.
    #[must_use]
    pub fn own_metrics_of_sites(&self) -> Vec<String> {
        let named = self.named_metrics();
        let scores = named.iter().filter(|_| self.learning.learner.is_some()).map(|(_, named)| named.score());
        scores
            .filter(|score| !score.is_built_in() && !is_counter(score.name))
            .map(|score| score.name.to_owned())
            .collect()
    }

    /// The direction of a metric, if it is built in or the scenario states it.
    #[must_use]
    pub fn better(&self, metric: &str) -> Option<Better> {
        let score = Score::of(metric);
        let stated = || self.named_metrics().into_iter().find(|(_, named)| named.score() == score);
        score.better.or_else(|| Some(stated()?.1.better))
    }
}
