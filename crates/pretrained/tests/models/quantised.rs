//! Bases of 8 and 4 bits.

use crate::bridge::quantised;
use crate::determinism::digest;
use crate::{Case, FAMILIES, folder, lora};
use hcddl_kernels::Isa;
use hcddl_pretrained::{Base, BlockFormat, Compute, Family, Tuning};

const FORMATS: [BlockFormat; 2] = [BlockFormat::Q8, BlockFormat::Q4];

fn tuning() -> Tuning {
    Tuning::Lora(lora(&["all-linear"]))
}

fn case(family: Family, format: BlockFormat) -> Case {
    Case::on(quantised(&Base::open(folder(family).path()).unwrap(), format), tuning())
}

fn gradient(case: &Case) -> Vec<f32> {
    let (weights, mut gradient) = (case.model.initial().unwrap(), vec![0.0; case.model.size()]);
    case.model.gradient(&weights, case.input(0), &case.targets, &mut gradient, Compute::new(1)).unwrap();
    gradient
}

fn distance(a: &[f32], b: &[f32]) -> f32 {
    (a.iter().zip(b).map(|(a, b)| (a - b) * (a - b)).sum::<f32>() / b.iter().map(|b| b * b).sum::<f32>())
        .sqrt()
}

/// `.ci/full arm` runs this on processors with and without `sdot`.
#[test]
#[ignore = "gate: takes many seconds"]
fn one_digest_on_every_instruction_set_and_thread_count() {
    let digests = [Family::Llama, Family::Gpt2].map(|family| {
        FORMATS.map(|format| {
            let case = case(family, format);
            let expected = digest(&case, Compute::new(1));
            for &isa in Isa::available() {
                assert_eq!(
                    digest(&case, Compute { isa, threads: 2, recompute: true }),
                    expected,
                    "{family:?}, {isa:?}"
                );
            }
            format!("{expected:016x}")
        })
    });
    assert_eq!(digests, [["2c7f856aae9efa28", "540f01b7a0ecf598"], ["04907051cf37ecc5", "b40bdd7bcb993823"]]);
}

#[test]
fn gradients_follow_those_of_the_rounded_weights_in_floats() {
    for (family, format) in FAMILIES.into_iter().flat_map(|family| FORMATS.map(|format| (family, format))) {
        let (case, rounded) = (case(family, format), folder(family));
        case.model
            .merged(&case.model.initial().unwrap(), &[])
            .unwrap()
            .write_weights(rounded.path(), &[])
            .unwrap();
        let in_floats = gradient(&Case::on(Base::open(rounded.path()).unwrap(), tuning()));
        let [integers, original] =
            [case, Case::new(family, tuning())].map(|case| distance(&gradient(&case), &in_floats));
        // A ReLU near zero switches a whole path on or off.
        let limit = if family == Family::ResNet { 0.1 } else { 0.03 };
        assert!(integers > 0.0 && integers < limit, "{family:?}, {format:?}: {integers}");
        assert!(
            original < if format == BlockFormat::Q8 { limit } else { 0.5 },
            "{family:?}, {format:?}: {original}"
        );
    }
}
