//! Samples as plain numbers: a NumPy array, or a CSV file with one sample per row.

use super::{Inputs, Preprocessing, Signature, unlabelled};
use crate::dataset::files::{read_text, wrong};
use crate::dataset::npz::{channels_first, features};
use crate::dataset::resize::Resize;
use crate::dataset::{Features, Samples};
use crate::shape::Input;
use hcddl_domain::{OptionError, text};
use std::path::Path;

pub(super) fn read(signature: &Signature, path: &Path, is_numpy: bool) -> Result<Inputs, OptionError> {
    let (mut values, shape) = if is_numpy { features(path)? } else { csv(path)? };
    let (input, len, is_sequence) =
        (signature.shape.input, signature.shape.row_len(), signature.shape.sequence);
    let unfit = || {
        let steps = if is_sequence { "steps of " } else { "" };
        wrong(
            path,
            &format!("has the shape {shape:?}"),
            format!("1 sample or more, each with {steps}{input}"),
        )
    };
    let split = shape.split_at_checked(1 + usize::from(is_sequence)).filter(|_| !values.is_empty());
    let (outer, sides) = split.ok_or_else(unfit)?;
    let image @ [channels, height, width] = match input {
        Input::Values { channels, height, width } => [channels, height, width],
        Input::Token { .. } => [1; 3],
    };
    let fits = |wanted: &[usize]| {
        sides.iter().filter(|side| **side != 1).eq(wanted.iter().filter(|side| **side != 1))
    };
    let mut resize = None;
    if !fits(&image) && !fits(&[len]) {
        let is_resized = matches!(&signature.preprocessing, Preprocessing::Pixels(pixels) if pixels.resized && pixels.centre_crop.is_none());
        let (from, has_channels_last) = match *sides {
            _ if fits(&[height, width, channels]) => ([height, width], true),
            [rows, columns] if is_resized && channels == 1 => ([rows, columns], false),
            [first, rows, columns] if is_resized && first == channels => ([rows, columns], false),
            [rows, columns, last] if is_resized && last == channels => ([rows, columns], true),
            _ => return Err(unfit()),
        };
        if has_channels_last {
            values = channels_first(&values, [channels, from[0], from[1]]);
        }
        resize =
            Some(Resize { channels, from, to: [height, width] }).filter(|resize| resize.from != resize.to);
    }
    let (features, labels) = (encode(signature, values, outer[0], path)?, unlabelled(outer[0]));
    let len = resize.as_ref().map_or(len, Resize::input_len);
    let mut samples = match *outer {
        [count, steps] => {
            Samples::sequences(features, labels, len, (0..=count).map(|i| (i * steps) as u32).collect())
        }
        _ => Samples::new(features, labels, len),
    };
    samples.resize = resize;
    let warning =
        (!is_numpy).then(|| "the model has no column names, so columns are read by position".to_owned());
    Ok(Inputs { warnings: warning.into_iter().collect(), ..Inputs::new(samples) })
}

fn encode(
    signature: &Signature,
    values: Vec<f32>,
    samples: usize,
    path: &Path,
) -> Result<Features, OptionError> {
    let largest = match (&signature.preprocessing, signature.shape.input) {
        (Preprocessing::Pixels(pixels), _) => Some(f32::from(pixels.white)),
        (_, Input::Token { vocabulary }) => Some((vocabulary - 1) as f32),
        _ => None,
    };
    let is_valid = |value: &f32| {
        largest.map_or(value.is_finite(), |largest| value.fract() == 0.0 && (0.0..=largest).contains(value))
    };
    if let Some(at) = values.iter().position(|value| !is_valid(value)) {
        let allowed = largest.map_or("finite numbers".to_owned(), |largest| {
            format!("unscaled whole numbers from 0 to {largest}")
        });
        return Err(wrong(
            path,
            &format!("has `{}` in sample {}", values[at], at / (values.len() / samples)),
            allowed,
        ));
    }
    Ok(match &signature.preprocessing {
        Preprocessing::Pixels(pixels) => Features::Bytes {
            pixels: values.iter().map(|value| *value as u8).collect(),
            scale: pixels.scale.clone(),
        },
        _ => Features::Floats(values),
    })
}

fn csv(path: &Path) -> Result<(Vec<f32>, Vec<usize>), OptionError> {
    // Spreadsheets write separators for cleared rows and columns.
    let whole = read_text(path)?;
    let lines: Vec<&str> = whole.lines().map(|line| line.trim_end_matches([',', ';', '\t', ' '])).collect();
    let contents = lines.join("\n");
    let mut builder = ::csv::ReaderBuilder::new();
    builder
        .has_headers(false)
        .trim(::csv::Trim::All)
        .delimiter(text::separator(&contents).unwrap_or(',') as u8);
    let (mut values, mut rows) = (Vec::new(), 0);
    for (record, row) in builder.from_reader(contents.as_bytes()).into_records().zip(1u64..) {
        let record = record.map_err(|e| wrong(path, &format!("cannot be read: {e}"), "a CSV file"))?;
        // pandas numbers unnamed columns.
        let is_numbered =
            || record.len() > 2 && record.iter().enumerate().all(|(i, field)| field == i.to_string());
        if row == 1 && (record.iter().all(|field| field.parse::<f32>().is_err()) || is_numbered()) {
            continue;
        }
        for field in &record {
            let invalid =
                |_| wrong(path, &format!("has `{}` in row {row}", field.escape_debug()), "a number");
            values.push(field.parse().map_err(invalid)?);
        }
        rows += 1;
    }
    let shape = vec![rows, values.len() / rows.max(1)];
    Ok((values, shape))
}
