//! Predators chase a faster prey between obstacles: `simple_tag` of the Multi-Agent Particle Environment (Lowe et al.,
//! Multi-Agent Actor-Critic for Mixed Cooperative-Competitive Environments, arXiv 1706.02275; Terry et al., PettingZoo, arXiv
//! 2009.14471), as DiNNO's authors changed it (Yu, Vincent and Schwager, arXiv 2110.14012): obstacles that stand still at
//! fixed places and are not seen, rewards shaped by distance, and a prey that flees from the nearest predator.

use super::{Actions, Body, BuildEnvironment, Environment, Episode, Space};
use hcddl_domain::{OptionError, Row, Stream, math, options};
use serde::Deserialize;
use std::sync::Arc;

const STEP_S: f64 = 0.1;
/// Share of its speed that a body loses in a step.
const DAMPING: f64 = 0.25;
/// Force for each unit of length that two bodies lie within each other.
const CONTACT_FORCE: f64 = 100.0;
/// Over this length contact sets in.
const CONTACT_MARGIN: f64 = 0.001;
/// So far out, on either axis, the prey no longer runs outwards.
const PREY_BOUND: f64 = 1.2;
/// For each predator that touches the prey, to every predator.
const TAG_REWARD: f64 = 10.0;
/// For each unit of distance of each predator to the prey, to every predator.
const DISTANCE_REWARD: f64 = -0.1;
const OBSTACLE_RADIUS: f64 = 0.2;
/// Where the obstacles stand.
const OBSTACLES: [[f64; 2]; 8] =
    [[-1.2, -0.6], [0.1, -1.1], [-0.3, 0.4], [0.9, 0.75], [-0.9, 1.2], [-0.1, 1.3], [-1.2, 0.0], [1.3, 0.0]];

/// What a kind of runner can do; all weigh 1.
#[derive(Clone, Copy, Debug)]
struct Kind {
    name: &'static str,
    radius: f64,
    force: f64,
    speed_max: f64,
}

const PREDATOR: Kind = Kind { name: "predator", radius: 0.075, force: 3.0, speed_max: 1.0 };
const PREY: Kind = Kind { name: "prey", radius: 0.05, force: 4.0, speed_max: 1.3 };

#[derive(Clone, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct SimpleTag {
    /// Predators; all of them learn.
    predators: usize,
    /// Obstacles, from 0 to 8.
    obstacles: usize,
    /// Steps per episode; all agents act in each step. DiNNO's 200 counts the turns of its four agents separately.
    steps: usize,
}

impl Default for SimpleTag {
    fn default() -> Self {
        Self { predators: 3, obstacles: OBSTACLES.len(), steps: 50 }
    }
}

/// Its row.
pub fn row() -> Row<BuildEnvironment> {
    Row {
        name: "simple_tag",
        summary: "predators learn to catch a faster prey that flees from the nearest one, between obstacles",
        example: "{name: simple_tag, predators: 3, obstacles: 8, steps: 50}",
        positional: &[],
        options: options::<SimpleTag>,
        build: |choice, _| {
            let own: SimpleTag = choice.options()?;
            let SimpleTag { predators, obstacles, steps } = own;
            OptionError::check((1..=100).contains(&predators), "predators", predators, "1 to 100")?;
            OptionError::check(obstacles <= OBSTACLES.len(), "obstacles", obstacles, "0 to 8")?;
            OptionError::check((1..=100_000).contains(&steps), "steps", steps, "1 to 100000")?;
            Ok(Arc::new(own))
        },
    }
}

impl Environment for SimpleTag {
    /// An agent sees its own velocity and place, where the others are from there, and the prey's velocity. It pushes itself
    /// by five numbers, each cut to lie from 0 to 1: nothing, right, left, up, down.
    fn space(&self) -> Space {
        let observation = 4 + 2 * self.predators + 2;
        Space { agents: self.predators, observation, actions: Actions::Numbers(5), steps: self.steps }
    }

    fn begin(&self, mut chance: Stream) -> Box<dyn Episode> {
        let mut runner = |_| {
            let mut within = || 2.0 * chance.uniform() - 1.0;
            Runner { at: [within(), within()], velocity: [0.0; 2] }
        };
        let runners = (0..=self.predators).map(&mut runner).collect();
        Box::new(Game { runners, obstacles: OBSTACLES[..self.obstacles].to_vec() })
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Runner {
    at: [f64; 2],
    velocity: [f64; 2],
}

/// The predators, then the prey.
#[derive(Clone, Debug)]
struct Game {
    runners: Vec<Runner>,
    obstacles: Vec<[f64; 2]>,
}

fn minus(a: [f64; 2], b: [f64; 2]) -> [f64; 2] {
    [a[0] - b[0], a[1] - b[1]]
}

fn length(a: [f64; 2]) -> f64 {
    (a[0] * a[0] + a[1] * a[1]).sqrt()
}

/// The force that another body at `from` exerts on one at `at`: CONTACT_FORCE times how deep they lie within each other,
/// smoothed by a softplus.
fn contact(at: [f64; 2], from: [f64; 2], radii: f64) -> [f64; 2] {
    let apart = minus(at, from);
    let distance = length(apart);
    let depth = (radii - distance) / CONTACT_MARGIN;
    // Below this the force is less than 1e-17; and two bodies at the same place push each other in no direction.
    if depth < -40.0 || distance == 0.0 {
        return [0.0; 2];
    }
    let soft = depth.max(0.0) + math::ln(1.0 + math::exp(-depth.abs()));
    let force = CONTACT_FORCE * CONTACT_MARGIN * soft / distance;
    apart.map(|x| force * x)
}

impl Game {
    fn prey(&self) -> Runner {
        self.runners[self.runners.len() - 1]
    }

    fn predators(&self) -> &[Runner] {
        &self.runners[..self.runners.len() - 1]
    }

    fn kind(&self, runner: usize) -> Kind {
        if runner + 1 == self.runners.len() { PREY } else { PREDATOR }
    }

    /// Away from the nearest predator, at full force on the longer axis, and not further out than the bound.
    fn flight(&self) -> [f64; 2] {
        let prey = self.prey().at;
        let away = self.predators().iter().map(|predator| minus(prey, predator.at));
        let nearest = away.reduce(|a, b| if length(b) < length(a) { b } else { a }).unwrap_or_default();
        let longer = nearest[0].abs().max(nearest[1].abs());
        let outwards = |x: f64, push: f64| x.abs() >= PREY_BOUND && x * push > 0.0;
        let push = |axis: usize| {
            let push = if longer > 0.0 { nearest[axis] / longer } else { 0.0 };
            if outwards(prey[axis], push) { 0.0 } else { push }
        };
        [push(0), push(1)]
    }

    /// All forces at once, then all bodies move.
    fn advance(&mut self, pushes: impl Iterator<Item = [f64; 2]>) {
        let mut forces: Vec<[f64; 2]> =
            pushes.enumerate().map(|(i, push)| push.map(|x| self.kind(i).force * x)).collect();
        for (i, runner) in self.runners.iter().enumerate() {
            let mut add = |to: usize, force: [f64; 2], sign: f64| {
                forces[to][0] += sign * force[0];
                forces[to][1] += sign * force[1];
            };
            for (j, other) in self.runners.iter().enumerate().skip(i + 1) {
                let force = contact(runner.at, other.at, self.kind(i).radius + self.kind(j).radius);
                add(i, force, 1.0);
                add(j, force, -1.0);
            }
            for obstacle in &self.obstacles {
                add(i, contact(runner.at, *obstacle, self.kind(i).radius + OBSTACLE_RADIUS), 1.0);
            }
        }
        for (i, force) in forces.into_iter().enumerate() {
            let speed_max = self.kind(i).speed_max;
            let Runner { at, velocity } = &mut self.runners[i];
            for axis in 0..2 {
                velocity[axis] = velocity[axis] * (1.0 - DAMPING) + force[axis] * STEP_S;
            }
            let speed = length(*velocity);
            if speed > speed_max {
                *velocity = velocity.map(|v| v / speed * speed_max);
            }
            for axis in 0..2 {
                at[axis] += velocity[axis] * STEP_S;
            }
        }
    }

    /// What every predator gets: they are rewarded together.
    fn reward(&self) -> f64 {
        let prey = self.prey().at;
        let one = |predator: &Runner| {
            let distance = length(minus(prey, predator.at));
            let tag = if distance < PREDATOR.radius + PREY.radius { TAG_REWARD } else { 0.0 };
            DISTANCE_REWARD * distance + tag
        };
        self.predators().iter().map(one).sum()
    }
}

impl Episode for Game {
    fn observe(&self, to: &mut [f32]) {
        let width = to.len() / self.predators().len();
        for (i, seen) in to.chunks_exact_mut(width).enumerate() {
            let Runner { at, velocity } = self.runners[i];
            let others = self.runners.iter().enumerate().filter(|(j, _)| *j != i);
            let others = others.map(|(_, other)| minus(other.at, at));
            let all = [velocity, at].into_iter().chain(others).chain([self.prey().velocity]);
            seen.iter_mut().zip(all.flatten()).for_each(|(seen, value)| *seen = value as f32);
        }
    }

    fn step(&mut self, actions: &[f32], rewards: &mut [f32]) -> bool {
        let push = |action: &[f32]| {
            let cut = |i: usize| f64::from(action[i].clamp(0.0, 1.0));
            [cut(1) - cut(2), cut(3) - cut(4)]
        };
        let pushes: Vec<[f64; 2]> = actions.chunks_exact(5).map(push).chain([self.flight()]).collect();
        self.advance(pushes.into_iter());
        rewards.fill(self.reward() as f32);
        true
    }

    fn bodies(&self) -> Vec<Body> {
        let runner = |(i, runner): (usize, &Runner)| {
            let Kind { name, radius, .. } = self.kind(i);
            Body { name, at: runner.at, radius }
        };
        let obstacle = |at: &[f64; 2]| Body { name: "obstacle", at: *at, radius: OBSTACLE_RADIUS };
        self.obstacles.iter().map(obstacle).chain(self.runners.iter().enumerate().map(runner)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn still(at: [f64; 2]) -> Runner {
        Runner { at, velocity: [0.0; 2] }
    }

    fn game(runners: &[[f64; 2]], obstacles: &[[f64; 2]]) -> Game {
        Game { runners: runners.iter().map(|at| still(*at)).collect(), obstacles: obstacles.to_vec() }
    }

    /// Push 1 with force 3 for .1 s: speed .3, then .03 further. In the next step .75 x .3 + .3 = .525, and so on towards 1.2,
    /// of which only 1 is allowed.
    #[test]
    fn a_predator_speeds_up_by_hand() {
        let mut game = game(&[[0.0, 0.0], [0.9, 0.9]], &[]);
        let mut reward = [0.0];
        assert!(game.step(&[0.0, 7.0, 0.0, 0.0, -3.0], &mut reward), "7 counts as 1, -3 as 0");
        let Runner { at, velocity } = game.runners[0];
        assert!((velocity[0] - 0.3).abs() < 1e-12 && (at[0] - 0.03).abs() < 1e-12, "{at:?} {velocity:?}");
        assert_eq!((at[1], velocity[1]), (0.0, 0.0));
        game.step(&[0.0, 1.0, 0.0, 0.0, 0.0], &mut reward);
        assert!((game.runners[0].velocity[0] - 0.525).abs() < 1e-12);
        for _ in 0..20 {
            game.step(&[0.0, 1.0, 0.0, 0.0, 0.0], &mut reward);
        }
        assert!((game.runners[0].velocity[0] - 1.0).abs() < 1e-12);
    }

    /// The prey runs from the nearer predator, (.3, .1) away: with force 4 along (1, 1/3). At the bound only inwards.
    #[test]
    fn the_prey_flees_from_the_nearest() {
        let mut one = game(&[[0.0, 0.0], [2.0, 2.0], [0.3, 0.1]], &[]);
        let flight = one.flight();
        assert!((flight[0] - 1.0).abs() < 1e-12 && (flight[1] - 1.0 / 3.0).abs() < 1e-12, "{flight:?}");
        one.step(&[0.0; 10], &mut [0.0; 2]);
        assert!((one.prey().velocity[0] - 0.4).abs() < 1e-12);
        assert_eq!(game(&[[1.0, 1.0], [1.2, 1.1]], &[]).flight()[0], 0.0);
        assert_eq!(game(&[[1.3, 1.0], [1.2, 1.0]], &[]).flight(), [-1.0, 0.0]);
        assert_eq!(game(&[[1.0, 1.0], [1.0, 1.0]], &[]).flight(), [0.0, 0.0], "on top of it");
    }

    /// .05 deep within an obstacle: 100 x .05 = 5 outwards; exactly touching: 100 x .001 ln 2; apart: nothing.
    #[test]
    fn contact_by_hand() {
        let near = |force: [f64; 2], x: f64| (force[0] - x).abs() < 1e-9 && force[1] == 0.0;
        assert!(near(contact([0.225, 0.0], [0.0, 0.0], 0.275), 5.0));
        assert!(near(contact([-0.275, 0.0], [0.0, 0.0], 0.275), -0.1 * std::f64::consts::LN_2));
        assert_eq!(contact([0.4, 0.0], [0.0, 0.0], 0.275), [0.0; 2]);
        assert_eq!(contact([0.4, 0.1], [0.4, 0.1], 0.275), [0.0; 2]);
        // Both are moved, apart.
        let mut two = game(&[[0.0, 0.0], [0.0, 0.1], [9.0, 9.0]], &[]);
        two.advance([[0.0; 2]; 3].into_iter());
        assert!(two.runners[0].at[1] < 0.0 && two.runners[1].at[1] > 0.1);
        assert_eq!(two.runners[0].velocity[1], -two.runners[1].velocity[1]);
    }

    /// Predators at distances .1 (touching) and 1: 10 - .1 x 1.1 = 9.89 to each.
    #[test]
    fn rewards_by_hand() {
        assert!((game(&[[0.1, 0.0], [0.0, 1.0], [0.0, 0.0]], &[]).reward() - 9.89).abs() < 1e-12);
        assert!((game(&[[0.125, 0.0], [0.0, 0.0]], &[]).reward() + 0.0125).abs() < 1e-12, "not yet a tag");
    }

    #[test]
    fn what_a_predator_sees() {
        let mut game = game(&[[0.5, 0.0], [0.0, 1.0], [0.25, 0.25]], &[]);
        game.runners[2].velocity = [0.5, -0.5];
        let mut seen = [0.0; 20];
        game.observe(&mut seen);
        assert_eq!(seen[..10], [0.0, 0.0, 0.5, 0.0, -0.5, 1.0, -0.25, 0.25, 0.5, -0.5]);
        assert_eq!(seen[10..], [0.0, 0.0, 0.0, 1.0, 0.5, -1.0, 0.25, -0.75, 0.5, -0.5]);
    }
}
