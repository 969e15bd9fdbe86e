//! Streaming DiLoCo: fragments of the model are synchronised in turn, and children go on training while theirs is on its way,
//! so that links carry little at a time and nobody waits for them (Douillard et al., Streaming DiLoCo with overlapping
//! communication, arXiv 2501.18512, algorithm 2).
//!
//! In round r each child sends the change of fragment r mod P since it had that from the server last, and makes its next H/P
//! steps at once. When the server's answer is there, the child mixes it into what it has meanwhile: w = alpha w + (1 -
//! alpha) x for that fragment. The server makes its Nesterov step on this fragment alone. `training.local.steps` are the
//! steps of a round, H/P; the paper's tau, how late an answer is used, is one round here, whatever the links do. What the
//! paper sends in 4 bits is `compression` elsewhere; it does not go with fragments.

use super::diloco::{Outer, inner};
use super::fedavg::averaging;
use super::local::{Given, Leaves, Made, Steps, Vectors};
use super::synchronous::SyncOptions;
use super::{Claims, Composition, Local, LocalMethod, PolicyRow, choice};
use hcddl_domain::{Choice, OptionError, Row, Tables, both};
use serde::Deserialize;
use std::ops::Range;
use std::sync::Arc;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "streaming_diloco",
        summary: "DiLoCo that sends the model in fragments while workers keep training (Streaming DiLoCo)",
        example: "{name: streaming_diloco, fragments: 4, alpha: 0.5, lr: 0.7, beta: 0.9}",
        positional: &["fragments", "alpha"],
        options: both::<Outer, Options>,
        build,
    },
    trials: &["streaming_diloco(2)", "{name: streaming_diloco, fragments: 3, alpha: 0}"],
};

#[derive(Clone, Copy, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of equally sized model fragments (P).
    fragments: usize,
    /// Weight of the worker's own parameters when it merges a returned fragment; 0 uses only the server's.
    alpha: f64,
}

impl Default for Options {
    fn default() -> Self {
        Self { fragments: 4, alpha: 0.5 }
    }
}

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let (outer, Options { fragments, alpha }) = written.two::<Outer, Options>()?;
    // With a single one a change would be sent again before the answer to it is there.
    OptionError::check(fragments >= 2, "fragments", fragments, "2 or more (`diloco` sends the whole model)")?;
    OptionError::check((0.0..1.0).contains(&alpha), "alpha", alpha, "0 to below 1")?;
    let streaming = Streaming { fragments, alpha: alpha as f32 };
    Ok(Composition {
        fold: choice("mean", None),
        optimizer: outer.choice("nesterov")?,
        local: Local { method: Some(Arc::new(streaming)), ..inner() },
        claims: Claims { everybody: true, ..Claims::default() },
        ..averaging(SyncOptions::default())
    })
}

#[derive(Debug)]
struct Streaming {
    fragments: usize,
    alpha: f32,
}

impl Streaming {
    /// The child's own parameters and the server's as far as it knows them, with what has come. A whole model is a new start.
    fn view(&self, given: &Given<'_>) -> (Vec<f32>, Vec<f32>) {
        let [own, known] = given.kept else { return (given.model.to_vec(), given.model.to_vec()) };
        if given.model.len() == own.len() {
            return (given.model.to_vec(), given.model.to_vec());
        }
        let (mut own, mut known) = (own.to_vec(), known.to_vec());
        // What comes with version v is what the round before has changed.
        let news = self.fragment(given.version.saturating_sub(1), own.len());
        if news.len() == given.model.len() {
            for (i, x) in news.zip(given.model) {
                own[i] = self.alpha * own[i] + (1.0 - self.alpha) * x;
                known[i] = *x;
            }
        }
        (own, known)
    }
}

impl LocalMethod for Streaming {
    /// A child keeps its own parameters, and the server's.
    fn vectors(&self) -> Vectors {
        Vectors { kept: 2, ..Vectors::default() }
    }

    fn period(&self, len: usize) -> u64 {
        self.fragments.min(len).max(1) as u64
    }

    fn fragment(&self, round: u64, len: usize) -> Range<usize> {
        let count = self.fragments.min(len).max(1);
        let at = (round % count as u64) as usize;
        at * len / count..(at + 1) * len / count
    }

    fn streams(&self) -> bool {
        true
    }

    fn merge_whole(&self, given: &Given<'_>) -> Option<Vec<Vec<f32>>> {
        let [own, known] = given.kept else { return None };
        let news = self.fragment(given.version.saturating_sub(1), own.len());
        let merged = given.model.iter().enumerate().map(|(i, x)| match news.contains(&i) {
            true => self.alpha * own[i] + (1.0 - self.alpha) * x,
            false => own[i] + (x - known[i]),
        });
        (news.len() < own.len()).then(|| vec![merged.collect(), given.model.to_vec()])
    }

    fn before(&self, given: &Given<'_>) -> Steps {
        Steps { start: Some(self.view(given).0), ..Steps::default() }
    }

    fn after(&self, given: &Given<'_>, made: &Made<'_>) -> Leaves {
        let known = self.view(given).1;
        Leaves { kept: vec![made.end.to_vec(), known.clone()], since: Some(known), ..Leaves::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::super::local::practise;
    use super::*;
    use hcddl_domain::Params;
    use hcddl_domain::work::{Around, Train, Trained, UpdateKind};

    /// Two parameters in two fragments, steps of -1 on both, alpha .5.
    ///
    /// Round 0 from (0, 0): (-1, -1), sends -1 of the first. Round 1 goes on with no news: (-2, -2), sends -2 of the second.
    /// Round 2 has got -1 for the first: .5 (-2) + .5 (-1) = -1.5, so (-2.5, -3) after its step, and sends -2.5 + 1 = -1.5 of the
    /// first.
    #[test]
    fn three_rounds_by_hand() {
        let method = Streaming { fragments: 2, alpha: 0.5 };
        let mut kept = thin_vec::ThinVec::new();
        let mut round = |round: u64, version: u64, came: &[f32], sends: f32, own: [f32; 2]| {
            let around = Around { kept: kept.clone(), ..Around::default() };
            let job = Train::new(Params::new(came.to_vec()), 1, UpdateKind::Delta);
            let job = Train { round, version, around, ..job };
            let step = |job: &Train| {
                let end = job.model.values().unwrap().iter().map(|x| x - 1.0).collect();
                Ok(Trained { rates: 1.0, ..Trained::new(Params::new(end), 1, 1) })
            };
            let trained = practise(&method, &job, 2, &[], step).unwrap();
            assert_eq!(trained.tensor.values().unwrap(), [sends], "round {round}");
            assert_eq!(trained.around.kept[0].values().unwrap(), own, "round {round}");
            kept = trained.around.kept;
        };
        round(0, 0, &[0.0, 0.0], -1.0, [-1.0, -1.0]);
        round(1, 0, &[], -2.0, [-2.0, -2.0]);
        round(2, 1, &[-1.0], -1.5, [-2.5, -3.0]);
    }

    #[test]
    fn fragments_are_the_whole_model() {
        let method = Streaming { fragments: 3, alpha: 0.5 };
        let parts: Vec<_> = (0..4).map(|round| method.fragment(round, 10)).collect();
        assert_eq!(parts, [0..3, 3..6, 6..10, 0..3]);
        assert_eq!(method.fragment(7, 1), 0..1);
    }
}
