use super::*;
use crate::optimizer::LocalOptimizer;
use crate::tables::LearnTables;
use hcddl_domain::Params;

/// The learner of one node in an environment, with two small hidden layers.
fn learner(environment: &str, change: impl FnOnce(&mut LearningPlan)) -> Ppo {
    let choice = |text: &str| Choice::from_value(&hcddl_yaml::parse(text).unwrap().value).unwrap();
    let model = choice("{name: mlp, hidden: [16, 16], activation: tanh}");
    let mut plan = LearningPlan {
        environment: Some(choice(environment)),
        batch: 60,
        local: crate::plan::LocalWork::Epochs(1),
        rule: LocalRule::sgd(0.01),
        ..LearningPlan::new(model, Choice::named("digits"), 1)
    };
    change(&mut plan);
    let environment = plan.environment.clone().unwrap();
    Ppo::new(&environment, &plan, Seeds::all(1), &LearnTables::default(), &[Some(0), None]).unwrap()
}

/// In both kinds of action: the slope along each of some parameters is that of the loss, at parameters that have moved from
/// those that played, so that ratios differ from 1 and some are cut off.
#[test]
fn the_gradient_is_that_of_the_loss() {
    for environment in
        ["{name: cart_pole, steps: 40, value_weight: 0.1}", "{name: simple_tag, predators: 1, steps: 20}"]
    {
        let learner = learner(environment, |_| {});
        let mut work = Workspace::default();
        let played_by = learner.init(1);
        let experience = learner.experience(&mut work, &played_by, 0, 0);
        assert!(experience.batch.samples >= 60);
        let mut chance = Stream::new(5, "test", 0, 0);
        let at: Vec<f32> = played_by.iter().map(|x| x + 0.05 * chance.normal() as f32).collect();
        let len = at.len();
        let mut gradient = vec![0.0; len];
        learner.gradient(&mut work, &at, &experience, 0, &mut gradient);
        let norm = gradient.iter().map(|g| f64::from(*g).powi(2)).sum::<f64>().sqrt();
        assert!(norm > 1e-3, "{norm}");
        // Along the gradient of each network: its own length.
        let actor = learner.actor.params_len();
        for part in [0..actor, actor..len] {
            let length = gradient[part.clone()].iter().map(|g| f64::from(*g).powi(2)).sum::<f64>().sqrt();
            let mut loss = |sign: f64| {
                let mut there = at.clone();
                for i in part.clone() {
                    there[i] += (sign * 1e-3 * f64::from(gradient[i]) / length) as f32;
                }
                learner.gradient(&mut work, &there, &experience, 0, &mut vec![0.0; len])
            };
            let slope = (loss(1.0) - loss(-1.0)) / 2e-3;
            assert!((slope / length - 1.0).abs() < 0.02, "{environment} {part:?}: {slope} for {length}");
        }
    }
}

/// A probability of 1.5 times what it was: with clip .2 an advantage counts 1.2 and pushes no further; a disadvantage
/// counts in full.
#[test]
fn the_clipped_loss_by_hand() {
    let learner = learner("cart_pole", |_| {});
    let third = std::f32::consts::LN_2;
    // Logits (ln 2, 0): probabilities 2/3 and 1/3.
    for (advantage, loss, slope) in [(1.0, -1.2, 0.0), (-1.0, 1.5, 0.5)] {
        let from = Experience {
            actions: vec![0.0],
            log_probabilities: vec![hcddl_domain::math::ln(4.0 / 9.0)],
            advantages: vec![advantage],
            ..Experience::default()
        };
        let mut delta = [0.0; 2];
        let got = learner.surrogate(&from, &[third, 0.0], &mut delta);
        assert!((got.mean() - loss).abs() < 1e-6, "{got:?}");
        // d loss / d logit 0 = 1.5 (1 - 2/3) = .5 for the disadvantage.
        assert!((f64::from(delta[0]) - slope).abs() < 1e-6 && delta[0] == -delta[1], "{delta:?}");
    }
}

#[test]
fn jobs_are_functions_of_shard_cursor_and_parameters() {
    let learner = learner("simple_tag", |plan| plan.batch = 200);
    let job = |cursor, steps| Train {
        cursor,
        ..Train::new(Params::new(learner.init(1)), steps, UpdateKind::Delta)
    };
    let train = |job: Train| learner.train(NodeId(0), &job).unwrap();
    let first = train(job(0, 5));
    assert_eq!(std::thread::scope(|s| s.spawn(|| train(job(0, 5))).join().unwrap()), first);
    assert_ne!(train(job(5, 5)).tensor, first.tensor);
    // 2 episodes of 50 steps and 3 agents, looked at 5 times.
    assert_eq!((first.steps, first.samples), (5, 1500));
    assert!(learner.train(NodeId(1), &job(0, 1)).is_err());
    // Gradients at one place: each from episodes of its own.
    let gradient = |steps| train(Train { output: UpdateKind::Gradient, ..job(0, steps) });
    assert_ne!(gradient(1).tensor, gradient(2).tensor);
}

/// What is shown is what was played: the prey's way leads through what the predators saw of it.
#[test]
fn an_episode_can_be_watched() {
    let learner = learner("{name: simple_tag, predators: 2, steps: 12}", |_| {});
    let model = learner.init(1);
    let seen = learner.episode(&model);
    assert_eq!((seen.len(), seen[0].len()), (13, 8 + 3));
    let actor = &model[..learner.actor.params_len()];
    let keys = std::iter::once(learner.test_key(0));
    let tracks = learner.players().play(&mut Workspace::default(), actor, keys);
    for (bodies, saw) in seen.iter().zip(tracks[1].observations.chunks(10)) {
        let (second, prey) = (&bodies[9], &bodies[10]);
        assert_eq!((prey.name, saw[2]), ("prey", second.at[0] as f32));
        assert_eq!(saw[6], (prey.at[0] - second.at[0]) as f32);
    }
}

/// From 20 steps to most of 200, in 30 rounds of about 500 steps.
#[test]
fn a_pole_learns_to_stay_up() {
    let learner = learner("{name: cart_pole, steps: 200, updates: 20, test_episodes: 20}", |plan| {
        plan.batch = 500;
        plan.rule.optimizer = hcddl_domain::Pick::<dyn LocalOptimizer>::text("adam(0.01)")
            .build(&crate::optimizer::table())
            .unwrap();
    });
    let reward = |model: &[f32]| {
        let parts = (0..learner.eval_parts(Split::Test)).map(|p| learner.evaluate(model, Split::Test, p));
        let (sum, count) = parts.fold((0.0, 0), |(sum, count), p| (sum + p.correct, count + p.count));
        assert_eq!(count, 20);
        sum / 20.0
    };
    let mut model = learner.init(1);
    assert!(reward(&model) < 40.0, "{}", reward(&model));
    let mut opt = None;
    for round in 0..30 {
        let job = Train {
            cursor: 20 * round,
            opt: opt.take(),
            ..Train::new(Params::new(model), 20, UpdateKind::Model)
        };
        let trained = learner.train(NodeId(0), &job).unwrap();
        (model, opt) = (trained.tensor.values().unwrap().to_vec(), trained.opt);
    }
    assert!(reward(&model) > 120.0, "{}", reward(&model));
}
