//! From tallies to a row of metrics and the target.

use super::{Measured, Probe, Row};
use crate::run::pool::Pool;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{Params, Time, Version};
use hcddl_learn::tally::Tally;
use hcddl_plan::measure::evaluation::{OWN, Scorer, SiteReports, Tested, threshold_in};
use hcddl_plan::measure::fairness;
use hcddl_plan::measure::metrics::Values;
use hcddl_plan::measure::outcome::{EvaluationRow, Observer};
use hcddl_plan::measure::record::{COARSE, TARGET_MISSED_S};
use hcddl_plan::measure::review::MISSING_SITES;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The metric of the seconds from a run's time until its last scores were known.
pub const FINAL_EVALUATION: &str = "final_evaluation_s";

/// The version at which the target ends a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reached {
    pub version: Version,
    /// When it was committed.
    pub at: Time,
    pub model: Params,
}

fn add_scores(values: &mut Values, scorer: &Scorer<'_>, prefix: &str, suffix: &str, tally: &Tally) {
    values.extend(
        scorer.values(tally).into_iter().map(|(name, value)| (format!("{prefix}{name}{suffix}"), value)),
    );
}

impl Probe<'_> {
    fn check_finite(&mut self, row: &Row, tally: &Tally) {
        if tally.sums().count > 0 && !tally.sums().loss_sum.is_finite() {
            self.state.not_finite.get_or_insert((row.version, row.at));
        }
    }

    /// Waits for the tallies of this process, and adds their metrics.
    pub(super) fn add_parts(&mut self, pool: &mut Pool, row: &mut Row, parts: Vec<Measured>) {
        let wait = |part: Measured| {
            (part.prefix, part.suffix, part.handles.into_iter().map(|handle| pool.wait(handle)).sum())
        };
        let tallies: Vec<(&str, String, Tally)> = parts.into_iter().map(wait).collect();
        tallies.iter().for_each(|(.., tally)| self.check_finite(row, tally));
        let scorer = Scorer::new(self.plan, self.tools.learner.as_ref());
        let whole = |wanted: &str| {
            tallies
                .iter()
                .find(|(prefix, suffix, _)| *prefix == wanted && suffix.is_empty())
                .map(|(.., tally)| tally)
        };
        let validation = whole(if self.plan.evaluation.on_validation { "" } else { "val_" });
        let tested = whole("").map(Tested::Centrally);
        let details =
            scorer.score(row.version, tested, validation.unwrap_or(&Tally::default()), &mut row.values);
        if tested.is_some() {
            self.state.summary = details;
        }
        let scorer = scorer.deciding(&row.values);
        let is_undecided =
            self.is_at_sites() && scorer.has_threshold() && threshold_in(&row.values).is_none();
        for (prefix, suffix, tally) in tallies {
            let is_headline = prefix.is_empty() && suffix.is_empty();
            if !is_headline && (tally.sums().count > 0 || !self.is_at_sites()) {
                add_scores(&mut row.values, &scorer, prefix, &suffix, &tally);
                row.undecided.extend(is_undecided.then(|| (prefix.to_owned(), suffix, tally)));
            }
        }
    }

    /// Adds what [`Probe::start_further`] measured.
    pub(super) fn add_further(&mut self, row: &mut Row, reports: &SiteReports) {
        let scorer = Scorer::new(self.plan, self.tools.learner.as_ref()).deciding(&row.values);
        let mut values = Values::new();
        let details =
            scorer.score(row.version, Some(Tested::AtSites(reports)), &Tally::default(), &mut values);
        values.remove(MISSING_SITES);
        if self.is_at_sites() {
            row.values.extend(values.into_iter().map(|(name, value)| (format!("{OWN}{name}"), value)));
        } else {
            row.values.extend(values.into_iter().filter(|(name, _)| name.contains("site_")));
            let summary = self.state.summary.get_or_insert_default();
            summary.version = row.version;
            summary.sites = details.unwrap_or_default().sites;
        }
    }

    pub(super) fn add_reports(&mut self, row: &mut Row, reports: SiteReports) {
        reports
            .values()
            .flat_map(|report| [&report.test, &report.validation])
            .for_each(|tally| self.check_finite(row, tally));
        let scorer = Scorer::new(self.plan, self.tools.learner.as_ref());
        let validation = reports
            .values()
            .map(|report| if self.plan.evaluation.on_validation { &report.test } else { &report.validation });
        self.state.summary =
            scorer.score(row.version, Some(Tested::AtSites(&reports)), &validation.sum(), &mut row.values);
        let scorer = scorer.deciding(&row.values);
        for (prefix, suffix, tally) in row.undecided.drain(..) {
            add_scores(&mut row.values, &scorer, &prefix, &suffix, &tally);
        }
        if self.plan.peers.is_some() && !self.sees_all {
            // It asks no site but its own.
            row.values.remove(MISSING_SITES);
            self.own_reports.extend(reports.into_values().map(|report| (row.version, report)));
        }
    }

    pub(super) fn conclude(&mut self, row: Row, model: Option<Params>, observer: &mut dyn Observer) {
        let Row { version, at, spent, mut values, kept, .. } = row;
        fairness::summarise_each(&mut values, |metric| self.plan.better(metric));
        if let Some(target) = &self.target {
            fairness::add_times_to_target(&mut values, &self.state.last, at, target);
        }
        if let Some(accuracy) = values.get("accuracy").filter(|accuracy| **accuracy > 0.0)
            && let Some((_, bytes, _)) = spent.filter(|_| values.contains_key("bytes"))
        {
            // What a point of accuracy has cost so far.
            values.insert("bytes_per_point".to_owned(), bytes as f64 / (100.0 * accuracy));
        }
        spread(&mut values);
        if let Some(model) = model {
            values.extend(self.evaluator.custom_metrics(&model));

            let evaluated = Reached { version, at, model };
            if values.contains_key("val_loss") && !values.contains_key(MISSING_SITES) {
                self.judge(evaluated.clone(), &values, kept);
            }
            self.follow_target(&evaluated, &values);
            self.end_at(evaluated);
        }
        self.state.course.add(version.0, &values);
        self.state.last = values.clone();
        let (updates, bytes) = (spent.map(|spent| spent.0), spent.map(|spent| spent.1));
        let energy_j = spent.map(|spent| spent.2);
        observer.evaluation(&EvaluationRow { version, at, updates, bytes, energy_j, values });
    }

    fn follow_target(&mut self, evaluated: &Reached, values: &Values) {
        let (Some(target), state) = (&self.target, &mut self.state) else { return };
        let value =
            target.assured(values).filter(|_| !values.contains_key(MISSING_SITES)).unwrap_or(f64::NAN);
        let reached = target.follow(&mut state.streak, evaluated.at, value);
        match state.streak {
            _ if state.target_reached.is_some() => {}
            None => (state.missed, state.after_missed) = ((evaluated.version, evaluated.at), None),
            Some(_) => state.after_missed = state.after_missed.or(Some(evaluated.version)),
        }
        state.target_reached = state.target_reached.or(reached);
        if self.plan.extension().target.is_some() {
            let summary = state.summary.get_or_insert_default();
            (summary.version, summary.target) = (evaluated.version, Some(target.clone()));
        }
    }

    fn end_at(&mut self, evaluated: Reached) {
        // The untrained model ends no run, and the last one has ended it already.
        let version = evaluated.version.0;
        let can_end = version > 0 && self.schedule.is_due(version) && self.plan.stop.rounds != Some(version);
        if self.may_overshoot && can_end && self.should_stop() {
            self.state.reached = Some(evaluated);
            self.state.awaited.clear();
            self.running.clear();
        }
    }

    /// Adds the test scores of a policy's further models to the last evaluation's.
    pub fn score_further_models(&mut self, pool: &mut Pool, models: &[(String, Params)]) {
        let scorer = Scorer::new(self.plan, self.tools.learner.as_ref()).deciding(&self.state.last);
        let mut parts = Vec::new();
        for (name, model) in models.iter().filter(|_| self.evaluates) {
            self.measure(pool, model, &format!("[{name}]"), &mut parts);
        }
        for Measured { prefix, suffix, handles } in parts {
            let tally: Tally = handles.into_iter().map(|handle| pool.wait(handle)).sum();
            add_scores(&mut self.state.last, &scorer, prefix, &suffix, &tally);
        }
    }

    /// The time of a run that is over `now` after these commits. What followed that time is added to the metrics.
    pub fn training_time(&self, now: Time, commits: u64, metrics: &mut Values) -> Time {
        let (missed, since) = self.state.missed;
        if let (Some(reached), Some(first)) = (self.state.target_reached, self.state.after_missed)
            && first > missed.next()
            && since.seconds() < (1.0 - COARSE) * reached.seconds()
            && !self.plan.behaviour().has(Legacy::TargetsCountCommits)
        {
            metrics.insert(TARGET_MISSED_S.to_owned(), since.seconds());
        }
        let time = match (&self.state.reached, &self.state.ended) {
            (Some(reached), _) => {
                metrics.insert(
                    "commits_after_target".to_owned(),
                    commits.saturating_sub(reached.version.0) as f64,
                );
                reached.at
            }
            (None, Some((at, _))) => *at,
            (None, None) => return now,
        };
        metrics.insert(FINAL_EVALUATION.to_owned(), now.since(time).seconds());
        time
    }
}

/// What `evaluation.per_node` tells of each peer.
pub const OF_EACH_NODE: [&str; 5] = ["accuracy", "reward", "loss", "val_accuracy", "val_loss"];

/// Adds the least, mean and greatest of what was measured at each node: `accuracy_min` beside `accuracy[peer1]`.
pub fn spread(values: &mut BTreeMap<String, f64>) {
    for name in OF_EACH_NODE {
        let is_of_node = |key: &str| key.strip_prefix(name).is_some_and(|rest| rest.starts_with('['));
        let each: Vec<f64> =
            values.iter().filter(|(key, _)| is_of_node(key)).map(|(_, value)| *value).collect();
        if each.is_empty() {
            continue;
        }
        let mean = each.iter().sum::<f64>() / each.len() as f64;
        let (least, most) = (each.iter().copied().reduce(f64::min), each.iter().copied().reduce(f64::max));
        values.insert(format!("{name}_min"), least.unwrap_or(f64::NAN));
        values.insert(format!("{name}_mean"), mean);
        values.insert(format!("{name}_max"), most.unwrap_or(f64::NAN));
    }
}
