//! What holds for every fold.

use super::*;
use hcddl_domain::work::Folded;
use hcddl_domain::{Choice, Strange, Stream};

fn input(values: &[f32], samples: u64) -> FoldInput {
    FoldInput::new(Params::new(values.to_vec()), 1.0, samples)
}

fn rule_of(name: &str) -> Arc<dyn FoldRule> {
    (table().get(name).unwrap().build)(&Choice::named(name), &table()).unwrap()
}

fn fold(rule: &str, inputs: Vec<FoldInput>, kind: UpdateKind) -> Folded {
    let rule = rule_of(rule);
    let sgd = (crate::policy::optimizer::table().get("sgd").unwrap().build)(
        &crate::policy::choice("sgd", Some(("lr", 1.0))),
        &(),
    );
    let base = Params::new(vec![10.0, 10.0]);
    let opt = OptState::default();
    run(Fold { apply: sgd.ok(), opt, kind, ..Fold::combination(rule, inputs, base) }, &[])
}

/// A parameter and a variance, under every fold, server optimiser and kind of update.
#[test]
fn statistics_are_averaged_and_never_stepped() {
    for rule in table().rows() {
        for optimizer in crate::policy::optimizer::table().rows() {
            for kind in [UpdateKind::Delta, UpdateKind::Model] {
                let what = format!("{} {} {kind:?}", rule.name, optimizer.name);
                let mut model = Params::new(vec![1.0, 4.0]);
                let mut opt = OptState::default();
                for step in 0..20 {
                    // Stale workers that all measured less: the sum of their changes would be below 0.
                    let inputs: Vec<FoldInput> = [1.0, 0.5, 1.5]
                        .iter()
                        .map(|variance| FoldInput {
                            snapshot: Some(model.clone()),
                            ..input(&[0.1, *variance], 5)
                        })
                        .collect();
                    let fold = Fold {
                        apply: Some((optimizer.build)(&Choice::named(optimizer.name), &()).unwrap()),
                        opt,
                        kind,
                        demands: Some(Demands::default()),
                        ..Fold::combination(rule_of(rule.name), inputs, model)
                    };
                    let folded = run(fold, std::slice::from_ref(&(1..2)));
                    (model, opt) = (folded.model, folded.opt);
                    let values = model.values().unwrap();
                    assert!((values[1] - 1.0).abs() < 1e-6, "{what}, step {step}: {values:?}");
                    let kept = folded.aggregate.unwrap();
                    assert!((kept.values().unwrap()[1] - 1.0).abs() < 1e-6, "{what}");
                }
            }
        }
    }
}

#[test]
fn a_small_weight_moves_statistics_by_as_much() {
    let sgd = crate::policy::optimizer::table();
    let fold = |weight: f32| {
        let input = FoldInput { weight, ..input(&[0.0, 2.0], 1) };
        let fold = Fold {
            apply: Some((sgd.get("sgd").unwrap().build)(&Choice::named("sgd"), &()).unwrap()),
            kind: UpdateKind::Delta,
            ..Fold::combination(Arc::new(Sum), vec![input], Params::new(vec![0.0, 1.0]))
        };
        run(fold, std::slice::from_ref(&(1..2))).model.values().unwrap()[1]
    };
    assert_eq!([fold(0.25), fold(1.0), fold(3.0), fold(0.0)], [1.25, 2.0, 2.0, 1.0]);
}

/// What is refused has no part in any fold: neither in its sum nor in its weights.
#[test]
fn what_is_not_finite_is_as_if_it_had_not_come() {
    for rule in table().rows() {
        for kind in [UpdateKind::Gradient, UpdateKind::Delta, UpdateKind::Model] {
            let fold = |inputs: Vec<FoldInput>| {
                let base = Params::new(vec![1.0, 4.0]);
                let snapshot = Some(base.clone());
                let inputs =
                    inputs.into_iter().map(|i| FoldInput { snapshot: snapshot.clone(), ..i }).collect();
                let adam = crate::policy::optimizer::table();
                let adam = (adam.get("adam").unwrap().build)(&Choice::named("adam"), &());
                let fold = Fold {
                    apply: adam.ok(),
                    kind,
                    demands: Some(Demands::default()),
                    ..Fold::combination(rule_of(rule.name), inputs, base)
                };
                run(fold, &[])
            };
            let (good, bad) = (|| input(&[0.5, 1.0], 3), || input(&[0.0, f32::NAN], 900));
            let (with, without) = (fold(vec![good(), good(), bad()]), fold(vec![good(), good()]));
            assert_eq!(with.strange, [(2, Strange::NotFinite)]);
            assert_eq!(Folded { strange: vec![], ..with }, without, "{} {kind:?}", rule.name);
            let none = fold(vec![bad()]);
            if rule_of(rule.name).privacy().is_some() {
                // An unchanged model would reveal that every update was rejected.
                let noise = none.aggregate.unwrap();
                assert!(noise.values().unwrap().iter().all(|v| v.is_finite() && *v != 0.0), "{}", rule.name);
                continue;
            }
            assert_eq!(none.model.values(), Some(&[1.0, 4.0][..]), "{} {kind:?}", rule.name);
            assert_eq!(none.aggregate.unwrap().values(), Some(&[0.0, 0.0][..]));
        }
    }
}

#[test]
fn mean_counts_heads_and_weighted_counts_samples() {
    let inputs = || vec![input(&[1.0, 0.0], 1), input(&[5.0, 4.0], 3)];
    assert_eq!(fold("mean", inputs(), UpdateKind::Gradient).model.values(), Some(&[7.0, 8.0][..]));
    assert_eq!(fold("weighted", inputs(), UpdateKind::Gradient).model.values(), Some(&[6.0, 7.0][..]));
    assert_eq!(fold("sum", inputs(), UpdateKind::Gradient).model.values(), Some(&[4.0, 6.0][..]));
}

#[test]
fn a_delta_points_downhill_and_a_model_is_a_distance() {
    assert_eq!(
        fold("sum", vec![input(&[1.0, 2.0], 1)], UpdateKind::Delta).model.values(),
        Some(&[11.0, 12.0][..])
    );
    assert_eq!(
        fold("sum", vec![input(&[1.0, 2.0], 1)], UpdateKind::Model).model.values(),
        Some(&[1.0, 2.0][..])
    );
}

#[test]
fn absent_values_stay_absent() {
    let absent = FoldInput::new(Params::absent(2), 1.0, 1);
    let folded = fold("mean", vec![absent], UpdateKind::Gradient);
    assert_eq!(folded.aggregate, Some(Params::absent(2)));
    assert_eq!(folded.opt.step, 1);
}

/// What several servers may do, each with its part of the model. A rule that says that it cannot be folded in parts has a case in
/// which that differs.
#[test]
fn rules_by_value_fold_parts_as_they_fold_the_whole() {
    for row in table().rows() {
        let is_same = |seed: u64| {
            let mut stream = Stream::new(seed, "updates", 0, 0);
            // Twice, since some rules remember.
            let commits =
                [[[(); 4]; 7]; 2].map(|all| all.map(|one| one.map(|()| (stream.normal() * 3.0) as f32)));
            let fold = |range: Range<usize>| {
                let (mut opt, mut all) = (OptState::default(), Vec::new());
                for (number, updates) in commits.iter().enumerate() {
                    let input = |values: &[f32; 4]| FoldInput {
                        snapshot: Some(Params::new(vec![9.0 + number as f32; range.len()])),
                        ..input(&values[range.clone()], 5)
                    };
                    let (inputs, base) =
                        (updates.iter().map(input).collect(), Params::new(vec![10.0; range.len()]));
                    let fold = Fold { opt, ..Fold::combination(rule_of(row.name), inputs, base) };
                    let folded = run(fold, &[]);
                    opt = folded.opt;
                    all.push(folded.aggregate.and_then(Params::into_values).unwrap());
                }
                all
            };
            let parts = fold(0..2).into_iter().zip(fold(2..4)).map(|(low, high)| [low, high].concat());
            fold(0..4) == parts.collect::<Vec<_>>()
        };
        assert_eq!((1..=8).all(is_same), rule_of(row.name).is_by_value(), "{}", row.name);
    }
}
