//! Small jobs in groups against the same jobs one by one.

use crate::Line;
use crate::measure::{median, ready, timed};
use hcddl::domain::work::{Train, UpdateKind};
use hcddl::domain::{NodeId, Params};
use hcddl::learn::group::Groups;
use std::hint::black_box;

const CLIENTS: u32 = 48;
const PAIRS: usize = 101;

pub fn against_alone() -> Vec<Line> {
    let line = |(hidden, batch): (&str, usize)| {
        let learner = ready(&format!(
            "topology: flat({CLIENTS})\ndata: digits\nmodel: {{name: mlp, hidden: {hidden}}}\ntraining: {{rounds: 1, batch: {batch}}}\n"
        ))
        .learner;
        let job = Train::new(Params::new(learner.init(1)), 1, UpdateKind::Delta);
        let nodes = || (1..=CLIENTS).map(NodeId);
        let alone = || nodes().for_each(|node| drop(black_box(learner.train(node, &job))));
        let together = || {
            let mut groups = Groups::new(1);
            let members: Vec<_> =
                nodes().filter_map(|node| Some((learner.join(&mut groups, node, &job)?, node))).collect();
            assert_eq!(members.len(), CLIENTS as usize, "these jobs are small");
            members.iter().for_each(|(member, node)| drop(black_box(learner.train_in(member, *node, &job))));
        };
        let ratio = median((0..PAIRS).map(|_| timed(together).1.cpu_s / timed(alone).1.cpu_s).collect());
        Line::new(format!("MLP of {hidden}, batch {batch}"), format!("{ratio:.2} of the time"), "")
    };
    ["[128]", "[256, 256]"]
        .into_iter()
        .flat_map(|hidden| [1, 4, 8, 16].map(|batch| line((hidden, batch))))
        .collect()
}
