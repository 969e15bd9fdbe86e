//! Shares of a secret, of which some together give it and fewer say nothing (Shamir, How to Share a Secret, 1979): byte by byte over
//! the field of 256 elements, with the polynomial of AES.

use super::Secret;
use super::grid::Stream;

/// Shares that there can be: each is a point other than 0 of the field.
pub(super) const MOST: usize = 255;

fn times(mut a: u8, mut b: u8) -> u8 {
    let mut product = 0;
    // The same steps whatever the bits, so that time tells nothing.
    for _ in 0..8 {
        product ^= a & (b & 1).wrapping_neg();
        a = (a << 1) ^ (0x1b & (a >> 7).wrapping_neg());
        b >>= 1;
    }
    product
}

/// a^254 is 1/a.
fn inverse(a: u8) -> u8 {
    let (mut result, mut power) = (1, a);
    for _ in 0..7 {
        power = times(power, power);
        result = times(result, power);
    }
    result
}

/// The shares at the points 1 to `count`, of which `needed` are enough. `randomness` must be known to nobody.
pub(super) fn split(secret: &Secret, count: usize, needed: usize, randomness: &Secret) -> Vec<Secret> {
    let mut stream = Stream::new(randomness);
    let coefficients: Vec<Secret> = (1..needed).map(|_| stream.secret()).collect();
    let share = |point: u8| {
        let mut share = [0; 32];
        for (at, byte) in share.iter_mut().enumerate() {
            let higher = coefficients.iter().rev().fold(0, |sum, c| times(sum, point) ^ c[at]);
            *byte = times(higher, point) ^ secret[at];
        }
        share
    };
    (1..=count.min(MOST) as u8).map(share).collect()
}

/// The secret behind enough shares with different points: the polynomial at 0.
pub(super) fn join(shares: &[(u8, Secret)]) -> Secret {
    let mut secret = [0; 32];
    for (point, share) in shares {
        let others = shares.iter().filter(|(other, _)| other != point);
        let weight =
            others.fold(1, |product, (other, _)| times(product, times(*other, inverse(other ^ point))));
        secret.iter_mut().zip(share).for_each(|(secret, share)| *secret ^= times(weight, *share));
    }
    secret
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_field_is_that_of_aes() {
        // FIPS 197, section 4.2.
        assert_eq!((times(0x57, 0x83), times(0x57, 0x13)), (0xc1, 0xfe));
        assert!((1..=255).all(|a| times(a, inverse(a)) == 1));
    }

    #[test]
    fn enough_shares_give_the_secret_and_fewer_do_not() {
        let secret = std::array::from_fn(|i| i as u8 * 7);
        let shares = split(&secret, 5, 3, &[9; 32]);
        let some = |points: &[u8]| {
            points.iter().map(|point| (*point, shares[usize::from(*point) - 1])).collect::<Vec<_>>()
        };
        for points in [[1, 2, 3], [5, 1, 4], [2, 4, 5]] {
            assert_eq!(join(&some(&points)), secret, "{points:?}");
        }
        assert_eq!(join(&some(&[1, 2, 3, 4, 5])), secret);
        assert_ne!(join(&some(&[1, 2])), secret);
        assert!(shares.iter().all(|share| *share != secret));
    }
}
