//! The learner of a timing-only run, which needs the sizes of the data and nothing else.

use crate::plan::Plan;
use crate::registry::Registry;
use hcddl_domain::Choice;
use hcddl_learn::data::blank;
use hcddl_learn::engine::Engine;
use hcddl_learn::plan::LearningPlan;
use hcddl_learn::split::Holdings;
use hcddl_learn::tables::LearnError;

pub(super) fn learner(
    plan: &Plan,
    registry: &Registry,
    shards: &[Option<u32>],
) -> Result<Engine, LearnError> {
    let start = plan.run_start();
    if plan.learning.batch == 0 {
        // It names the mistake.
        return Engine::new_of_run(&plan.learning, &start, plan.seeds, &registry.learn, shards);
    }
    let (mut learning, mut shards, mut notes) = (plan.learning.clone(), shards.to_vec(), Vec::new());
    let load = |learning: &LearningPlan| Holdings::of_run(learning, &start, plan.seeds.data, &registry.learn);
    let loaded = match load(&learning) {
        Err(mut error) if learning.sites.is_none() && blank::is_missing(&learning.data, &error.error) => {
            error.error.hint += "; or give its size, as in `dataset: {name: blank, shape: [3, 32, 32], classes: 10, samples: 50000}`";
            notes.push(format!("the files of {} were not found; this timing-only run assumes its published size and equally frequent classes", learning.data.name));
            learning.data = learning
                .dataset(&start)
                .ok()
                .and_then(|request| blank::stand_in(&request.choice))
                .ok_or(error)?;
            notes.extend(
                learning.data.options.get("owners").map(|count| {
                    format!("it also assumes that all {count} owners have equally many samples")
                }),
            );
            load(&learning)
        }
        loaded => loaded,
    };
    let mut holdings = match loaded {
        // More nodes than the data can be dealt to all hold one shard of an equal share.
        Err(error) if error.section() == "partition" => {
            learning = LearningPlan { shards: 1, partition: Choice::named("iid"), ..learning };
            shards.iter_mut().flatten().for_each(|shard| *shard = 0);
            let mut holdings = load(&learning)?;
            let (trainers, samples) = (plan.learning.shards, holdings.data.train.len());
            let share = (samples / trainers.max(1)).max(1);
            holdings.shards[0].truncate(share);
            holdings.sizes[0] = share as u32;
            notes.push(format!(
                "{samples} training samples cannot be partitioned across {trainers} nodes; this timing-only run \
                 assumes {share} per node"
            ));
            holdings
        }
        loaded => loaded?,
    };
    holdings.data.notes.extend(notes);
    Engine::of_run(holdings.into(), &learning, start.behaviour, plan.seeds, &registry.learn, &shards)
}
