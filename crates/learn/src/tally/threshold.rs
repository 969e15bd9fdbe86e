//! Decisions between two classes at another probability than one half. At the edge of a bin, the histogram gives them exactly.

use super::{BINS, CLASSES_MAX, Tally, position};
use hcddl_domain::math;

/// Beyond these log-odds, an f32 cannot tell a probability from its neighbours.
const LOG_ODDS_MAX: f64 = 10.0;

pub(super) fn log_odds(edge: usize) -> f64 {
    let signed = edge as f64 / (BINS / 2) as f64 - 1.0;
    2.0 * signed / (1.0 - signed.abs())
}

fn probability(edge: usize) -> f64 {
    1.0 / (1.0 + math::exp(-log_odds(edge)))
}

impl Tally {
    /// For each edge, the counts by true class and by predicted class.
    fn confusions(&self) -> impl Iterator<Item = [[u64; 2]; 2]> {
        let total = |class: usize| {
            self.histograms.values().fold(0u64, |sum, counts| sum.saturating_add(counts[class]))
        };
        (0..BINS).scan([[0, total(0)], [0, total(1)]], |counts, bin| {
            let (before, own) = (*counts, self.histograms.get(&((BINS + bin) as u32)).unwrap_or(&[0; 2]));
            *counts = [0, 1].map(|class| {
                [before[class][0].saturating_add(own[class]), before[class][1].saturating_sub(own[class])]
            });
            Some(before)
        })
    }

    fn set_confusion(&mut self, counts: [[u64; 2]; 2]) {
        let cells = [(0, 0), (0, 1), (1, 0), (1, 1)]
            .map(|(truth, predicted)| ((truth * CLASSES_MAX + predicted) as u32, counts[truth][predicted]));
        self.confusion = cells.into_iter().filter(|(_, count)| *count > 0).collect();
        let all: f64 = cells.iter().map(|(_, count)| *count as f64).sum();
        // Sites with very few samples send no histogram.
        self.correct = (counts[0][0] as f64 + counts[1][1] as f64) * (self.count as f64 / all);
    }

    /// The tally of a model that predicts the second class from this probability on; `None` without a histogram.
    #[doc(hidden)]
    #[must_use]
    pub fn at_threshold(&self, threshold: f64) -> Option<Self> {
        let edge = position(math::ln(threshold / (1.0 - threshold))).round() as usize;
        let mut decided = self.clone();
        decided.set_confusion(self.confusions().nth(edge).filter(|_| !self.histograms.is_empty())?);
        Some(decided)
    }

    /// The middle one of the thresholds with the best score; `None` unless both classes occur.
    #[doc(hidden)]
    #[must_use]
    pub fn best_threshold(&self, score: impl Fn(&Self) -> Option<f64>) -> Option<f64> {
        self.auroc()?;
        let (mut decided, mut best, mut edges) =
            (Self { count: self.count, ..Self::default() }, f64::MIN, Vec::new());
        let range = position(-LOG_ODDS_MAX) as usize..position(LOG_ODDS_MAX) as usize;
        for (edge, counts) in self.confusions().enumerate().filter(|(edge, _)| range.contains(edge)) {
            decided.set_confusion(counts);
            let score = score(&decided)?;
            if score > best {
                (best, edges) = (score, Vec::new());
            }
            edges.extend((score == best).then_some(edge));
        }
        edges.get(edges.len() / 2).copied().map(probability)
    }
}
