//! From the moments of the sites' windows to the scales of a model.

use super::windowing::{Layout, Scale, Windowing};
use crate::dataset::table::error::quoted;
use crate::dataset::table::schema::{Kind, TableSchema};
use crate::dataset::table::summary::Moments;
use std::collections::BTreeSet;

/// The deviations of a forecast's inputs. Other columns get less, since a short log lets any that drifts pass for a cause.
const TARGET_WEIGHT: f64 = 0.5;
const OTHER_WEIGHT: f64 = 0.15;
/// A deviation that turns an input into 0. One whose scale is withheld could be of any size, and make training diverge.
const IGNORED: f64 = 1e12;
/// In the runs of 0.4.0, a running total rises in this share of its changes, which leaves room for a rare reset.
const RISES_MIN: f64 = 0.995;

impl Windowing {
    /// A site's moments are those of a [`Scale`], then each channel's share of rises, then its longest standstill.
    pub(crate) fn moments_len(&self) -> usize {
        self.scaled_inputs() + self.targets().len() + 2 * self.channels
    }
}

impl TableSchema {
    /// Sets the scales from the moments of named sites. Those that an initial model brought stay. Returns warnings.
    pub(crate) fn set_scales(&mut self, mut sites: Vec<(String, Vec<Moments>)>) -> BTreeSet<String> {
        let features = self.channel_features();
        let mut warnings = BTreeSet::new();
        let are_numbers: Vec<bool> =
            features.iter().map(|at| self.features[*at].kind == Kind::Numeric).collect();
        let counters = self.has_routines().then(|| self.channels_among(&self.reading.counters));
        let Some(how) = self.windowing.as_deref_mut() else { return warnings };
        let unscaled = how.unscaled();
        let merged = |at: usize| sites.iter().filter_map(|(_, own)| own.get(at).copied()).collect();
        let all: Vec<Moments> = (0..how.moments_len()).map(merged).collect();
        // A site with too few people for any scale of its own takes that of the others.
        sites
            .iter_mut()
            .filter(|(_, own)| own.iter().all(|part| part.count == 0))
            .for_each(|(_, own)| own.clone_from(&all));
        if !how.scales_sites || sites.len() == 1 {
            sites = vec![(String::new(), all)];
        }
        let adapts = self.adaptation.is_some();
        if let Some(adaptation) = self.adaptation.as_mut().filter(|_| how.layout == Layout::Summary) {
            for (site, moments) in &sites {
                let longest = moments[how.moments_len() - how.channels..].iter().zip(&are_numbers);
                // Sites that share a scale may differ.
                let steps = longest
                    .map(|(own, is_number)| if *is_number { (own.mean + 2.0 * own.std()) as u32 } else { 0 });
                adaptation.standstills.entry(site.clone()).or_insert_with(|| steps.collect());
            }
        }
        let scale = |(site, moments): (String, Vec<Moments>)| {
            let mut scale = Scale { site, ..unscaled.clone() };
            for (at, own) in moments.iter().enumerate().take(unscaled.std.len()) {
                // A change of 0 stays 0, so that an untrained model forecasts no change.
                let (is_input, is_change) =
                    (at < how.scaled_inputs(), at >= how.channels && how.layout != Layout::Summary);
                let (mean, std) = if is_change {
                    (0.0, (own.std() * own.std() + own.mean * own.mean).sqrt())
                } else {
                    (own.mean, own.std())
                };
                // A rare state would otherwise dwarf all measurements.
                let mut std =
                    if is_input && !are_numbers[at % how.channels] || std < 1e-6 { 1.0 } else { std };
                if is_input && own.count == 0 {
                    std = IGNORED;
                    let column = quoted(&self.features[features[at % how.channels]].name);
                    let site =
                        if scale.site.is_empty() { "every site".to_owned() } else { quoted(&scale.site) };
                    warnings.insert(format!("the model ignores the column {column} at {site}, where it has fewer readings or groups than `min_count`"));
                }
                // A total never returns to the levels of training. Steps have no other input that shows its increase.
                if adapts
                    && at < how.channels
                    && how.layout != Layout::Steps
                    && counters
                        .as_ref()
                        .map_or(moments[unscaled.std.len() + at].mean >= RISES_MIN, |named| named[at])
                {
                    std = IGNORED;
                }
                let weight = match how.targets().iter().any(|(_, channel)| *channel == at % how.channels) {
                    _ if !is_input || how.layout != Layout::Lags => 1.0,
                    true => TARGET_WEIGHT,
                    false => OTHER_WEIGHT,
                };
                (scale.mean[at], scale.std[at]) = (mean as f32, (std / weight) as f32);
            }
            how.scales
                .iter()
                .find(|known| known.site == scale.site && **known != unscaled)
                .cloned()
                .unwrap_or(scale)
        };
        how.scales = sites.into_iter().map(scale).collect();
        warnings
    }
}
