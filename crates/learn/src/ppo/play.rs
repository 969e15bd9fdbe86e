//! Episodes, played by an actor, and what can be learned from them.

use super::policy::Policy;
use crate::batch::{Batch, Targets};
use crate::environment::{Body, Environment, Episode, Space};
use crate::model::{Network, Workspace};
use hcddl_domain::Stream;

/// What an agent went through in an episode, step after step.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Track {
    /// What it saw: `[steps, observation]`.
    pub observations: Vec<f32>,
    /// What it did: `[steps, values of an action]`.
    pub actions: Vec<f32>,
    /// Logarithms of the probabilities that its policy gave these actions.
    pub log_probabilities: Vec<f64>,
    /// What it got.
    pub rewards: Vec<f32>,
}

/// Who plays, and where.
#[derive(Clone, Copy)]
pub struct Players<'a> {
    /// The world.
    pub environment: &'a dyn Environment,
    /// The network behind every learning agent.
    pub actor: &'a Network,
    /// How its outputs become actions.
    pub policy: Policy,
}

struct Game {
    episode: Box<dyn Episode>,
    chance: Stream,
    tracks: Vec<Track>,
    goes_on: bool,
}

impl Players<'_> {
    /// Plays an episode for each key, which names all chance in it; returns the tracks of its agents, episode after episode.
    ///
    /// They are played side by side, so that the actor sees what all agents see in one batch. No bits depend on it.
    pub fn play(&self, work: &mut Workspace, params: &[f32], keys: impl Iterator<Item = u64>) -> Vec<Track> {
        let Space { agents, observation, steps, .. } = self.environment.space();
        let begin = |key| Game {
            episode: self.environment.begin(Stream::new(key, "world", 0, 0)),
            chance: Stream::new(key, "actions", 0, 0),
            tracks: vec![Track::default(); agents],
            goes_on: true,
        };
        let mut games: Vec<Game> = keys.map(begin).collect();
        let mut batch = Batch { steps: 1, ..Batch::default() };
        for _ in 0..steps {
            let mut going: Vec<&mut Game> = games.iter_mut().filter(|game| game.goes_on).collect();
            if going.is_empty() {
                break;
            }
            batch.samples = going.len() * agents;
            batch.x.resize(batch.samples * observation, 0.0);
            for (game, seen) in going.iter().zip(batch.x.chunks_exact_mut(agents * observation)) {
                game.episode.observe(seen);
            }
            let outputs = self.actor.predict(work, params, &batch);
            let outputs = outputs.chunks_exact(outputs.len() / going.len());
            for ((game, seen), outputs) in
                going.iter_mut().zip(batch.x.chunks_exact(agents * observation)).zip(outputs)
            {
                self.step(game, seen, outputs);
            }
        }
        games.into_iter().flat_map(|game| game.tracks).collect()
    }

    /// The bodies of an episode at its start and after each step: played once more, since it is a function of its key and
    /// of what its agents did.
    pub fn watch(&self, key: u64, tracks: &[Track]) -> Vec<Vec<Body>> {
        let mut episode = self.environment.begin(Stream::new(key, "world", 0, 0));
        let width = self.environment.space().actions.width();
        let mut rewards = vec![0.0; tracks.len()];
        let mut seen = vec![episode.bodies()];
        for step in 0..tracks.first().map_or(0, |track| track.rewards.len()) {
            let own = |track: &Track| track.actions[step * width..(step + 1) * width].to_vec();
            let actions: Vec<f32> = tracks.iter().flat_map(own).collect();
            episode.step(&actions, &mut rewards);
            seen.push(episode.bodies());
        }
        seen
    }

    /// All agents of a game act.
    fn step(&self, game: &mut Game, seen: &[f32], outputs: &[f32]) {
        let Space { agents, actions, .. } = self.environment.space();
        let (mut did, mut rewards) = (vec![0.0; agents * actions.width()], vec![0.0; agents]);
        let mut slope = vec![0.0; actions.outputs()];
        let seen = seen.chunks_exact(seen.len() / agents);
        let each = did.chunks_exact_mut(actions.width()).zip(outputs.chunks_exact(actions.outputs()));
        for ((track, seen), (did, outputs)) in game.tracks.iter_mut().zip(seen).zip(each) {
            self.policy.act(outputs, &mut game.chance, did);
            track.log_probabilities.push(self.policy.log_probability(outputs, did, &mut slope));
            track.observations.extend_from_slice(seen);
            track.actions.extend_from_slice(did);
        }
        game.goes_on = game.episode.step(&did, &mut rewards);
        game.tracks.iter_mut().zip(rewards).for_each(|(track, reward)| track.rewards.push(reward));
    }
}

/// Tracks one after another, as a batch to learn from.
#[derive(Clone, Debug, Default)]
pub struct Experience {
    /// Observations, and as targets what the critic should say of them.
    pub batch: Batch,
    /// Actions `[samples, values of an action]`.
    pub actions: Vec<f32>,
    /// What the policy that played gave them.
    pub log_probabilities: Vec<f64>,
    /// How much better each turned out than the critic had expected; normalised.
    pub advantages: Vec<f64>,
}

/// How rewards are passed back (see [`crate::environment::EnvironmentOptions`]).
#[derive(Clone, Copy, Debug)]
pub struct Credit {
    /// Factor for each step.
    pub gamma: f64,
    /// Share of what really came against what the critic expected.
    pub lambda: f64,
}

impl Credit {
    /// For each step t the advantage A_t = d_t + gamma lambda A_(t+1) with d_t = r_t + gamma V_(t+1) - V_t, where nothing comes
    /// after the last step (Schulman et al., arXiv 1506.02438). With lambda = 1 that is the discounted sum of all rewards from
    /// t on, less V_t.
    fn advantages(self, rewards: &[f32], values: &[f32], to: &mut Vec<f64>) {
        let start = to.len();
        to.resize(start + rewards.len(), 0.0);
        let (mut next, mut later) = (0.0, 0.0);
        for ((reward, value), to) in rewards.iter().zip(values).zip(&mut to[start..]).rev() {
            let value = f64::from(*value);
            later = f64::from(*reward) + self.gamma * next - value + self.gamma * self.lambda * later;
            next = value;
            *to = later;
        }
    }
}

impl Experience {
    /// What tracks teach, by a critic with these parameters.
    pub fn new(
        tracks: &[Track],
        critic: &Network,
        params: &[f32],
        credit: Credit,
        work: &mut Workspace,
    ) -> Self {
        let mut all = Self::default();
        for track in tracks {
            all.batch.x.extend_from_slice(&track.observations);
            all.actions.extend_from_slice(&track.actions);
            all.log_probabilities.extend_from_slice(&track.log_probabilities);
        }
        all.batch.samples = all.log_probabilities.len();
        all.batch.steps = 1;
        let values = critic.predict(work, params, &all.batch);
        let mut at = 0;
        for track in tracks {
            let own = &values[at..at + track.rewards.len()];
            credit.advantages(&track.rewards, own, &mut all.advantages);
            at += own.len();
        }
        let wanted = values.iter().zip(&all.advantages).map(|(value, a)| (f64::from(*value) + a) as f32);
        all.batch.targets = Targets::Values(wanted.collect());
        normalise(&mut all.advantages);
        all
    }
}

/// Mean 0 and standard deviation 1.
fn normalise(values: &mut [f64]) {
    let mean = values.iter().sum::<f64>() / values.len().max(1) as f64;
    let squares: f64 = values.iter().map(|value| (value - mean) * (value - mean)).sum();
    let deviation = (squares / (values.len().max(2) - 1) as f64).sqrt();
    values.iter_mut().for_each(|value| *value = (*value - mean) / (deviation + 1e-10));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rewards 1, 2, 4 and values 1, 1, 2 with gamma 1/2. lambda 1: the returns 1 + 1 + 1 = 3, 2 + 2 = 4, 4 less the
    /// values. lambda 0: r + V'/2 - V = 1/2, 2, 2.
    #[test]
    fn advantages_by_hand() {
        for (lambda, expected) in [(1.0, [2.0, 3.0, 2.0]), (0.0, [0.5, 2.0, 2.0])] {
            let mut got = vec![9.0];
            Credit { gamma: 0.5, lambda }.advantages(&[1.0, 2.0, 4.0], &[1.0, 1.0, 2.0], &mut got);
            assert_eq!(got[1..], expected, "lambda {lambda}");
        }
        let mut values = [1.0, 2.0, 3.0];
        normalise(&mut values);
        assert!(values.iter().zip([-1.0, 0.0, 1.0]).all(|(a, b)| (a - b).abs() < 1e-9), "{values:?}");
    }
}
