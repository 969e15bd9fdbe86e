//! Decides what runs next: brackets of successive halving over seeds, then the final, then the test.
//!
//! A bracket tries new candidates on one seed and gives the better half more seeds, twice. Later brackets mostly vary
//! the best candidates so far. If the budget allows, the first ones tune plain FedAvg, for comparison with the winner.

use super::ranking::{Score, sorted};
use super::space::{Point, Space};
use super::state::{BASELINE, Candidate, Phase, Run, Stage, State};
use super::task::Task;
use super::{Budget, Objective, TuneOptions, verdict};
use crate::app::Usage;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{Stream, math};
use hcddl_sim::study::trial::Trial;
use serde_json::json;
use std::collections::BTreeSet;
use std::ops::Range;

/// The seeds that each rung adds, and the multiple of the leader's highest cost at which its runs stop.
const RUNGS: [(Range<u64>, f64); 3] = [(0..1, 1.3), (1..3, 2.0), (3..6, 2.0)];
/// A candidate that costs this multiple of the best on the same seeds is not promoted.
const BEHIND_MAX: [f64; 2] = [1.2, 1.05];
const FINALISTS: usize = 3;
/// The number of fresh seeds of the final and of the test depends on the remaining budget.
const SEEDS_MIN: f64 = 4.0;
const SEEDS_MAX: f64 = 16.0;
/// The fraction of the budget that is normally reserved for them.
const RESERVE: f64 = 0.3;
/// The search ends after this many brackets without a new leader.
const PATIENCE: usize = 25;
/// Plain FedAvg is tuned for at most so many brackets, and this fraction of the budget.
const PLAIN_BRACKETS: usize = 3;
const PLAIN_SHARE: f64 = 0.2;
/// What a new candidate costs with its promotions, in runs of the candidate that limits it.
const RUNS_PER_CANDIDATE: f64 = 1.5;
/// Duplicate or invalid points in a row after which the space counts as exhausted.
const ATTEMPTS: usize = 1000;

pub struct Search<'a> {
    pub task: &'a Task<'a>,
    pub space: &'a Space,
    pub options: &'a TuneOptions,
}

impl Search<'_> {
    /// Appends the next stage; false if the search is over.
    pub fn plan_next(&self, state: &mut State) -> Result<bool, Usage> {
        let Some(last) = state.stages.last() else {
            self.push(state, Phase::Baseline, vec![BASELINE], 0..1);
            return Ok(true);
        };
        self.check_baseline(state)?;
        let (phase, has_new_budget) = (last.phase, last.budget != self.options.budget);
        if phase == Phase::Final
            && let Some(winner) =
                verdict::winner(last, self.options.minimize).filter(|winner| *winner != BASELINE)
        {
            let seeds = fresh(state, last.seeds.len() as u64);
            let reference = self.reference(state).filter(|index| ![BASELINE, winner].contains(index));
            self.push(state, Phase::Test, [BASELINE, winner].into_iter().chain(reference).collect(), seeds);
            return Ok(true);
        }
        let may_search = phase == Phase::Baseline || self.left_to_search(state) > 0.0;
        if !last.is_search() {
            return Ok(has_new_budget && may_search && self.start_bracket(state));
        }
        if !(may_search && (self.promote(state) || self.start_bracket(state))) {
            if phase == Phase::Baseline {
                return Err(Usage(
                    "the search space has no valid setting besides the scenario's own; widen it".to_owned(),
                ));
            }
            self.start_final(state);
        }
        Ok(true)
    }

    pub fn is_plain(&self, candidate: &Candidate) -> bool {
        !self.task.rules.behaviour.has(Legacy::UncheckedSearch)
            && candidate.point.as_ref().is_some_and(|point| self.space.plain(point).as_ref() == Some(point))
    }

    /// Whether plain FedAvg is a part of the space.
    pub fn has_plain(&self) -> bool {
        !self.task.rules.behaviour.has(Legacy::UncheckedSearch)
            && self.space.origin().is_some_and(|origin| self.space.plain(&origin).is_some())
    }

    fn best_plain(&self, state: &State) -> Option<usize> {
        let mut ranked = state.ranking(self.options.minimize).into_iter().map(|(index, _)| index);
        ranked.find(|index| self.is_plain(&state.candidates[*index]))
    }

    /// The best candidate of plain FedAvg, if that was tuned.
    pub fn reference(&self, state: &State) -> Option<usize> {
        self.best_plain(state).filter(|_| state.stages.iter().any(|stage| stage.is_plain))
    }

    /// The candidate to beat. Plain FedAvg competes with itself, or a fast leader would cut all its runs short.
    fn rival(&self, state: &State, is_plain: bool) -> usize {
        if is_plain {
            self.best_plain(state).unwrap_or(BASELINE)
        } else {
            state.leader(self.options.minimize)
        }
    }

    /// A small budget goes to the search alone: one bracket of plain FedAvg could take all of it.
    fn affords_plain_bracket(&self, state: &State) -> bool {
        let (stages, budget) = (|| state.stages.iter().filter(|stage| stage.is_plain), self.options.budget);
        let runs = RUNS_PER_CANDIDATE * self.options.candidates.div_ceil(2) as f64;
        let spent: f64 = stages().map(|stage| stage.spent(budget)).sum();
        stages().filter(|stage| stage.phase == Phase::Rung(0)).count() < PLAIN_BRACKETS
            && spent + runs * self.price(state, &[self.rival(state, true)]) <= PLAIN_SHARE * budget.amount()
    }

    fn check_baseline(&self, state: &State) -> Result<(), Usage> {
        let objective = self.options.minimize;
        match state.baseline() {
            Some(run) if run.reached && run.commits == 0 => Err(Usage(format!(
                "the initial model already reaches the target of {}; set a harder one",
                self.task.target
            ))),
            Some(run) if run.commits > 0 && run.cost(objective) == 0.0 => Err(Usage(format!(
                "the scenario costs no {} on its devices and network; minimise another cost",
                objective.name()
            ))),
            _ => Ok(()),
        }
    }

    fn left(&self, state: &State) -> f64 {
        self.options.budget.amount() - state.spent(self.options.budget)
    }

    /// The budget that is neither spent nor reserved for the final and the test.
    pub fn left_to_search(&self, state: &State) -> f64 {
        let (finalists, budget) = (self.finalists(state), self.options.budget.amount());
        let least = SEEDS_MIN * self.price_of_fresh_seed(state, &finalists[..finalists.len().min(2)]);
        let most = SEEDS_MAX * self.price_of_fresh_seed(state, &finalists);
        // Even a tiny budget must leave some time to search.
        self.left(state) - (RESERVE * budget).min(most).max(least).min(2.0 * RESERVE * budget)
    }

    /// What one more run of each candidate is expected to take of the budget.
    fn price(&self, state: &State, candidates: &[usize]) -> f64 {
        let runs = state.searched();
        let steps = |index: &usize| {
            runs[*index].iter().map(|run| run.steps as f64).sum::<f64>() / runs[*index].len().max(1) as f64
        };
        let simulated: f64 = state.stages.iter().map(Stage::steps).sum();
        candidates.iter().map(steps).sum::<f64>().max(1.0) * state.spent(self.options.budget).max(1e-3)
            / simulated.max(1.0)
    }

    /// The first two finalists and the reference stand for the test.
    fn price_of_fresh_seed(&self, state: &State, finalists: &[usize]) -> f64 {
        self.price(state, finalists)
            + self.price(state, &finalists[..finalists.len().min(2)])
            + self.price(state, self.reference(state).as_slice())
    }

    fn start_final(&self, state: &mut State) {
        let mut finalists = self.finalists(state);
        let affordable = |finalists: &[usize]| self.left(state) / self.price_of_fresh_seed(state, finalists);
        while finalists.len() > 2 && affordable(&finalists) < SEEDS_MIN {
            finalists.pop();
        }
        let seeds = fresh(state, affordable(&finalists).clamp(SEEDS_MIN, SEEDS_MAX) as u64);
        self.push(state, Phase::Final, finalists, seeds);
    }

    fn finalists(&self, state: &State) -> Vec<usize> {
        let ranking = state.ranking(self.options.minimize).into_iter();
        let best = ranking.filter(|(index, score)| *index != BASELINE && score.missed < 1.0).take(FINALISTS);
        [BASELINE].into_iter().chain(best.map(|(index, _)| index)).collect()
    }

    /// Gives the better half of the last rung more seeds, as far as they can still win.
    fn promote(&self, state: &mut State) -> bool {
        let Some(Stage { phase: Phase::Rung(rung @ 0..2), candidates, is_plain, .. }) = state.stages.last()
        else {
            return false;
        };
        let (rung, runs, objective) = (*rung, state.searched(), self.options.minimize);
        let (seeds, is_plain) = (RUNGS[rung].0.end as usize, *is_plain);
        let score =
            |index: usize| (index, Score::of(&runs[index][..seeds.min(runs[index].len())], &[], objective));
        let ranked = sorted(candidates.iter().copied().map(score));
        let best = sorted(ranked.iter().copied().chain([score(self.rival(state, is_plain))]))[0].1;
        let is_close = |own: &Score| {
            own.missed <= best.missed && own.log_ratio <= best.log_ratio + math::ln(BEHIND_MAX[rung])
        };
        // The target may be out of reach on the first seed alone, so the most accurate candidate gets two more.
        let places = if best.missed < 1.0 { ranked.len().div_ceil(2) } else { usize::from(rung == 0) };
        let promoted: Vec<usize> =
            ranked.iter().take(places).filter(|(_, own)| is_close(own)).map(|(index, _)| *index).collect();
        if promoted.is_empty() {
            return false;
        }
        self.push_rung(state, rung + 1, promoted, is_plain);
        true
    }

    fn start_bracket(&self, state: &mut State) -> bool {
        let ranking = state.ranking(self.options.minimize);
        let leader = ranking.first().map_or(BASELINE, |best| best.0);
        let since = state.stages.iter().rev().take_while(|stage| !stage.candidates.contains(&leader));
        if since.filter(|stage| stage.phase == Phase::Rung(0)).count() >= PATIENCE {
            return false;
        }
        let is_plain = self.has_plain() && self.affords_plain_bracket(state);
        let ranked = ranking.iter().map(|(index, _)| &state.candidates[*index]);
        let parents: Vec<Point> =
            ranked.filter(|it| !is_plain || self.is_plain(it)).filter_map(|it| it.point.clone()).collect();
        let mut stream = Stream::new(self.options.seed, "tuning", state.stages.len() as u64, 0);
        let mut seen: BTreeSet<String> =
            state.candidates.iter().map(|it| json!(it.changes).to_string()).collect();
        // A deadline may have kept some candidates from running.
        let untried = state.searched().into_iter().enumerate().filter(|(_, runs)| runs.is_empty());
        let mut new: Vec<usize> = untried.map(|(index, _)| index).collect();
        let follows_plain = !is_plain
            && ranking.len() > 1
            && state.candidates[1..].iter().all(|candidate| self.is_plain(candidate));
        // Runs of the first bracket are costly, because only the user's scenario limits them.
        let size = match self.options.budget {
            _ if ranking.len() < 2 || is_plain => self.options.candidates.div_ceil(2),
            // No deadline cuts such a bracket short.
            Budget::Steps(_) => self
                .options
                .candidates
                .min((self.left_to_search(state) / self.price(state, &[leader])) as usize),
            Budget::Time(_) => self.options.candidates,
        };
        let mut failures = 0;
        while new.len() < size && failures < ATTEMPTS {
            let mut point = self.propose(&parents, &mut stream);
            // The narrower kinds of points may run out.
            let is_narrow = failures < ATTEMPTS / 2;
            if is_plain && is_narrow {
                point = self.space.plain(&point).unwrap_or(point);
            } else if follows_plain && is_narrow {
                point = self.space.random_around(&parents[0], &mut stream);
            }
            let changes = self.space.changes(self.task, &point);
            failures += 1;
            if seen.insert(json!(changes).to_string())
                && let Ok(digest) = self.task.digest(&changes)
                && state.candidates.iter().all(|known| known.digest != digest)
            {
                new.push(state.candidates.len());
                state.candidates.push(Candidate { point: Some(point), changes, digest });
                failures = 0;
            }
        }
        if new.is_empty() {
            return false;
        }
        self.push_rung(state, 0, new, is_plain);
        true
    }

    /// `parents` are ranked, and the first few are chosen most often.
    fn propose(&self, parents: &[Point], stream: &mut Stream) -> Point {
        if parents.len() < 2 || stream.below(8) == 0 {
            return self.space.random(stream);
        }
        let [parent, other] =
            [1.5, 4.0].map(|mean| &parents[(mean * stream.exponential()) as usize % parents.len()]);
        self.space.offspring(parent, other, stream)
    }

    fn push(&self, state: &mut State, phase: Phase, candidates: Vec<usize>, seeds: Range<u64>) {
        state.stages.push(self.stage(state, phase, candidates, seeds, false));
    }

    fn push_rung(&self, state: &mut State, rung: usize, candidates: Vec<usize>, is_plain: bool) {
        state.stages.push(self.stage(state, Phase::Rung(rung), candidates, RUNGS[rung].0.clone(), is_plain));
    }

    fn stage(
        &self,
        state: &State,
        phase: Phase,
        candidates: Vec<usize>,
        seeds: Range<u64>,
        is_plain: bool,
    ) -> Stage {
        // Far from the small seeds with which users will check the result.
        let first = 1_000_000 + Stream::new(self.options.seed, "tuning seeds", 0, 0).below(1_000_000_000);
        Stage {
            phase,
            is_plain,
            candidates,
            seeds: seeds.map(|seed| first + seed).collect(),
            trial: self.limits(state, phase, is_plain),
            budget: self.options.budget,
            wall_time_s: 0.0,
            is_done: false,
            runs: Vec::new(),
        }
    }

    fn limits(&self, state: &State, phase: Phase, is_plain: bool) -> Trial {
        let mut trial = Trial { on_validation: phase != Phase::Test, ..Trial::default() };
        let Some(baseline) = state.baseline().filter(|_| phase != Phase::Test) else { return trial };
        let objective = self.options.minimize;
        let runs = state.searched().swap_remove(self.rival(state, is_plain));
        let reached: Vec<&Run> = runs.into_iter().filter(|run| run.reached).collect();
        // Local steps can be nearly free for the objective, but never for the budget.
        let epoch = self.task.epoch * self.task.plan.learning.shards as u64;
        let steps = reached.iter().map(|run| run.steps).fold(baseline.steps.max(4 * epoch), u64::max);
        trial.steps_max = Some(steps as f64 * if phase == Phase::Rung(0) { 4.0 } else { 10.0 });
        if let Phase::Rung(rung) = phase {
            let known = reached.iter().take(if rung == 0 { 1 } else { usize::MAX });
            let limit = known
                .map(|run| {
                    RUNGS[rung].1
                        * run.cost(objective).max(run.totals.map_or(0.0, |totals| totals[objective as usize]))
                })
                .reduce(f64::max);
            match objective {
                Objective::Time => trial.time_s_max = limit,
                Objective::Energy => trial.energy_j_max = limit,
                Objective::Bytes => trial.bytes_max = limit,
            }
        }
        trial
    }
}

/// Seeds that no earlier stage has used.
fn fresh(state: &State, count: u64) -> Range<u64> {
    let first = 100 * state.stages.len() as u64;
    first..first + count
}
