use super::super::Normalise;
use super::*;

/// What a party of vertical learning is sent: its own columns, and the classes for the first one only.
#[test]
fn a_party_gets_its_own_columns_alone() {
    let all =
        Samples::new(Features::Floats((1..=6).map(|i| i as f32).collect()), Labels::Classes(vec![7, 8]), 3);
    for (known, labelled, values, classes) in [
        (0..1, true, [1.0, 0.0, 0.0, 4.0, 0.0, 0.0], [7, 8]),
        (1..3, false, [0.0, 2.0, 3.0, 0.0, 5.0, 6.0], [0, 0]),
    ] {
        let mut own = all.clone();
        own.blind(&known, labelled);
        assert!(matches!(own.features(), Features::Floats(found) if found[..] == values), "{own:?}");
        assert!(matches!(own.targets(), Labels::Classes(found) if found[..] == classes), "{own:?}");
    }
}
use crate::batch::Targets;

#[test]
fn a_batch_is_gathered_in_the_order_of_its_indexes() {
    let scale = Normalise::Standard(0.5, 0.5).scale(10.0, 1, 2, &[]).unwrap();
    let samples = Samples::from_bytes(vec![0, 10, 5, 5, 10, 0], vec![7, 8, 9], 2, scale);
    let mut batch = Batch { x: vec![9.0; 50], ..Batch::of_classes(vec![], vec![1, 2, 3, 4]) };
    samples.gather(Isa::best(), [2usize, 0].into_iter(), &mut batch);
    assert_eq!(batch, Batch::of_classes(vec![1.0, -1.0, -1.0, 1.0], vec![9, 7]));
    let scale = Normalise::Channels(vec![0.0, 0.5], vec![2.0, 1.0]).scale(10.0, 2, 1, &[]).unwrap();
    let samples = Samples::from_bytes(vec![0, 10, 5, 5], vec![7, 8], 2, scale);
    samples.gather(Isa::best(), [1usize, 0].into_iter(), &mut batch);
    assert_eq!(batch, Batch::of_classes(vec![0.25, 0.0, 0.0, 0.5], vec![8, 7]));
}

#[test]
fn sequences_are_padded_and_lie_time_major() {
    let samples = Samples::sequences(
        Features::Tokens(vec![5, 6, 7, 8]),
        Labels::Tags(vec![1, 2, 3, 4]),
        1,
        vec![0, 3, 4],
    );
    let mut batch = Batch::default();
    samples.gather(Isa::best(), [1usize, 0].into_iter(), &mut batch);
    assert_eq!((batch.samples, batch.steps), (2, 3));
    assert_eq!(batch.x, [8.0, 5.0, 0.0, 6.0, 0.0, 7.0]);
    assert_eq!(batch.targets, Targets::Classes(vec![4, 1, IGNORE, 2, IGNORE, 3]));
    let one = samples.select(&[1]);
    assert_eq!((one.len(), one.steps(0), samples.mean_steps()), (1, 1, 2.0));
}
