//! The answer of a study: which method wins under each condition. The terminal, the report, the viewer and Python show this one.

mod baseline;
mod chart;
mod contrast;
mod findings;
mod markup;
mod measured;
mod overview;
mod table;
mod words;

use super::Criterion;
use super::layout::Layout;
use crate::figure::Quantity;
use crate::page::{ANSWER, Block, Section};
use crate::read::Study;
use contrast::{Contrast, Estimate, Judge};
use hcddl_domain::math;
use hcddl_sim::study::cost::Cost;
use hcddl_sim::study::outline::Outline;
use hcddl_sim::study::summary::Column;
use serde_json::{Value, json};

/// Tuning can pick a poor level by chance, which the final runs cannot see. It is allowed half of their variance again.
const TUNING_VARIANCE: f64 = 1.5;

pub struct Answer<'a> {
    study: &'a Study,
    outline: Outline,
    layout: Layout,
    judge: Judge<'a>,
    /// By setting.
    estimates: Vec<Estimate>,
    pub(super) column: Column,
    /// The name and the kind of what is compared.
    measure: (String, Quantity),
    /// The objective, if all methods end with the same value of it.
    tie: Option<String>,
    /// For each condition under which two methods have run.
    verdicts: Vec<Verdict>,
}

struct Verdict {
    condition: usize,
    leader: usize,
    /// With each other method, the closest first.
    contrasts: Vec<Contrast>,
    /// Whether the leader beats every other method, also one that has not run.
    is_decided: bool,
}

impl<'a> Answer<'a> {
    #[must_use]
    pub fn of(study: &'a Study) -> Self {
        let answer =
            Self::ranked(study, Criterion::of(study, study), study.outline().rank_by.unwrap_or_default());
        let contrasts = || answer.verdicts.iter().flat_map(|verdict| &verdict.contrasts);
        let are_whole = answer.estimates.iter().all(|estimate| estimate.reached == estimate.runs);
        if answer.is_time() || answer.verdicts.is_empty() || !are_whole || !contrasts().all(Contrast::is_tie)
        {
            return answer;
        }
        Self { tie: Some(answer.measure.0), ..Self::by(study, Criterion::Time) }
    }

    /// Whatever cost the study ranks by.
    pub(super) fn by_time_to_target(study: &'a Study) -> Self {
        Self::by(study, Criterion::Target)
    }

    fn by(study: &'a Study, criterion: Criterion) -> Self {
        Self::ranked(study, criterion, Cost::Time)
    }

    fn ranked(study: &'a Study, criterion: Criterion, rank_by: Cost) -> Self {
        let outline = study.outline();
        let layout = Layout::of(study, &outline);
        let conditions = layout.conditions.labels.len();
        let is_per_step = criterion == Criterion::Time
            && study.head.timing_only
            && study.runs.iter().any(|run| run.status == "finished" && !run.ended_by_rounds);
        let measure = if is_per_step {
            ("time per gradient step".to_owned(), Quantity::Seconds)
        } else if criterion == Criterion::Target {
            let quantity = match rank_by {
                Cost::Time => Quantity::Seconds,
                Cost::Trips => Quantity::Count,
                Cost::WanBytes => Quantity::Bytes,
                Cost::Energy => Quantity::Joules,
            };
            (format!("{} to target", rank_by.noun()), quantity)
        } else {
            criterion.measure(study)
        };
        let judge = Judge {
            study,
            criterion,
            is_per_step,
            rank_by,
            // Under each condition, the best method or the baseline meets all others (Bonferroni).
            tail: 0.025 / (conditions * (layout.methods.labels.len().max(2) - 1)) as f64,
            widening: if outline.tuned.is_empty() { 1.0 } else { TUNING_VARIANCE.sqrt() },
        };
        let estimates = (0..study.settings.len()).map(|setting| judge.estimate(setting)).collect();
        let mut answer = Self {
            study,
            outline,
            layout,
            judge,
            estimates,
            column: measure.1.column([]),
            measure,
            tie: None,
            verdicts: Vec::new(),
        };
        answer.column =
            answer.measure.1.column((0..study.settings.len()).map(|setting| answer.result(setting).0));
        answer.verdicts = (0..conditions).filter_map(|condition| answer.verdict(condition)).collect();
        answer
    }

    fn verdict(&self, condition: usize) -> Option<Verdict> {
        let mut settings: Vec<usize> = self.layout.conditions.settings(condition).collect();
        // The first of equals leads, and a method that ended early is equal to all.
        settings.sort_by_key(|setting| std::cmp::Reverse(self.estimates[*setting].reached));
        let leader = settings
            .iter()
            .copied()
            .reduce(|a, b| self.judge.contrast(a, b).map_or(a, |contrast| contrast.first))?;
        settings.retain(|setting| *setting != leader);
        let mut contrasts: Vec<_> =
            settings.iter().filter_map(|other| self.judge.contrast(leader, *other)).collect();
        contrasts.sort_by(|a, b| a.is_decided().cmp(&b.is_decided()).then(a.gain.total_cmp(&b.gain)));
        let is_decided =
            contrasts.iter().filter(|contrast| contrast.first == leader && contrast.is_decided()).count()
                == settings.len();
        (!contrasts.is_empty()).then_some(Verdict { condition, leader, contrasts, is_decided })
    }

    fn method(&self, setting: usize) -> &str {
        &self.layout.methods.labels[self.layout.methods.of_setting[setting]]
    }

    fn is_time(&self) -> bool {
        matches!(self.judge.criterion, Criterion::Target | Criterion::Time)
    }

    /// A setting's result in its own unit, and its interval. It is NaN if no run has one.
    pub(super) fn result(&self, setting: usize) -> (f64, Option<[f64; 2]>) {
        let Estimate { cost, margin, reached, .. } = self.estimates[setting];
        let value = |end: f64| match &self.judge.criterion {
            Criterion::Target | Criterion::Time => math::exp(cost + end),
            Criterion::Score(by) => self.study.clamp(&by.metric, by.better.cost(cost) + end),
        };
        (if reached > 0 { value(0.0) } else { f64::NAN }, margin.map(|margin| [-margin, margin].map(value)))
    }

    /// For Python and the viewer.
    #[must_use]
    pub fn json(&self) -> Value {
        let verdict = |verdict: &Verdict| {
            let winner = verdict.is_decided.then(|| self.method(verdict.leader));
            json!({"condition": self.layout.conditions.labels[verdict.condition], "winner": winner})
        };
        json!({
            "sentences": self.sentences(), "warnings": self.warnings(), "verdicts": Value::from_iter(self.verdicts.iter().map(verdict)),
            "objective": self.study.objective(), "overview": self.overview_json(),
            "chart": self.chart(), "markdown": self.markdown(), "latex": self.latex(),
        })
    }

    pub(super) fn section(&self, figure_name: &str) -> Section {
        let mut section = Section::new(ANSWER);
        self.sentences().into_iter().for_each(|sentence| section.text(sentence));
        self.warnings().iter().for_each(|warning| section.text(format!("Warning: {warning}.")));
        section.blocks.extend(self.overviews().into_iter().map(Block::Table));
        if let Some(chart) = self.chart() {
            section.figure(figure_name, chart.draw(None), self.caption(&chart));
        }
        section.blocks.push(Block::Table(self.table()));
        section.blocks.push(Block::Verbatim("The table as Markdown".to_owned(), self.markdown()));
        section.blocks.push(Block::Verbatim("The table as LaTeX".to_owned(), self.latex()));
        section
    }
}
