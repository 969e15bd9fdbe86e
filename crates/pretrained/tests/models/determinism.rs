//! What must not change a result.

use crate::{Case, FAMILIES, LENGTH, lora};
use hcddl_kernels::Isa;
use hcddl_pretrained::{Compute, Family, Generation, Input, Tuning};

/// Of the weights after two steps; the second has a B that is not zero.
pub fn digest(case: &Case, compute: Compute) -> u64 {
    let (mut weights, mut gradient) = (case.model.initial().unwrap(), vec![f32::NAN; case.model.size()]);
    for _ in 0..2 {
        case.model.gradient(&weights, case.input(0), &case.targets, &mut gradient, compute).unwrap();
        weights.iter_mut().zip(&gradient).for_each(|(weight, gradient)| *weight -= 0.1 * gradient);
    }
    assert!(weights.iter().all(|weight| weight.is_finite()));
    weights
        .iter()
        .chain(&gradient)
        .fold(0, |hash, value| (hash ^ u64::from(value.to_bits())).wrapping_mul(0x100_0000_01b3))
}

/// The digests are pinned, so that this test compares architectures too.
#[test]
#[ignore = "gate: takes many seconds"]
fn one_digest_on_every_instruction_set_and_thread_count_with_and_without_recomputation() {
    let digests = FAMILIES.map(|family| {
        [Tuning::Lora(lora(&[])), Tuning::All].map(|tuning| {
            let case = Case::new(family, tuning);
            let expected = digest(&case, Compute::new(1));
            let others = Isa::available().iter().map(|&isa| Compute { isa, threads: 2, recompute: false });
            for compute in others.chain([Compute { recompute: true, ..Compute::new(3) }]) {
                assert_eq!(digest(&case, compute), expected, "{family:?}, {compute:?}");
            }
            format!("{expected:016x}")
        })
    });
    let pinned = [
        ["6e6a6d231ce7bb42", "4790c77abeb09ab2"],
        ["a888d5334b61c184", "2882fe210b323688"],
        ["55429508563f8d2e", "c9d14e3726428e8e"],
        ["adccc1b671655bdf", "c5e0242eea56e455"],
    ];
    assert_eq!(digests, pinned);
}

#[test]
fn evaluation_gives_the_loss_of_training() {
    for family in FAMILIES {
        let (case, compute) = (Case::new(family, Tuning::All), Compute::new(1));
        let weights = case.model.initial().unwrap();
        let trained =
            case.model.gradient(&weights, case.input(0), &case.targets, &mut weights.clone(), compute);
        assert_eq!(
            case.model.loss(&weights, case.input(0), &case.targets, compute).unwrap(),
            trained.unwrap()
        );
    }
}

#[test]
fn cached_features_depend_on_their_sample_alone_and_give_the_same_logits() {
    for family in FAMILIES {
        let (case, compute) = (Case::new(family, Tuning::Head), Compute::new(1));
        let [all, later] = [0, 2].map(|first| case.model.features(case.input(first), compute).unwrap());
        assert_eq!(all[2 * 32..], later, "{family:?}");
        let logits = |input| case.model.logits(&case.model.initial().unwrap(), input, compute).unwrap();
        assert_eq!(logits(Input::Features(&all)), logits(case.input(0)), "{family:?}");
    }
}

#[test]
fn generation_with_a_cache_follows_the_logits_of_the_whole_text() {
    for family in [Family::Llama, Family::Gpt2] {
        let (model, compute) = (Case::new(family, Tuning::All).model, Compute::new(1));
        let (weights, mut text) = (model.initial().unwrap(), vec![5, 8, 13]);
        let generate = |temperature, seed, stop| {
            model
                .generate(
                    &weights,
                    &[5, 8, 13],
                    &Generation { tokens: LENGTH - 3, temperature, seed, stop },
                    compute,
                )
                .unwrap()
        };
        while text.len() < LENGTH {
            let logits =
                model.logits(&weights, Input::Tokens { ids: &text, length: text.len() }, compute).unwrap();
            text.push((0..logits.len()).max_by(|a, b| logits[*a].total_cmp(&logits[*b])).unwrap() as u32);
        }
        assert_eq!(generate(0.0, 0, vec![]), text[3..]);
        assert_eq!(generate(1e-6, 0, vec![]), text[3..]);
        let sampled = generate(2.0, 1, vec![]);
        assert_ne!(generate(2.0, 2, vec![]), sampled);
        assert_eq!(generate(2.0, 1, vec![sampled[4]]), sampled[..4]);
    }
}
