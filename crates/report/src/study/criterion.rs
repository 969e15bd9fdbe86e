//! By what the runs of studies are compared. The closed [`Versus`] is its released form.

use crate::figure::Quantity;
use crate::read::Study;
use hcddl_plan::measure::objective::Objective;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Criterion {
    /// The time to the same target.
    Target,
    /// The time of the whole run.
    Time,
    Score(Objective),
}

impl Criterion {
    #[must_use]
    pub fn of(a: &Study, b: &Study) -> Self {
        if a.has_target() && a.head.target_accuracy == b.head.target_accuracy && a.target() == b.target() {
            Self::Target
        } else {
            Self::at_the_end(a, b)
        }
    }

    /// Whatever their targets are.
    #[must_use]
    pub fn at_the_end(a: &Study, b: &Study) -> Self {
        let both = [a.objective(), b.objective()];
        Objective::common(both.iter().flatten(), |metric| a.has(metric) && b.has(metric))
            .map_or(Self::Time, Self::Score)
    }

    #[must_use]
    pub fn column(&self) -> &str {
        match self {
            Self::Target => "time_to_target_s",
            Self::Time => "virtual_time_s",
            Self::Score(objective) => &objective.metric,
        }
    }

    /// Its name and what it holds.
    #[must_use]
    pub fn measure(&self, study: &Study) -> (String, Quantity) {
        match self {
            Self::Target => ("time to target".to_owned(), Quantity::Seconds),
            Self::Time => (study.outline().clock().to_owned(), Quantity::Seconds),
            Self::Score(Objective { metric, .. }) => {
                (format!("final {}", hcddl_domain::text::in_line(metric)), study.quantity(metric))
            }
        }
    }

    /// As the end of a sentence.
    #[must_use]
    pub fn wins(&self) -> String {
        match self {
            Self::Target => Versus::Target.wins().to_owned(),
            Self::Time => Versus::Time.wins().to_owned(),
            Self::Score(Objective { metric, better }) => format!("has the {} final {metric}", better.word()),
        }
    }
}

/// By what runs of two studies are compared, among the columns that every study has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Versus {
    /// Who reaches the same target earlier.
    Target,
    /// Who takes less virtual time, where one has no accuracy.
    Time,
    /// Who has the higher final accuracy.
    Accuracy,
    /// Who has the higher final reward, where there is an environment in the place of data.
    Reward,
    /// Who has the lower final loss, where there are no classes.
    Loss,
}

impl Versus {
    #[must_use]
    pub fn of(a: &Study, b: &Study) -> Self {
        match Criterion::of(a, b) {
            Criterion::Target => Self::Target,
            Criterion::Time => Self::Time,
            Criterion::Score(_) if a.has("accuracy") && b.has("accuracy") => Self::Accuracy,
            Criterion::Score(_) if a.has("reward") && b.has("reward") => Self::Reward,
            Criterion::Score(_) => Self::Loss,
        }
    }

    /// The column of what is compared, and what it holds.
    #[must_use]
    pub fn column(self) -> (&'static str, Quantity) {
        match self {
            Self::Time => ("virtual_time_s", Quantity::Seconds),
            Self::Target | Self::Accuracy => ("accuracy", Quantity::Share),
            Self::Reward => ("reward", Quantity::Plain),
            Self::Loss => ("loss", Quantity::Plain),
        }
    }

    /// As the end of a sentence.
    #[must_use]
    pub fn wins(self) -> &'static str {
        match self {
            Self::Target => "reaches the target earlier",
            Self::Time => "takes less virtual time",
            Self::Accuracy => "has the higher final accuracy",
            Self::Reward => "has the higher final reward",
            Self::Loss => "has the lower final loss",
        }
    }
}
