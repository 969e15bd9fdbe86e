//! A policy under test: it reports each decision, beside that of a copy resumed from its saved state.

use super::algorithm::{Abilities, AlgorithmError, Context, Decision, Event, RuleUpdate, Weights};
use super::{InvalidDecision, Policy, PolicyEvent, ServerView, UnreadableState, Verdict};
use hcddl_domain::{NodeId, UpdateId, Version};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The events after which a new copy is resumed. Schedules differ, so these meet many states.
pub const RESUMES: [u64; 4] = [2, 7, 19, 44];

#[derive(Debug)]
pub struct Step {
    pub server: NodeId,
    /// `None` if a client asked how to go on, or the parent's model came.
    pub event: Option<PolicyEvent>,
    pub version: Version,
    /// Each update's sender and staleness.
    pub pending: BTreeMap<UpdateId, (NodeId, u64)>,
    pub free: Vec<NodeId>,
    pub busy: usize,
    pub verdict: Verdict,
    /// What the copy answered, if that is something else.
    pub resumed: Option<Verdict>,
}

/// The steps that the test has not yet read.
#[derive(Clone, Debug, Default)]
pub struct Steps(Arc<Mutex<Vec<Step>>>);

impl Steps {
    pub fn lock(&self) -> MutexGuard<'_, Vec<Step>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PartialEq for Steps {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

/// Passes on only what a running server asks of its policy.
pub struct Observed {
    policy: Box<dyn Policy>,
    unused: Vec<Box<dyn Policy>>,
    copy: Option<Box<dyn Policy>>,
    events: u64,
    steps: Steps,
    parent_models: u64,
}

impl Observed {
    /// `unused` are newly built like `policy`.
    #[must_use]
    pub fn new(policy: Box<dyn Policy>, unused: Vec<Box<dyn Policy>>, steps: Steps) -> Self {
        Self { policy, unused, copy: None, events: 0, steps, parent_models: 0 }
    }

    fn ask(
        &mut self,
        event: Option<PolicyEvent>,
        view: &ServerView<'_>,
        question: &dyn Fn(&mut dyn Policy) -> Decision,
    ) -> Decision {
        if RESUMES.contains(&self.events)
            && let Some(mut copy) = self.unused.pop()
        {
            copy.load_bytes(&self.policy.save_bytes()).expect("`load` must accept the text of `save`");
            copy.count_parent_models(self.parent_models);
            self.copy = Some(copy);
        }
        self.events += 1;
        // Before the question, so that the event of a panic is known.
        self.steps.lock().push(Step {
            server: view.me,
            event,
            version: view.version,
            pending: view
                .pending
                .iter()
                .map(|(id, update)| (*id, (update.from, view.staleness(update))))
                .collect(),
            free: view.free().collect(),
            busy: view.children.busy_count(),
            verdict: Verdict::nothing(),
            resumed: None,
        });
        let decision = question(self.policy.as_mut());
        let resumed = self.copy.as_mut().map(|copy| sorted(question(copy.as_mut()).verdict));
        if let Some(step) = self.steps.lock().last_mut() {
            step.verdict = sorted(decision.verdict.clone());
            step.resumed = resumed.filter(|resumed| *resumed != step.verdict);
        }
        decision
    }
}

/// The server ignores these orders.
fn sorted(mut verdict: Verdict) -> Verdict {
    verdict.fold.sort_by_key(|(id, _)| *id);
    verdict.dropped.sort_unstable();
    verdict
}

impl Policy for Observed {
    fn reads_only_view(&self) -> bool {
        self.policy.reads_only_view()
    }

    fn note_refusal(&mut self, problem: &InvalidDecision) {
        self.policy.note_refusal(problem);
    }

    fn abilities(&self) -> Option<Abilities> {
        self.policy.abilities()
    }

    fn decide(&mut self, event: Event, server: &Context<'_>) -> Decision {
        let plain = if let Event::Server(event) = event { Some(event) } else { None };
        self.ask(plain, server.view, &|policy| policy.decide(event, server))
    }

    fn rule(
        &mut self,
        model: &Weights,
        updates: &[RuleUpdate],
        server: &Context<'_>,
    ) -> Result<Weights, AlgorithmError> {
        let next = self.policy.rule(model, updates, server)?;
        let resumed = self.copy.as_mut().map(|copy| copy.rule(model, updates, server)).transpose()?;
        let differs = |other: Weights| {
            other.values().iter().zip(next.values()).any(|(a, b)| a.to_bits() != b.to_bits())
        };
        if resumed.is_some_and(differs) {
            let problem = "a copy that was resumed from its saved state returns another model; keep all state in the policy";
            return Err(AlgorithmError::Other(problem.to_owned()));
        }
        Ok(next)
    }

    fn further_models(&self) -> Vec<(String, Weights)> {
        self.policy.further_models()
    }

    fn asked(&mut self, child: NodeId, view: &ServerView<'_>) -> Verdict {
        self.ask(None, view, &|policy| policy.asked(child, view).into()).verdict
    }

    fn updates(&self, children: usize) -> usize {
        self.policy.updates(children)
    }

    fn count_parent_models(&mut self, models: u64) {
        self.parent_models = models;
        self.policy.count_parent_models(models);
        self.copy.iter_mut().for_each(|copy| copy.count_parent_models(models));
    }

    fn note_failed_job(&mut self, child: NodeId) {
        self.copy.iter_mut().chain([&mut self.policy]).for_each(|policy| policy.note_failed_job(child));
    }

    fn save(&self) -> String {
        self.policy.save()
    }

    fn load(&mut self, state: &str) -> Result<(), serde_json::Error> {
        self.copy = None;
        self.policy.load(state)
    }

    fn save_bytes(&self) -> Vec<u8> {
        self.policy.save_bytes()
    }

    fn load_bytes(&mut self, state: &[u8]) -> Result<(), UnreadableState> {
        self.copy = None;
        self.policy.load_bytes(state)
    }

    fn recall_bytes(&mut self, state: &[u8]) -> Result<(), UnreadableState> {
        self.copy = None;
        self.policy.recall_bytes(state)
    }
}
