use super::*;
use crate::layer::harness::{self, Outcome};
use hcddl_domain::Stream;
use hcddl_domain::operation::Kind;

/// Both passes by unfolding, which the golden tests hold against PyTorch.
fn unfolded(conv: &Conv2d, pass: Pass, params: &[f32], x: &[f32], dy: &[f32]) -> Outcome {
    let [mut y, mut dx, mut gradient] = [dy, x, params].map(|like| vec![f32::NAN; like.len()]);
    let scratch = &mut vec![f32::NAN; conv.scratch_len(pass)];
    for sample in x.chunks(conv.input_len()).zip(y.chunks_mut(conv.output_len())) {
        conv.forward_together(pass.isa, params, &conv.offsets(), sample, scratch);
    }
    let (weight, bias) = gradient.split_at_mut(conv.weights());
    let filters = Some(Filters { range: 0..conv.filters, weight, bias });
    conv.unfolded_backward(pass.isa, params, Part { x, dy, dx: Some(&mut dx), filters, scratch });
    Outcome { y, dx, gradient }
}

#[test]
fn direct_convolutions_have_the_bits_of_unfolded_ones() {
    let (mut images, mut weights) = (0, 0);
    for seed in 0..150 {
        let mut stream = Stream::new(seed, "conv", 0, 0);
        let mut pick = |of: &[usize]| of[stream.below(of.len() as u64) as usize];
        let image = (pick(&[16, 48, 64]), pick(&[1, 2, 3, 6, 25]), pick(&[1, 2, 4, 7, 23]));
        let plain = Conv2d::new(image, pick(&[16, 32, 80]), pick(&[2, 3, 5]));
        let least = plain.kernel.saturating_sub(image.1.min(image.2)).div_ceil(2);
        let padding = pick(&[0, 1, 1, 3]).max(least);
        let conv = Conv2d { stride: pick(&[1, 1, 2, 3]), padding, bias: seed % 2 == 0, ..plain };
        let single = Conv2d { height: 1, width: 1, stride: 1, padding: conv.kernel / 2, ..conv.clone() };
        let conv = if seed % 7 == 0 { single } else { conv };
        let batch = if image.1 * image.2 > 50 { pick(&[1, 5]) } else { pick(&[1, 3, 9, 33, 70]) };
        let pass = Pass { isa: Isa::best(), batch, steps: 1, threads: 1, training: Some(1) };
        let lengths = [harness::params_len(&conv), batch * conv.input_len(), batch * conv.output_len()];
        let [params, x, dy] =
            lengths.map(|len| (0..len).map(|_| stream.uniform() as f32 - 0.5).collect::<Vec<_>>());
        let expected = unfolded(&conv, pass, &params, &x, &dy).bits();
        for threads in [1, 3] {
            let found = harness::run(&conv, Pass { threads, ..pass }, &params, &x, &dy, (f32::NAN, true));
            assert!(found.bits() == expected, "seed {seed}, batch {batch}, {threads} threads: {conv:?}");
        }
        images += usize::from(conv.is_direct(batch));
        weights += usize::from(conv.has_direct_weights(batch));
    }
    assert!(images > 30 && weights > 30, "only {images} and {weights} cases were direct");
}

/// Windows of 3 x 3 on 2 x 2 pixels: each of the four sees all four.
#[test]
fn a_direct_convolution_counts_three_products_without_padding_and_each_pass_over_its_weights() {
    let conv = Conv2d { padding: 1, ..Conv2d::new((192, 2, 2), 384, 3) };
    let mut all = Vec::new();
    conv.count(128, false, &mut all);
    let flops = |kind| all.iter().filter(|op| op.kind == kind).map(Operation::flops).sum::<f64>();
    let (product, weights) = (2.0 * 128.0 * 16.0 * 192.0 * 384.0, 192.0 * 384.0 * 9.0);
    assert_eq!(flops(Kind::ProductPlanes), product);
    assert!((flops(Kind::ProductIndirect) / product - 2.0).abs() < 0.02, "{all:?}");
    // Filters are packed for every 64 samples.
    let passes =
        [Kind::PackFilters, Kind::PackChannels, Kind::UnpackWeights].map(|kind| flops(kind) / weights);
    assert_eq!(passes, [2.0, 1.0, 1.0]);
}

#[test]
fn windows_that_lie_wholly_in_the_padding_count_finite_work() {
    let conv = Conv2d { padding: 3, stride: 4, ..Conv2d::new((32, 1, 1), 32, 3) };
    assert!(conv.is_direct(32) && (0..9).all(|tap| conv.seen_by(tap).count() == 0));
    let mut all = Vec::new();
    conv.count(32, false, &mut all);
    assert!(all.iter().all(|operation| operation.flops().is_finite()), "{all:?}");
}
