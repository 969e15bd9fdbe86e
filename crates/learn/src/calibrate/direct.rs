//! Calls of what convolutions do that do not unfold their images. Packing waits for memory, in an order that matters: so it is the
//! layer's own code, over all of its weights.

use super::values::{Call, values, zeros};
use crate::layer::Conv2d;
use crate::layer::conv2d::direct::PANEL;
use hcddl_domain::operation::Kind;
use hcddl_kernels::Isa;
use hcddl_kernels::gemm::{K_BLOCK, Term, gemm_indirect};
use std::hint::black_box;

/// Terms that skip every fourth column, as padding makes them.
pub(super) fn product(isa: Isa, [m, n, k]: [usize; 3]) -> Call {
    listed(isa, [m, n, k], |term| term + term / 3)
}

/// Terms that are the same pixel of planes of so many.
pub(super) fn planes(isa: Isa, [m, pixels, k]: [usize; 3]) -> Call {
    listed(isa, [m, PANEL, k], |term| term * pixels)
}

fn listed(isa: Isa, [m, n, k]: [usize; 3], column: impl Fn(usize) -> usize) -> Call {
    let terms: Vec<Term> = (0..k).map(|term| [column(term) as u32, (term * n) as u32]).collect();
    let row = column(k);
    let (a, b, mut c) = (values(m * row), values(k * n), zeros(m * n));
    Box::new(move || {
        let (a, c) = ((black_box(&a[..]), row), (black_box(&mut c[..]), n));
        gemm_indirect(isa, [m, n], &terms, a, black_box(&b), c);
    })
}

/// So many terms, of windows of which so many pixels lie inside.
pub(super) fn terms(count: usize, inside: usize) -> Call {
    let side = inside.isqrt();
    let (layer, mut terms) = (layer(side, [K_BLOCK, PANEL, inside.max(9)]), [[0; 2]; K_BLOCK]);
    let (middle, mut owed) = (inside / 2, 0);
    Box::new(move || {
        owed += count as isize;
        while owed > 0 {
            owed -= black_box(layer.terms_of(black_box(middle), 0, &mut terms)).len() as isize;
        }
    })
}

/// One pass over the weights of a layer for square images of this side.
pub(super) fn weights(isa: Isa, kind: Kind, size: [usize; 3], side: usize) -> Call {
    let (layer, [channels, filters, taps]) = (layer(side, size), size);
    let depth = channels * taps;
    let (mut weight, mut packed) =
        (values(filters * depth), zeros((K_BLOCK * PANEL).max(taps * layer.tap_len())));
    Box::new(move || {
        let (weight, packed) = (black_box(&mut weight[..]), black_box(&mut packed[..]));
        match kind {
            Kind::PackFilters | Kind::GatherFilters => {
                for panel in weight.chunks(PANEL * depth) {
                    (0..depth)
                        .step_by(K_BLOCK)
                        .for_each(|first| layer.pack_filters(isa, panel, first, packed));
                }
            }
            Kind::PackChannels | Kind::GatherChannels => {
                (0..channels)
                    .step_by(PANEL)
                    .for_each(|first| layer.pack_channels(isa, weight, first, packed));
            }
            _ => {
                weight.fill(0.0);
                layer.unpack(isa, weight, packed);
            }
        }
    })
}

/// A layer that keeps the size of its images.
fn layer(side: usize, [channels, filters, taps]: [usize; 3]) -> Conv2d {
    let kernel = taps.isqrt();
    Conv2d { padding: kernel / 2, ..Conv2d::new((channels, side, side), filters, kernel) }
}
