//! A copy of a base in candle's block formats, which takes less memory and is multiplied in integers.

use crate::base::{SINGLE, Stored, block_shape};
use crate::tensor_file::{header, write_floats};
use crate::{Base, BlockFormat, Error, Parameter};
use candle_core::quantized::{GgmlDType, QTensor};
use candle_core::{Device, Tensor};
use hcddl_files::atomic::Replacement;
use safetensors::Dtype;
use std::io::{self, Write};
use std::path::Path;

/// Values that are converted at a time.
const PIECE: usize = 1 << 22;

fn format_of(name: &str, wanted: BlockFormat) -> Option<BlockFormat> {
    match name.split('.').next().unwrap_or_default() {
        // These are trained, and start from their exact values.
        "classifier" | "pre_classifier" | "score" | "fc" => None,
        // An error here reaches every layer, or the logits directly.
        "embed_tokens" | "embeddings" | "wte" | "wpe" | "lm_head" => Some(BlockFormat::Q8),
        _ => Some(wanted),
    }
}

impl Base {
    /// Writes quantised weights into a folder, for [`Self::open`] once config.json is beside them. Embeddings keep 8 bits.
    /// Vectors, a classifier, and matrices whose rows are no multiple of 32 values stay as they are.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn quantise(&self, format: BlockFormat, folder: &Path) -> Result<(), Error> {
        let mut tensors = Vec::new();
        for (name, shape) in self.floats() {
            let (format, blocks) = format_of(name, format)
                .and_then(|format| Some((format, block_shape(shape, format)?)))
                .unzip();
            let written = Parameter { name: name.clone(), shape: blocks.unwrap_or_else(|| shape.clone()) };
            tensors.push((written, format, self.tensor(name, shape)?));
        }
        // Floats first, so that they are aligned.
        tensors.sort_by_key(|(_, format, _)| format.is_some());
        let path = folder.join(SINGLE);
        let write = || {
            let mut file = Replacement::create(&path)?;
            file.write_all(&header(
                tensors.iter().map(|(tensor, format, _)| (tensor, format.map_or(Dtype::F32, |_| Dtype::U8))),
                &[],
            ))?;
            for (_, format, stored) in &tensors {
                match format {
                    Some(format) => write_blocks(&mut file, stored, *format)?,
                    None => write_floats(&mut file, &stored.to_vec())?,
                }
            }
            file.keep()
        };
        write().map_err(|error| Error::unwritable(&path, &error))
    }
}

fn write_blocks(file: &mut Replacement, stored: &Stored, format: BlockFormat) -> io::Result<()> {
    let kind = if format == BlockFormat::Q4 { GgmlDType::Q4_0 } else { GgmlDType::Q8_0 };
    for piece in 0..stored.len.div_ceil(PIECE) {
        let len = PIECE.min(stored.len - piece * PIECE);
        let mut values = vec![0.0; len];
        stored.matrix(PIECE).read(piece, &mut values);
        stored.release();
        let blocks =
            Tensor::from_vec(values, len, &Device::Cpu).and_then(|values| QTensor::quantize(&values, kind));
        file.write_all(&blocks.map_err(io::Error::other)?.data().map_err(io::Error::other)?)?;
    }
    Ok(())
}
