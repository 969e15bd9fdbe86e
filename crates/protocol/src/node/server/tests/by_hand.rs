//! Each rule on the smallest example, worked out by hand from its formula: two children and a model of one number x, 8 at
//! first. Child 1 minimises x^2/2 and child 2 (x - 4)^2/2, so their gradients are g1 = x and g2 = x - 4. All learning
//! rates are 1/2, and children make one step. The order is that in which they answer.

use crate::node::kinds::{ASSIGN, CANCEL, UPDATE};
use crate::node::server::{Server, ServerConfig, Traffic};
use crate::node::work::{Outcome, Work};
use crate::node::{Cx, Effect, Effects, Event, Node};
use crate::policy::fold::Counting;
use crate::policy::{Composition, Policy, fold, optimizer, table};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, Data, Head, Message, NodeId, Params, Pick, Progress, Seeds, Time};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The model after each commit.
fn models(policy: &str, order: &[u32]) -> Vec<f32> {
    models_with(policy, order, |_| {})
}

/// The same with other companions of the policy.
fn models_with(policy: &str, order: &[u32], change: impl FnOnce(&mut Composition)) -> Vec<f32> {
    let pick = Pick::<dyn Policy>::from(hcddl_yaml::parse(policy).unwrap().value);
    let mut composition = pick.build(&table()).unwrap_or_else(|error| panic!("{policy}: {error}"));
    change(&mut composition);
    let kind = composition.update;
    let mut sgd = Choice::named("sgd");
    sgd.options.insert("lr".to_owned(), if kind == UpdateKind::Gradient { 0.5 } else { 1.0 }.into());
    let config = ServerConfig {
        children: vec![NodeId(1), NodeId(2)],
        absent: BTreeSet::new(),
        rule: (fold::table().get(&composition.fold.name).unwrap().build)(&composition.fold, &()).unwrap(),
        // Child 2 has three times the samples.
        counting: match kind {
            UpdateKind::Gradient => Counting::Behind,
            _ => Counting::Held(Arc::new([(NodeId(1), 10), (NodeId(2), 30)].into_iter().collect())),
        },
        apply: (optimizer::table().get("sgd").unwrap().build)(&sgd, &()).ok(),
        update: kind,
        method: composition.local.method,
        uplink: None,
        traffic: Traffic::Broadcast,
        codec_up: None,
        codec_down: None,
        max_norm: None,
        lies: Arc::new([]),
        rounds: None,
        life: 0,
    };
    let mut server = Server::new(config, composition.policy, &Params::new(vec![8.0]), None);
    let (mut commits, mut given) = (Vec::new(), BTreeMap::new());
    let mut tell = |event: Event, given: &mut BTreeMap<NodeId, (Head, f32)>| {
        let mut events = VecDeque::from([event]);
        while let Some(event) = events.pop_front() {
            let mut out = Effects::default();
            server.on(&Cx { now: Time(1), me: NodeId(0), seeds: Seeds::all(1) }, event, &mut out);
            for effect in out.0 {
                match effect {
                    Effect::Run { job, work: Work::Fold(work) } => {
                        let outcome = Outcome::Folded(Box::new(fold::run(*work, &[])));
                        events.push_back(Event::Done { job, outcome });
                    }
                    Effect::Commit(commit) => commits.push(commit.model.values().unwrap()[0]),
                    Effect::Send { to, message } if message.kind == ASSIGN => {
                        given.insert(to, (message.head, message.params().unwrap().values().unwrap()[0]));
                    }
                    Effect::Send { to, message } if message.kind == CANCEL => {
                        given.remove(&to);
                    }
                    _ => {}
                }
            }
        }
    };
    tell(Event::Start, &mut given);
    let mut clocks = BTreeMap::new();
    for child in order {
        let from = NodeId(*child);
        let (head, x) = given.remove(&from).unwrap_or_else(|| panic!("{policy}: {from:?} has no work"));
        let g = if *child == 1 { x } else { x - 4.0 };
        let value = match kind {
            UpdateKind::Gradient => g,
            UpdateKind::Delta => -0.5 * g,
            UpdateKind::Model => x - 0.5 * g,
        };
        let clock = clocks.entry(from).and_modify(|clock| *clock += 1).or_insert(1u64);
        let detail = Progress { clock: *clock, ..head.detail.into() }.into();
        let head = Head { base: head.version, samples: 10, steps: 1, detail, ..head };
        let tensor = Data::Dense(Params::new(vec![value]));
        let message = Message::with(UPDATE, head, "update", tensor);
        tell(Event::Received { from, message }, &mut given);
    }
    commits
}

#[test]
fn asynchronous_rules() {
    let cases: &[(&str, &[u32], &[f32])] = &[
        // 8 - 4/2, then the gradient that child 1 took at 8, then the one that child 2 took at 6.
        ("async", &[2, 1, 2], &[6.0, 2.0, 1.0]),
        // tau 0, 0 and 2: the last gradient, 8, counts half.
        ("staleness_aware", &[2, 2, 1], &[6.0, 5.0, 3.0]),
        // At 6 the gradient 8 of child 1 is 2 away from its own model: 8 + 8 * 8 (6 - 8)/64 = 6.
        ("dc_asgd(0.015625)", &[2, 1], &[6.0, 3.0]),
        // A fresh gradient is not corrected: 2 at 6. With MXNet's single copy it is, by the last step: 2 + 4 (6 - 8)/8 = 1.
        ("dc_asgd(0.125)", &[2, 2], &[6.0, 5.0]),
        ("{name: dc_asgd, lambda: 0.125, snapshot: shared}", &[2, 2], &[6.0, 5.5]),
        // lambda_t = 1/8 / sqrt(8 * 8): 8 + 8 * 8 (6 - 8)/64 = 6.
        ("{name: dc_asgd_a, lambda: 0.125, decay: 0}", &[2, 1], &[6.0, 3.0]),
        // The gradient of child 1 has a delay of 1: ignored, or used, or begun anew.
        ("ringmaster(1)", &[2, 1, 1], &[6.0, 3.0]),
        ("ringmaster(2)", &[2, 1, 2], &[6.0, 2.0, 1.0]),
        ("{name: ringmaster, threshold: 1, cancel: true}", &[2, 1], &[6.0, 3.0]),
        // Both answer before a commit: (8 + 4)/2, then (5 + 1)/2.
        ("k_async(2)", &[2, 1, 1, 2], &[5.0, 3.5]),
        // Child 2 sends both at first, (4 + 4)/2; then 8, from the first model, and 2.
        ("k_batch_async(2)", &[2, 2, 1, 2], &[6.0, 3.5]),
        // a = 1/2, and with tau = 1 half of that: 8 + (6 - 8)/2, 7 + (4 - 7)/4.
        ("{name: fedasync, alpha: 0.5, a: 1}", &[2, 1], &[7.0, 6.25]),
        // (-2 - 2)/2, then (-4/2 - 1)/2 as the first is one version old.
        ("{name: fedbuff, k: 2, exponent: 1}", &[2, 2, 1, 2], &[6.0, 4.5]),
        // Applied as they come, but nobody goes on before both are in.
        ("ssp(0)", &[2, 1, 2, 1], &[6.0, 2.0, 3.0, 2.0]),
        ("waves", &[2, 1, 2, 1], &[6.0, 2.0, 3.0, 2.0]),
        // One at a time, so that child 2 begins with what child 1 has made of it.
        ("waves(1)", &[1, 2, 1, 2], &[4.0, 4.0, 2.0, 3.0]),
    ];
    for (policy, order, expected) in cases {
        assert_eq!(models(policy, order), *expected, "{policy}");
    }
}

/// The gradients are halved by the step of 1/2 that children made: 2 at 8; then 4, taken at 8, with lambda 1/16 at 6:
/// 4 + 4 * 4 (6 - 8)/16 = 2.
#[test]
fn delays_of_changes_are_compensated_as_those_of_gradients() {
    let found = models_with("dc_asgd(0.0625)", &[2, 1], |composition| composition.update = UpdateKind::Delta);
    assert_eq!(found, [6.0, 4.0]);
}

/// Two changes of -2: any mean of them is -2, whatever the size of the buffer.
#[test]
fn buffers_take_other_means_as_they_are() {
    for fold in ["mean", "weighted", "median", "trimmed_mean", "geometric_median"] {
        let policy = "{name: fedbuff, k: 2, exponent: 0}";
        let found = models_with(policy, &[2, 2], |composition| composition.fold = Choice::named(fold));
        assert!((found[0] - 6.0).abs() < 1e-4, "{fold}: {found:?}");
    }
}

#[test]
fn rounds_of_the_newest_version() {
    let cases: &[(&str, &[u32], &[f32])] = &[
        // The first one to answer makes the version; the other begins anew.
        ("k_sync(1)", &[2, 1], &[6.0, 3.0]),
        // Two batches of child 2, then one of each at 6: (6 + 2)/2. Child 1 is stopped, or its old gradient is ignored.
        ("k_batch_sync(2)", &[2, 2, 1, 2], &[6.0, 4.0]),
        ("rennala(2)", &[2, 2, 1, 1, 2], &[6.0, 4.0]),
    ];
    for (policy, order, expected) in cases {
        assert_eq!(models(policy, order), *expected, "{policy}");
    }
}

#[test]
fn rounds_of_everybody() {
    let cases: &[(&str, &[f32])] = &[
        // Changes -4 and -2, by samples 1 to 3: -10/4; then -2.75 and -.75.
        ("hierfavg", &[5.5, 4.25]),
        ("fedavg", &[5.5, 4.25]),
        // Plain means: -3, then (-2.5 - .5)/2.
        ("hfa", &[5.0, 3.5]),
        // As many steps as fit in, here one each: the mean of the models 4 and 6, then of 2.5 and 4.5.
        ("esync", &[5.0, 3.5]),
        // Sums of gradients: 8 + 4, then 2 - 2.
        ("fsa", &[2.0, 2.0]),
    ];
    for (policy, expected) in cases {
        assert_eq!(models(policy, &[1, 2, 2, 1]), *expected, "{policy}");
    }
}
