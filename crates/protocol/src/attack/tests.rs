//! Each attack on a case that was worked out by hand.

use super::*;
use hcddl_domain::Choice;
use serde_json::json;

fn attack(text: serde_json::Value) -> Arc<dyn Attack> {
    let table = table();
    let (row, choice) = table.resolve(&Choice::from_value(&text).unwrap()).unwrap();
    (row.build)(&choice, &()).unwrap()
}

fn forged(text: serde_json::Value) -> Vec<f32> {
    let mut update = vec![1.0, -2.0, 0.5];
    attack(text).forge(&mut update, &mut Stream::new(1, "attack", 0, 0));
    update
}

/// What is agreed on where the honest ones send these, and there are so many liars beside them.
fn agreed(text: serde_json::Value, honest: &[&[f32]], liars: usize) -> Vec<f32> {
    attack(text).collude(&Known { honest, all: honest.len() + liars, liars }).unwrap()
}

#[test]
fn who_knows_only_its_own_update_changes_that() {
    assert_eq!(forged(json!("sign_flip")), [-1.0, 2.0, -0.5]);
    assert_eq!(forged(json!("sign_flip(4)")), [-4.0, 8.0, -2.0]);
    assert_eq!(forged(json!({"name": "backdoor", "boost": 10})), [10.0, -20.0, 5.0]);
    assert_eq!(forged(json!("free_rider")), [0.0; 3]);
    assert_eq!(forged(json!("label_flip")), [1.0, -2.0, 0.5]);
    let (on_top, alone) =
        (forged(json!("noise(0.1)")), forged(json!({"name": "noise", "deviation": 0.1, "alone": true})));
    for ((on_top, alone), own) in on_top.iter().zip(&alone).zip([1.0, -2.0, 0.5]) {
        assert!((on_top - alone - own).abs() < 1e-6 && *alone != 0.0 && alone.abs() < 0.5);
    }
    assert_eq!(forged(json!("free_rider(0.1)")), alone);
}

#[test]
fn samples_are_changed_as_the_scenario_says() {
    assert_eq!(attack(json!("label_flip")).poison(), Some(Poison::Reversed));
    assert_eq!(attack(json!("label_flip(1, 7)")).poison(), Some(Poison::Renamed { from: 1, to: 7 }));
    let marked = attack(json!("backdoor(2, 0.25)")).poison();
    assert_eq!(marked, Some(Poison::Marked(Trigger { target: 2, share: 0.25, size: 3 })));
    assert_eq!(attack(json!("sign_flip")).poison(), None);
}

/// 1, 2, 3 have the mean 2 and the deviation 1.
#[test]
fn who_knows_the_others_hides_among_them() {
    let honest: [&[f32]; 3] = [&[1.0, 5.0], &[2.0, 5.0], &[3.0, 5.0]];
    assert_eq!(agreed(json!("alie(1.5)"), &honest, 1), [0.5, 5.0]);
    assert_eq!(agreed(json!("inner_product(0.5)"), &honest, 1), [-1.0, -2.5]);
    assert_eq!(agreed(json!("mimic"), &honest, 1), [1.0, 5.0]);
    assert_eq!(agreed(json!("mimic(3)"), &honest, 1), [3.0, 5.0]);
    // As far from 3 as 1 is: 2 apart, so at 1.
    assert_eq!(agreed(json!("min_max"), &honest, 1), [1.0, 5.0]);
    // 1 has the sum 1 + 4 of squares to the others, and 0 to itself; x = 2 - g: (1 - g)^2 + g^2 + (1 + g)^2 = 5 at g = 1.
    assert_eq!(agreed(json!("min_max(sum)"), &honest, 1), [1.0, 5.0]);
}

/// The paper's own example: 50 workers, 24 of them liars: s = 26 - 24 = 2, and the quantile 24/26 is 1.43.
#[test]
fn a_little_is_as_much_as_the_paper_says() {
    assert!((alie::hidden(50, 24) - 1.426).abs() < 1e-3, "{}", alie::hidden(50, 24));
    assert_eq!(alie::hidden(10, 1), 0.0, "too few to hide behind a majority");
}

/// The bound of min-max holds in every direction, for updates of any kind.
#[test]
fn no_fold_can_object_to_the_distance() {
    let mut stream = Stream::new(3, "test", 0, 0);
    let updates: Vec<Vec<f32>> = (0..7).map(|_| (0..20).map(|_| stream.normal() as f32).collect()).collect();
    let honest: Vec<&[f32]> = updates.iter().map(Vec::as_slice).collect();
    let far = |a: &[f32], b: &[f32]| a.iter().zip(b).map(|(a, b)| f64::from(a - b).powi(2)).sum::<f64>();
    let longest = honest.iter().flat_map(|a| honest.iter().map(|b| far(a, b))).fold(0.0, f64::max);
    for towards in ["deviation", "mean", "sign"] {
        let lie = agreed(json!({"name": "min_max", "by": "max", "towards": towards}), &honest, 2);
        let most = honest.iter().map(|a| far(a, &lie)).fold(0.0, f64::max);
        assert!((most / longest - 1.0).abs() < 1e-4, "{towards}: {most} for {longest}");
    }
}
