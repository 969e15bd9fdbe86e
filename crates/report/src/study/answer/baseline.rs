//! Each method against the one that the study names as its `baseline`.

use super::{Answer, Contrast};
use crate::figure::Quantity;

impl Answer<'_> {
    fn baseline(&self, condition: usize) -> Option<usize> {
        self.layout.conditions.settings(condition).filter(|_| !self.outline.baseline.is_empty()).find(
            |setting| {
                let levels = self.study.keys(&self.study.settings[*setting]);
                self.outline
                    .compared
                    .iter()
                    .zip(&self.outline.baseline)
                    .all(|(axis, label)| levels.get(axis.as_str()) == Some(&label.as_str()))
            },
        )
    }

    pub(super) fn baseline_name(&self) -> Option<&str> {
        Some(self.method(self.baseline(0)?))
    }

    pub(super) fn baseline_heading(&self, name: &str) -> String {
        match self.measure.1 {
            _ if self.is_time() => format!("times as {} as {name}", self.adjective()),
            Quantity::Share => format!("points better than {name}"),
            _ => format!("better than {name} by"),
        }
    }

    /// Without its interval, a figure says whether the order is decided.
    pub(super) fn against_baseline(&self, setting: usize, has_interval: bool) -> String {
        let baseline = self.baseline(self.layout.conditions.of_setting[setting]);
        if baseline == Some(setting) {
            return "baseline".to_owned();
        }
        if self.estimates[setting].reached == 0 {
            return self.text(setting, None);
        }
        let Some(contrast) = baseline.and_then(|baseline| self.judge.contrast(setting, baseline)) else {
            return "–".to_owned();
        };
        let (is_decided, is_better) = (contrast.is_decided(), contrast.first == setting);
        let contrast = if is_better { contrast } else { contrast.reversed() };
        match self.amount(&Contrast { interval: contrast.interval.filter(|_| has_interval), ..contrast }) {
            Some(amount) if has_interval || is_decided => amount,
            Some(amount) => format!("({amount})"),
            None if !is_decided => "undecided".to_owned(),
            None => if is_better { "better" } else { "worse" }.to_owned(),
        }
    }
}
