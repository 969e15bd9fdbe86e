//! The stage: hands a node one event after the other, as they really come, and carries its effects out. It is to a
//! deployed node what the conductor is to the simulated ones. It waits for nothing: whoever drives it tells it what
//! happens ([`Stage::on`]) and when it wants to be woken ([`Stage::next_wake`]).

use super::books::Books;
use super::checkpoint::Saved;
use super::ending::{AGAIN, End, Farewell, Notice};
use super::jobs::Jobs;
use super::late::Late;
use super::timers::Timers;
use super::waiting::Waiting;
use super::world::{Done, Happening, World};
use super::{Place, limits};
use crate::deploy::deployment::NodeState;
use crate::transport::wire::Limits;
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::planted::Planted;
use hcddl_domain::{JobId, NodeId, Params, Span, Time};
use hcddl_learn::Learner;
use hcddl_plan::factory::{Begin, Factory};
use hcddl_plan::plan::{NoiseMode, Plan, Settings};
use hcddl_plan::registry::Registry;
use hcddl_protocol::node::end;
use hcddl_protocol::node::work::Outcome;
use hcddl_protocol::node::{Event, Reason};
use hcddl_runtime::record::order::{Entry, What};
use hcddl_runtime::run::carrier::{Carrier, Core};
use hcddl_runtime::run::compute::Compute;
use hcddl_runtime::run::execute::Tools;
use hcddl_runtime::run::rules::Chain;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// What a stage is made of.
pub struct StageParts<'a> {
    pub place: Place,
    pub plan: &'a Plan,
    pub registry: &'a Registry,
    pub learner: &'a Arc<dyn Learner>,
    pub settings: &'a Settings,
    /// The checkpoint from which this life goes on.
    pub saved: Option<Saved>,
}

/// See the module.
pub struct Stage<'a, W: World> {
    pub world: W,
    pub(super) place: Place,
    pub(super) plan: &'a Plan,
    pub(super) me: NodeId,
    pub(super) settings: &'a Settings,
    pub core: Core<'a, W::Runner>,
    /// What neighbours take.
    pub(super) limits: Limits,
    pub(super) timers: Timers,
    pub(super) jobs: Jobs,
    /// Modelled durations, when results are held back to them.
    pub(super) pace: Option<Compute<'a>>,
    held: BTreeMap<(Time, JobId), Done>,
    /// What becomes of messages and jobs beside what real links and devices do.
    pub(super) rules: Chain<'a>,
    /// What injections delay.
    pub(super) late: Late<'a>,
    pub(super) books: Books<'a>,
    /// Messages sent to each neighbour in this life.
    pub(super) ordinals: BTreeMap<NodeId, u64>,
    pub(super) lost: BTreeSet<NodeId>,
    pub(super) excluded: BTreeSet<NodeId>,
    /// Why a job could not be recorded. It ends the process, which is restarted.
    pub(super) unrecorded: Option<anyhow::Error>,
    /// Since when the parent is lost.
    pub(super) orphan_since: Option<Time>,
    pub(super) finished_peers: BTreeSet<NodeId>,
    /// Those of them that count as finished because they are lost.
    pub(super) lost_peers: BTreeSet<NodeId>,
    pub(super) waiting: Waiting,
    /// Events that follow from effects, before anything from outside.
    pub(super) next: VecDeque<(What, Event)>,
    /// How the run is over.
    pub over: Option<End>,
    /// Another job, here or below, would cost more privacy than is left.
    pub(super) is_spent: bool,
    /// The last reason for which the node was told to stop training.
    pub(super) stopping: Option<Reason>,
    /// Checkpoints so far.
    pub(super) checkpoints: u64,
    /// When this incarnation wrote its last one.
    pub(super) checkpointed_at: Option<Time>,
    /// Who has understood before this node did.
    pub(super) understood: BTreeSet<NodeId>,
    /// Who still has to understand that the run is over.
    pub farewell: Option<Farewell>,
    /// What the clock showed at the start: a later life goes on from its checkpoint.
    offset: Time,
    next_look: Time,
    next_ping: Time,
    next_word: Time,
}

/// Between two looks at the interrupt flag, evaluations and the progress file.
const LOOK_EVERY: Span = Span::from_millis(100);

/// Between two measurements of the round trip to the neighbours.
const PING_EVERY: Span = Span::from_millis(100);
/// How long a node waits for a parent that is lost, and may be resumed by hand.
pub const ORPHAN: Span = Span::from_millis(3_600_000);

impl<'a, W: World> Stage<'a, W> {
    /// A node in its place, before its first event; `runner` is empty.
    ///
    /// # Errors
    /// A full disk, or a bug.
    pub async fn open(parts: StageParts<'a>, mut world: W, runner: W::Runner) -> anyhow::Result<Self> {
        let StageParts { place, plan, registry, learner, settings, saved } = parts;
        let (me, life) = (place.me, place.life);
        let init = Params::new(learner.init(plan.seeds.init));
        let mut tools = Tools::new(plan, registry, Arc::clone(learner))
            .map_err(|error| anyhow::anyhow!("{error}"))?
            .behind(super::admission::gate(plan, me));
        let offset = saved.as_ref().map_or(Time::ZERO, |saved| saved.now);
        let number = saved.as_ref().map(|saved| saved.number + u64::from(Planted::NextCheckpoint.is_there()));
        world.log(&Entry { now: offset, what: What::Born { life, checkpoint: number } })?;
        let mut books = Books::new(&place, plan, registry, tools.clone(), init.clone())?;
        books.born(offset + world.age());
        let factory = Factory::new(plan, registry, learner.as_ref(), init).over_streams();
        let noise = match settings.noise {
            NoiseMode::Seeded => NoiseSource::default(),
            _ => NoiseSource::secret(world.secret()),
        };
        let factory = factory.with_secret(world.secret()).with_noise(noise);
        if factory.noise().is_secret() {
            tools.unseed_rules();
        }
        let mut core = Core::new(plan, factory, runner, tools);
        books.probe.evaluator.noise = core.factory.noise().in_incarnation(life);
        let begin = match saved {
            Some(saved) => Begin::Restart(Some(books.resume(saved, &mut core.account))),
            None if life == 0 => Begin::New,
            None => Begin::Restart(None),
        };
        core.account.presence.all_there();
        super::privacy::restore(&place, &mut core)?;
        books.evaluate_first(&mut core.account);
        core.place(me, begin, life, &BTreeSet::new()).await?;
        core.factory.forget_initial_model();
        books.progress.state = NodeState::Running;
        let pace = settings.paced.then(|| Compute::new(plan, learner.as_ref(), &core.tools.codecs));
        let mut stage = Self {
            world,
            place,
            plan,
            me,
            settings,
            core,
            limits: limits::of(plan, learner.as_ref()),
            timers: Timers::default(),
            jobs: Jobs::new(plan.nodes.len()),
            pace,
            held: BTreeMap::new(),
            rules: Chain::new(plan, None),
            late: Late::new(plan, me),
            books,
            ordinals: BTreeMap::new(),
            lost: BTreeSet::new(),
            excluded: BTreeSet::new(),
            unrecorded: None,
            orphan_since: None,
            finished_peers: BTreeSet::new(),
            lost_peers: BTreeSet::new(),
            waiting: Waiting::default(),
            next: VecDeque::new(),
            over: None,
            is_spent: false,
            stopping: None,
            checkpoints: number.unwrap_or(0),
            checkpointed_at: None,
            understood: BTreeSet::new(),
            farewell: None,
            offset,
            next_look: offset,
            next_ping: offset,
            next_word: offset,
        };
        stage.queue_first_events();
        stage.exclude_revoked();
        Ok(stage)
    }

    /// What the node's clock showed when this life began.
    pub fn began(&self) -> Time {
        self.offset
    }

    /// The node's clock: it goes on from the checkpoint of a former life.
    pub fn now(&self) -> Time {
        self.offset + self.world.age()
    }

    /// Something happens to the node; afterwards all that follows from it has been done.
    ///
    /// # Errors
    /// A full disk, or a bug.
    pub async fn on(&mut self, happening: Happening) -> anyhow::Result<()> {
        if self.farewell.is_some() {
            if let Happening::Input(input) = happening {
                self.heard_at_the_end(input);
            }
            self.say_it_again();
            return Ok(());
        }
        match happening {
            Happening::Input(input) => self.heard(input).await?,
            Happening::Job(done) => self.job_result(done).await?,
            Happening::Wake => self.woken().await?,
        }
        self.go_on().await
    }

    /// What follows before anything from outside: at the start, and after each event.
    ///
    /// # Errors
    /// A full disk, or a bug.
    pub async fn go_on(&mut self) -> anyhow::Result<()> {
        while self.over.is_none()
            && let Some((what, event)) = self.next.pop_front()
        {
            self.dispatch(what, event).await?;
        }
        if self.over.is_none() || self.farewell.is_some() {
            return Ok(());
        }
        self.settle_evaluations();
        let is_stopped = self.over.as_ref().is_some_and(|over| end::End::from(&over.reason).is_resumable());
        if is_stopped && self.settings.checkpoint_every > 0 && self.plan.keeps_checkpoints(self.me) {
            // Resumed, it goes on from here.
            self.world.saved(true)?;
            self.checkpoint(self.now()).await?;
        }
        let further = self.core.further_models(self.me).await?;
        self.say_farewell(&further)
    }

    /// When it wants to be woken, by its own clock, if nothing happens before.
    pub fn next_wake(&self) -> Time {
        if let Some(farewell) = &self.farewell {
            return farewell.next();
        }
        let held = self.held.keys().next().map(|(at, _)| *at);
        let due = self.timers.next().into_iter().chain(held).chain(self.late.next()).min();
        due.map_or(self.next_look, |due| due.min(self.next_look))
    }

    async fn job_result(&mut self, result: Done) -> anyhow::Result<()> {
        if self.pace.is_none() {
            // A modelled duration has the slow-down in it already.
            let (now, me, rules) = (self.now(), self.me, &mut self.rules);
            self.jobs.slow_down(&result, now, |started| rules.slowdown(started, me));
        } else {
            self.jobs.extend_pace(&result, |steps| {
                self.core.tools.work_share(self.me, &result.outcome, steps as f64)
            });
        }
        match self.jobs.held_until(&result) {
            None => Ok(()),
            Some(until) if until > self.now() => {
                self.held.insert((until, result.job), result);
                Ok(())
            }
            Some(_) => self.job_done(result).await,
        }
    }

    async fn job_done(&mut self, result: Done) -> anyhow::Result<()> {
        let Some(mut running) = self.jobs.finish(&result) else { return Ok(()) };
        let has_client = self.core.tools.has_client(self.me);
        // A job without a step has no update, and a client side must run to its end.
        if let (Some(train), Outcome::Trained(trained)) = (running.collected.take(), &result.outcome)
            && (trained.steps == 0 || has_client)
        {
            let steps = trained.steps.clamp(1, train.steps);
            self.repeat_shorter(result.job, *train, steps, (running.started, Time::ZERO));
            return Ok(());
        }
        let Done { job, outcome, .. } = result;
        let now = self.now();
        let done = if let Outcome::Trained(trained) = &outcome { Some(trained.steps) } else { None };
        self.books.job_ended(now, &running, done);
        if let Err(why) = self.core.job_ended(now, self.me, job, &outcome) {
            self.fail(why);
            return Ok(());
        }
        let mut steps = running.steps.filter(|_| running.is_shortened);
        if let Outcome::Trained(trained) = &outcome {
            self.books.trained(trained, &self.core.account);
            // A user's loop cannot be cut short: it chooses its steps.
            if running.steps.is_some_and(|asked| trained.steps < asked)
                && trained.skipped.is_none()
                && !has_client
                && !self.core.tools.learner.capabilities().has_own_loop
            {
                steps = Some(trained.steps);
            }
            // Given up before its first step: nothing to tell, as in the simulator.
            if steps == Some(0) {
                return Ok(());
            }
        }
        self.dispatch(What::Done { job, steps }, Event::Done { job, outcome }).await
    }

    /// Timers, results that were held back, and what need not be looked at for every event.
    async fn woken(&mut self) -> anyhow::Result<()> {
        while self.next.is_empty()
            && let Some(token) = self.timers.take_due(self.now())
        {
            self.dispatch(What::Timer(token), Event::Timer(token)).await?;
        }
        while let Some(input) = self.late.take_due(self.now()) {
            self.deliver(input).await?;
        }
        while let Some((key, result)) = self.held.pop_first() {
            if key.0 > self.now() {
                self.held.insert(key, result);
                break;
            }
            if self.jobs.held_until(&result).is_some() {
                self.job_done(result).await?;
            }
        }
        if self.now() >= self.next_look {
            self.next_look = self.now() + LOOK_EVERY;
            self.look_around()?;
        }
        Ok(())
    }

    fn look_around(&mut self) -> anyhow::Result<()> {
        self.unrecorded.take().map_or(Ok(()), Err)?;
        self.exclude_revoked();
        if self.now() >= self.next_ping {
            // Each is a row of the trace, and a long run has enough of them.
            self.next_ping =
                self.now() + Span(self.world.age().0 / 100).clamp(PING_EVERY, PING_EVERY.times(10));
            let ping = Notice::Ping(self.now()).encode();
            self.above().into_iter().for_each(|node| self.world.notice(node, ping.clone()));
        }
        if self.now() >= self.next_word {
            self.next_word = self.now() + AGAIN;
            self.above().into_iter().for_each(|node| self.say_again(node));
        }
        let traffic = self.world.traffic();
        self.books.progress.bytes_sent = traffic.sent;
        self.books.progress.lost = self.lost.iter().map(|node| self.name(*node).to_owned()).collect();
        let (now, is_sending) = (self.now(), self.world.is_sending());
        self.books.note_usage(now, is_sending, self.world.step(), &mut self.core.account);
        self.books.look(now)?;
        self.world.show(self.name(self.me), &self.books.progress);
        self.world.saved(false)?;
        if self.over.is_some() {
            return Ok(());
        }
        if let Some(why) = self.core.tools.problem() {
            self.fail(why);
        } else if self.world.is_interrupted() {
            self.over = Some(End::of(Reason::Interrupted));
        } else {
            self.limit_waiting();
        }
        if self.over.is_some() {
            return Ok(());
        }
        if self.books.probe.state.reached.is_some() {
            self.end_training(Reason::Target);
        } else if self.is_top() && self.plan.stop.time.is_some_and(|limit| self.now().0 >= limit.0) {
            self.end_training(Reason::TimeLimit);
        } else if self.orphan_since.is_some_and(|since| self.now().since(since) > ORPHAN) {
            let parent = self.parent().map_or("", |p| self.name(p)).to_owned();
            self.over = Some(End::of(end::End::ParentLost { parent }.into()));
        }
        Ok(())
    }

    /// Hands one event to the node and does what it wants.
    pub async fn dispatch(&mut self, what: What, event: Event) -> anyhow::Result<()> {
        let now = self.now();
        self.world.log(&Entry { now, what })?;
        self.tell(now, self.me, event).await
    }

    /// The run cannot go on.
    pub fn fail(&mut self, why: String) {
        if matches!(self.books.progress.reason, Some(Reason::Failed(_))) {
            // Whoever says so says it again until the run is over.
            return;
        }
        tracing::error!("{why}");
        if self.is_top() {
            self.over = Some(End::of(Reason::Failed(why.clone())));
        }
        for node in self.above() {
            self.world.notice(node, Notice::Failed(why.clone()).encode());
        }
        self.books.progress.reason = Some(Reason::Failed(why));
    }

    /// Whether this is the root server or a peer.
    pub fn is_top(&self) -> bool {
        super::evaluates(self.plan, self.me)
    }

    pub(super) fn parent(&self) -> Option<NodeId> {
        self.plan.nodes[self.me.index()].parent
    }

    pub fn name(&self, node: NodeId) -> &'a str {
        &self.plan.nodes[node.index()].name
    }

    /// Who is told by this node that the run is over: its children, and the servers that hold the model with it.
    pub(super) fn below(&self) -> BTreeSet<NodeId> {
        let tells = |id: &NodeId| self.plan.nodes[id.index()].parent == Some(self.me);
        let node = &self.plan.nodes[self.me.index()];
        node.children.iter().copied().chain(node.neighbours.iter().map(|n| n.node).filter(tells)).collect()
    }

    /// The parent, or the other peers that this node knows.
    pub fn above(&self) -> Vec<NodeId> {
        let node = &self.plan.nodes[self.me.index()];
        let neighbours = node.neighbours.iter().map(|n| n.node).filter(|_| self.plan.peers.is_some());
        let all: BTreeSet<NodeId> = node.parent.into_iter().chain(neighbours).collect();
        all.into_iter().collect()
    }
}
