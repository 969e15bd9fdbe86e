//! Writes safetensors a piece at a time, since a model may not fit in memory. The library's writer takes whole tensors, and
//! puts metadata in a random order.

use crate::Parameter;
use crate::ops::product;
use safetensors::Dtype;
use serde_json::json;

/// The start of a file whose tensors follow in this order.
pub(crate) fn header<'a>(
    tensors: impl Iterator<Item = (&'a Parameter, Dtype)>,
    metadata: &[(String, String)],
) -> Vec<u8> {
    let (mut header, mut start) = (json!({"__metadata__": {"format": "pt"}}), 0);
    metadata.iter().for_each(|(key, text)| header["__metadata__"][key] = json!(text));
    for (Parameter { name, shape }, dtype) in tensors {
        let end = start + product(shape) * dtype.bitsize() as u64 / 8;
        header[name] = json!({"dtype": dtype, "shape": shape, "data_offsets": [start, end]});
        start = end;
    }
    let mut text = header.to_string().into_bytes();
    text.resize(text.len().next_multiple_of(8), b' ');
    [&(text.len() as u64).to_le_bytes()[..], &text].concat()
}

pub(crate) fn write_floats(to: &mut dyn std::io::Write, values: &[f32]) -> std::io::Result<()> {
    values.chunks(1 << 16).try_for_each(|part| {
        to.write_all(part.iter().map(|value| value.to_le_bytes()).collect::<Vec<_>>().as_flattened())
    })
}
