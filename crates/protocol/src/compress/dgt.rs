//! DGT, differential gradient transmission: the blocks of an update that contribute most always arrive; the others travel behind
//! everything else, where they may get lost, or in four bits a value (H. Zhou et al.: DGT: A contribution-aware differential gradient
//! transmission mechanism for distributed machine learning, FGCS 2021; GeoMX's `kv_app.h`).
//!
//! What a block contributes is c <- a c + (1 - a) mean |g|. The last block, which may be shorter, always arrives, as in GeoMX. Encoding:
//! the last block, then the others by falling c; each is its number (u32) and its values. A piece that got lost is bytes of 255 here:
//! its block is 0. GeoMX leaves out blocks of zeros; here encodings of one length are equally long.

use super::{BuildCodec, Codec, Pieces, expect_bytes, floats, to_bytes};
use hcddl_domain::units::Duration;
use hcddl_domain::{Choice, Lane, OptionError, Row, Span, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

/// The number of a block that did not come.
const LOST: u32 = u32::MAX;
/// Largest code of a value in four bits: 15 levels from minus to plus the block's largest amount.
const LEVEL_MAX: f32 = 7.0;

/// How low-contribution blocks are sent. GeoMX's `ENABLE_DGT` 1, 2 and 3.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Rest {
    /// As low-priority datagrams, which may be lost.
    #[default]
    Datagrams,
    /// Reliably but at low priority, so some arrive too late.
    Background,
    /// With the other blocks, quantised to 4 bits per value with error feedback.
    FourBits,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Dgt {
    /// Fraction of the blocks that is sent reliably and uncompressed; the highest contributions are chosen.
    share: f64,
    /// Number of values per block.
    block: usize,
    /// Decay of the moving average of each block's contribution.
    alpha: f32,
    /// How the other blocks are sent: `datagrams`, `background`, `four_bits`.
    rest: Rest,
    /// How long the server waits for the next block before it continues without the missing ones, a duration.
    patience: Duration,
}

impl Default for Dgt {
    fn default() -> Self {
        let patience = Duration(Span::from_millis(50));
        Self { share: 0.8, block: 1024, alpha: 0.3, rest: Rest::Datagrams, patience }
    }
}

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "dgt",
        summary: "sends the most important blocks reliably and the rest at low priority or precision (GeoMX's DGT)",
        example: "{name: dgt, share: 0.8, block: 1024, alpha: 0.3, rest: datagrams, patience: 50ms}",
        positional: &["share"],
        options: options::<Dgt>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    let codec: Dgt = choice.options()?;
    let Dgt { share, block, alpha, patience, .. } = codec;
    OptionError::check((0.0..=1.0).contains(&share), "share", share, "0 to 1")?;
    OptionError::check((1..=1 << 20).contains(&block), "block", block, "1 to 1048576")?;
    OptionError::check((0.0..1.0).contains(&alpha), "alpha", alpha, "at least 0 and below 1")?;
    OptionError::check(patience.0 <= Span::from_millis(3_600_000), "patience", patience, "up to 1h")?;
    Ok(Arc::new(codec))
}

/// How the blocks of a vector are told apart.
struct Blocks {
    /// All but the last one.
    whole: usize,
    /// Of these, how many travel as they are and always arrive.
    firm: usize,
    /// Values of the last one.
    last: usize,
}

impl Dgt {
    fn blocks(&self, len: usize) -> Blocks {
        let all = len.div_ceil(self.block);
        let whole = all.saturating_sub(1);
        let firm = ((self.share * all as f64).round() as usize).min(whole);
        Blocks { whole, firm, last: len - whole * self.block }
    }

    /// Bytes of a block that contributes little.
    fn rest_bytes(&self) -> usize {
        match self.rest {
            Rest::FourBits => 8 + self.block.div_ceil(2),
            Rest::Datagrams | Rest::Background => 4 + 4 * self.block,
        }
    }

    /// Bytes of what always arrives as it is.
    fn firm_bytes(&self, blocks: &Blocks) -> usize {
        let last = if blocks.last > 0 { 4 + 4 * blocks.last } else { 0 };
        last + blocks.firm * (4 + 4 * self.block)
    }

    /// The whole blocks by what they contribute, the most first.
    fn ranked(&self, values: &[f32], whole: usize, before: &mut [f32]) -> Vec<u32> {
        let mean = |block: &[f32]| block.iter().map(|value| value.abs()).sum::<f32>() / block.len() as f32;
        for (before, block) in before.iter_mut().zip(values.chunks(self.block)) {
            *before = self.alpha * *before + (1.0 - self.alpha) * mean(block);
        }
        let mut order: Vec<u32> = (0..whole as u32).collect();
        order.sort_by(|a, b| before[*b as usize].total_cmp(&before[*a as usize]).then(a.cmp(b)));
        order
    }

    /// Four bits for each value; what they lose goes into `left`.
    fn quantize(values: &[f32], mut left: Option<&mut [f32]>, out: &mut Vec<u8>) {
        let largest = values.iter().fold(0.0_f32, |largest, value| largest.max(value.abs()));
        out.extend(largest.to_le_bytes());
        let code = |value: f32| {
            let level = if largest > 0.0 { (value / largest * LEVEL_MAX).round() } else { 0.0 };
            level.clamp(-LEVEL_MAX, LEVEL_MAX)
        };
        for (at, pair) in values.chunks(2).enumerate() {
            let mut byte = 0;
            for (half, value) in pair.iter().enumerate() {
                let level = code(*value);
                byte |= ((level as i8 & 15) as u8) << (4 * half);
                if let Some(left) = left.as_deref_mut() {
                    left[2 * at + half] = value - level * (largest / LEVEL_MAX);
                }
            }
            out.push(byte);
        }
    }

    fn restore(bytes: &[u8], out: &mut [f32]) {
        let largest = floats(&bytes[..4]).next().unwrap_or_default();
        for (pair, byte) in out.chunks_mut(2).zip(&bytes[4..]) {
            for (half, value) in pair.iter_mut().enumerate() {
                let level = ((byte >> (4 * half)) << 4) as i8 >> 4;
                *value = f32::from(level) * (largest / LEVEL_MAX);
            }
        }
    }
}

impl Codec for Dgt {
    fn name(&self) -> &'static str {
        "dgt"
    }

    fn bytes(&self, len: usize) -> u64 {
        let blocks = self.blocks(len);
        (self.firm_bytes(&blocks) + (blocks.whole - blocks.firm) * self.rest_bytes()) as u64
    }

    fn keeps_residual(&self) -> bool {
        true
    }

    /// What four bits lost, then what each block contributes.
    fn memory(&self, len: usize) -> usize {
        len + len.div_ceil(self.block)
    }

    fn pieces(&self, len: usize) -> Option<Pieces> {
        let blocks = self.blocks(len);
        let lane = match self.rest {
            Rest::FourBits => return None,
            Rest::Datagrams => Lane::Datagram,
            Rest::Background => Lane::Background,
        };
        let (first, each) = (self.firm_bytes(&blocks) as u64, self.rest_bytes() as u64);
        let count = (blocks.whole - blocks.firm) as u64;
        (count > 0).then_some(Pieces { first, each, count, lane, patience: self.patience.0 })
    }

    fn encode(&self, values: &[f32], residual: Option<&mut [f32]>, _: &mut Stream) -> Vec<u8> {
        let mut fresh = Vec::new();
        let memory = residual.unwrap_or_else(|| {
            fresh.resize(self.memory(values.len()), 0.0);
            &mut fresh
        });
        let (left, before) = memory.split_at_mut(values.len());
        left.iter_mut().zip(values).for_each(|(left, value)| *left += value);
        let blocks = self.blocks(values.len());
        let order = self.ranked(left, blocks.whole, before);
        let mut bytes = Vec::with_capacity(self.bytes(values.len()) as usize);
        let (firm, rest) = order.split_at(blocks.firm);
        let last = (blocks.last > 0).then_some(blocks.whole as u32);
        for number in last.iter().chain(firm) {
            let start = *number as usize * self.block;
            let end = (start + self.block).min(values.len());
            bytes.extend(number.to_le_bytes());
            bytes.extend(to_bytes(&left[start..end]));
            left[start..end].fill(0.0);
        }
        for number in rest {
            let range = *number as usize * self.block..(*number as usize + 1) * self.block;
            bytes.extend(number.to_le_bytes());
            if self.rest == Rest::FourBits {
                let block = left[range.clone()].to_vec();
                Self::quantize(&block, Some(&mut left[range]), &mut bytes);
            } else {
                bytes.extend(to_bytes(&left[range.clone()]));
                left[range].fill(0.0);
            }
        }
        bytes
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        out.fill(0.0);
        let blocks = self.blocks(out.len());
        let (firm, rest) = bytes.split_at(self.firm_bytes(&blocks));
        let (last, firm) = firm.split_at(firm.len() - blocks.firm * (4 + 4 * self.block));
        let whole = firm.chunks_exact(4 + 4 * self.block).map(|block| (block, false));
        let rest = rest.chunks_exact(self.rest_bytes()).map(|block| (block, self.rest == Rest::FourBits));
        if !last.is_empty() {
            let values = floats(&last[4..]);
            out[blocks.whole * self.block..].iter_mut().zip(values).for_each(|(out, value)| *out = value);
        }
        for (block, is_small) in whole.chain(rest) {
            let (number, block) = block.split_at(4);
            let number = u32::from_le_bytes([number[0], number[1], number[2], number[3]]);
            if number == LOST {
                continue;
            }
            if number as usize >= blocks.whole {
                return Err(format!("block {number} of {}", blocks.whole));
            }
            let out = &mut out[number as usize * self.block..][..self.block];
            match is_small {
                true => Self::restore(block, out),
                false => out.iter_mut().zip(floats(block)).for_each(|(out, value)| *out = value),
            }
        }
        Ok(())
    }

    /// Magnitudes are added up, values copied.
    fn cost_per_element(&self) -> (f64, f64) {
        (3.0, 20.0)
    }
}

#[cfg(test)]
mod tests {
    use super::super::codec;
    use super::*;
    use serde_json::json;

    fn dgt(more: &serde_json::Value) -> Arc<dyn Codec> {
        let mut choice = json!({"name": "dgt", "block": 2, "share": 0.5, "alpha": 0.5});
        choice.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        codec(&Choice::from_value(&choice).unwrap()).unwrap()
    }

    fn numbers(bytes: &[u8]) -> Vec<u8> {
        // The last block has one value, the others have two.
        std::iter::once(bytes[0]).chain(bytes[8..].chunks(12).map(|block| block[0])).collect()
    }

    /// Four blocks, [1, -1], [3, 1], [0, 4] and the last, [9]. They contribute .5, 1 and 1: of four blocks two are firm besides the last.
    /// Then [4, 0], [0, 0], [0, 0] and [0]: .25 + 1, .5 and .5.
    #[test]
    fn blocks_are_ranked_by_what_they_contribute() {
        let codec = dgt(&json!({}));
        let mut memory = vec![0.0; codec.memory(7)];
        let mut stream = Stream::new(0, "codec", 0, 0);
        let bytes = codec.encode(&[1.0, -1.0, 3.0, 1.0, 0.0, 4.0, 9.0], Some(&mut memory), &mut stream);
        assert_eq!(numbers(&bytes), [3, 1, 2, 0]);
        assert_eq!(memory[7..10], [0.5, 1.0, 1.0]);
        let pieces = codec.pieces(7).unwrap();
        assert_eq!((pieces.first, pieces.each, pieces.count, pieces.lane), (8 + 24, 12, 1, Lane::Datagram));
        let bytes = codec.encode(&[4.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0], Some(&mut memory), &mut stream);
        assert_eq!((numbers(&bytes), &memory[7..10]), (vec![3, 0, 1, 2], &[1.25, 0.5, 0.5][..]));
    }

    #[test]
    fn a_lost_piece_is_a_block_of_zeros() {
        let codec = dgt(&json!({}));
        let values = [1.0, -1.0, 3.0, 1.0, 0.0, 4.0, 9.0];
        let mut bytes = codec.encode(&values, None, &mut Stream::new(0, "codec", 0, 0));
        bytes[32..].fill(255);
        let mut out = [7.0; 7];
        codec.decode(&bytes, &mut out).unwrap();
        assert_eq!(out, [0.0, 0.0, 3.0, 1.0, 0.0, 4.0, 9.0]);
        bytes[32..36].copy_from_slice(&3u32.to_le_bytes());
        assert_eq!(codec.decode(&bytes, &mut out), Err("block 3 of 3".to_owned()));
    }

    /// The block [.5, -.25] in levels of .5/7: -.25 is -3.5 levels, which rounds to -4; -.25 + 4 x .5/7 waits.
    #[test]
    fn four_bits_keep_what_they_lose() {
        let codec = dgt(&json!({"rest": "four_bits", "share": 0.0}));
        assert_eq!((codec.bytes(3), codec.pieces(3)), (8 + 9, None));
        let (mut memory, mut out) = (vec![0.0; codec.memory(3)], [0.0; 3]);
        let bytes = codec.encode(&[0.5, -0.25, 2.0], Some(&mut memory), &mut Stream::new(0, "codec", 0, 0));
        codec.decode(&bytes, &mut out).unwrap();
        assert_eq!(out, [0.5, -4.0 * (0.5 / 7.0), 2.0]);
        assert_eq!(memory[..3], [0.0, -0.25 + 4.0 * (0.5 / 7.0), 0.0]);
    }
}
