//! A pole on a cart that must not fall: Barto, Sutton and Anderson, Neuronlike Adaptive Elements That Can Solve Difficult
//! Learning Control Problems, IEEE SMC 13(5), 1983, with the numbers of Gymnasium's `CartPole-v1`.

use super::{Actions, Body, BuildEnvironment, Environment, Episode, Space};
use hcddl_domain::{OptionError, Row, Stream, math, options};
use serde::Deserialize;
use std::sync::Arc;

const GRAVITY: f64 = 9.8;
const CART_KG: f64 = 1.0;
const POLE_KG: f64 = 0.1;
/// From the joint to the middle of the pole.
const HALF_POLE_M: f64 = 0.5;
const FORCE_N: f64 = 10.0;
const STEP_S: f64 = 0.02;
/// The cart leaves its track here.
const TRACK_M: f64 = 2.4;
/// 12 degrees: the pole counts as fallen.
const FALLEN_RAD: f64 = 12.0 * std::f64::consts::PI / 180.0;

#[derive(Clone, Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct CartPole {
    /// Maximum number of steps per episode.
    steps: usize,
}

impl Default for CartPole {
    fn default() -> Self {
        Self { steps: 500 }
    }
}

/// Its row.
pub fn row() -> Row<BuildEnvironment> {
    Row {
        name: "cart_pole",
        summary: "a cart is pushed left or right so that its pole stays up; each step gives a reward of 1",
        example: "{name: cart_pole, steps: 500}",
        positional: &["steps"],
        options: options::<CartPole>,
        build: |choice, _| {
            let own: CartPole = choice.options()?;
            OptionError::check((1..=100_000).contains(&own.steps), "steps", own.steps, "1 to 100000")?;
            Ok(Arc::new(own))
        },
    }
}

impl Environment for CartPole {
    fn space(&self) -> Space {
        Space { agents: 1, observation: 4, actions: Actions::Choices(2), steps: self.steps }
    }

    fn begin(&self, mut chance: Stream) -> Box<dyn Episode> {
        let mut near_zero = || 0.1 * chance.uniform() - 0.05;
        let (x, speed, angle, spin) = (near_zero(), near_zero(), near_zero(), near_zero());
        Box::new(Cart { x, speed, angle, spin })
    }
}

/// Position (m) and speed of the cart, angle (rad, 0 is upright) and angular speed of the pole.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Cart {
    x: f64,
    speed: f64,
    angle: f64,
    spin: f64,
}

impl Episode for Cart {
    fn observe(&self, to: &mut [f32]) {
        to.copy_from_slice(&[self.x, self.speed, self.angle, self.spin].map(|value| value as f32));
    }

    fn step(&mut self, actions: &[f32], rewards: &mut [f32]) -> bool {
        let force = if actions[0] > 0.5 { FORCE_N } else { -FORCE_N };
        let (sine, cosine) = (math::sin(self.angle), math::cos(self.angle));
        let all = CART_KG + POLE_KG;
        let pushed = (force + POLE_KG * HALF_POLE_M * self.spin * self.spin * sine) / all;
        let turning = (GRAVITY * sine - cosine * pushed)
            / (HALF_POLE_M * (4.0 / 3.0 - POLE_KG * cosine * cosine / all));
        let sliding = pushed - POLE_KG * HALF_POLE_M * turning * cosine / all;
        self.x += STEP_S * self.speed;
        self.speed += STEP_S * sliding;
        self.angle += STEP_S * self.spin;
        self.spin += STEP_S * turning;
        rewards[0] = 1.0;
        self.x.abs() <= TRACK_M && self.angle.abs() <= FALLEN_RAD
    }

    fn bodies(&self) -> Vec<Body> {
        let (reach, thick) = (2.0 * HALF_POLE_M, 0.05);
        let tip = [self.x + reach * math::sin(self.angle), reach * math::cos(self.angle)];
        vec![
            Body { name: "cart", at: [self.x, 0.0], radius: 2.0 * thick },
            Body { name: "tip of the pole", at: tip, radius: thick },
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// From rest and upright, pushed to the right with 10 N: the cart's acceleration is F/M less what the pole holds back.
    /// pushed = 10/1.1 = 9.0909; turning = -9.0909 / (.5 (4/3 - .1/1.1)) = -14.6341; sliding = 9.0909 + .05 x 14.6341/1.1 =
    /// 9.7561. After one step of .02 s the speeds are those times .02, and nothing has moved yet.
    #[test]
    fn a_push_by_hand() {
        let rest = Cart { x: 0.0, speed: 0.0, angle: 0.0, spin: 0.0 };
        for (action, sign) in [(1.0, 1.0), (0.0, -1.0)] {
            let (mut cart, mut reward) = (rest, [0.0]);
            assert!(cart.step(&[action], &mut reward));
            assert_eq!((reward, cart.x, cart.angle), ([1.0], 0.0, 0.0));
            assert!((cart.speed - sign * 0.195_122).abs() < 1e-6, "{cart:?}");
            assert!((cart.spin + sign * 0.292_683).abs() < 1e-6, "{cart:?}");
        }
    }

    #[test]
    fn it_ends_when_the_pole_has_fallen_or_the_track_ends() {
        let mut reward = [0.0];
        let leaning = Cart { x: 0.0, speed: 0.0, angle: 0.2, spin: 1.0 };
        assert!(!leaning.clone().step(&[1.0], &mut reward), "0.22 rad are more than 12 degrees");
        let leaving = Cart { x: 2.39, speed: 1.0, angle: 0.0, spin: 0.0 };
        assert!(!leaving.clone().step(&[0.0], &mut reward) && reward == [1.0]);
    }
}
