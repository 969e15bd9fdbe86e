//! One array of an .npz file, whatever kind of number it holds and in whichever order.

use super::super::files::wrong;
use super::Archive;
use crate::dataset::readers::{NpyHead, Readers};
use crate::memory::with_room;
use hcddl_domain::OptionError;
use std::io::Read;
use std::path::Path;

/// The numbers of an array, in C order.
#[derive(Debug, PartialEq)]
pub(super) enum Numbers {
    /// Of the kind u1, as pictures have them.
    Bytes(Vec<u8>),
    /// Of any other kind, as NumPy's `astype(float64)` makes them: exact, but for whole numbers beyond 2^53.
    Others(Vec<f64>),
    /// Of a large array of samples, which would need three times its memory on the way through f64.
    Floats(Vec<f32>),
}

/// An array.
pub(super) struct Array {
    pub numbers: Numbers,
    pub shape: Vec<usize>,
}

/// Why an array holds no classes.
#[derive(Debug, PartialEq)]
pub(super) enum NoClasses {
    /// There are not as many of them as samples.
    Count,
    /// Of this sample: a number that is not whole.
    Value(usize, f64),
    /// Of this sample: a row with so many ones.
    Ones(usize, usize),
}

impl Array {
    /// The class of each of so many samples: whole numbers of any kind, or one-hot rows.
    ///
    /// # Errors
    /// [`NoClasses`].
    pub fn classes(self, samples: usize) -> Result<Vec<i64>, NoClasses> {
        let values: Vec<f64> = match self.numbers {
            Numbers::Bytes(bytes) => bytes.into_iter().map(f64::from).collect(),
            Numbers::Floats(values) => values.into_iter().map(f64::from).collect(),
            Numbers::Others(values) => values,
        };
        if values.len() == samples {
            let whole = |(at, value): (usize, f64)| match value.fract() == 0.0 && value.abs() < 1e15 {
                true => Ok(value as i64),
                false => Err(NoClasses::Value(at, value)),
            };
            return values.into_iter().enumerate().map(whole).collect();
        }
        match self.shape[..] {
            [rows, classes] if rows == samples && classes > 1 => {
                values.chunks_exact(classes).enumerate().map(|(at, row)| hot(at, row)).collect()
            }
            _ => Err(NoClasses::Count),
        }
    }
}

/// The place of the 1 in a row of zeros.
fn hot(at: usize, row: &[f64]) -> Result<i64, NoClasses> {
    let odd = |value: &&f64| **value != 0.0 && **value != 1.0;
    if let Some(value) = row.iter().find(odd) {
        return Err(NoClasses::Value(at, *value));
    }
    match row.iter().filter(|value| **value == 1.0).count() {
        1 => Ok(row.iter().position(|value| *value == 1.0).expect("just counted") as i64),
        ones => Err(NoClasses::Ones(at, ones)),
    }
}

/// Reads an array of an archive.
///
/// # Errors
/// No such array, one that is cut short, unpacks to far too much or holds something else than numbers.
pub(super) fn read(archive: &mut Archive, path: &Path, name: &str) -> Result<Array, OptionError> {
    let names = archive.names();
    let (entry, unpacked) = archive.array(name).map_err(|e| {
        wrong(path, &format!("has no array `{name}` that can be read: {e}"), names.join(", "))
    })?;
    parse(entry, unpacked, path, name)
}

/// Reads an array in the format of an .npy file, of at most `unpacked` bytes.
pub(super) fn parse(
    mut from: impl Read,
    unpacked: u64,
    path: &Path,
    name: &str,
) -> Result<Array, OptionError> {
    let bad = |message: String, allowed: &str| wrong(path, &format!("array `{name}` {message}"), allowed);
    let broken = |e: std::io::Error| bad(format!("cannot be read: {e}"), "a NumPy array");
    let read_head = Readers::of("NumPy arrays", path)?.npy_head;
    let NpyHead { kind, fortran, shape } = read_head(&mut from).map_err(broken)?;
    let Some((big, letter, size, decode)) = decoder(&kind) else {
        return Err(bad(format!("holds `{kind}`"), KINDS));
    };
    let count = shape.iter().try_fold(1usize, |product, n| product.checked_mul(*n));
    let length = count.and_then(|count| count.checked_mul(size));
    let Some(length) = length else {
        return Err(bad(format!("claims the shape {shape:?}"), "a shape of its size"));
    };
    // A damaged header must not reserve more than the file can hold.
    let count = unpacked.min(length as u64) / size as u64;
    let what = format!("the array `{name}` of `{}`", path.display());
    let mut numbers = match (letter, size) {
        ('u', 1) => Numbers::Bytes(with_room(count, &what)?),
        _ if shape.len() > 1 && count > PIECE_BYTES as u64 => Numbers::Floats(with_room(count, &what)?),
        _ => Numbers::Others(with_room(count, &what)?),
    };
    let value = |chunk: &[u8]| {
        let mut eight = [0; 8];
        eight[..size].copy_from_slice(chunk);
        if big {
            eight[..size].reverse();
        }
        decode(eight)
    };
    let mut piece = Vec::new();
    for start in (0..length).step_by(PIECE_BYTES) {
        let wanted = PIECE_BYTES.min(length - start);
        piece.clear();
        if from.by_ref().take(wanted as u64).read_to_end(&mut piece).map_err(broken)? < wanted {
            return Err(bad(
                format!("cannot be read: {} of its {length} bytes are present", start + piece.len()),
                "a whole file",
            ));
        }
        match &mut numbers {
            Numbers::Bytes(all) => all.extend_from_slice(&piece),
            Numbers::Floats(all) => all.extend(piece.chunks_exact(size).map(|chunk| value(chunk) as f32)),
            Numbers::Others(all) => all.extend(piece.chunks_exact(size).map(value)),
        }
    }
    if fortran && shape.len() > 1 {
        match &mut numbers {
            Numbers::Bytes(all) => *all = c_order(all, &shape),
            Numbers::Floats(all) => *all = c_order(all, &shape),
            Numbers::Others(all) => *all = c_order(all, &shape),
        }
    }
    Ok(Array { numbers, shape })
}

/// A multiple of every size of number.
const PIECE_BYTES: usize = 1 << 16;
const KINDS: &str = "numbers: bool, i1 to i8, u1 to u8, f2, f4 or f8; convert with `array.astype('float32')`";

/// From little-endian bytes, of which the first ones count.
type Decode = fn([u8; 8]) -> f64;

/// How numbers of a kind (`>i4`) are read: whether the largest byte comes first, the letter, the size in bytes, and the rest.
/// `None` for everything but numbers.
fn decoder(kind: &str) -> Option<(bool, char, usize, Decode)> {
    let mut letters = kind.chars();
    let (order, letter) = (letters.next()?, letters.next()?);
    let size = letters.as_str().parse().ok()?;
    let decode: Decode = match (letter, size) {
        ('b', 1) => |b| f64::from(u8::from(b[0] != 0)),
        ('u', 1 | 2 | 4 | 8) => |b| u64::from_le_bytes(b) as f64,
        ('i', 1) => |b| f64::from(i8::from_le_bytes([b[0]])),
        ('i', 2) => |b| f64::from(i16::from_le_bytes([b[0], b[1]])),
        ('i', 4) => |b| f64::from(i32::from_le_bytes([b[0], b[1], b[2], b[3]])),
        ('i', 8) => |b| i64::from_le_bytes(b) as f64,
        ('f', 2) => |b| half::f16::from_le_bytes([b[0], b[1]]).to_f64(),
        ('f', 4) => |b| f64::from(f32::from_le_bytes([b[0], b[1], b[2], b[3]])),
        ('f', 8) => f64::from_le_bytes,
        _ => return None,
    };
    matches!(order, '<' | '>' | '|' | '=').then_some((order == '>', letter, size, decode))
}

/// Values of an array in Fortran order, in C order.
fn c_order<T: Copy>(values: &[T], shape: &[usize]) -> Vec<T> {
    let strides: Vec<usize> = shape
        .iter()
        .scan(1, |stride, size| {
            let own = *stride;
            *stride *= size;
            Some(own)
        })
        .collect();
    let mut index = vec![0usize; shape.len()];
    let mut ordered = Vec::with_capacity(values.len());
    for _ in 0..values.len() {
        ordered.push(values[index.iter().zip(&strides).map(|(i, stride)| i * stride).sum::<usize>()]);
        for (i, size) in index.iter_mut().zip(shape).rev() {
            *i += 1;
            if *i < *size {
                break;
            }
            *i = 0;
        }
    }
    ordered
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fortran_order_is_turned() {
        // [[1, 2, 3], [4, 5, 6]] by columns.
        assert_eq!(c_order(&[1, 4, 2, 5, 3, 6], &[2, 3]), [1, 2, 3, 4, 5, 6]);
        let shape = [2, 3, 2];
        let c: Vec<usize> = (0..12).collect();
        let at = |i: usize, j: usize, k: usize| c[(i * 3 + j) * 2 + k];
        let fortran: Vec<usize> = (0..2)
            .flat_map(|k| (0..3).flat_map(move |j| (0..2).map(move |i| (i, j, k))))
            .map(|(i, j, k)| at(i, j, k))
            .collect();
        assert_eq!(c_order(&fortran, &shape), c);
    }

    #[test]
    fn classes_are_whole_or_one_hot() {
        let array = |values: &[f64], shape: &[usize]| Array {
            numbers: Numbers::Others(values.to_vec()),
            shape: shape.to_vec(),
        };
        assert_eq!(array(&[2.0, 0.0], &[2]).classes(2), Ok(vec![2, 0]));
        assert_eq!(array(&[0.0, 1.0, 1.0, 0.0], &[2, 2]).classes(2), Ok(vec![1, 0]));
        assert_eq!(array(&[0.5, 1.0], &[2]).classes(2), Err(NoClasses::Value(0, 0.5)));
        assert_eq!(array(&[0.0, 0.0, 1.0, 0.0], &[2, 2]).classes(2), Err(NoClasses::Ones(0, 0)));
        assert_eq!(array(&[0.0; 3], &[3]).classes(2), Err(NoClasses::Count));
    }
}
