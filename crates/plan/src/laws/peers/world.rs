//! Real peers, whose messages and jobs end in a random order.

use super::*;

/// Messages of one peer to another: they keep their order.
type Lane = (NodeId, NodeId);

pub(super) struct World {
    pub nodes: Vec<Box<dyn Node>>,
    pub ways: BTreeMap<Lane, VecDeque<Message>>,
    jobs: Vec<(NodeId, Event)>,
    pub models: Vec<Params>,
    pub rounds: Vec<u64>,
    pub len: usize,
    stream: Stream,
    pub stalled: Option<String>,
    loss: Loss,
    last: u64,
}

impl World {
    pub(super) fn new(plan: &Plan, choice: &Choice, len: usize, seed: u64) -> Self {
        Self::of(plan, choice, len, seed, Loss::Slope, ROUNDS)
    }

    pub(super) fn of(plan: &Plan, choice: &Choice, len: usize, seed: u64, loss: Loss, last: u64) -> Self {
        let init = Params::new((0..len).map(|i| i as f32 * 0.5).collect());
        let mut world = Self {
            nodes: Vec::new(),
            ways: BTreeMap::new(),
            jobs: Vec::new(),
            models: vec![init; plan.nodes.len()],
            rounds: vec![0; plan.nodes.len()],
            len,
            stream: Stream::new(seed, "law", 0, 0),
            stalled: None,
            loss,
            last,
        };
        world.nodes = (0..plan.nodes.len()).map(|i| world.build(plan, choice, i, None)).collect();
        (0..plan.nodes.len()).for_each(|i| world.tell(i, Event::Start));
        world
    }

    pub(super) fn build(
        &self,
        plan: &Plan,
        choice: &Choice,
        i: usize,
        state: Option<NodeState>,
    ) -> Box<dyn Node> {
        let node = &plan.nodes[i];
        let setup = PeerSetup {
            slices: Vec::new(),
            neighbours: node.neighbours.iter().map(|n| (n.node, n.weight)).collect(),
            phases: node.phases.clone(),
            drawn: node.drawn.clone(),
            local_steps: plan.peers.as_ref().unwrap().local_steps,
            codec: None,
            names: node.neighbours.iter().map(|n| (n.node, format!("peer{}", n.node.0))).collect(),
            position: node.place as usize,
            peers: plan.nodes.len(),
            init: Params::new((0..self.len).map(|i| i as f32 * 0.5).collect()),
            steps: 1,
            rounds: Some(self.last),
            restarted: false,
            memory: None,
        };
        let state = state.map(|state| match state {
            NodeState::Peer(state) => *state,
            other => panic!("a peer saved {other:?}"),
        });
        let table = table();
        let (row, choice) = table.resolve(choice).unwrap();
        (row.build)(&choice, &tables()).unwrap().node(setup, state)
    }

    fn tell(&mut self, i: usize, event: Event) {
        let me = NodeId(i as u32);
        let cx = Cx { now: Time::ZERO, me, seeds: Seeds::all(1) };
        let mut out = Effects::default();
        self.nodes[i].on(&cx, event, &mut out);
        for effect in out.0 {
            match effect {
                Effect::Send { to, message } => self.ways.entry((me, to)).or_default().push_back(message),
                Effect::Run { job, work } => {
                    let outcome = self.compute(i, work);
                    self.jobs.push((me, Event::Done { job, outcome }));
                }
                Effect::Commit(commit) => {
                    assert_eq!(commit.version.0, self.rounds[i] + 1, "rounds are counted by one");
                    self.rounds[i] = commit.version.0;
                    self.models[i] = commit.model;
                }
                Effect::Finish(Reason::Failed(why)) => self.stalled = Some(why),
                _ => {}
            }
        }
    }

    fn compute(&self, i: usize, work: Work) -> Outcome {
        match work {
            Work::Train(job) => {
                let mut x = job.model.values().unwrap().to_vec();
                let g = self.slope(i, &x, &job);
                let tensor = match job.output {
                    UpdateKind::Gradient => g,
                    // As many steps of plain SGD.
                    UpdateKind::Delta => g.iter().map(|g| -LR as f32 * job.steps as f32 * g).collect(),
                    UpdateKind::Model => {
                        for _ in 0..job.steps {
                            let g = self.slope(i, &x, &job);
                            x.iter_mut().zip(g).for_each(|(x, g)| *x -= LR as f32 * g);
                        }
                        x
                    }
                };
                // By an optimiser that counts them.
                let step = job.opt.map_or(0, |opt| opt.step) + job.steps;
                let opt = (job.output == UpdateKind::Delta).then(|| OptState { step, ..OptState::default() });
                let trained = Trained::new(Params::new(tensor), job.steps, job.steps);
                Outcome::Trained(Trained { opt, loss: 0.0, ..trained })
            }
            Work::Fold(fold) => Outcome::Folded(Box::new(hcddl_protocol::policy::fold::run(*fold, &[]))),
            other => panic!("peers have no codec: {other:?}"),
        }
    }

    /// The gradient of a peer's loss, with what the algorithm adds to it.
    fn slope(&self, i: usize, x: &[f32], job: &Train) -> Vec<f32> {
        let mut g = match self.loss {
            Loss::Slope => gradient(i, self.rounds[i], self.len),
            Loss::Bowl => x
                .iter()
                .enumerate()
                .map(|(k, x)| {
                    let (h, c) = bowl(i, k);
                    h * (x - c)
                })
                .collect(),
        };
        let Some(LossTerms { linear, pull, centre, .. }) = job.terms.as_deref() else { return g };
        let value = |of: &Option<Params>, k: usize| of.as_ref().map(|p| p.values().unwrap()[k]);
        for (k, g) in g.iter_mut().enumerate() {
            *g += value(linear, k).unwrap_or(0.0) + value(centre, k).map_or(0.0, |c| pull * (x[k] - c));
        }
        g
    }

    pub(super) fn state(&self, i: usize) -> PeerState {
        match self.nodes[i].save() {
            NodeState::Peer(state) => *state,
            other => panic!("a peer saved {other:?}"),
        }
    }

    /// One of the vectors of all peers, added up, in one direction.
    pub(super) fn sum_of(&self, part: usize, k: usize) -> f64 {
        (0..self.nodes.len()).map(|i| f64::from(self.state(i).parts[part].values().unwrap()[k])).sum()
    }

    /// How far their sum may be off by rounding alone: each round adds numbers of their size, and of greater ones before.
    pub(super) fn rounding(&self, part: usize, k: usize) -> f64 {
        let sizes =
            (0..self.nodes.len()).map(|i| f64::from(self.state(i).parts[part].values().unwrap()[k]).abs());
        1e-4 * (1.0 + sizes.sum::<f64>())
    }

    /// The greatest distance of a peer's model to the common optimum, in any direction.
    pub(super) fn error(&self) -> f64 {
        let peers = self.models.len();
        let distance = |model: &Params| {
            let values = model.values().unwrap().iter().enumerate();
            values.map(|(k, x)| (f64::from(*x) - optimum(peers, k)).abs()).fold(0.0, f64::max)
        };
        self.models.iter().map(distance).fold(0.0, f64::max)
    }

    /// One thing that can happen next, drawn; false when nothing can.
    pub(super) fn step(&mut self) -> bool {
        self.ways.retain(|_, way| !way.is_empty());
        let choices = self.jobs.len() + self.ways.len();
        if choices == 0 {
            return false;
        }
        let drawn = self.stream.below(choices as u64) as usize;
        if drawn < self.jobs.len() {
            let (node, event) = self.jobs.remove(drawn);
            self.tell(node.index(), event);
        } else {
            let (from, to) = *self.ways.keys().nth(drawn - self.jobs.len()).unwrap();
            let message = self.ways.get_mut(&(from, to)).unwrap().pop_front().unwrap();
            self.tell(to.index(), Event::Received { from, message });
        }
        true
    }

    pub(super) fn mean(&self) -> Vec<f64> {
        let mut mean = vec![0.0; self.len];
        for model in &self.models {
            for (sum, value) in mean.iter_mut().zip(model.values().unwrap()) {
                *sum += f64::from(*value) / self.models.len() as f64;
            }
        }
        mean
    }

    /// Where exact averaging and plain SGD lead.
    pub(super) fn expected(&self) -> Vec<f64> {
        let peers = self.models.len();
        let mut mean: Vec<f64> = (0..self.len).map(|i| i as f64 * 0.5).collect();
        for round in 0..ROUNDS {
            for peer in 0..peers {
                for (value, g) in mean.iter_mut().zip(gradient(peer, round, self.len)) {
                    *value -= LR * f64::from(g) / peers as f64;
                }
            }
        }
        mean
    }
}
