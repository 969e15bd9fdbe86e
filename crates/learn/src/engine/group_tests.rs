//! Jobs in groups against the same jobs alone.

use super::tests::{choice, engine, job, plan};
use crate::group::{Groups, Member};
use crate::plan::LearningPlan;
use crate::{Learner, Train, Trained};
use hcddl_domain::NodeId;
use hcddl_domain::digest::of_values;
use hcddl_domain::work::UpdateKind;
use serde_json::json;

fn bits(trained: &Trained) -> impl PartialEq + std::fmt::Debug + use<> {
    (of_values(trained.tensor.values().unwrap()), trained.loss.to_bits(), trained.samples, trained.steps)
}

/// Whether the job has shared a pass with another one; to be asked after it was trained.
fn had_company(member: &Member) -> bool {
    member.joint(|_| None).is_some()
}

#[test]
fn a_job_in_a_group_has_the_bits_that_it_has_alone() {
    let models = [
        json!({"name": "softmax"}),
        json!({"name": "mlp", "hidden": [33, 1, 7], "activation": "tanh"}),
        // Sums of more than one block.
        json!({"name": "mlp", "hidden": [600, 530]}),
    ];
    for (model, batch) in models.iter().flat_map(|model| [(model, 1), (model, 5), (model, 16)]) {
        // Shards of 14 and 15 samples, so that batches differ.
        let engine = engine(&LearningPlan { model: choice(model.clone()), batch, ..plan(100) });
        let start = job(engine.init(1), 0, 1, UpdateKind::Delta);
        let kinds = [UpdateKind::Delta, UpdateKind::Gradient, UpdateKind::Model];
        let of = |i: usize| {
            (NodeId(32 + i as u32), Train { cursor: i as u64, output: kinds[i % 3], ..start.clone() })
        };
        let (jobs, mut groups): (Vec<_>, _) = ((0..12).map(of).collect(), Groups::new(1));
        let members: Vec<Member> =
            jobs.iter().map(|(node, job)| engine.join(&mut groups, *node, job).unwrap()).collect();
        for ((node, job), member) in jobs.iter().zip(&members).rev() {
            let (together, alone) = (engine.train_in(member, *node, job), engine.train(*node, job));
            assert_eq!(bits(&together.unwrap()), bits(&alone.unwrap()), "{model}, batch {batch}, {node}");
        }
        assert!(members.iter().all(had_company), "{model}, batch {batch}");
    }
}

#[test]
fn a_group_takes_no_job_of_another_model_and_none_once_it_has_begun() {
    let engine = engine(&LearningPlan { batch: 2, ..plan(4) });
    let [one, other] = [1, 2].map(|seed| job(engine.init(seed), 0, 1, UpdateKind::Delta));
    let mut groups = Groups::new(1);
    let mut join = |node, job| (engine.join(&mut groups, NodeId(node), job).unwrap(), NodeId(node), job);
    let train = |(member, node, job): &(Member, NodeId, &Train)| {
        assert_eq!(
            bits(&engine.train_in(member, *node, job).unwrap()),
            bits(&engine.train(*node, job).unwrap())
        );
        had_company(member)
    };
    let early = [join(1, &other), join(2, &one), join(3, &one)];
    assert!(train(&early[1]));
    let late = join(4, &one);
    assert_eq!([train(&early[0]), train(&early[2]), train(&late)], [false, true, false]);
}

#[test]
fn jobs_that_threads_take_at_once_are_in_different_groups() {
    let engine = engine(&LearningPlan { batch: 2, ..plan(4) });
    let (job, mut groups) = (job(engine.init(1), 0, 1, UpdateKind::Delta), Groups::new(3));
    let members =
        [1, 2, 3, 4].map(|node| (engine.join(&mut groups, NodeId(node), &job).unwrap(), NodeId(node)));
    members.iter().for_each(|(member, node)| drop(engine.train_in(member, *node, &job).unwrap()));
    assert_eq!(members.map(|(member, _)| had_company(&member)), [true, false, false, true]);
}

#[test]
fn a_member_without_samples_fails_alone() {
    let engine = engine(&LearningPlan { batch: 2, ..plan(4) });
    let (job, mut groups) = (job(engine.init(1), 0, 1, UpdateKind::Delta), Groups::new(1));
    let [server, worker] = [0, 1].map(|node| engine.join(&mut groups, NodeId(node), &job).unwrap());
    assert_eq!(
        bits(&engine.train_in(&worker, NodeId(1), &job).unwrap()),
        bits(&engine.train(NodeId(1), &job).unwrap())
    );
    assert!(engine.train_in(&server, NodeId(0), &job).unwrap_err().contains("no training samples"));
}

#[test]
fn only_single_small_steps_through_fully_connected_layers_join() {
    let joins = |plan: LearningPlan, steps| {
        let engine = engine(&plan);
        engine
            .join(&mut Groups::new(1), NodeId(1), &job(engine.init(1), 0, steps, UpdateKind::Delta))
            .is_some()
    };
    let small = LearningPlan { batch: 4, ..plan(4) };
    assert!(
        joins(small.clone(), 1)
            && !joins(small.clone(), 2)
            && !joins(LearningPlan { batch: 17, ..plan(4) }, 1)
    );
    assert!(!joins(LearningPlan { model: choice(json!({"name": "cnn"})), ..small }, 1));
}
