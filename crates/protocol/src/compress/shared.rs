//! Leaves personal layers out of a message. The receiver knows what stands in their place.

use super::{Codec, Pieces, expect_bytes, fitted, floats, to_bytes};
use hcddl_domain::{Params, Stream};
use std::ops::Range;
use std::sync::Arc;

#[derive(Debug)]
pub struct SharedOnly {
    inner: Option<Arc<dyn Codec>>,
    shared: Vec<Range<usize>>,
    shared_len: usize,
    /// A whole vector, from which the personal values are taken.
    filler: Params,
}

impl SharedOnly {
    /// `inner` compresses the tensors outside `local`, as if the model had no others.
    #[must_use]
    pub fn new(
        inner: Option<Arc<dyn Codec>>,
        tensors: &[(String, Vec<usize>)],
        statistics: &[Range<usize>],
        local: &[Range<usize>],
        filler: Params,
    ) -> Self {
        let mut codec = Self { inner: None, shared: Vec::new(), shared_len: 0, filler };
        let mut sent_tensors = Vec::new();
        let mut sent_statistics = Vec::new();
        let mut start = 0;
        for tensor in tensors {
            let len: usize = tensor.1.iter().product();
            let is_in = |ranges: &[Range<usize>]| ranges.iter().any(|range| range.contains(&start));
            if !is_in(local) {
                sent_tensors.push(tensor.clone());
                sent_statistics.extend(is_in(statistics).then_some(codec.shared_len..codec.shared_len + len));
                codec.shared.push(start..start + len);
                codec.shared_len += len;
            }
            start += len;
        }
        Self { inner: inner.map(|inner| fitted(inner, &sent_tensors, &sent_statistics)), ..codec }
    }
}

impl Codec for SharedOnly {
    fn name(&self) -> &'static str {
        self.inner.as_ref().map_or("shared", |inner| inner.name())
    }

    fn bytes(&self, _: usize) -> u64 {
        self.inner.as_ref().map_or(4 * self.shared_len as u64, |inner| inner.bytes(self.shared_len))
    }

    fn keeps_residual(&self) -> bool {
        self.inner.as_ref().is_some_and(|inner| inner.keeps_residual())
    }

    fn memory(&self, _: usize) -> usize {
        self.inner.as_ref().map_or(0, |inner| inner.memory(self.shared_len))
    }

    fn pieces(&self, _: usize) -> Option<Pieces> {
        self.inner.as_ref()?.pieces(self.shared_len)
    }

    fn encode(&self, values: &[f32], residual: Option<&mut [f32]>, stream: &mut Stream) -> Vec<u8> {
        let shared: Vec<f32> = self.shared.iter().flat_map(|range| &values[range.clone()]).copied().collect();
        match &self.inner {
            Some(inner) => inner.encode(&shared, residual, stream),
            None => to_bytes(&shared).collect(),
        }
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        let mut shared = vec![0.0; self.shared_len];
        match &self.inner {
            Some(inner) => inner.decode(bytes, &mut shared)?,
            None => shared = floats(bytes).collect(),
        }
        out.copy_from_slice(self.filler.values().ok_or("a timing-only run has no values")?);
        self.shared.iter().cloned().flatten().zip(shared).for_each(|(at, value)| out[at] = value);
        Ok(())
    }

    fn cost_per_element(&self) -> (f64, f64) {
        let share = self.shared_len as f64 / self.filler.len() as f64;
        let (flops, bytes) = self.inner.as_ref().map_or((0.0, 8.0), |inner| inner.cost_per_element());
        (share * flops, share * bytes)
    }
}
