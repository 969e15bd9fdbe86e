//! Codecs: what travels instead of raw f32. One file and one row each; no compression is the absence of a codec.

mod apart;
mod bf16;
mod bi_sparse;
mod bits;
mod by_size;
mod chain;
mod dgt;
mod fp16;
mod half;
mod natural;
mod power_sgd;
mod qsgd;
mod random_k;
mod shared;
mod sign;
mod terngrad;
mod top_k;
mod two_bit;

pub use apart::fitted;
#[doc(hidden)]
pub use shared::SharedOnly;
pub use top_k::TopK;
pub use two_bit::TwoBit;

use hcddl_domain::{Build, Choice, Lane, OptionError, Pluggable, Span, Stream, Table};
use std::sync::Arc;

/// Makes a codec from its options.
pub type BuildCodec = Build<Arc<dyn Codec>>;

impl Pluggable for dyn Codec {
    type Build = BuildCodec;
    const KIND: &'static str = "codec";
    const LIST: &'static str = "codecs";
}

/// Every codec.
#[must_use]
pub fn table() -> Table<BuildCodec> {
    Table::new::<dyn Codec>(vec![
        fp16::row(),
        bf16::row(),
        top_k::row(),
        two_bit::row(),
        random_k::row(),
        sign::row(),
        qsgd::row(),
        terngrad::row(),
        natural::row(),
        power_sgd::row(),
        bi_sparse::row(),
        by_size::row(),
        chain::row(),
        dgt::row(),
    ])
}

/// The codec that a choice names.
///
/// # Errors
/// [`OptionError`] when there is no such row or its options are wrong.
pub fn codec(choice: &Choice) -> Result<Arc<dyn Codec>, OptionError> {
    let table = table();
    let (row, choice) = table.resolve(choice)?;
    (row.build)(&choice, &table).map_err(|error| error.with_example(row.example))
}

/// A tensor of a model, to codecs that tell them apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Piece {
    /// Its values.
    pub len: usize,
    /// Its first dimension.
    pub rows: usize,
}

/// How an encoding travels of which not everything must arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pieces {
    /// Bytes at its beginning that arrive.
    pub first: u64,
    /// Bytes of each piece behind them.
    pub each: u64,
    /// How many of these there are.
    pub count: u64,
    /// How they travel: behind everything else.
    pub lane: Lane,
    /// Who gets it goes on without the pieces that are missing when none has come for so long.
    pub patience: Span,
}

impl Pieces {
    /// What stands in place of each byte of a piece that is missing.
    pub const MISSING: u8 = 255;

    /// Bytes of the whole encoding.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.first + self.count * self.each
    }
}

/// Compresses flat vectors. Pure: error feedback is passed in and out.
pub trait Codec: Send + Sync + std::fmt::Debug {
    /// Its name in the table.
    fn name(&self) -> &'static str;
    /// Encoded bytes of a vector of `len` elements: known without values, so that timing-only runs and
    /// buffers can use it. A codec whose size depends on values returns its upper bound and encodes to
    /// exactly that size.
    fn bytes(&self, len: usize) -> u64;
    /// Whether [`Codec::encode`] uses and returns a residual.
    fn keeps_residual(&self) -> bool;
    /// Whether values are rounded up or down at random, so that one may come out larger than it went in: right in the mean
    /// over all draws. Of all others what is decoded is no further from what was encoded than 0 is.
    fn is_random(&self) -> bool {
        false
    }
    /// Whether whole models can travel so: each value keeps some digits. Updates stand more, since what one of them loses
    /// others bring.
    fn suits_models(&self) -> bool {
        false
    }
    /// Values that [`Codec::encode`] hands from one time to the next as `residual`, for vectors of `len`: what was left out, and
    /// behind that whatever else it keeps.
    fn memory(&self, len: usize) -> usize {
        if self.keeps_residual() { len } else { 0 }
    }
    /// How many values end an encoding as they are, as little-endian f32: those that another codec can code in turn.
    fn plain_values(&self, _len: usize) -> usize {
        0
    }
    /// How an encoding of `len` values travels, if parts of it may get lost; [`Codec::decode`] takes [`Pieces::MISSING`] for each
    /// byte of these.
    fn pieces(&self, _len: usize) -> Option<Pieces> {
        None
    }
    /// The same for a model of these tensors, if it matters to it that there are any.
    fn laid_out(&self, _tensors: &[Piece]) -> Option<Arc<dyn Codec>> {
        None
    }
    /// Encodes `values` (plus `residual`, if kept, which becomes what was left out).
    fn encode(&self, values: &[f32], residual: Option<&mut [f32]>, stream: &mut Stream) -> Vec<u8>;
    /// Decodes into `out`, whose length is the plain length.
    ///
    /// # Errors
    /// A message when the bytes are not an encoding of that length.
    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String>;
    /// Floating-point operations and bytes moved for each element, to charge its time.
    fn cost_per_element(&self) -> (f64, f64);
}

/// A codec that another one uses: encodings that travel in pieces do so as a whole only.
fn within(key: &'static str, codec: Arc<dyn Codec>) -> Result<Arc<dyn Codec>, OptionError> {
    /// So many values that there are pieces if there ever are.
    const MANY: usize = 1 << 30;
    if codec.pieces(MANY).is_none() {
        return Ok(codec);
    }
    let message =
        format!("`{}` splits whole updates into blocks and cannot be nested in another codec", codec.name());
    Err(OptionError::new(key, message, "a codec that sends each tensor in one piece"))
}

/// Values as little-endian bytes.
fn to_bytes(values: &[f32]) -> impl Iterator<Item = u8> {
    values.iter().flat_map(|value| value.to_le_bytes())
}

/// Little-endian bytes as values.
fn floats(bytes: &[u8]) -> impl Iterator<Item = f32> {
    bytes.chunks_exact(4).map(|four| f32::from_le_bytes([four[0], four[1], four[2], four[3]]))
}

/// Checks the length of an encoding.
fn expect_bytes(codec: &dyn Codec, bytes: &[u8], len: usize) -> Result<(), String> {
    let expected = codec.bytes(len);
    if bytes.len() as u64 == expected {
        return Ok(());
    }
    Err(format!("{} of {len} values takes {expected} bytes, not {}", codec.name(), bytes.len()))
}

#[cfg(test)]
mod tests;
