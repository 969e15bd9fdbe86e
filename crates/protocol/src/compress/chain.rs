//! Two codecs one after the other: the first picks values, the second codes those that are picked.

use super::{BuildCodec, Codec, expect_bytes, floats, to_bytes, within};
use hcddl_domain::{Choice, OptionError, Pick, Row, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// The sparsifier: top_k, random_k or bi_sparse.
    first: Pick<dyn Codec>,
    /// The codec that compresses the selected values.
    then: Pick<dyn Codec>,
}

impl Default for Options {
    fn default() -> Self {
        Self { first: Pick::text("top_k"), then: Pick::text("fp16") }
    }
}

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "chain",
        summary: "sparsifies with `first`, then compresses the selected values with `then`, as in chain(top_k(0.01), fp16)",
        example: "{name: chain, first: top_k, then: fp16}",
        positional: &["first", "then"],
        options: options::<Options>,
        build,
    }
}

fn build(choice: &Choice, tables: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    let Options { first, then } = choice.options()?;
    let first: Arc<dyn Codec> = first.build(tables).map_err(|error| error.below("first"))?;
    let then = within("then", then.build(tables).map_err(|error| error.below("then"))?)?;
    if first.plain_values(1000) == 0 {
        let message = format!("`{}` is not a sparsifier, so it cannot come first in a chain", first.name());
        return Err(OptionError::new("first", message, "top_k, random_k, bi_sparse"));
    }
    Ok(Arc::new(Chain { first, then }))
}

#[derive(Debug)]
struct Chain {
    first: Arc<dyn Codec>,
    then: Arc<dyn Codec>,
}

impl Chain {
    /// Bytes that say where the picked values belong, and how many these are.
    fn places(&self, len: usize) -> (usize, usize) {
        let picked = self.first.plain_values(len);
        (self.first.bytes(len) as usize - 4 * picked, picked)
    }
}

impl Codec for Chain {
    fn name(&self) -> &'static str {
        "chain"
    }

    fn bytes(&self, len: usize) -> u64 {
        let (places, picked) = self.places(len);
        places as u64 + self.then.bytes(picked)
    }

    fn keeps_residual(&self) -> bool {
        self.first.keeps_residual()
    }

    fn memory(&self, len: usize) -> usize {
        self.first.memory(len)
    }

    fn is_random(&self) -> bool {
        self.first.is_random() || self.then.is_random()
    }

    fn encode(&self, values: &[f32], residual: Option<&mut [f32]>, stream: &mut Stream) -> Vec<u8> {
        let (places, _) = self.places(values.len());
        let Some(residual) = residual else {
            let plain = self.first.encode(values, None, stream);
            let picked: Vec<f32> = floats(&plain[places..]).collect();
            return [&plain[..places], &self.then.encode(&picked, None, stream)].concat();
        };
        let plain = self.first.encode(values, Some(&mut *residual), stream);
        let picked: Vec<f32> = floats(&plain[places..]).collect();
        let coded = self.then.encode(&picked, None, stream);
        // What the second one loses waits as well.
        let mut arrives = vec![0.0; picked.len()];
        self.then.decode(&coded, &mut arrives).expect("what was just coded");
        let lost: Vec<f32> = picked.iter().zip(&arrives).map(|(picked, arrives)| picked - arrives).collect();
        let mut left = vec![0.0; values.len()];
        self.first
            .decode(&[&plain[..places], &to_bytes(&lost).collect::<Vec<u8>>()].concat(), &mut left)
            .expect("what was just coded, with other values");
        residual.iter_mut().zip(left).for_each(|(residual, left)| *residual += left);
        [&plain[..places], &coded].concat()
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        let (places, picked) = self.places(out.len());
        let mut values = vec![0.0; picked];
        self.then.decode(&bytes[places..], &mut values)?;
        let plain: Vec<u8> = bytes[..places].iter().copied().chain(to_bytes(&values)).collect();
        self.first.decode(&plain, out)
    }

    /// The second one sees few values; what it costs at most.
    fn cost_per_element(&self) -> (f64, f64) {
        let ((flops, bytes), then) = (self.first.cost_per_element(), self.then.cost_per_element());
        let share = self.first.plain_values(1000) as f64 / 1000.0;
        (flops + share * then.0, bytes + share * then.1)
    }
}

#[cfg(test)]
mod tests {
    use super::super::{codec, table};
    use super::*;
    use serde_json::json;

    /// The largest of 1 + 2^-12 and 3 is sent with 11 bits: 3 arrives. Then 2 + 2^-11, of which 2 arrives and 2^-11 waits.
    #[test]
    fn what_the_second_one_loses_waits() {
        let codec = codec(&Choice::from_value(&json!("chain(top_k(0.5), fp16)")).unwrap()).unwrap();
        let small = 2f32.powi(-12);
        let (mut residual, mut out) = ([0.0; 2], [0.0; 2]);
        let mut stream = Stream::new(0, "codec", 0, 0);
        for (sent, left) in [([0.0, 3.0], [1.0 + small, 0.0]), ([2.0, 0.0], [2.0 * small, 1.0])] {
            let values = if sent[0] == 0.0 { [1.0 + small, 3.0] } else { [1.0 + small, 1.0] };
            codec.decode(&codec.encode(&values, Some(&mut residual), &mut stream), &mut out).unwrap();
            assert_eq!((out, residual), (sent, left));
        }
    }

    #[test]
    fn the_first_one_must_pick() {
        let refused = codec(&Choice::from_value(&json!("chain(fp16, fp16)")).unwrap()).unwrap_err();
        assert_eq!(refused.key, "first");
        assert!(table().rows().iter().any(|row| row.name == "chain"));
    }
}
