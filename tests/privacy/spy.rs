//! Fingerprints of every noise vector and mask that a node uses.

use hcddl::domain::work::UpdateKind;
use hcddl::domain::{JobId, Params, digest};
use hcddl::node::{Cx, Effect, Effects, Event, Node, NodeState, Outcome, Work};
use std::collections::{BTreeMap, BTreeSet};

/// Updates are clipped to almost nothing, so the signs of a result are those of its noise.
const LOUD: &str = "clip: 1.0e-9, noise: 1.0e8";

/// Scenarios of 40 rounds, each with the node to kill.
pub fn scenarios() -> Vec<(String, &'static str)> {
    let dp_sgd = format!(", privacy: {{{LOUD}}}");
    let fold = |tier: &str, name: &str| format!("tiers: {{{tier}: {{fold: {{name: {name}, {LOUD}}}}}}}");
    let secure =
        |scheme: &str| format!("tiers: {{global: {{secure: {{threshold: 0.51, scheme: {scheme}}}}}}}");
    let text = |topology: &str, privacy: &str, rest: &str| {
        format!(
            "topology: {topology}\nmodel: softmax\ntraining: {{rounds: 40, batch: 4{privacy}}}\n\
             devices: {{default: fixed(25ms)}}\nevaluation: {{every: 0}}\n{rest}\n"
        )
    };
    vec![
        (text("flat(1)", &dp_sgd, ""), "worker1"),
        (text("ring(3)", &dp_sgd, "peers: {algorithm: d_psgd}"), "peer1"),
        (text("flat(1)", "", &fold("global", "private")), "global"),
        (text("flat(1)", "", &fold("global", "dp_ftrl")), "global"),
        (text("{name: tree, fanout: [1, 1]}", "", &fold("local", "private")), "local1"),
        (text("{name: tree, fanout: [1, 1]}", "", &fold("local", "dp_ftrl")), "local1"),
        (text("flat(3)", "", &secure("pairwise")), "global"),
        (text("flat(4)", "", &secure("coded")), "worker1"),
    ]
}

/// Checks lines of the form `KIND FINGERPRINT` from a run of one of the scenarios; returns how many count.
pub fn assert_fresh<'a>(scenario: &str, lines: impl Iterator<Item = &'a str>) -> usize {
    let kind = ["secure", "fold", "privacy"].into_iter().find(|kind| scenario.contains(kind)).unwrap();
    let mut seen = BTreeSet::new();
    for line in lines.filter(|line| line.starts_with(kind)) {
        assert!(seen.insert(line), "used twice: {line}\n{scenario}");
    }
    assert!(seen.len() >= 40, "only {} fingerprints\n{scenario}", seen.len());
    seen.len()
}

pub fn around(inner: Box<dyn Node>, report: fn(String)) -> Box<dyn Node> {
    Box::new(Spy { inner, report, origins: BTreeMap::new() })
}

struct Spy {
    inner: Box<dyn Node>,
    report: fn(String),
    /// What to subtract from the result of a job.
    origins: BTreeMap<JobId, Params>,
}

fn signs(result: &Params, origin: &Params) -> u64 {
    let pairs = result.values().unwrap().iter().zip(origin.values().unwrap());
    pairs.take(64).fold(0, |signs, (result, origin)| (signs << 1) | u64::from(result > origin))
}

impl Node for Spy {
    fn on(&mut self, cx: &Cx, event: Event, out: &mut Effects) {
        if let Event::Done { job, outcome } = &event
            && let Some(origin) = self.origins.remove(job)
        {
            (self.report)(match outcome {
                Outcome::Trained(trained) => format!("privacy {}", signs(&trained.tensor, &origin)),
                Outcome::Folded(folded) => {
                    format!("fold {}", signs(folded.aggregate.as_ref().unwrap_or(&folded.model), &origin))
                }
                other => panic!("{other:?}"),
            });
        }
        let before = out.0.len();
        self.inner.on(cx, event, out);
        for effect in &out.0[before..] {
            let Effect::Run { job, work } = effect else { continue };
            let (model, is_model) = match work {
                Work::Train(train) => (&train.model, train.output == UpdateKind::Model),
                Work::Fold(fold) if fold.rule.privacy().is_some() => (&fold.base, !fold.keep_aggregate),
                Work::Mask(mask) => {
                    // Each is a private pair of a key and a sign.
                    let text = format!("{mask:?}");
                    for mask in text.split_once("masks: ").unwrap().1.split('(').skip(1) {
                        let mask = mask.split_once(')').unwrap().0;
                        (self.report)(format!("secure {}", digest::of_bytes(mask.as_bytes())));
                    }
                    continue;
                }
                _ => continue,
            };
            self.origins.insert(*job, if is_model { model.clone() } else { model.zeros() });
        }
    }

    fn save(&self) -> NodeState {
        self.inner.save()
    }
}
