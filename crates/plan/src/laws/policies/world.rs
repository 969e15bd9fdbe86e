//! A real server, and workers that answer it in a random order.

use super::*;

/// A server and its workers, without network or clock.
pub(super) struct World {
    server: Reliable,
    /// The last message that each worker has heard since it was lost last, by lane.
    heard: BTreeMap<(NodeId, Lane), u64>,
    pub stream: Stream,
    now: u64,
    /// What each living worker computes on, and what waits for it.
    pub working: BTreeMap<NodeId, (Head, Option<Head>)>,
    pub clocks: BTreeMap<NodeId, u64>,
    pub alive: BTreeSet<NodeId>,
    jobs: Vec<(JobId, Work)>,
    timers: BTreeSet<Token>,
    pub version: u64,
    pub model: f32,
    pub sent: u64,
    pub folded: u64,
    pub dropped: u64,
    /// One answer in so many is void; 0 for none.
    pub void: u64,
    /// Worker 1 sends whatever it likes; what was noticed about it.
    pub hostile: bool,
    pub noticed: BTreeSet<&'static str>,
    pub line: String,
    /// Vectors that travel beside each update.
    beside: usize,
    /// The server keeps some beside its model.
    pub remembers: bool,
}

pub(super) const WORKERS: u32 = 5;

impl World {
    pub(super) fn new(choice: &Choice, seed: u64) -> Self {
        Self::with(build(choice), choice, seed)
    }

    pub(super) fn with(composition: Composition, choice: &Choice, seed: u64) -> Self {
        let vectors = composition.local.method.as_ref().map(|method| method.vectors()).unwrap_or_default();
        let folds = hcddl_protocol::policy::fold::table();
        let rule = (folds.get(&composition.fold.name).unwrap().build)(&composition.fold, &folds).unwrap();
        let optimizers = hcddl_protocol::policy::optimizer::table();
        let apply = (optimizers.get("sgd").unwrap().build)(&Choice::named("sgd"), &()).unwrap();
        let config = ServerConfig {
            children: (1..=WORKERS).map(NodeId).collect(),
            absent: BTreeSet::new(),
            rule,
            counting: Counting::Behind,
            apply: Some(apply),
            update: composition.update,
            method: composition.local.method.clone(),
            uplink: None,
            traffic: Traffic::Broadcast,
            codec_up: None,
            codec_down: None,
            max_norm: Some(100.0),
            lies: Arc::new([]),
            rounds: None,
            life: 0,
        };
        let server = Server::new(config, composition.policy, &Params::new(vec![0.0]), None);
        let mut world = Self {
            server: Reliable::new(Box::new(server), None, 0, None),
            heard: BTreeMap::new(),
            stream: Stream::new(seed, "laws", 0, 0),
            now: 0,
            working: BTreeMap::new(),
            clocks: BTreeMap::new(),
            alive: (1..=WORKERS).map(NodeId).collect(),
            jobs: Vec::new(),
            timers: BTreeSet::new(),
            version: 0,
            model: 0.0,
            sent: 0,
            folded: 0,
            dropped: 0,
            void: 0,
            hostile: false,
            noticed: BTreeSet::new(),
            beside: vectors.up,
            remembers: vectors.served > 0,
            line: format!("policy {} {:?}, seed {seed}", choice.name, choice.options),
        };
        world.give(Event::Start);
        world
    }

    fn give(&mut self, event: Event) {
        self.now += 1;
        let cx = Cx { now: Time(self.now), me: NodeId(0), seeds: Seeds::all(1) };
        let mut out = Effects::default();
        self.server.on(&cx, event, &mut out);
        for effect in out.0 {
            self.take(effect);
        }
    }

    fn take(&mut self, effect: Effect) {
        if let Effect::Send { to, message } = &effect {
            // Law: a worker that was lost waits for no message that nobody has kept.
            let last = self.heard.entry((*to, message.lane())).or_insert(0);
            *last += 1;
            assert_eq!(message.sequence & u64::from(u32::MAX), *last, "a hole: {}", self.line);
        }
        match effect {
            Effect::Run { job, work } => self.jobs.push((job, work)),
            Effect::Send { to, message } if message.kind == ASSIGN => self.assigned(to, &message),
            Effect::Send { to, message } if message.kind == CANCEL => {
                self.working.remove(&to);
            }
            Effect::Commit(commit) => {
                self.version += 1;
                assert_eq!(commit.version.0, self.version, "{}", self.line);
                self.model = commit.model.values().unwrap()[0];
                self.folded += commit.contributors.len() as u64;
                for contribution in &commit.contributors {
                    assert!(contribution.base < commit.version, "{}", self.line);
                }
            }
            Effect::Dropped { .. } => self.dropped += 1,
            Effect::Noticed { from, what } => {
                assert!(self.void > 0 || self.hostile && from == NodeId(1), "{from:?} {what}: {}", self.line);
                self.noticed.insert(what.counter());
            }
            Effect::SetTimer { token, .. } => {
                self.timers.insert(token);
            }
            Effect::ClearTimer(token) => {
                self.timers.remove(&token);
            }
            other => panic!("{}: unexpected {other:?}", self.line),
        }
    }

    fn assigned(&mut self, to: NodeId, message: &Message) {
        // Law: what is handed out is the newest version, and really that model.
        assert_eq!(message.head.version.0, self.version, "an old model was handed out: {}", self.line);
        assert_eq!(message.params().unwrap().values(), Some(&[self.model][..]), "{}", self.line);
        assert!(self.alive.contains(&to), "a lost worker got work: {}", self.line);
        let head = message.head;
        self.working.entry(to).and_modify(|w| w.1 = Some(head)).or_insert((head, None));
    }

    fn answer(&mut self, worker: NodeId) {
        let (head, next) = self.working.remove(&worker).expect("a working worker");
        if let Some(next) = next {
            self.working.insert(worker, (next, None));
        }
        let clock = self.clocks.entry(worker).or_insert(0);
        *clock += 1;
        let detail = Progress { clock: *clock, ..head.detail.into() }.into();
        let head = Head { base: head.version, samples: 10, steps: 1, detail, ..head };
        self.sent += 1;
        let void = self.void > 0 && self.stream.below(self.void) == 0;
        // What a void update carries must not matter.
        let (head, value) = match void {
            true => (Head { samples: 0, steps: 0, loss: f32::NAN, ..head }, 1e9),
            false => (head, 1.0),
        };
        let message = match self.hostile && worker == NodeId(1) {
            true => self.whatever(head),
            false => self.update(head, vec![value]),
        };
        self.give(Event::Received { from: worker, message });
    }

    fn update(&self, head: Head, values: Vec<f32>) -> Message {
        let beside = vec![Params::new(vec![0.5]); self.beside];
        Message::with(UPDATE, head, "gradient", Data::Dense(Params::new(values))).and(beside)
    }

    /// What a broken or hostile worker may send.
    fn whatever(&mut self, head: Head) -> Message {
        let kind = self.stream.below(10);
        let update = |head, values| self.update(head, values);
        match kind {
            0 => update(head, vec![f32::NAN]),
            1 => update(head, vec![f32::INFINITY]),
            2 => update(head, vec![1e30]),
            3 => update(head, vec![]),
            4 => update(Head { samples: u64::MAX, ..head }, vec![1.0; 3]),
            5 => update(Head { base: Version(u64::MAX), samples: u64::MAX, ..head }, vec![0.5]),
            6 => {
                let detail = Progress { clock: u64::MAX, ..head.detail.into() }.into();
                update(Head { steps: u64::MAX, detail, ..head }, vec![0.5])
            }
            7 => Message::control(UPDATE, head),
            8 => update(head, vec![0.5]).and([Params::new(vec![f32::NAN; 2])]),
            _ => {
                let coded = Coded { codec: "fp16".into(), len: 1, bytes: 2, payload: None };
                Message::with(UPDATE, head, "gradient", Data::Coded(coded))
            }
        }
    }

    /// Something happens: a worker answers, a fold ends, a timer runs down. False if nothing can.
    pub(super) fn happen(&mut self) -> bool {
        let workers: Vec<NodeId> = self.working.keys().copied().collect();
        let timers: Vec<Token> = self.timers.iter().copied().collect();
        let count = workers.len() + self.jobs.len() + timers.len();
        if count == 0 {
            return false;
        }
        let i = self.stream.below(count as u64) as usize;
        if i < workers.len() {
            self.answer(workers[i]);
        } else if i < workers.len() + self.jobs.len() {
            let (job, work) = self.jobs.remove(i - workers.len());
            let Work::Fold(fold) = work else { panic!("{}: a server only folds here", self.line) };
            let outcome = Outcome::Folded(Box::new(hcddl_protocol::policy::fold::run(*fold, &[])));
            self.give(Event::Done { job, outcome });
        } else {
            let token = timers[i - workers.len() - self.jobs.len()];
            self.timers.remove(&token);
            self.give(Event::Timer(token));
        }
        true
    }

    pub(super) fn lose(&mut self, worker: NodeId) {
        self.alive.remove(&worker);
        self.working.remove(&worker);
        self.heard.retain(|(node, _), _| *node != worker);
        self.give(Event::Down(worker));
    }

    pub(super) fn bring(&mut self, worker: NodeId) {
        self.alive.insert(worker);
        self.give(Event::Up(worker));
    }

    pub(super) fn state(&self) -> ServerState {
        match self.server.save() {
            NodeState::Reliable(both) => match both.1 {
                NodeState::Server(state) => *state,
                _ => unreachable!("a server's state"),
            },
            _ => unreachable!("reliable delivery is around it"),
        }
    }

    pub(super) fn waiting(&self) -> u64 {
        self.state().waiting()
    }
}
