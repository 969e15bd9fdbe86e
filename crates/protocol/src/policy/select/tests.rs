//! Laws of every selector, and what each of them prefers.

use super::*;
use hcddl_domain::{Pick, Seeds, Time, Version};
use std::collections::BTreeSet;

/// Calls a selector as a server would.
struct Server {
    selector: Box<dyn Selector>,
    round: u64,
}

impl Server {
    fn new(text: &str) -> Self {
        let pick = Pick::<dyn Selector>::from(hcddl_yaml::parse(text).unwrap().value);
        let mut selector = pick.build(&table()).unwrap_or_else(|error| panic!("{text}: {error}"));
        // Child i has 10 i samples.
        selector.meet(&|| (1..=20).map(|i| (NodeId(i), 10 * u64::from(i))).collect());
        Self { selector, round: 0 }
    }

    fn choose(&mut self, wanted: usize, candidates: &[NodeId]) -> Vec<NodeId> {
        let view = ServerView {
            now: Time(self.round),
            version: Version(self.round),
            commits: 0,
            children: &crate::policy::Children::default(),
            pending: &Default::default(),
            contributors: &[],
            seeds: Seeds::all(1),
            me: NodeId(0),
        };
        self.round += 1;
        let chosen = self.selector.select(wanted, candidates, self.round - 1, &view);
        let distinct: BTreeSet<NodeId> = chosen.iter().copied().collect();
        let wanted = if self.selector.is_poisson() { chosen.len() } else { wanted };
        assert_eq!((chosen.len(), distinct.len()), (wanted, wanted), "{chosen:?} of {candidates:?}");
        assert!(chosen.iter().all(|child| candidates.contains(child)), "{chosen:?} of {candidates:?}");
        chosen
    }

    /// Child i takes i seconds, and learns as the loss says.
    fn answer(&mut self, child: NodeId, loss: Option<f64>) {
        let took = Span::from_millis(1000 * u64::from(child.0));
        self.selector.heard(&Answer { child, round: self.round - 1, took, samples: 10, loss });
    }

    /// How often each was chosen, when all answer.
    fn counts(&mut self, wanted: usize, rounds: usize, loss: impl Fn(NodeId) -> f64) -> Vec<usize> {
        let mut counts = vec![0; 21];
        for _ in 0..rounds {
            for child in self.choose(wanted, &children(20)) {
                counts[child.0 as usize] += 1;
                self.answer(child, Some(loss(child)));
            }
        }
        counts
    }
}

fn children(n: u32) -> Vec<NodeId> {
    (1..=n).map(NodeId).collect()
}

#[test]
fn every_row_chooses_as_many_as_are_wanted_whoever_comes_and_goes() {
    for row in table().rows() {
        let run = |saved_at: Option<usize>| {
            let mut server = Server::new(row.name);
            let mut all = Vec::new();
            for round in 0..60 {
                if saved_at == Some(round) {
                    let state = server.selector.save();
                    server.selector = Server::new(row.name).selector;
                    server.selector.load(&state).unwrap();
                    assert_eq!(server.selector.save(), state, "{}", row.name);
                }
                let away = NodeId(1 + (round % 7) as u32);
                let here: Vec<NodeId> = children(9).into_iter().filter(|child| *child != away).collect();
                let chosen = server.choose(1 + round % 7, &here);
                // Some answer nothing, some what cannot be used, as in a timing-only run.
                for child in chosen.iter().skip(round % 2) {
                    server.answer(*child, (round % 3 > 0).then_some(f64::from(child.0)));
                }
                all.push(chosen);
            }
            all
        };
        assert_eq!(run(None), run(Some(31)), "{} goes on as if nothing had happened", row.name);
    }
}

#[test]
fn uniform_and_round_robin_are_fair_and_by_samples_is_not() {
    let counts = Server::new("round_robin").counts(6, 100, |_| 1.0);
    assert_eq!(counts[1..], [30; 20]);
    let counts = Server::new("uniform").counts(5, 2000, |_| 1.0);
    assert!(counts[1..].iter().all(|n| (430..570).contains(n)), "{counts:?}");
    // One of 20: p_i = i / 210.
    let counts = Server::new("by_samples").counts(1, 21_000, |_| 1.0);
    let off = (1..=20).map(|i| (counts[i] as f64 - 100.0 * i as f64).abs() / (100.0 * i as f64).sqrt());
    assert!(off.fold(0.0, f64::max) < 4.0, "{counts:?}");
}

#[test]
fn a_turn_of_round_robin_may_last_several_rounds() {
    let mut server = Server::new("round_robin(3)");
    let chosen: Vec<u32> = (0..8).map(|_| server.choose(1, &children(2))[0].0).collect();
    assert_eq!(chosen, [1, 1, 1, 2, 2, 2, 1, 1]);
}

#[test]
fn power_of_choice_prefers_high_losses() {
    let mut server = Server::new("power_of_choice(20)");
    // With everybody drawn these are the highest losses, once all have said theirs.
    (0..4).for_each(|_| {
        server.counts(5, 1, |child| f64::from(child.0));
    });
    let mut chosen = server.choose(5, &children(20));
    chosen.sort_unstable();
    assert_eq!(chosen, (16..=20).map(NodeId).collect::<Vec<_>>());
}

#[test]
fn tifl_takes_a_round_from_one_tier() {
    let mut server = Server::new("{name: tifl, tiers: 4, chances: [0, 1, 0, 0]}");
    let counts = server.counts(5, 4, |_| 1.0);
    assert_eq!(counts[1..], [1; 20], "all are tried first");
    let mut chosen = server.choose(5, &children(20));
    chosen.sort_unstable();
    assert_eq!(chosen, (6..=10).map(NodeId).collect::<Vec<_>>(), "the second fastest five");
}

/// Children 1 to 10 are quick; of these the even ones have much to learn from.
#[test]
fn oort_prefers_useful_and_quick_children_and_tries_others() {
    let loss = |child: NodeId| if child.0.is_multiple_of(2) { 5.0 } else { 0.5 };
    let mut server = Server::new("{name: oort, explore_least: 0, explore_decay: 0.8, pace: 10s}");
    let counts = server.counts(4, 400, loss);
    let (useful, rest): (Vec<usize>, Vec<usize>) = (1..=20).partition(|i| *i <= 10 && i % 2 == 0);
    let of = |children: &[usize]| children.iter().map(|i| counts[*i]).sum::<usize>();
    assert!(of(&useful) > 5 * of(&rest), "{counts:?}");
    let tried = Server::new("{name: oort, explore: 1, explore_decay: 1}").counts(4, 5, loss);
    assert_eq!(tried[1..], [1; 20]);
}

#[test]
fn refuses_what_chooses_nobody() {
    for (text, key) in [
        ("power_of_choice(0)", "candidates"),
        ("tifl(0)", "tiers"),
        ("{name: tifl, tiers: 2, chances: [1]}", "chances"),
        ("{name: tifl, tiers: 2, chances: [0, 0]}", "chances"),
        ("{name: oort, explore: 2}", "explore"),
        ("{name: oort, window: 0}", "window"),
    ] {
        let pick = Pick::<dyn Selector>::from(hcddl_yaml::parse(text).unwrap().value);
        let error = pick.build(&table()).err().unwrap_or_else(|| panic!("{text}"));
        assert_eq!(error.key, key, "{text}");
    }
}

/// Two of five are not waited for, always the slowest ones: whoever never gets to answer must not come first for ever.
#[test]
fn who_is_told_to_stop_counts_as_tried() {
    for name in ["oort", "tifl", "power_of_choice"] {
        let mut server = Server::new(name);
        let mut chosen = [0; 11];
        for round in 0..200 {
            let mut now = server.choose(5, &children(10));
            now.sort_unstable();
            let (answered, stopped) = now.split_at(3);
            answered.iter().for_each(|child| server.answer(*child, Some(10.0 / (1.0 + f64::from(round)))));
            let waited = Span::from_millis(1000 * u64::from(answered[2].0));
            stopped.iter().for_each(|child| server.selector.gave_up(*child, waited));
            now.iter().for_each(|child| chosen[child.0 as usize] += 1);
        }
        // Those that are never heard take no more part than the others do.
        assert!(chosen[10] <= 120 && chosen[9] <= 120, "{name}: {chosen:?}");
    }
}

#[test]
fn a_child_that_is_stopped_for_ever_can_be_stored() {
    let mut server = Server::new("oort");
    for _ in 0..3000 {
        server.selector.gave_up(NodeId(3), Span::from_millis(20));
    }
    let state = server.selector.save();
    Server::new("oort").selector.load(&state).unwrap();
}

/// A fifth of two places is a place in every other round or so, not none.
#[test]
fn oort_explores_also_where_few_are_wanted() {
    let counts = Server::new("oort").counts(1, 200, |_| 1.0);
    assert!(counts[1..].iter().all(|times| *times > 0), "{counts:?}");
}
