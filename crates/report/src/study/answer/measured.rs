//! Whether a simulated answer holds on devices.

use super::Answer;
use crate::page::Table;
use hcddl_stats::quantile::{quantile, sorted};

impl Answer<'_> {
    pub(super) fn counterpart(&self, other: &Answer<'_>, setting: usize) -> Option<usize> {
        let keys = self.study.keys(&self.study.settings[setting]);
        other.study.settings.iter().position(|own| other.study.keys(own) == keys)
    }

    /// The conclusion, and a row for each common setting. `None` if the studies measure different things.
    pub(crate) fn against(&self, measured: &Answer<'_>) -> Option<(Vec<String>, Table)> {
        if self.judge.rank_by != measured.judge.rank_by
            || self.judge.criterion != measured.judge.criterion
            || self.study.target() != measured.study.target()
        {
            return None;
        }
        let mut rows = Vec::new();
        let mut errors = Vec::new();
        for (setting, own) in self.study.settings.iter().enumerate() {
            let Some(other) = self.counterpart(measured, setting) else { continue };
            let error = 100.0 * (self.result(setting).0 / measured.result(other).0 - 1.0);
            let error = Some(error).filter(|error| {
                error.is_finite() && self.bound(setting).is_empty() && measured.bound(other).is_empty()
            });
            errors.extend(error.map(f64::abs));
            rows.push(vec![
                own.label.clone(),
                self.cell(setting),
                measured.cell(other),
                error.map_or("–".to_owned(), |error| format!("{error:+.1} %")),
            ]);
        }
        let what = &self.measure.0;
        let mut sentences = self.conclusion(measured);
        let errors = sorted(errors);
        if let Some((median, largest)) = quantile(&errors, 0.5).zip(errors.last()) {
            sentences.push(format!(
                "The median error of the simulated {what} is {median:.1} %, and the largest {largest:.1} %."
            ));
        }
        if self.study.head.seeds != measured.study.head.seeds || self.outline.tuned != measured.outline.tuned
        {
            sentences.push(
                "The studies differ in their seeds or tuned levels, which adds to the error.".to_owned(),
            );
        }
        let header = ["setting", "simulated", "measured", "error"].map(str::to_owned).to_vec();
        (!rows.is_empty()).then(|| (sentences, Table { header, rows, ..Table::default() }))
    }

    /// Goes through every pair of methods that either study decides.
    fn conclusion(&self, measured: &Answer<'_>) -> Vec<String> {
        let mut decided = 0;
        let mut confirmed = 0;
        let mut is_refuted = false;
        let mut reversed = Vec::new();
        for (condition, label) in self.layout.conditions.labels.iter().enumerate() {
            let settings = self.layout.conditions.settings(condition);
            let common: Vec<_> =
                settings.filter_map(|own| Some((own, self.counterpart(measured, own)?))).collect();
            let place = if label.is_empty() { String::new() } else { format!(" at {label}") };
            for (a, b) in
                common.iter().enumerate().flat_map(|(index, a)| common[..index].iter().map(move |b| (a, b)))
            {
                let both = self.judge.contrast(a.0, b.0).zip(measured.judge.contrast(a.1, b.1));
                let Some((own, real)) = both.filter(|(own, real)| own.is_decided() || real.is_decided())
                else {
                    continue;
                };
                decided += 1;
                if (own.first == a.0) == (real.first == a.1) && own.gain > 0.0 && real.gain > 0.0 {
                    confirmed += usize::from(real.is_decided());
                } else {
                    is_refuted |= real.is_decided();
                    reversed.push(format!(
                        "The order of {} and {} differs{place}.",
                        self.method(own.first),
                        self.method(own.second)
                    ));
                }
            }
        }
        let verdict = match (is_refuted, reversed.is_empty() && confirmed > 0 && measured.study.head.complete)
        {
            _ if decided == 0 => {
                return vec![
                    "Neither study decides a comparison, so there is no conclusion to check.".to_owned(),
                ];
            }
            (true, _) => "does not hold",
            (false, true) => "holds",
            (false, false) => "is not confirmed",
        };
        let same = decided - reversed.len();
        let headline = format!(
            "The conclusion {verdict} on the devices: {same} of {decided} decided comparisons (decided by either study) have the same sign in both, and the measurements alone decide {confirmed} of these."
        );
        [headline].into_iter().chain(reversed).collect()
    }
}
