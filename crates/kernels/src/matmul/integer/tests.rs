use crate::matmul::matmul;
use crate::matrix::{BLOCK, BlockFormat, Matrix};
use crate::{Isa, bits, math};

/// Blocks with every integer, also -128, and with scales of both signs from 1/128 to 1/32.
fn blocks(format: BlockFormat, values: usize) -> Vec<u8> {
    let byte = |i: usize| {
        let random = ((i as u64 * i as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 56) as u8;
        if i % format.bytes() == 1 { random & 0x87 | 0x20 } else { random }
    };
    (0..values / BLOCK * format.bytes()).map(byte).collect()
}

/// The sizes cross every block, panel and tile boundary. The digest is pinned, so that this compares architectures too.
#[test]
fn every_instruction_set_and_thread_count_has_the_same_bits_close_to_the_exact_result() {
    let mut digest = 0u64;
    for [m, rows, columns] in [[1, 5, 32], [13, 117, 544], [9, 531, 160], [515, 37, 64]] {
        for (format, is_forward) in
            [BlockFormat::Q8, BlockFormat::Q4].into_iter().flat_map(|f| [(f, true), (f, false)])
        {
            let (stored, mut widened) = (blocks(format, rows * columns), vec![0.0; rows * columns]);
            let quantised = Matrix::quantised(&stored, format, columns);
            widened.chunks_mut(columns).enumerate().for_each(|(row, to)| quantised.read(row, to));
            let (n, k) = if is_forward { (rows, columns) } else { (columns, rows) };
            let a: Vec<f32> =
                (0..m * k).map(|i| if i % 500 > 400 { 0.0 } else { math::sin(i as f32) }).collect();
            let product = |isa, threads, b: Matrix| {
                let mut c = vec![0.5; m * n];
                matmul(
                    isa,
                    threads,
                    [m, n, k],
                    Matrix::new(&a, k),
                    if is_forward { b.transpose() } else { b },
                    &mut c,
                );
                c
            };
            let (exact, first) = (
                product(Isa::best(), 1, Matrix::new(&widened, columns)),
                product(Isa::Portable, 1, quantised),
            );
            let error: f32 = exact.iter().zip(&first).map(|(a, b)| (a - b) * (a - b)).sum();
            assert!(
                error < 1e-4 * exact.iter().map(|a| a * a).sum::<f32>(),
                "{m} x {n} x {k}, {format:?}: {error}"
            );
            for (isa, threads) in Isa::available().iter().flat_map(|isa| [(*isa, 1), (*isa, 2)]) {
                assert!(
                    bits(&product(isa, threads, quantised)) == bits(&first),
                    "{m} x {n} x {k}, {format:?}, {isa:?}, {threads}"
                );
            }
            digest = bits(&first)
                .into_iter()
                .fold(digest, |hash, bits| (hash ^ u64::from(bits)).wrapping_mul(0x100_0000_01b3));
        }
    }
    assert_eq!(format!("{digest:016x}"), "d0cd9cf9f63ff8a8");
}

#[test]
fn rounding_does_not_hide_a_value_that_is_not_finite() {
    let stored = blocks(BlockFormat::Q8, BLOCK * BLOCK);
    for (isa, value) in Isa::available().iter().flat_map(|isa| [(*isa, f32::NAN), (*isa, f32::INFINITY)]) {
        let (mut a, mut c) = ([1.0; 2 * BLOCK], [0.0; 2 * BLOCK]);
        a[3] = value;
        matmul(
            isa,
            1,
            [2, BLOCK, BLOCK],
            Matrix::new(&a, BLOCK),
            Matrix::quantised(&stored, BlockFormat::Q8, BLOCK),
            &mut c,
        );
        assert!(c.iter().enumerate().all(|(at, c)| c.is_finite() == (at >= BLOCK)), "{isa:?}: {c:?}");
    }
}

#[test]
fn a_single_row_has_the_bits_that_it_has_among_others() {
    let (n, k) = (256, 1056);
    let (stored, a) =
        (blocks(BlockFormat::Q8, n * k), Vec::from_iter((0..2 * k).map(|i| math::sin(i as f32))));
    let first_row = |isa, threads, m| {
        let mut c = vec![0.5; m * n];
        matmul(
            isa,
            threads,
            [m, n, k],
            Matrix::new(&a, k),
            Matrix::quantised(&stored, BlockFormat::Q8, k).transpose(),
            &mut c,
        );
        bits(&c[..n])
    };
    for (isa, threads) in Isa::available().iter().flat_map(|isa| [(*isa, 1), (*isa, 2)]) {
        assert!(first_row(isa, threads, 1) == first_row(Isa::Portable, 1, 2), "{isa:?}, {threads}");
    }
}
