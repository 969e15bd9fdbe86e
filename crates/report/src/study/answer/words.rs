//! The answer in sentences.

use super::{Answer, Contrast, Criterion, Verdict};
use crate::figure::Quantity;
use crate::figure::quantity::digits;
use hcddl_domain::math;
use hcddl_plan::measure::fairness::CLIENT;
use hcddl_sim::study::cost::Cost;
use hcddl_stats::quantile::mean;

/// The ratio of work from which two methods are not compared fairly. Backup workers stay below it.
const UNEQUAL_WORK: f64 = 1.5;
const NAMES_MAX: usize = 4;

fn listed(names: &[&str]) -> String {
    match names {
        _ if names.len() > NAMES_MAX => {
            format!("{} and {} more", names[..NAMES_MAX].join(", "), names.len() - NAMES_MAX)
        }
        [most @ .., last] if !most.is_empty() => format!("{} and {last}", most.join(", ")),
        _ => names.concat(),
    }
}

impl Answer<'_> {
    /// What is compared, a sentence for each condition, and where the winner changes. Empty without two methods.
    #[must_use]
    pub fn sentences(&self) -> Vec<String> {
        if self.verdicts.is_empty() {
            return Vec::new();
        }
        let what = match self.study.target().filter(|_| self.judge.criterion == Criterion::Target) {
            Some(target) if self.judge.rank_by != Cost::Time => {
                format!("{} to {target}", self.judge.rank_by.noun())
            }
            Some(target) => format!("{} to {target}", self.outline.clock()),
            None => self.measure.0.to_owned(),
        };
        let so_far = if self.study.head.complete { "" } else { " in the runs so far" };
        let varied = self.study.head.seeds.iter().filter(|(_, seeds)| seeds.len() > 1);
        let varied: Vec<String> = varied.map(|(name, seeds)| format!("{} {name}", seeds.len())).collect();
        let basis = if varied.is_empty() {
            "from one seed".to_owned()
        } else {
            format!("with 95 % intervals over {} seeds", varied.join(" x "))
        };
        let tie =
            self.tie.as_ref().map(|score| format!("The methods have the same {score}. ")).unwrap_or_default();
        let mut sentences = vec![format!("{tie}By the {what}{so_far}, {basis}:")];
        let by_time = (!self.is_time()).then(|| Answer::by(self.study, Criterion::Time));
        for verdict in &self.verdicts {
            let text = self.sentence(verdict)
                + &by_time.as_ref().and_then(|times| times.faster(verdict)).unwrap_or_default();
            sentences.push(match self.layout.conditions.labels[verdict.condition].as_str() {
                "" => text,
                _ => format!("With {}: {text}", self.condition(verdict.leader)),
            });
        }
        sentences.extend(self.changes());
        sentences
    }

    /// As `latency = 50ms`. The last word of a key says enough only if it is not very short.
    fn condition(&self, setting: usize) -> String {
        let axes = &self.study.head.axes;
        let all =
            axes.iter().zip(crate::read::study::short_names(axes)).zip(&self.study.settings[setting].levels);
        let parts = all.filter(|((axis, _), _)| !self.outline.compared.contains(&axis.name)).map(
            |((axis, short), level)| {
                let is_clear = short.len() > 4 || ["lr", "wan", "lan", "loss"].contains(&short.as_str());
                format!("{} = {}", if is_clear { &short } else { &axis.name }, axis.levels[*level])
            },
        );
        Vec::from_iter(parts).join(" and ")
    }

    /// Of an answer by time: how the two methods differ that their scores leave undecided.
    fn faster(&self, by_score: &Verdict) -> Option<String> {
        let closest = by_score.contrasts.first().filter(|contrast| !contrast.is_decided())?;
        let times = self.judge.contrast(closest.first, closest.second).filter(Contrast::is_decided)?;
        Some(format!(" By the {}, {} {}.", self.measure.0, self.method(times.first), self.advantage(&times)))
    }

    fn sentence(&self, verdict: &Verdict) -> String {
        let leader = self.method(verdict.leader);
        let closest = &verdict.contrasts[0];
        if verdict.is_decided {
            return format!("{leader} wins. It {}.", self.advantage(closest));
        }
        if self.estimates[verdict.leader].reached == 0 {
            let lack =
                if self.judge.criterion == Criterion::Target { "reaches the target" } else { "has a result" };
            return format!("No method {lack}.");
        }
        let other = |contrast: &Contrast| self.method(contrast.first + contrast.second - verdict.leader);
        let (beaten, open): (Vec<_>, Vec<_>) = verdict
            .contrasts
            .iter()
            .partition(|contrast| contrast.is_decided() && contrast.first == verdict.leader);
        if self.has_many_methods() && !open.is_empty() {
            return format!(
                "Undecided. {leader} leads, and beats {} of the {} other methods.",
                beaten.len(),
                verdict.contrasts.len()
            );
        }
        let [beaten, open] =
            [beaten, open].map(|contrasts| listed(&contrasts.into_iter().map(other).collect::<Vec<_>>()));
        let beaten = if beaten.is_empty() { beaten } else { format!(" {leader} beats {beaten}.") };
        let reason = if open.is_empty() {
            "Not every method has run".to_owned()
        } else if self.is_coarse(closest) {
            format!("The evaluations are too coarse to tell {leader} from {open}")
        } else {
            let seeds = if closest.interval.is_some() { "These seeds" } else { "One seed" };
            format!(
                "{seeds} cannot tell {leader} from {open}: {} {}",
                self.method(closest.first),
                self.advantage(closest)
            )
        };
        format!("Undecided. {reason}.{beaten}")
    }

    fn is_coarse(&self, contrast: &Contrast) -> bool {
        self.estimates[contrast.first].is_coarse || self.estimates[contrast.second].is_coarse
    }

    /// A factor of times, or a difference of scores, with its interval. `None` where it is only a bound.
    pub(super) fn amount(&self, contrast: &Contrast) -> Option<String> {
        let is_whole = |setting: usize| self.estimates[setting].reached == self.estimates[setting].runs;
        if !is_whole(contrast.first) || !is_whole(contrast.second) || self.is_coarse(contrast) {
            return None;
        }
        let number = |gain: f64| match self.measure.1 {
            _ if self.is_time() && gain > math::ln(1e6) => "∞".to_owned(),
            _ if self.is_time() => format!("{:.2}", math::exp(gain)),
            Quantity::Share => format!("{:.2}", 100.0 * gain),
            _ => digits(gain),
        };
        let ends = contrast.interval.map(|ends| format!(" [{}, {}]", number(ends.low), number(ends.high)));
        Some(number(contrast.gain) + &ends.unwrap_or_default())
    }

    pub(super) fn adjective(&self) -> &'static str {
        if self.judge.rank_by == Cost::Time { "fast" } else { "efficient" }
    }

    /// What the first does better than the second.
    fn advantage(&self, contrast: &Contrast) -> String {
        let other = self.method(contrast.second);
        let good = self.adjective();
        let [first, second] = [contrast.first, contrast.second].map(|setting| &self.estimates[setting]);
        match (self.amount(contrast), contrast.interval) {
            (Some(factor), _) if self.is_time() => format!("is {factor} times as {good} as {other}"),
            (Some(points), _) if self.measure.1 == Quantity::Share => {
                format!("is {points} points above {other}")
            }
            (Some(amount), _) => format!("is {amount} better than {other}"),
            (None, Some(ends))
                if contrast.is_decided() && first.reached == first.runs && second.cost.is_finite() =>
            {
                let missed = second.runs - second.reached;
                let why = if missed > 0 {
                    format!(", which misses the target in {missed} of {} runs", second.runs)
                } else {
                    String::new()
                };
                format!("is at least {:.2} times as {good} as {other}{why}", math::exp(ends.low))
            }
            (None, _) => {
                let does =
                    if self.judge.criterion == Criterion::Target { "reaches the target" } else { "finishes" };
                format!(
                    "{does} in {} of {} runs, {other} in {} of {}",
                    first.reached, first.runs, second.reached, second.runs
                )
            }
        }
    }

    /// Between which levels of a numeric axis the winner changes.
    fn changes(&self) -> Vec<String> {
        let Some(chart) = self.chart().filter(|chart| chart.is_numeric) else { return Vec::new() };
        let mut sentences = Vec::new();
        for panel in &chart.panels {
            let winner = |level: usize| {
                let condition = self.layout.conditions.of_setting[panel.lines[0][level].setting];
                let verdict = self
                    .verdicts
                    .iter()
                    .find(|verdict| verdict.condition == condition && verdict.is_decided)?;
                Some((&chart.ticks[level].1, self.method(verdict.leader)))
            };
            let winners: Vec<_> = (0..chart.ticks.len()).filter_map(winner).collect();
            let place = if panel.title.is_empty() { String::new() } else { format!(" at {}", panel.title) };
            for pair in winners.windows(2).filter(|pair| pair[0].1 != pair[1].1) {
                let [(from, before), (to, after)] = [pair[0], pair[1]];
                sentences.push(format!(
                    "The winner changes from {before} to {after} between {} {from} and {to}{place}.",
                    chart.x_label
                ));
            }
        }
        sentences
    }

    /// What may make the comparison unfair.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        [super::findings::grouped(self.study, true), self.new_warnings()].concat()
    }

    /// Without those about the scenario, which a study gives before it runs.
    #[must_use]
    pub fn new_warnings(&self) -> Vec<String> {
        let mut warnings = [self.outline.notes.clone(), super::findings::grouped(self.study, false)].concat();
        if self.judge.criterion == Criterion::Target {
            let coarse = self.estimates.iter().filter(|estimate| estimate.is_coarse).count();
            if coarse > 0 {
                let all = self.estimates.len();
                warnings.push(format!("{coarse} of {all} settings are evaluated so seldom that their times to target are only upper bounds; set a smaller `evaluation.every`"));
            }
            if self.study.runs.iter().any(|run| run.value("commits_to_target") == 0.0) {
                warnings.push("an untrained model meets the target; choose a harder one".to_owned());
            }
        }
        warnings.extend(self.without_effect());
        let objective = self.study.objective();
        warnings.extend(
            objective.as_ref().and_then(|own| own.score().out_of_range(self.study.outlier(&own.metric)?)),
        );
        if objective.is_none() && !self.study.head.timing_only && self.judge.criterion == Criterion::Time {
            warnings.push("the runs have no score in common, so only their times are compared; name one with `evaluation.objective`".to_owned());
        }
        let is_shared = self.study.head.target_accuracy.is_some()
            || objective.is_some_and(|own| !own.metric.starts_with(CLIENT));
        if self.outline.has_personal_models && is_shared {
            warnings.push("the scores are those of the server's model, and leave out the clients' personal models; give the clients test samples, and set `evaluation.objective: client_accuracy_mean` for all levels".to_owned());
        }
        warnings.extend(self.verdicts.iter().find_map(|verdict| self.unequal_work(verdict.condition)));
        warnings
    }

    /// Equal final losses show equal training, as where a user's own code ignores the seeds or a setting.
    fn without_effect(&self) -> Option<String> {
        let [losses, times] = ["loss", "virtual_time_s"].map(|column| {
            Vec::from_iter(
                (0..self.estimates.len())
                    .map(|setting| self.study.values(&self.study.of_setting(setting), column)),
            )
        });
        let are_equal = |own: &Vec<f64>| own.len() > 1 && own.iter().all(|value| *value == own[0]);
        let is_finished = !losses.is_empty() && losses.iter().all(|own| !own.is_empty());
        if is_finished && losses.len() > 1 && losses.iter().all(|own| *own == losses[0]) {
            return times.iter().all(|own| *own == times[0]).then(|| "all levels give the same loss and time, so their settings have no effect on this training".to_owned());
        }
        (is_finished && losses.iter().chain(&times).all(are_equal)).then(|| "all seeds give the same loss and time, so they are one observation and the intervals mean nothing; vary other seeds, or build the model in a function".to_owned())
    }

    fn unequal_work(&self, condition: usize) -> Option<String> {
        let work = |setting: usize| {
            let mut runs = self.study.of_setting(setting);
            runs.retain(|run| self.study.runs[*run].ended_by_rounds);
            let [commits, fits, steps] = ["commits", "client_fits", "gradient_steps"]
                .map(|column| mean(&self.study.values(&runs, column)));
            (!runs.is_empty()).then_some((setting, commits, fits, steps))
        };
        let all: Vec<_> = self.layout.conditions.settings(condition).filter_map(work).collect();
        let (least, commits, few, few_steps) = *all.iter().min_by(|a, b| a.2.total_cmp(&b.2))?;
        // Whoever gives the levels different rounds has thought of this.
        let (most, _, many, many_steps) =
            *all.iter().filter(|own| own.1 == commits).max_by(|a, b| a.2.total_cmp(&b.2))?;
        (many > UNEQUAL_WORK * few && many_steps >= UNEQUAL_WORK * few_steps).then(|| {
            format!(
                "the levels get unequal work, because `training.rounds` counts commits: {many:.0} training jobs for {}, {few:.0} for {}; end the runs by `training.max_time`, or give each level its own rounds",
                self.method(most), self.method(least)
            )
        })
    }
}
