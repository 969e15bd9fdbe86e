use super::*;
use crate::{bits, gemm_dot};

pub(super) fn random(len: usize, salt: u64) -> Vec<f32> {
    // Weyl's sequence, scrambled as in SplitMix64 (Steele, Lea, Flood 2014).
    let uniform = |i: usize| {
        let mut x = (salt << 32 | i as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((x ^ (x >> 31)) >> 40) as f32 / (1u64 << 24) as f32 - 0.5
    };
    (0..len).map(uniform).collect()
}

/// The definition, in scalar code.
fn by_definition(m: usize, n: usize, k: usize, a: View, b: View, c: &mut [f32], add: bool) {
    for i in 0..m {
        for j in 0..n {
            let mut total = add.then_some(c[i * n + j]);
            for k0 in (0..k).step_by(K_BLOCK) {
                let sum = (k0..k.min(k0 + K_BLOCK)).fold(0f32, |sum, p| {
                    let left = a.data[i * a.row_stride + p * a.column_stride];
                    left.mul_add(b.data[p * b.row_stride + j * b.column_stride], sum)
                });
                total = Some(total.map_or(sum, |total| total + sum));
            }
            c[i * n + j] = total.unwrap_or(0.0);
        }
    }
}

#[test]
fn every_shape_stride_and_instruction_set_gives_the_bits_of_the_definition() {
    let sizes = [1, 2, 3, 5, 7, 9, 12, 16, 17, 31, 33];
    let mut shapes: Vec<(usize, usize, usize)> = vec![];
    for m in sizes {
        for n in sizes {
            shapes.extend([(m, n, 1), (m, n, 2), (m, n, 10), (m, n, 65)]);
        }
    }
    shapes.extend([(1, 10, 784), (32, 1, 1100), (1, 1, 513), (32, 128, 64), (7, 40, 1025), (25, 48, 512)]);
    // Several runs of panels where k is short, read in place and copied.
    shapes.extend([(14, 2100, 1), (14, 2100, 3), (20, 2100, 16)]);
    shapes.extend([(0, 3, 2), (3, 0, 2), (3, 2, 0)]);
    for (m, n, k) in shapes {
        let (a, b) = (random(m * k, 1), random(k * n, 2));
        for a in [View::rows(&a, k), View::transposed(&a, m)] {
            for b in [View::rows(&b, n), View::transposed(&b, k)] {
                for add in [false, true] {
                    let mut expected = random(m * n, 3);
                    by_definition(m, n, k, a, b, &mut expected, add);
                    for isa in Isa::available() {
                        let mut c = random(m * n, 3);
                        gemm(*isa, m, n, k, a, b, &mut c, add);
                        assert!(bits(&c) == bits(&expected), "{m}x{n}x{k} {isa:?} add {add}");
                        if k > 0 {
                            let (mut c, mut to) = (random(m * n, 3), vec![f32::NAN; View::packed_len(k, n)]);
                            gemm(*isa, m, n, k, a, b.packed(*isa, k, n, &mut to), &mut c, add);
                            assert!(bits(&c) == bits(&expected), "{m}x{n}x{k} {isa:?} add {add}, packed");
                        }
                    }
                }
            }
        }
    }
}

/// Where multiply-adds are not fused by the processor, each of these kinds of values takes a way of its own.
#[test]
fn zeros_few_bits_and_extreme_magnitudes_give_the_bits_of_the_definition() {
    let kinds: [fn(f32) -> f32; 10] = [
        |v| v,
        |v| v.max(0.0),
        |v| (v * 16.0).round() / 16.0,
        // Sums just beside the middle between two f32.
        |v| [1.0, 1.0 + f32::EPSILON, (1.0 - f32::EPSILON) / 16_777_216.0][(v.abs() * 5.9) as usize],
        |v| v * 1e-13,
        |v| v * 1e-20,
        |v| v.min(0.0) * 1e-39,
        |v| v * 5e19,
        |v| if v > 0.49 { f32::INFINITY } else { v },
        |v| if v > 0.49 { f32::NAN } else { 0.0 },
    ];
    let (m, n, k) = (13, 32, 40);
    for (i, j) in (0..kinds.len()).flat_map(|i| (0..kinds.len()).map(move |j| (i, j))) {
        let a: Vec<f32> = random(m * k, 1).into_iter().map(kinds[i]).collect();
        let b: Vec<f32> = random(k * n, 2).into_iter().map(kinds[j]).collect();
        let (a, b, mut expected) = (View::rows(&a, k), View::rows(&b, n), vec![0.0; m * n]);
        by_definition(m, n, k, a, b, &mut expected, false);
        for isa in Isa::available() {
            let mut c = vec![0.0; m * n];
            gemm(*isa, m, n, k, a, b, &mut c, false);
            let same = |(a, b): (&f32, &f32)| a.to_bits() == b.to_bits() || a.is_nan() && b.is_nan();
            assert!(c.iter().zip(&expected).all(same), "kinds {i} and {j}, {isa:?}");
        }
    }
}

#[test]
fn packed_blocks_give_the_same_bits_too() {
    // More than one block of rows, of k and panels of columns, with rests of each.
    for (m, n, k) in [(205, 70, 530), (64, 33, 100), (13, 100, 700), (400, 9, 20), (193, 17, 513)] {
        let (a, b) = (random(m * k, 1), random(k * n, 2));
        for a in [View::rows(&a, k), View::transposed(&a, m)] {
            for b in [View::rows(&b, n), View::transposed(&b, k)] {
                let mut expected = random(m * n, 3);
                by_definition(m, n, k, a, b, &mut expected, true);
                for isa in Isa::available() {
                    let mut c = random(m * n, 3);
                    gemm(*isa, m, n, k, a, b, &mut c, true);
                    assert!(bits(&c) == bits(&expected), "{m}x{n}x{k} {isa:?}");
                }
            }
        }
    }
}

#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2,fma")]
unsafe fn in_tiles_of_avx512<const WAY: u8>(job: Product) {
    unsafe { job.run::<crate::lanes::x86::Pair, 12, 2, WAY>() }
}

/// Tiles of 12 rows and two vectors are AVX-512's; here registers of AVX2 stand for its own, so that more machines test them.
#[cfg(target_arch = "x86_64")]
#[test]
#[ignore = "needs a processor with AVX2"]
fn the_tiles_of_avx512_give_the_same_bits_with_avx2() {
    assert!(Isa::available().contains(&Isa::Avx2), "this processor has no AVX2");
    for (m, n, k) in
        [(1, 70, 600), (1, 150, 9), (13, 17, 40), (16, 32, 530), (25, 48, 400), (205, 149, 530), (30, 7, 33)]
    {
        let (a, b) = (random(m * k, 1), random(k * n, 2));
        let offsets: Vec<u32> = (0..k as u32).map(|row| row * n as u32).collect();
        for a in [View::rows(&a, k), View::transposed(&a, m)] {
            let mut expected = random(m * n, 3);
            by_definition(m, n, k, a, View::rows(&b, n), &mut expected, true);
            let columns = &mut vec![0.0; k * n];
            crate::transpose(Isa::Portable, k, n, &b, columns);
            let packed = &mut vec![f32::NAN; View::packed_len(k, n)];
            for (way, b) in [
                (PANELS, View::rows(&b, n).packed(Isa::Avx512, k, n, packed)),
                (PANELS, View::rows(&b, n)),
                (PANELS, View::transposed(columns, k)),
                (SCATTERED, View::scattered(&b, &offsets)),
                (ROW, View::rows(&b, n)),
            ] {
                let mut c = random(m * n, 3);
                let job = Product { m, n, k, a, b, c: c.as_mut_ptr(), add: true };
                // SAFETY: the factors and the result have the sizes that the product names.
                unsafe {
                    match way {
                        SCATTERED => in_tiles_of_avx512::<SCATTERED>(job),
                        ROW if m == 1 => in_tiles_of_avx512::<ROW>(job),
                        _ => in_tiles_of_avx512::<PANELS>(job),
                    }
                }
                assert!(bits(&c) == bits(&expected), "{m}x{n}x{k}, way {way}");
            }
        }
    }
}

#[test]
fn dot_products_have_the_bits_of_their_definition_too() {
    for (m, n, k) in [(1, 1, 1), (1, 1, 16), (2, 3, 15), (3, 5, 17), (6, 25, 576), (7, 11, 100), (4, 4, 0)] {
        let (a, b) = (random(m * k, 1), random(n * k, 2));
        for add in [false, true] {
            let mut expected = random(m * n, 3);
            for i in 0..m {
                for j in 0..n {
                    let mut lanes = [0f32; LANES];
                    for p in 0..k.next_multiple_of(LANES) {
                        let (x, y) = if p < k { (a[i * k + p], b[j * k + p]) } else { (0.0, 0.0) };
                        lanes[p % LANES] = x.mul_add(y, lanes[p % LANES]);
                    }
                    for half in [8, 4, 2, 1] {
                        for l in 0..half {
                            lanes[l] += lanes[l + half];
                        }
                    }
                    expected[i * n + j] = if add { expected[i * n + j] + lanes[0] } else { lanes[0] };
                }
            }
            for isa in Isa::available() {
                let mut c = random(m * n, 3);
                gemm_dot(*isa, m, n, k, &a, View::rows(&b, k), &mut c, add);
                assert!(bits(&c) == bits(&expected), "{m}x{n}x{k} {isa:?} add {add}");
            }
        }
    }
}

#[test]
#[should_panic(expected = "beyond its slice")]
fn a_matrix_beyond_its_slice_is_refused() {
    gemm(Isa::Portable, 2, 2, 2, View::rows(&[0.0; 3], 2), View::rows(&[0.0; 4], 2), &mut [0.0; 4], false);
}

#[test]
fn rows_may_lie_anywhere_and_overlap() {
    for (m, n, k) in [(3, 40, 30), (8, 576, 25), (17, 9, 600), (60, 32, 20), (1, 1, 1)] {
        let (a, data) = (random(m * k.max(n), 1), random(1000 + k.max(n), 2));
        let offsets: Vec<u32> = (0..k.max(n) as u32).map(|row| row * 379 % 1000).collect();
        let gathered = |columns: usize| -> Vec<f32> {
            let row = |start: &u32| &data[*start as usize..][..columns];
            offsets.iter().flat_map(|start| row(start).to_vec()).collect()
        };
        let scattered = View::scattered(&data, &offsets);
        for isa in Isa::available() {
            let mut results = [vec![0.0; m * n], vec![0.0; m * n], vec![0.0; m * n], vec![0.0; m * n]];
            let left = View::rows(&a, k);
            gemm(*isa, m, n, k, left, scattered, &mut results[0], false);
            gemm(*isa, m, n, k, left, View::rows(&gathered(n), n), &mut results[1], false);
            gemm_dot(*isa, m, n, k, &a, scattered, &mut results[2], false);
            gemm_dot(*isa, m, n, k, &a, View::rows(&gathered(k), k), &mut results[3], false);
            assert_eq!(results[0], results[1], "{m}x{n}x{k} {isa:?}");
            let columns = scattered.transpose();
            let mut transposed = [vec![0.0; m * n], vec![0.0; m * n]];
            gemm(*isa, m, n, k, left, columns, &mut transposed[0], false);
            gemm(*isa, m, n, k, left, View::transposed(&gathered(k), k), &mut transposed[1], false);
            assert_eq!(transposed[0], transposed[1], "{m}x{n}x{k} {isa:?}, columns");
            assert_eq!(results[2], results[3], "{m}x{n}x{k} {isa:?}, dot products");
        }
    }
}
