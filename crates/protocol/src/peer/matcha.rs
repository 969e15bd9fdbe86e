//! MATCHA: the graph is taken apart into matchings, pairs that can talk at the same time, and in each round every matching
//! is used or not, by lot, so that only a part of all links costs time (Wang et al., MATCHA: Speeding Up Decentralized SGD
//! via Matching Decomposition Sampling, arXiv 1905.09435). Matchings that hold the graph together are drawn more often.
//! The step is that of D-PSGD, with W = I - alpha L of the links that were drawn. The lot is a function of seed and round.

use super::d_psgd::Dpsgd;
use super::formula::{Formula, Links, Lot, Round, Step};
use super::rounds;
use super::{Drawn, PeerAlgorithm, PeerRow, PeerSetup, StepSize};
use crate::node::Node;
use crate::node::peer::PeerState;
use crate::topology::mixing::greatest;
use hcddl_domain::{Choice, OptionError, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

pub(super) const ROW: PeerRow = PeerRow {
    name: "matcha",
    summary: "D-PSGD over matchings sampled each round within a communication budget (MATCHA)",
    example: "{name: matcha, lr: 0.1, budget: 0.5}",
    positional: &["lr", "budget"],
    options: options::<Options>,
    build,
};

#[derive(Clone, Copy, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Learning rate (eta).
    lr: f32,
    /// Average fraction of the matchings used per round, up to 1.
    budget: f64,
}

impl Default for Options {
    fn default() -> Self {
        Self { lr: 0.1, budget: 0.5 }
    }
}

#[derive(Clone, Copy)]
struct Matcha {
    step: Dpsgd,
    budget: f64,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    let Options { lr, budget } = choice.options()?;
    OptionError::check(budget > 0.0 && budget <= 1.0, "budget", budget, "above 0, at most 1")?;
    let step = Dpsgd { steps: StepSize::new(lr, 0.0)?, is_fixed: true };
    Ok(Arc::new(Matcha { step, budget }))
}

impl PeerAlgorithm for Matcha {
    fn node(&self, setup: PeerSetup, state: Option<PeerState>) -> Box<dyn Node> {
        rounds::peer(Arc::new(*self), setup, state)
    }

    fn drawn(&self, peers: usize, links: &[(u32, u32)]) -> Option<Drawn> {
        let matching = matchings(peers, links);
        let count = matching.iter().max().map_or(0, |last| *last as usize + 1);
        let chances = chances(peers, links, &matching, count, self.budget);
        let weight = weight(peers, links, &matching, &chances);
        let links = matching.iter().map(|m| (*m, chances[*m as usize])).collect();
        Some(Drawn { links, weight })
    }

    fn codes(&self) -> bool {
        true
    }
}

impl Formula for Matcha {
    fn next(&self, done: u64, at: &Round<'_>) -> Step {
        self.step.next(done, at)
    }

    fn draws(&self) -> bool {
        true
    }

    fn links(&self, setup: &PeerSetup, lot: Lot, round: u64) -> Links {
        let is_drawn = |(matching, chance): &(u32, f64)| {
            let seed = lot.seeds.interleaving;
            Stream::new(seed, "matching", u64::from(*matching), round).uniform() < *chance
        };
        let both = setup.neighbours.iter().zip(&setup.drawn);
        let heard: Vec<_> = both.filter(|(_, drawn)| is_drawn(drawn)).map(|(link, _)| *link).collect();
        Links { told: heard.iter().map(|(neighbour, _)| *neighbour).collect(), heard }
    }
}

/// The matching of each link: the first in which neither end has another one.
fn matchings(peers: usize, links: &[(u32, u32)]) -> Vec<u32> {
    let mut taken: Vec<Vec<bool>> = vec![Vec::new(); peers];
    let is_taken = |taken: &[bool], m: usize| taken.get(m).copied().unwrap_or(false);
    let mut of_link = Vec::with_capacity(links.len());
    for &(a, b) in links {
        let (a, b) = (a as usize, b as usize);
        let m =
            (0..).find(|m| !is_taken(&taken[a], *m) && !is_taken(&taken[b], *m)).expect("there is another");
        for end in [a, b] {
            let len = taken[end].len().max(m + 1);
            taken[end].resize(len, false);
            taken[end][m] = true;
        }
        of_link.push(m as u32);
    }
    of_link
}

/// More peers than this draw all matchings alike: the search costs their number for each of its steps.
const PEERS_MAX: usize = 1000;
/// Steps of the ascent to the best chances.
const ASCENT: usize = 60;

/// The chance of each matching: those that make the mean graph's algebraic connectivity greatest, with the mean chance
/// given (the paper's problem 4). Ascent along its derivative: for a matching sum (v_a - v_b)^2 over its links, with v
/// the vector that belongs to the connectivity.
fn chances(peers: usize, links: &[(u32, u32)], matching: &[u32], count: usize, budget: f64) -> Vec<f64> {
    let mut best = vec![budget; count];
    if budget >= 1.0 || peers > PEERS_MAX {
        return best;
    }
    let (mut chances, mut most_connected) = (best.clone(), 0.0);
    for step in 0..ASCENT {
        // The least eigenvalue of L is the greatest of c I - L, where c is above all of them.
        let bound = 2.0 * chances.iter().sum::<f64>();
        let (value, v) = greatest(peers, |x, y| {
            laplacian(links, |link| chances[matching[link] as usize], x, y);
            y.iter_mut().zip(x).for_each(|(y, x)| *y = bound * x - *y);
        });
        let value = bound - value;
        if value > most_connected {
            (most_connected, best) = (value, chances.clone());
        }
        let mut slope = vec![0.0; count];
        for (&(a, b), m) in links.iter().zip(matching) {
            slope[*m as usize] += (v[a as usize] - v[b as usize]) * (v[a as usize] - v[b as usize]);
        }
        let most = slope.iter().copied().fold(f64::MIN_POSITIVE, f64::max);
        let rate = 0.3 / (1.0 + step as f64).sqrt() / most;
        let moved: Vec<f64> = chances.iter().zip(&slope).map(|(p, s)| p + rate * s).collect();
        chances = projected(&moved, budget * count as f64);
    }
    best
}

/// y = L x, with a weight for each link.
fn laplacian(links: &[(u32, u32)], weight: impl Fn(usize) -> f64, x: &[f64], y: &mut [f64]) {
    y.fill(0.0);
    for (link, &(a, b)) in links.iter().enumerate() {
        let flow = weight(link) * (x[a as usize] - x[b as usize]);
        y[a as usize] += flow;
        y[b as usize] -= flow;
    }
}

/// The nearest chances, from 0 to 1, that have this sum.
fn projected(values: &[f64], sum: f64) -> Vec<f64> {
    let shifted = |by: f64| values.iter().map(|value| (value - by).clamp(0.0, 1.0)).collect::<Vec<f64>>();
    let (mut low, mut high) = (-2.0, 2.0 + values.iter().copied().fold(0.0, f64::max));
    for _ in 0..60 {
        let middle = 0.5 * (low + high);
        if shifted(middle).iter().sum::<f64>() > sum { low = middle } else { high = middle }
    }
    shifted(0.5 * (low + high))
}

/// The weight alpha of a link that is drawn: the one with which a round brings peers closest on average, by the greatest
/// eigenvalue of I - 2 alpha L + alpha^2 (L^2 + 2 V), L = sum p_m L_m and V = sum p_m (1 - p_m) L_m (the paper's theorem 2).
fn weight(peers: usize, links: &[(u32, u32)], matching: &[u32], chances: &[f64]) -> f64 {
    let mut degrees = vec![0u32; peers];
    links.iter().for_each(|(a, b)| [a, b].into_iter().for_each(|end| degrees[*end as usize] += 1));
    let safe = 1.0 / (1.0 + f64::from(degrees.into_iter().max().unwrap_or(0)));
    if peers > PEERS_MAX {
        return safe;
    }
    let chance = |link: usize| chances[matching[link] as usize];
    let spread = |alpha: f64| {
        let multiply = |x: &[f64], y: &mut [f64]| {
            let [mut once, mut twice, mut varied] = [(); 3].map(|()| vec![0.0; x.len()]);
            laplacian(links, chance, x, &mut once);
            laplacian(links, chance, &once, &mut twice);
            laplacian(links, |link| chance(link) * (1.0 - chance(link)), x, &mut varied);
            for (i, y) in y.iter_mut().enumerate() {
                *y = x[i] - 2.0 * alpha * once[i] + alpha * alpha * (twice[i] + 2.0 * varied[i]);
            }
        };
        greatest(peers, multiply).0
    };
    // Convex in alpha: a search by thirds.
    let (mut low, mut high) = (0.0, 1.0);
    for _ in 0..30 {
        let (a, b) = (low + (high - low) / 3.0, high - (high - low) / 3.0);
        if spread(a) < spread(b) { high = b } else { low = a }
    }
    0.5 * (low + high)
}
