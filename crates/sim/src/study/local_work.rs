//! Methods whose clients do different kinds of work, so that a study compares more than their policies.

use super::axis::Axis;
use hcddl_plan::plan::{LocalWork, Plan};

/// What the clients of a run do in a job.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Work {
    sends_gradient: bool,
    amount: LocalWork,
}

impl Work {
    pub(super) fn of(plan: &Plan) -> Self {
        Self { sends_gradient: plan.learning.gradients, amount: plan.learning.local }
    }

    /// One local step is a step along the gradient, wherever it is taken.
    fn differs_from(self, other: Self) -> bool {
        self.sends_gradient != other.sends_gradient && [self.amount, other.amount] != [LocalWork::Steps(1); 2]
    }
}

/// One warning for each axis whose levels differ so, unless it sets the kind of update itself.
///
/// `all` has one entry per level combination, with the first axis changing slowest.
pub(super) fn warnings(axes: &[Axis], all: &[Work]) -> Vec<String> {
    let (mut warnings, mut stride) = (Vec::new(), all.len());
    for axis in axes {
        stride /= axis.levels.len();
        let mut keys = axis.levels.iter().flat_map(|level| &level.sets).map(|(key, _)| key);
        let blocks = all.chunks(stride * axis.levels.len());
        let mut lines = blocks
            .flat_map(|block| (0..stride).map(move |at| Vec::from_iter(block[at..].iter().step_by(stride))));
        let Some(line) = lines.find(|line| line.iter().any(|a| line.iter().any(|b| a.differs_from(**b))))
        else {
            continue;
        };
        if keys.any(|key| key.ends_with(".update")) {
            continue;
        }
        let labels = |sends_gradient: bool| {
            let levels =
                axis.levels.iter().zip(&line).filter(|(_, work)| work.sends_gradient == sends_gradient);
            Vec::from_iter(levels.map(|(level, _)| format!("`{}`", level.label))).join(", ")
        };
        warnings.push(format!(
            "the levels of `{}` do different local work: clients send one gradient under {}, and train locally under {}; \
             set `training.update` to give all the same",
            axis.name,
            labels(true),
            labels(false)
        ));
    }
    warnings
}
