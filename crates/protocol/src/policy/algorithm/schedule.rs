//! The two schedules on which most algorithms are only a rule. Rust's policies and Python's base classes both follow them.

use crate::policy::ServerView;
use hcddl_domain::NodeId;

/// What a schedule does after an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Wait,
    /// All pending updates.
    Aggregate,
    /// Gives work to so many idle clients; `None` for all.
    Start(Option<usize>),
}

#[must_use]
pub fn default_size(view: &ServerView<'_>) -> usize {
    (view.children.count() / 2).clamp(1, 10)
}

#[must_use]
pub fn buffered(view: &ServerView<'_>, size: usize, concurrency: Option<usize>) -> Step {
    if view.pending.len() >= size.max(1) {
        return Step::Aggregate;
    }
    Step::Start(concurrency.map(|most| most.saturating_sub(view.children.busy_count())))
}

#[must_use]
pub fn rounds(view: &ServerView<'_>, clients: Option<usize>) -> Step {
    match (view.children.busy_count(), view.pending.len(), view.children.free_count()) {
        (0, 1.., _) => Step::Aggregate,
        (0, 0, 1..) => Step::Start(clients),
        _ => Step::Wait,
    }
}

/// Draws so many idle clients without replacement, or takes all. `draws` counts the random streams that have been used.
pub fn sample(view: &ServerView<'_>, count: Option<usize>, draws: &mut u64) -> Vec<NodeId> {
    let idle = view.children.free_count();
    let Some(count) = count else {
        return (0..idle).filter_map(|rank| view.children.nth_free(rank)).collect();
    };
    let mut stream = view.stream("clients", *draws);
    *draws += 1;
    // Ranks, ascending. A list of all idle clients would cost each event time in proportion to their number.
    let mut taken: Vec<usize> = Vec::new();
    let draw = |_| {
        let among_the_rest = stream.below((idle - taken.len()) as u64) as usize;
        let skipped =
            taken.iter().enumerate().take_while(|(before, rank)| **rank <= among_the_rest + before).count();
        taken.insert(skipped, among_the_rest + skipped);
        view.children.nth_free(among_the_rest + skipped)
    };
    (0..count.min(idle)).filter_map(draw).collect()
}
