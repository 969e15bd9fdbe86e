//! Synchronous SGD with client sampling and backup workers.
//!
//! A round: the selected children compute on the same version; when enough have answered, their updates are
//! folded into the next version. With `backup: b`, the first N of N + b answers are taken and the late ones
//! dropped (Chen et al., Revisiting Distributed Synchronous SGD, arXiv 1604.00981). With `cancel`, whoever has not
//! answered by then is told to stop. With `timeout`, a round also ends after a while, with those who have answered
//! (Bonawitz et al., Towards Federated Learning at Scale, arXiv 1902.01046).

use super::roll::Roll;
use super::select::{Answer, Selector, Uniform};
use super::{
    Assignment, Claims, Composition, Local, Policy, PolicyEvent, PolicyRow, ServerView, TimerRequest,
    Verdict, Why, choice,
};
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::units::Duration;
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{ByNode, Choice, NodeId, OptionError, Row, Span, Tables, Time, UpdateId, options};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "sync",
        summary: "synchronous SGD, with optional client sampling, backup workers or K-of-N waiting",
        example: "{name: sync, clients: null, fraction: null, backup: 0, wait_for: null, cancel: false, timeout: null}",
        positional: &[],
        options: options::<SyncOptions>,
        build,
    },
    trials: &[
        "sync",
        "{name: sync, backup: 1}",
        "{name: sync, clients: 2}",
        "{name: sync, fraction: 0.5}",
        "{name: sync, wait_for: 2, cancel: true}",
        "{name: sync, clients: 3, timeout: 25ms}",
    ],
};

/// Client participation and waiting rules of a round, shared with `fedavg`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(super) struct SyncOptions {
    /// Number of clients selected per round. Default: all.
    pub clients: Option<usize>,
    /// Fraction of the available clients selected per round, in (0, 1], instead of `clients`.
    pub fraction: Option<f64>,
    /// Number of selected clients that the server does not wait for. With `clients: 13` and `backup: 3` it waits for 10.
    pub backup: usize,
    /// Number of updates to wait for (K of N), instead of `backup`.
    pub wait_for: Option<usize>,
    /// Whether to cancel the jobs of clients that the server no longer waits for.
    pub cancel: bool,
    /// Round timeout, counted from when the server sends its model. The round closes with the updates received by then, or with
    /// the next one if there are none.
    pub timeout: Option<Duration>,
}

impl SyncOptions {
    pub(super) fn checked(choice: &Choice) -> Result<Self, OptionError> {
        choice.options::<Self>()?.check()
    }

    /// These options, and those of a rule that has them as well.
    pub(super) fn and<T: DeserializeOwned>(choice: &Choice) -> Result<(Self, T), OptionError> {
        let (options, own) = choice.two::<Self, T>()?;
        Ok((options.check()?, own))
    }

    fn check(self) -> Result<Self, OptionError> {
        let options = self;
        if options.clients == Some(0) {
            return Err(OptionError::new("clients", "a round of 0 clients commits nothing", "1 or more"));
        }
        if let Some(fraction) = options.fraction
            && !(fraction > 0.0 && fraction <= 1.0)
        {
            return Err(OptionError::new(
                "fraction",
                format!("expected a fraction, found {fraction}"),
                "above 0 and at most 1",
            ));
        }
        if options.clients.is_some() && options.fraction.is_some() {
            return Err(OptionError::new(
                "fraction",
                "`clients` is given too",
                "one of clients and fraction",
            ));
        }
        if options.wait_for == Some(0) {
            return Err(OptionError::new("wait_for", "a round of 0 updates commits nothing", "1 or more"));
        }
        if options.wait_for.is_some() && options.backup > 0 {
            return Err(OptionError::new("backup", "`wait_for` is given too", "one of backup and wait_for"));
        }
        if options.timeout == Some(Duration(Span::ZERO)) {
            let allowed = "more than 0, as in `30s`";
            return Err(OptionError::new("timeout", "no update can arrive in a round of length 0", allowed));
        }
        Ok(options)
    }
}

impl SyncOptions {
    /// How many of so many children take part in a round.
    fn selected(&self, children: usize) -> usize {
        match (self.clients, self.fraction) {
            (Some(clients), _) => clients.min(children),
            (None, Some(fraction)) => ((children as f64 * fraction).round() as usize).max(1),
            (None, None) => children,
        }
    }

    pub(super) fn claims(&self) -> Claims {
        Claims {
            sequential: true,
            everybody: *self == Self::default(),
            ignores_speed: self.backup == 0 && self.wait_for.is_none() && self.timeout.is_none(),
            ..Claims::default()
        }
    }
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let options = SyncOptions::checked(options)?;
    Ok(Composition {
        claims: options.claims(),
        policy: Box::new(Sync::new(options)),
        update: UpdateKind::Gradient,
        fold: choice("weighted", None),
        optimizer: choice("sgd", Some(("lr", 0.1))),
        local: Local::default(),
        rounds: true,
    })
}

pub(super) struct Sync {
    options: SyncOptions,
    /// Who takes part; `None` for at random, each child as likely as the others.
    selector: Option<Box<dyn Selector>>,
    /// The updates that its aggregator needs.
    least: usize,
    state: Rounds,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Rounds {
    /// Rounds begun; names the sampling stream.
    round: u64,
    /// Children of this round that have not answered.
    waiting: Roll,
    /// Selected children that are still busy with an older round; they get this round's model on return.
    behind: BTreeSet<NodeId>,
    /// Updates of this round.
    accepted: Vec<UpdateId>,
    /// Answers this round needs.
    needed: usize,
    /// A fold is on its way.
    folding: bool,
    /// When the running round is to end.
    until: Option<Time>,
    /// For a selector: in which round and when the children that work got their model.
    given: BTreeMap<NodeId, (u64, Time)>,
    /// The Poisson cohort is empty, and the round's only update has weight 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    placeholder: bool,
}

/// The state of both, as text.
#[derive(Serialize, Deserialize)]
struct Saved<R> {
    rounds: R,
    selector: Option<String>,
}

fn place(child: NodeId, view: &ServerView<'_>) -> usize {
    view.children.place(child).expect("a policy hears of children only")
}

impl Sync {
    pub(super) fn new(options: SyncOptions) -> Self {
        Self { options, selector: None, least: 1, state: Rounds::default() }
    }

    fn load_selector(&mut self, saved: Option<&str>) -> Result<(), serde_json::Error> {
        match (&mut self.selector, saved) {
            (Some(selector), Some(saved)) => selector.load(saved),
            _ => Ok(()),
        }
    }

    /// The children of the next round, ascending.
    fn select(&mut self, view: &ServerView<'_>) -> Vec<NodeId> {
        let living = view.children.living_count();
        let population = if self.is_poisson() { view.children.count() } else { living };
        let wanted = self.options.selected(population);
        if wanted >= population {
            return view.living().collect();
        }
        let round = self.state.round;
        let mut chosen = match &mut self.selector {
            Some(selector) => selector.select(wanted, &view.living().collect::<Vec<_>>(), round, view),
            None => Uniform::places(wanted, living, round, view, &NoiseSource::default())
                .filter_map(|place| view.children.nth_living(place))
                .collect(),
        };
        chosen.sort_unstable();
        chosen
    }

    fn is_poisson(&self) -> bool {
        self.selector.as_ref().is_some_and(|selector| selector.is_poisson())
    }

    fn begin(&mut self, view: &ServerView<'_>) -> Verdict {
        let selected = self.select(view);
        self.begin_with(selected, view)
    }

    /// The whole cohort is lost. Sampling a Poisson cohort again would raise the probability of the other clients.
    fn begin_again(&mut self, view: &ServerView<'_>) -> Verdict {
        if self.is_poisson() { self.begin_with(Vec::new(), view) } else { self.begin(view) }
    }

    fn begin_with(&mut self, mut selected: Vec<NodeId>, view: &ServerView<'_>) -> Verdict {
        // An empty cohort must still commit, or privacy would lose that round's noise. A commit needs an update.
        self.state.placeholder = selected.is_empty() && self.is_poisson();
        if self.state.placeholder {
            selected.extend(view.living().next());
        }
        let state = &mut self.state;
        state.round += 1;
        state.folding = false;
        state.accepted.clear();
        state.needed =
            self.options.wait_for.unwrap_or_else(|| selected.len().saturating_sub(self.options.backup));
        state.needed = state.needed.clamp(1, selected.len().max(1));
        state.behind = selected.iter().copied().filter(|child| view.children[child].busy).collect();
        let mut free = selected;
        free.retain(|child| !view.children[child].busy);
        state.waiting.clear();
        free.iter().for_each(|child| state.waiting.insert(place(*child, view)));
        let mut verdict = Verdict::nothing().reply(free);
        if let Some(Duration(timeout)) = self.options.timeout {
            state.until = Some(view.now + timeout);
            verdict.timer = Some(TimerRequest::After(timeout));
        }
        verdict.replies.keys().for_each(|child| self.gives(*child, view));
        verdict
    }

    /// A child gets its model: selectors are told how long it takes.
    fn gives(&mut self, child: NodeId, view: &ServerView<'_>) {
        if self.selector.is_some() {
            self.state.given.insert(child, (self.state.round - 1, view.now));
        }
    }

    /// Tells the selector of an update.
    fn tell(&mut self, id: UpdateId, view: &ServerView<'_>) {
        let update = &view.pending[&id];
        // One that has crossed the word to stop says nothing about what its child was given since.
        if let Some(selector) = &mut self.selector
            && update.current
            && let Some((round, since)) = self.state.given.remove(&update.from)
        {
            let loss = Some(f64::from(update.loss)).filter(|loss| loss.is_finite() && !update.is_void());
            let (child, took, samples) = (update.from, update.arrived.since(since), update.samples);
            selector.heard(&Answer { child, round, took, samples, loss });
        }
    }

    /// Tells the selector of a child that is told to stop.
    fn gives_up(&mut self, child: NodeId, view: &ServerView<'_>) {
        if let Some(selector) = &mut self.selector
            && let Some((_, since)) = self.state.given.remove(&child)
        {
            selector.gave_up(child, view.now.since(since));
        }
    }

    /// Whether nobody is left of the running round.
    fn is_empty(&self) -> bool {
        let Rounds { folding, accepted, waiting, behind, .. } = &self.state;
        !folding && accepted.is_empty() && waiting.is_empty() && behind.is_empty()
    }

    /// Folds once enough have answered, or all that still can have, or those who have when time is up.
    fn maybe_fold(&mut self, view: &ServerView<'_>) -> Verdict {
        let state = &mut self.state;
        let possible = state.accepted.len() + state.waiting.len() + state.behind.len();
        let is_over = state.until.is_some_and(|until| view.now >= until);
        let needed = if is_over { 1 } else { state.needed }.max(self.least).min(possible);
        if state.folding || state.accepted.is_empty() || state.accepted.len() < needed {
            return Verdict::nothing();
        }
        state.folding = true;
        let weight = if state.placeholder { 0.0 } else { 1.0 };
        let mut verdict =
            Verdict { fold: state.accepted.iter().map(|id| (*id, weight)).collect(), ..Verdict::nothing() };
        verdict.timer = state.until.take().map(|_| TimerRequest::Clear);
        if self.options.cancel {
            verdict.cancel = view.children.busy().collect();
            verdict.cancel.iter().for_each(|child| self.gives_up(*child, view));
        }
        verdict
    }

    fn update(&mut self, id: UpdateId, view: &ServerView<'_>) -> Verdict {
        self.tell(id, view);
        let update = &view.pending[&id];
        let from = update.from;
        if update.current && !self.state.folding && self.state.waiting.remove(place(from, view)) {
            self.state.accepted.push(id);
            return self.maybe_fold(view);
        }
        let mut verdict = Verdict { dropped: vec![(id, Why::Late)], ..Verdict::nothing() };
        if self.state.behind.remove(&from) {
            self.state.waiting.insert(place(from, view));
            self.gives(from, view);
            verdict.replies.insert(from, Assignment::default());
        }
        verdict
    }
}

impl Policy for Sync {
    super::reads_only_view!();

    fn unused_options(&self) -> Vec<(&'static str, &'static str)> {
        let reason = "without `backup`, `wait_for` or `timeout`, the server waits for every selected client";
        Vec::from_iter(self.options.claims().ignores_speed.then_some(("cancel", reason)))
    }

    fn fingerprint(&self) -> Option<String> {
        Some(format!("{:?}", self.options))
    }

    fn counts(&self) -> Vec<(&'static str, usize)> {
        let SyncOptions { clients, wait_for, backup, .. } = self.options;
        // Somebody must be left to wait for.
        let backup = (backup > 0).then_some(("backup", backup + 1));
        let counts = [clients.map(|n| ("clients", n)), wait_for.map(|n| ("wait_for", n)), backup];
        counts.into_iter().flatten().collect()
    }

    fn updates(&self, children: usize) -> usize {
        let selected = self.options.selected(children);
        let needed = self.options.wait_for.unwrap_or(selected.saturating_sub(self.options.backup));
        needed.clamp(1, selected.max(1))
    }

    fn require_updates(&mut self, least: usize) {
        self.least = least;
    }

    fn choose_by(&mut self, selector: Box<dyn Selector>) -> bool {
        self.selector = Some(selector);
        self.options.clients.is_some() || self.options.fraction.is_some()
    }

    fn meet(&mut self, samples: &dyn Fn() -> ByNode<u64>) {
        if let Some(selector) = &mut self.selector {
            selector.meet(samples);
        }
    }

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        match event {
            PolicyEvent::Start => {
                // A server that was started again does not draw the same children once more.
                self.state.round = self.state.round.max(view.commits);
                self.begin(view)
            }
            PolicyEvent::Folded => self.begin(view),
            PolicyEvent::Update(id) => self.update(id, view),
            PolicyEvent::Lost(child) => {
                self.state.waiting.remove(place(child, view));
                self.state.behind.remove(&child);
                self.state.given.remove(&child);
                if self.is_empty() { self.begin_again(view) } else { self.maybe_fold(view) }
            }
            // A newcomer takes part from the next round on; if nobody is left in this one, that is now.
            PolicyEvent::Joined(_) if self.is_empty() => self.begin_again(view),
            PolicyEvent::Joined(_) => Verdict::nothing(),
            PolicyEvent::Timer => self.maybe_fold(view),
        }
    }

    fn save(&self) -> String {
        let selector = self.selector.as_ref().map(|selector| selector.save());
        serde_json::to_string(&Saved { rounds: &self.state, selector })
            .expect("a policy's state is plain data")
    }

    fn load(&mut self, state: &str) -> Result<(), serde_json::Error> {
        let Saved { rounds, selector } = serde_json::from_str(state)?;
        self.state = rounds;
        self.load_selector(selector.as_deref())
    }

    fn recall(&mut self, state: &str) -> Result<(), serde_json::Error> {
        let Saved { rounds, selector } = serde_json::from_str::<Saved<Rounds>>(state)?;
        self.state.round = rounds.round;
        self.load_selector(selector.as_deref())
    }
}
