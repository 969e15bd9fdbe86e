//! A policy under test: it reports each decision, beside that of a copy resumed from its saved state.

use super::{Policy, PolicyEvent, ServerView, Verdict};
use hcddl_domain::{NodeId, UpdateId, Version};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The events after which a new copy is resumed. Schedules differ, so these meet many states.
pub const RESUMES: [u64; 4] = [2, 7, 19, 44];

#[derive(Debug)]
pub struct Step {
    pub server: NodeId,
    /// `None` if a client asked how to go on.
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
        question: &dyn Fn(&mut dyn Policy) -> Verdict,
    ) -> Verdict {
        if RESUMES.contains(&self.events)
            && let Some(mut copy) = self.unused.pop()
        {
            copy.load(&self.policy.save()).expect("`load` must accept the text of `save`");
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
        let verdict = question(self.policy.as_mut());
        let resumed = self.copy.as_mut().map(|copy| sorted(question(copy.as_mut())));
        if let Some(step) = self.steps.lock().last_mut() {
            step.verdict = sorted(verdict.clone());
            step.resumed = resumed.filter(|resumed| *resumed != step.verdict);
        }
        verdict
    }
}

/// The server ignores these orders.
fn sorted(mut verdict: Verdict) -> Verdict {
    verdict.fold.sort_by_key(|(id, _)| *id);
    verdict.dropped.sort_unstable();
    verdict
}

impl Policy for Observed {
    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        self.ask(Some(event), view, &|policy| policy.on(event, view))
    }

    fn asked(&mut self, child: NodeId, view: &ServerView<'_>) -> Verdict {
        self.ask(None, view, &|policy| policy.asked(child, view))
    }

    fn updates(&self, children: usize) -> usize {
        self.policy.updates(children)
    }

    fn count_parent_models(&mut self, models: u64) {
        self.parent_models = models;
        self.policy.count_parent_models(models);
        self.copy.iter_mut().for_each(|copy| copy.count_parent_models(models));
    }

    fn save(&self) -> String {
        self.policy.save()
    }

    fn load(&mut self, state: &str) -> Result<(), serde_json::Error> {
        self.copy = None;
        self.policy.load(state)
    }

    fn recall(&mut self, state: &str) -> Result<(), serde_json::Error> {
        self.copy = None;
        self.policy.recall(state)
    }
}
