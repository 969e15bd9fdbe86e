use super::*;
use crate::{View, bits, gemm};

/// The sizes cross every block, panel and tile boundary, and are split between threads by rows and by columns.
#[test]
fn every_layout_precision_and_thread_count_has_the_bits_of_gemm() {
    for [m, n, k] in [[1, 1, 1], [8, 51, 17], [23, 117, 530], [531, 8, 270], [1, 300, 600], [3, 2, 0]] {
        let value = |i: usize| crate::math::sin(i as f32);
        let a: Vec<f32> = (0..m * k).map(value).collect();
        let b: Vec<f32> = (0..k * n).map(|i| f32::from_bits(value(i + 7).to_bits() & 0xffff_0000)).collect();
        let start: Vec<f32> = (0..m * n).map(value).collect();
        for (transposed, precision) in
            [(0, Precision::F32), (1, Precision::Bf16), (2, Precision::Bf16), (3, Precision::F32)]
        {
            let mut unaligned = vec![0];
            unaligned.extend(b.iter().flat_map(|b| b.to_le_bytes().into_iter().skip(4 - precision.bytes())));
            let stored = |columns| Matrix::stored(&unaligned[1..], precision, columns);
            let left = [
                (Matrix::new(&a, k), View::rows(&a, k)),
                (Matrix::new(&a, m).transpose(), View::transposed(&a, m)),
            ];
            let right = [(stored(n), View::rows(&b, n)), (stored(k).transpose(), View::transposed(&b, k))];
            let (left, right) = (left[transposed % 2], right[transposed / 2]);
            let mut expected = start.clone();
            gemm(Isa::best(), m, n, k, left.1, right.1, &mut expected, true);
            for (isa, threads) in Isa::available().iter().flat_map(|isa| [(*isa, 1), (*isa, 3)]) {
                let mut c = start.clone();
                matmul(isa, threads, [m, n, k], left.0, right.0, &mut c);
                assert!(
                    bits(&c) == bits(&expected),
                    "{m} x {n} x {k}, layout {transposed}, {isa:?}, {threads} threads"
                );
            }
        }
    }
}
