//! Masks that lie with the others in coded pieces, so that the server needs one answer from enough of them whoever is lost: LightSecAgg
//! (So, He, Yang, Li, Yu, Ali, Guler, Avestimehr: LightSecAgg: a Lightweight and Versatile Design for Secure Aggregation in Federated
//! Learning, MLSys 2022, arXiv 2109.14236).
//!
//! A child cuts its mask into U - T parts and adds T random ones. They are the values of a polynomial at U places; the others each get
//! its value at a place of their own, encrypted. T of them together learn nothing (Shamir's shares are the case U - T = 1, Lagrange
//! coded computing the others). Who has sent an update is known in the end; each child then adds up the pieces of these masks, and
//! the sums of any U children are enough to work out the parts of the sum of the masks.
//!
//! Numbers are those modulo 2^32 - 5, the largest prime below 2^32.

use super::grid::Stream;
use super::{Secret, keys};
use hcddl_domain::{Coded, Data, NodeId};
use std::sync::Arc;

pub(super) const PRIME: u64 = 4_294_967_291;
/// Bytes that prove that a piece is whole.
const TAG: usize = 16;

fn times(a: u64, b: u64) -> u64 {
    (a * b) % PRIME
}

fn minus(a: u64, b: u64) -> u64 {
    (a + PRIME - b) % PRIME
}

/// a^(p - 2) is 1/a (Fermat).
fn inverse(a: u64) -> u64 {
    let (mut result, mut power, mut left) = (1, a, PRIME - 2);
    while left > 0 {
        if left & 1 == 1 {
            result = times(result, power);
        }
        power = times(power, power);
        left >>= 1;
    }
    result
}

/// How much the values at `known` places count in that at another one (Lagrange).
fn weights(known: &[u64], at: u64) -> Vec<u64> {
    let weight = |one: &u64| {
        let others = known.iter().filter(|other| *other != one);
        let (above, below) = others.fold((1, 1), |(above, below), other| {
            (times(above, minus(at, *other)), times(below, minus(*one, *other)))
        });
        times(above, inverse(below))
    };
    known.iter().map(weight).collect()
}

/// The sum of numbers times their weights; at most 255 of them.
fn combine(weights: &[u64], values: &[Vec<u32>], out: &mut Vec<u32>) {
    const BLOCK: usize = 1024;
    let len = values.first().map_or(0, Vec::len);
    for start in (0..len).step_by(BLOCK) {
        let mut sums = [0u64; BLOCK];
        let end = (start + BLOCK).min(len);
        for (weight, values) in weights.iter().zip(values) {
            for (sum, value) in sums.iter_mut().zip(&values[start..end]) {
                let product = weight * u64::from(*value);
                // 2^32 is 5 here; the rest of the division is left to the end.
                *sum += (product & 0xffff_ffff) + 5 * (product >> 32);
            }
        }
        out.extend(sums[..end - start].iter().map(|sum| (sum % PRIME) as u32));
    }
}

fn words(bytes: &[u8]) -> Vec<u32> {
    bytes.chunks_exact(4).map(|word| u32::from_le_bytes(word.try_into().expect("four bytes"))).collect()
}

fn bytes(words: &[u32]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_le_bytes()).collect()
}

/// How masks are cut among so many children, of whom `needed` answer in the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Code {
    clients: usize,
    needed: usize,
}

impl Code {
    pub(super) fn new(clients: usize, needed: usize) -> Self {
        Self { clients, needed }
    }

    /// U - T, where half of the children may side with the server.
    fn parts(self) -> usize {
        self.needed - (self.clients / 2).clamp(1, self.needed - 1)
    }

    /// Numbers in a piece of so many.
    pub(super) fn piece(self, len: usize) -> usize {
        len.div_ceil(self.parts())
    }

    /// Bytes of an encrypted piece.
    pub(super) fn sealed(self, len: usize) -> usize {
        4 * self.piece(len) + TAG
    }

    /// Where the polynomial has the value of the child at this place of all, and a part of the mask.
    fn of_child(place: usize) -> u64 {
        place as u64 + 1
    }

    fn of_part(self, part: usize) -> u64 {
        (self.clients + part) as u64 + 1
    }

    /// The sum of the masks, from the sums of the pieces that `needed` children have.
    pub(super) fn join(self, sums: &[(usize, Vec<u8>)], len: usize) -> Vec<u32> {
        let places: Vec<u64> = sums.iter().map(|(place, _)| Self::of_child(*place)).collect();
        let values: Vec<Vec<u32>> = sums.iter().map(|(_, sum)| words(sum)).collect();
        let mut mask = Vec::with_capacity(len + self.needed);
        for part in 0..self.parts() {
            combine(&weights(&places, self.of_part(part)), &values, &mut mask);
        }
        mask.truncate(len);
        mask
    }
}

/// A child's work on pieces of masks.
#[derive(Clone, Debug, PartialEq)]
pub struct Pieces {
    pub(super) code: Code,
    /// Values of an update.
    pub(super) len: usize,
    /// Whether there are values at all: in a timing-only run the pieces are as long, and empty.
    pub(super) is_real: bool,
    pub(super) me: NodeId,
    pub(super) what: What,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum What {
    /// Cuts the mask that a secret makes: a piece for each of all children, each but its own under a key.
    Cut(Secret, Vec<(NodeId, Option<Secret>)>),
    /// Adds up the pieces that others have sent, and its own.
    Add(Vec<Piece>),
}

/// A piece of a mask: whose, under which key, and its bytes.
pub(super) type Piece = (NodeId, Option<Secret>, Arc<Vec<u8>>);

/// Sums of pieces, each with the place of the child that has made it.
pub(super) type Sums = Vec<(usize, Vec<u8>)>;

impl Pieces {
    /// Operations, and bytes read or written.
    #[must_use]
    pub fn cost(&self) -> (f64, f64) {
        let (piece, needed) = (self.code.piece(self.len) as f64, self.code.needed as f64);
        // Drawing a number takes 16 operations, and so does encrypting it.
        match &self.what {
            What::Cut(_, readers) => {
                let readers = readers.len() as f64;
                (piece * (16.0 * needed + readers * (4.0 * needed + 16.0)), 4.0 * piece * (needed + readers))
            }
            What::Add(pieces) => (piece * 18.0 * pieces.len() as f64, 4.0 * piece * pieces.len() as f64),
        }
    }

    /// Bytes for the server: pieces, the child's own first, or a sum of pieces; none if a piece was not whole.
    #[must_use]
    pub fn run(&self) -> Data {
        let said = match &self.what {
            What::Cut(secret, readers) => self.cut(secret, readers),
            What::Add(pieces) => self.add(pieces).unwrap_or_default(),
        };
        let (bytes, payload) = (said.len() as u64, Some(Arc::new(said)));
        Data::Coded(Coded { codec: "bytes".into(), len: 0, bytes, payload })
    }

    fn cut(&self, secret: &Secret, readers: &[(NodeId, Option<Secret>)]) -> Vec<u8> {
        let (code, piece) = (self.code, self.code.piece(self.len));
        let mut stream = Stream::new(secret);
        let parts: Vec<Vec<u32>> = match self.is_real {
            true => (0..code.needed).map(|_| stream.numbers(piece)).collect(),
            false => Vec::new(),
        };
        let places: Vec<u64> = (0..code.needed).map(|part| code.of_part(part)).collect();
        let (mut own, mut others) = (Vec::new(), Vec::new());
        for (place, (node, key)) in readers.iter().enumerate() {
            let mut values = Vec::with_capacity(piece);
            match self.is_real {
                true => combine(&weights(&places, Code::of_child(place)), &parts, &mut values),
                false => values.resize(piece, 0),
            }
            let plain = bytes(&values);
            let Some(key) = key else {
                own = plain;
                continue;
            };
            others.extend_from_slice(&node.0.to_le_bytes());
            match self.is_real {
                true => others.extend(keys::seal_bytes(key, self.me, *node, &plain)),
                false => others.extend(plain.into_iter().chain([0; TAG])),
            }
        }
        [own, others].concat()
    }

    fn add(&self, pieces: &[Piece]) -> Option<Vec<u8>> {
        let piece = self.code.piece(self.len);
        if !self.is_real {
            return Some(vec![0; 4 * piece]);
        }
        let opened = pieces.iter().map(|(from, key, sealed)| {
            let plain = match key {
                Some(key) => keys::unseal_bytes(key, *from, self.me, sealed)?,
                None => sealed.to_vec(),
            };
            (plain.len() == 4 * piece).then(|| words(&plain))
        });
        let opened: Vec<Vec<u32>> = opened.collect::<Option<_>>()?;
        let mut sum = Vec::with_capacity(piece);
        combine(&vec![1; opened.len()], &opened, &mut sum);
        Some(bytes(&sum))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2x + 3 has the values 5 and 7 at 1 and 2, so 13 at 5; and every number but 0 has an inverse.
    #[test]
    fn a_line_goes_on() {
        let weights = weights(&[1, 2], 5);
        let mut out = Vec::new();
        combine(&weights, &[vec![5, 0], vec![7, 0]], &mut out);
        assert_eq!(out, [13, 0]);
        assert!([1, 2, 77, PRIME - 1].iter().all(|a| times(*a, inverse(*a)) == 1));
        // The greatest weights and values do not overflow.
        let mut out = Vec::new();
        combine(&[PRIME - 1; 255], &vec![vec![(PRIME - 1) as u32]; 255], &mut out);
        assert_eq!(out, [255]);
    }

    /// Two masks in pieces for seven children of whom any five answer: their sum comes back.
    #[test]
    fn any_five_of_seven_know_the_sum_of_the_masks() {
        let (code, len) = (Code::new(7, 5), 11);
        let masks = [[1; 32], [2; 32]];
        let piece = |secret: &Secret, place: usize| {
            let places: Vec<u64> = (0..5).map(|part| code.of_part(part)).collect();
            let mut stream = Stream::new(secret);
            let parts: Vec<Vec<u32>> = (0..5).map(|_| stream.numbers(code.piece(len))).collect();
            let mut values = Vec::new();
            combine(&weights(&places, Code::of_child(place)), &parts, &mut values);
            values
        };
        let expected: Vec<u32> = {
            let [a, b] = masks.map(|secret| Stream::new(&secret).numbers(len));
            a.iter().zip(b).map(|(a, b)| ((u64::from(*a) + u64::from(b)) % PRIME) as u32).collect()
        };
        for who in [[0, 1, 2, 3, 4], [6, 2, 0, 5, 3]] {
            let sum = |place: usize| {
                let own = masks.map(|secret| (NodeId(0), None, Arc::new(bytes(&piece(&secret, place)))));
                let job = Pieces { code, len, is_real: true, me: NodeId(0), what: What::Add(own.into()) };
                let Data::Coded(Coded { payload: Some(payload), .. }) = job.run() else { panic!("bytes") };
                (place, payload.to_vec())
            };
            assert_eq!(code.join(&who.map(sum), len), expected, "{who:?}");
        }
    }
}
