//! Codes of a few bits, one after another, the first in the lowest bits of the first byte.

/// Bytes that so many codes take.
pub(super) fn bytes(width: u32, len: usize) -> u64 {
    (len as u64 * u64::from(width)).div_ceil(8)
}

/// Writes codes of `width` bits, 9 at most.
pub(super) fn pack(width: u32, codes: impl Iterator<Item = u32>, to: &mut Vec<u8>) {
    let (mut held, mut bits) = (0u32, 0);
    for code in codes {
        held |= code << bits;
        bits += width;
        while bits >= 8 {
            to.push(held as u8);
            held >>= 8;
            bits -= 8;
        }
    }
    if bits > 0 {
        to.push(held as u8);
    }
}

/// Reads them again, and what fills the last byte.
pub(super) fn unpack(width: u32, bytes: &[u8]) -> impl Iterator<Item = u32> + '_ {
    let (mut held, mut bits, mut left) = (0u32, 0, bytes.iter());
    std::iter::from_fn(move || {
        while bits < width {
            held |= u32::from(*left.next()?) << bits;
            bits += 8;
        }
        let code = held & ((1 << width) - 1);
        held >>= width;
        bits -= width;
        Some(code)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_of_every_width_come_back() {
        for width in 1..=9 {
            let codes: Vec<u32> = (0..21).map(|i| (i * 7919) % (1 << width)).collect();
            let mut packed = Vec::new();
            pack(width, codes.iter().copied(), &mut packed);
            assert_eq!(packed.len() as u64, bytes(width, codes.len()));
            assert_eq!(unpack(width, &packed).take(codes.len()).collect::<Vec<u32>>(), codes);
        }
        let mut packed = Vec::new();
        pack(3, [1, 2, 7].into_iter(), &mut packed);
        assert_eq!(packed, [0b1101_0001, 0b1]);
    }
}
