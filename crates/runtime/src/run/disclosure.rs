//! Passes a site's scores and losses through its gate where they are computed, so that no message or file holds the others.

use hcddl_domain::work::{HalfMade, SliceMade};
use hcddl_learn::disclosure::{Gate, Statistic, Topic};
use hcddl_learn::sites::Detail;
use hcddl_learn::sites::Support;
use hcddl_learn::tally::Tally;
use hcddl_learn::{Learner, Split};
use hcddl_protocol::node::work::Outcome;
use std::sync::Once;

pub(super) struct SiteGate {
    gate: Gate,
    support: Support,
    warned: Once,
}

impl SiteGate {
    pub fn new(gate: Gate, learner: &dyn Learner) -> Self {
        let support = learner.capabilities().scoring.map(|scoring| scoring.support()).unwrap_or_default();
        Self { gate, support, warned: Once::new() }
    }

    pub fn withholds_validation(&self) -> bool {
        self.support.of_scores(true, Detail::ByClass) < self.gate.min_count()
    }

    /// A tally that is withheld becomes empty.
    pub fn scores(&self, split: Split, tally: Tally) -> Tally {
        let (subject, support) = match split {
            _ if tally == Tally::default() => return tally,
            Split::Validation => ("validation samples", self.support.of_scores(true, tally.detail())),
            _ => ("test samples", self.support.of_scores(false, tally.detail())),
        };
        self.gate.release_one(Topic::Scores, subject, Statistic::new(tally, support)).unwrap_or_default()
    }

    /// A loss that is withheld becomes NaN, as under DP-SGD.
    pub fn outcome(&self, outcome: &mut Outcome) {
        match outcome {
            Outcome::Trained(trained) => self.loss(&mut trained.loss, trained.samples),
            Outcome::Slice(made) => {
                if let SliceMade::Gradient { loss, samples, .. } = &mut **made {
                    self.loss(loss, *samples);
                }
            }
            Outcome::Half(made) => {
                // This step does not say how many samples it had.
                if let HalfMade::Middle { loss, .. } = &mut **made {
                    self.loss(loss, 1);
                }
            }
            Outcome::Folded(_) | Outcome::Encoded { .. } | Outcome::Decoded(_) | Outcome::Failed(_) => {}
        }
    }

    fn loss(&self, loss: &mut f32, samples: u64) {
        if loss.is_nan() {
            return;
        }
        let statistic = Statistic::new(*loss, self.support.of_loss(samples));
        *loss = self.gate.release_one(Topic::Loss, "a training job", statistic).unwrap_or_else(|| {
            self.warned.call_once(|| {
                let rule = if self.gate.forbids(Topic::Loss) { "metrics" } else { "min_count" };
                tracing::warn!("the site's rule `{rule}` withholds the loss of a job with {samples} samples; `train_loss` and policies that read losses go without it");
            });
            f32::NAN
        });
    }
}
