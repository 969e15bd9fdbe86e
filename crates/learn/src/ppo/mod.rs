//! Policies learned by acting: a [`Learner`] whose batches are episodes, by proximal policy optimisation (Schulman et al.,
//! Proximal Policy Optimization Algorithms, arXiv 1707.06347) with full batches, as DiNNO's authors use it.
//!
//! Actor and critic lie in one flat vector, the actor first, so that whatever exchanges models or gradients exchanges both.
//! A step minimises the mean over the batch of
//!
//! - min(r A, clip(r, 1 - c, 1 + c) A), negative, with r = p(action) / p_old(action) and A the normalised advantage,
//! - (V(observation) - return)^2, times its weight.
//!
//! A node plays alone: all agents of its world act by its own policy, and it learns from what each of them goes through.
//! A batch of episodes is a function of (data seed, shard, cursor, parameters). The first step of a job plays, and as many steps
//! as [`EnvironmentOptions::updates`] says learn from it; where steps are gradients at one and the same place, each plays anew.

mod play;
mod policy;

use crate::capability::{self, Capabilities};
use crate::environment::{Body, Environment, EnvironmentOptions, Space};
use crate::local::{Buffers, LocalRule, Site, StepLoss, run};
use crate::model::{DataShape, Input, Network, Output, Workspace};
use crate::plan::LearningPlan;
use crate::pretrained::Pretrained;
use crate::tables::LearnError;
use crate::{Cost, EvalPart, GoOn, Learner, Look, Split};
use hcddl_data::options::taken;
use hcddl_domain::rng::derived;
use hcddl_domain::work::{Train, Trained, UpdateKind};
use hcddl_domain::{Choice, NodeId, OptionError, Seeds, Stream, Tables};
use hcddl_kernels::elementwise;
use hcddl_kernels::loss::BatchLoss;
use play::{Credit, Experience, Players, Track};
use policy::Policy;
use std::sync::Arc;

/// Episodes of one part of an evaluation.
const EVAL_PART_EPISODES: usize = 10;

/// The learner of a plan with an environment.
#[derive(Debug)]
pub struct Ppo {
    environment: Arc<dyn Environment>,
    space: Space,
    options: EnvironmentOptions,
    policy: Policy,
    actor: Network,
    critic: Network,
    batch: usize,
    shard_of: Vec<Option<u32>>,
    rule: LocalRule,
    data_seed: u64,
    start: Pretrained,
}

impl Ppo {
    /// The learner of a plan whose nodes act in this environment. `shards` tells for each node, in order, the number of its
    /// episodes' streams.
    ///
    /// # Errors
    /// [`LearnError`] with the key concerned: unknown names, options out of bounds, a model that does not fit.
    pub fn new(
        environment: &Choice,
        plan: &LearningPlan,
        seeds: Seeds,
        tables: &dyn Tables,
        shards: &[Option<u32>],
    ) -> Result<Self, LearnError> {
        let (environment, options) =
            world(environment, tables).map_err(|error| LearnError::at("environment", error))?;
        let space = environment.space();
        let network = |outputs| network(&plan.model, space.observation, outputs, tables);
        let both = network(space.actions.outputs()).and_then(|actor| Ok((actor, network(1)?)));
        let (actor, critic) = both.map_err(|error| LearnError::at("model", error))?;
        let policy = Policy::of(space.actions, options.variance);
        let mut all = Self {
            environment,
            space,
            options,
            policy,
            actor,
            critic,
            batch: plan.batch,
            shard_of: shards.to_vec(),
            rule: plan.rule.clone(),
            data_seed: seeds.data,
            start: Pretrained::default(),
        };
        all.start = Pretrained::load(
            plan.init_from.as_deref(),
            &all.tensors(),
            &crate::initial::Alignment::default(),
        )?;
        Ok(all)
    }

    fn players(&self) -> Players<'_> {
        Players { environment: self.environment.as_ref(), actor: &self.actor, policy: self.policy }
    }

    fn test_key(&self, episode: usize) -> u64 {
        Stream::new(self.data_seed, "test episode", episode as u64, 0).word()
    }

    /// Whole episodes, until there are as many samples as a batch needs.
    fn experience(&self, work: &mut Workspace, params: &[f32], shard: u32, cursor: u64) -> Experience {
        let (actor, critic) = params.split_at(self.actor.params_len());
        let key = Stream::new(self.data_seed, "episode", u64::from(shard), cursor).word();
        let longest = self.space.agents * self.space.steps;
        let (mut tracks, mut samples, mut episodes) = (Vec::new(), 0, 0);
        while samples < self.batch {
            let more = (self.batch - samples).div_ceil(longest) as u64;
            let keys = (episodes..episodes + more).map(|episode| derived(key, episode));
            let played = self.players().play(work, actor, keys);
            samples += played.iter().map(|track| track.rewards.len()).sum::<usize>();
            episodes += more;
            tracks.extend(played);
        }
        let credit = Credit { gamma: self.options.gamma, lambda: self.options.lambda };
        Experience::new(&tracks, &self.critic, critic, credit, work)
    }

    /// Writes the gradient of both losses; returns their sum.
    fn gradient(
        &self,
        work: &mut Workspace,
        at: &[f32],
        from: &Experience,
        key: u64,
        out: &mut [f32],
    ) -> f64 {
        let (actor, critic) = at.split_at(self.actor.params_len());
        let (to_actor, to_critic) = out.split_at_mut(actor.len());
        let gain = |outputs: &[f32], delta: &mut [f32]| self.surrogate(from, outputs, delta);
        let gain = self.actor.gradient_under(work, actor, &from.batch, key, to_actor, gain);
        let error = self.critic.gradient(work, critic, &from.batch, key, to_critic);
        let weight = self.options.value_weight;
        elementwise::scale(work.isa, to_critic, weight as f32);
        gain.mean() + weight * error.mean()
    }

    /// The actor's loss, and in `delta` the gradient of its mean with respect to the outputs.
    fn surrogate(&self, from: &Experience, outputs: &[f32], delta: &mut [f32]) -> BatchLoss {
        let (width, clip) = (self.space.actions.outputs(), self.options.clip);
        let count = from.advantages.len();
        let mut loss = BatchLoss { count: count as u64, ..BatchLoss::default() };
        let rows = outputs.chunks_exact(width).zip(delta.chunks_exact_mut(width));
        let samples = from.actions.chunks_exact(self.space.actions.width());
        let before = from.log_probabilities.iter().zip(&from.advantages);
        for (((outputs, delta), action), (before, advantage)) in rows.zip(samples).zip(before) {
            let now = self.policy.log_probability(outputs, action, delta);
            let ratio = hcddl_domain::math::exp(now - before);
            let (free, cut) = (ratio * advantage, ratio.clamp(1.0 - clip, 1.0 + clip) * advantage);
            loss.sum -= if cut < free { cut } else { free };
            // The cut term is constant; d ratio = ratio d(log probability).
            let slope = if cut < free { 0.0 } else { -free / count as f64 };
            delta.iter_mut().for_each(|delta| *delta *= slope as f32);
        }
        loss
    }
}

/// The environment of a choice, and the options that every one has.
fn world(
    choice: &Choice,
    tables: &dyn Tables,
) -> Result<(Arc<dyn Environment>, EnvironmentOptions), OptionError> {
    let (build, choice, options): (_, _, EnvironmentOptions) = taken::<dyn Environment, _>(choice, tables)?;
    let environment = build(&choice, tables)
        .map_err(|error| error.or_options(&hcddl_data::options::common::<dyn Environment>()))?;
    let EnvironmentOptions { updates, gamma, lambda, clip, value_weight, variance, test_episodes } = options;
    let share = |x: f64| (0.0..=1.0).contains(&x);
    let positive = |x: f64| x.is_finite() && x > 0.0;
    OptionError::check(updates > 0, "updates", updates, "1 or more")?;
    OptionError::check(share(gamma), "gamma", gamma, "0 to 1, as in 0.99")?;
    OptionError::check(share(lambda), "lambda", lambda, "0 to 1, as in 0.95")?;
    OptionError::check(positive(clip), "clip", clip, "above 0, as in 0.2")?;
    OptionError::check(positive(value_weight), "value_weight", value_weight, "above 0, as in 0.001")?;
    OptionError::check(positive(variance), "variance", variance, "above 0, as in 0.5")?;
    OptionError::check(test_episodes > 0, "test_episodes", test_episodes, "1 or more")?;
    Ok((environment, options))
}

/// The chosen model with this many outputs.
fn network(
    model: &Choice,
    observation: usize,
    outputs: usize,
    tables: &dyn Tables,
) -> Result<Network, OptionError> {
    let (input, output) = (Input::flat(observation), Output::Numbers(outputs));
    let (row, choice) = tables.of::<Network>().resolve(model)?;
    let network = (row.build)(&choice, tables, &DataShape { input, sequence: false, output })?;
    if !network.statistics().is_empty() {
        let message = "reinforcement learning does not support models with running statistics";
        return Err(OptionError::new("", message, "a model without batch normalisation, such as `mlp`"));
    }
    Ok(network)
}

impl capability::Episodes for Ppo {
    /// The first test episode.
    fn episode(&self, model: &[f32]) -> Vec<Vec<Body>> {
        let (key, players) = (self.test_key(0), self.players());
        let actor = &model[..self.actor.params_len()];
        let tracks = players.play(&mut Workspace::default(), actor, std::iter::once(key));
        players.watch(key, &tracks)
    }
}

impl Learner for Ppo {
    fn capabilities(&self) -> Capabilities<'_> {
        Capabilities { episodes: Some(self), ..Capabilities::default() }
    }

    fn params_len(&self) -> usize {
        self.actor.params_len() + self.critic.params_len()
    }

    fn init(&self, seed: u64) -> Vec<f32> {
        let drawn = || [self.actor.init(seed), self.critic.init(derived(seed, 1))].concat();
        self.start.complete(&self.tensors(), drawn)
    }

    fn notes(&self) -> Vec<String> {
        self.start.note.iter().cloned().collect()
    }

    fn train(&self, node: NodeId, job: &Train) -> Result<Trained, String> {
        self.train_while(node, job, &|| true)
    }

    fn train_while(&self, node: NodeId, job: &Train, go_on: GoOn<'_>) -> Result<Trained, String> {
        let Some(shard) = self.shard_of.get(node.index()).copied().flatten() else {
            return Err(format!("{node} plays no episodes"));
        };
        let mut work = Workspace::default();
        let (params_len, epoch) = (self.params_len(), self.options.updates);
        let site = Site { isa: work.isa, params_len, statistics: &[], epoch, threads: 1 };
        let reuse = if job.output == UpdateKind::Gradient { 1 } else { self.options.updates };
        let mut experience = Experience::default();
        run(site, job, &self.rule, &mut Buffers::default(), go_on, |at, cursor, out| {
            if (cursor - job.cursor).is_multiple_of(reuse) {
                experience = self.experience(&mut work, at, shard, cursor);
            }
            let key = Stream::new(self.data_seed, "batch", u64::from(shard), cursor).word();
            let loss = self.gradient(&mut work, at, &experience, key, out);
            Ok(StepLoss { loss, samples: experience.batch.samples as u64, empty: false })
        })
    }

    /// Episodes with their own streams, the same ones for every model; [`EvalPart::correct`] is the sum of their rewards.
    fn evaluate(&self, model: &[f32], _split: Split, part: usize) -> EvalPart {
        let (actor, critic) = model.split_at(self.actor.params_len());
        let episodes =
            part * EVAL_PART_EPISODES..((part + 1) * EVAL_PART_EPISODES).min(self.options.test_episodes);
        let count = episodes.len() as u64;
        let key = |episode| self.test_key(episode);
        let mut work = Workspace::default();
        let tracks = self.players().play(&mut work, actor, episodes.map(key));
        let correct = tracks.iter().flat_map(|track: &Track| &track.rewards).map(|r| f64::from(*r)).sum();
        let credit = Credit { gamma: self.options.gamma, lambda: 1.0 };
        let experience = Experience::new(&tracks, &self.critic, critic, credit, &mut work);
        let loss = self.critic.evaluate(&mut work, critic, &experience.batch).mean();
        EvalPart { loss_sum: loss * count as f64, correct, count }
    }

    fn score(&self) -> Option<&'static str> {
        Some("reward")
    }

    fn eval_parts(&self, _split: Split) -> usize {
        self.options.test_episodes.div_ceil(EVAL_PART_EPISODES)
    }

    fn shard_len(&self, node: NodeId) -> usize {
        let plays = self.shard_of.get(node.index()).copied().flatten().is_some();
        if plays { self.batch } else { 0 }
    }

    fn batches_per_epoch(&self, _node: NodeId) -> u64 {
        self.options.updates
    }

    /// Playing is a forward pass of the actor for each sample, once for all steps that learn from it.
    fn cost(&self) -> Cost {
        let [actor, critic] = [&self.actor, &self.critic].map(|network| network.cost(self.batch, 1.0));
        let played = 1.0 / (3.0 * self.options.updates as f64);
        Cost {
            forward_flops: actor.forward_flops * (1.0 + played) + critic.forward_flops,
            activation_bytes: actor.activation_bytes * (1.0 + played) + critic.activation_bytes,
            params: self.params_len(),
            batch: self.batch,
        }
    }

    fn tensors(&self) -> Vec<(String, Vec<usize>)> {
        let named = |(part, network): (&str, &Network)| {
            let named = |(name, shape)| (format!("{part}.{name}"), shape);
            network.tensors().into_iter().map(named).collect::<Vec<_>>()
        };
        [("actor", &self.actor), ("critic", &self.critic)].into_iter().flat_map(named).collect()
    }

    fn look(&self) -> Look {
        let Space { agents, observation, actions, steps } = self.space;
        let line = format!(
            "{agents} learning agent(s), each with {observation} observed values and actions {actions:?}; {steps} steps per episode"
        );
        Look { lines: vec![("environment".to_owned(), line)], doubts: Vec::new() }
    }
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
