//! PowerSGD: a matrix travels as the product of two thin ones (Vogels, Karimireddy, Jaggi: PowerSGD: Practical Low-Rank Gradient
//! Compression for Distributed Optimization, arXiv 1905.13727, algorithm 1).
//!
//! M = g + e as n x m; P = M Q, made orthonormal; Q = M' P; what travels is P and Q, what arrives P Q', and e = M - P Q'. Q starts
//! from what it was the last time, so that one multiplication is a step of a power iteration. A tensor whose first dimension is n
//! is n x (all others); one that would not become smaller, as a bias, travels as it is. Without tensors the whole vector is one
//! matrix, as square as can be.

use super::{BuildCodec, Codec, Piece, expect_bytes, floats, to_bytes};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, options};
use serde::Deserialize;
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Rank of the approximation.
    rank: usize,
}

impl Default for Options {
    fn default() -> Self {
        Self { rank: 2 }
    }
}

/// The row of the table.
pub(super) fn row() -> Row<BuildCodec> {
    Row {
        name: "power_sgd",
        summary: "low-rank approximation of each matrix, with error feedback (PowerSGD)",
        example: "{name: power_sgd, rank: 2}",
        positional: &["rank"],
        options: options::<Options>,
        build,
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn Codec>, OptionError> {
    let Options { rank } = choice.options()?;
    OptionError::check(rank > 0, "rank", rank, "1 or more")?;
    Ok(Arc::new(PowerSgd { rank, tensors: None }))
}

#[derive(Clone, Debug)]
struct PowerSgd {
    rank: usize,
    tensors: Option<Vec<Piece>>,
}

/// A tensor as a matrix; the last row may be cut off.
#[derive(Clone, Copy, Debug)]
struct Matrix {
    len: usize,
    rows: usize,
    columns: usize,
    rank: usize,
}

impl Matrix {
    fn of(piece: Piece, rank: usize) -> Self {
        let rows = piece.rows.clamp(1, piece.len.max(1));
        let columns = piece.len.div_ceil(rows).max(1);
        Self { len: piece.len, rows, columns, rank: rank.min(rows).min(columns) }
    }

    /// Whether two thin matrices are smaller than it is.
    fn is_factored(&self) -> bool {
        self.rank * (self.rows + self.columns) < self.len
    }

    fn values(&self) -> usize {
        if self.is_factored() { self.rank * (self.rows + self.columns) } else { self.len }
    }

    /// Values of Q, which is kept.
    fn kept(&self) -> usize {
        if self.is_factored() { self.rank * self.columns } else { 0 }
    }

    /// P = M Q, `[rows, rank]`.
    fn times(&self, m: &[f32], q: &[f32], p: &mut [f32]) {
        p.fill(0.0);
        for (row, p) in m.chunks(self.columns).zip(p.chunks_exact_mut(self.rank)) {
            for (value, q) in row.iter().zip(q.chunks_exact(self.rank)) {
                p.iter_mut().zip(q).for_each(|(p, q)| *p += value * q);
            }
        }
    }

    /// Q = M' P, `[columns, rank]`.
    fn transposed_times(&self, m: &[f32], p: &[f32], q: &mut [f32]) {
        q.fill(0.0);
        for (row, p) in m.chunks(self.columns).zip(p.chunks_exact(self.rank)) {
            for (value, q) in row.iter().zip(q.chunks_exact_mut(self.rank)) {
                q.iter_mut().zip(p).for_each(|(q, p)| *q += value * p);
            }
        }
    }

    /// P Q'.
    fn product(&self, p: &[f32], q: &[f32], out: &mut [f32]) {
        for (row, p) in out.chunks_mut(self.columns).zip(p.chunks_exact(self.rank)) {
            for (out, q) in row.iter_mut().zip(q.chunks_exact(self.rank)) {
                *out = p.iter().zip(q).map(|(p, q)| p * q).sum();
            }
        }
    }

    /// What travels of a matrix; `q` is Q of the last time, and of this time afterwards.
    fn encode(&self, m: &[f32], q: &mut [f32], stream: &mut Stream) -> Vec<f32> {
        // At first, and where the last matrix had fewer directions: a column without one would have none for ever.
        for column in 0..self.rank {
            if q.chunks_exact(self.rank).all(|row| row[column] == 0.0) {
                q.chunks_exact_mut(self.rank).for_each(|row| row[column] = stream.normal() as f32);
            }
        }
        let mut p = vec![0.0; self.rank * self.rows];
        self.times(m, q, &mut p);
        orthonormalise(&mut p, self.rank);
        self.transposed_times(m, &p, q);
        p.extend_from_slice(q);
        p
    }
}

/// Makes the columns of a matrix `[.., rank]` orthonormal, one after another (Gram and Schmidt); what has no direction of its own
/// becomes 0.
fn orthonormalise(p: &mut [f32], rank: usize) {
    let dot = |p: &[f32], a: usize, b: usize| -> f64 {
        p.chunks_exact(rank).map(|row| f64::from(row[a]) * f64::from(row[b])).sum()
    };
    for column in 0..rank {
        let before = dot(p, column, column);
        for other in 0..column {
            let along = dot(p, column, other) as f32;
            p.chunks_exact_mut(rank).for_each(|row| row[column] -= along * row[other]);
        }
        let length = dot(p, column, column);
        let scale = if length > before * 1e-10 { (1.0 / length.sqrt()) as f32 } else { 0.0 };
        p.chunks_exact_mut(rank).for_each(|row| row[column] *= scale);
    }
}

impl PowerSgd {
    fn matrices(&self, len: usize) -> Vec<Matrix> {
        let fits = |tensors: &&Vec<Piece>| tensors.iter().map(|piece| piece.len).sum::<usize>() == len;
        let square = Piece { len, rows: (len as f64).sqrt().ceil() as usize };
        let tensors = self.tensors.as_ref().filter(fits).cloned().unwrap_or_else(|| vec![square]);
        tensors.into_iter().map(|piece| Matrix::of(piece, self.rank)).collect()
    }
}

impl Codec for PowerSgd {
    fn name(&self) -> &'static str {
        "power_sgd"
    }

    fn bytes(&self, len: usize) -> u64 {
        4 * self.matrices(len).iter().map(Matrix::values).sum::<usize>() as u64
    }

    fn keeps_residual(&self) -> bool {
        true
    }

    fn memory(&self, len: usize) -> usize {
        len + self.matrices(len).iter().map(Matrix::kept).sum::<usize>()
    }

    fn laid_out(&self, tensors: &[Piece]) -> Option<Arc<dyn Codec>> {
        Some(Arc::new(Self { tensors: Some(tensors.to_vec()), ..*self }))
    }

    fn encode(&self, values: &[f32], residual: Option<&mut [f32]>, stream: &mut Stream) -> Vec<u8> {
        let mut fresh = Vec::new();
        let memory = residual.unwrap_or_else(|| {
            fresh.resize(self.memory(values.len()), 0.0);
            &mut fresh
        });
        let (left, mut kept) = memory.split_at_mut(values.len());
        left.iter_mut().zip(values).for_each(|(left, value)| *left += value);
        let (mut bytes, mut rest) = (Vec::with_capacity(self.bytes(values.len()) as usize), left);
        for matrix in self.matrices(values.len()) {
            let (m, after) = std::mem::take(&mut rest).split_at_mut(matrix.len);
            let (q, behind) = std::mem::take(&mut kept).split_at_mut(matrix.kept());
            (rest, kept) = (after, behind);
            if !matrix.is_factored() {
                bytes.extend(to_bytes(m));
                m.fill(0.0);
                continue;
            }
            let factors = matrix.encode(m, q, stream);
            let (p, q) = factors.split_at(matrix.rank * matrix.rows);
            let mut sent = vec![0.0; matrix.len];
            matrix.product(p, q, &mut sent);
            m.iter_mut().zip(sent).for_each(|(left, sent)| *left -= sent);
            bytes.extend(to_bytes(&factors));
        }
        bytes
    }

    fn decode(&self, bytes: &[u8], out: &mut [f32]) -> Result<(), String> {
        expect_bytes(self, bytes, out.len())?;
        let values: Vec<f32> = floats(bytes).collect();
        let (mut values, matrices) = (&values[..], self.matrices(out.len()));
        let mut rest = out;
        for matrix in matrices {
            let (own, after) = std::mem::take(&mut rest).split_at_mut(matrix.len);
            let (sent, behind) = values.split_at(matrix.values());
            (rest, values) = (after, behind);
            if matrix.is_factored() {
                let (p, q) = sent.split_at(matrix.rank * matrix.rows);
                matrix.product(p, q, own);
            } else {
                own.copy_from_slice(sent);
            }
        }
        Ok(())
    }

    /// Three products with thin matrices, of two operations for each value and column; the vector is read three times.
    fn cost_per_element(&self) -> (f64, f64) {
        (6.0 * self.rank as f64 + 2.0, 20.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// [[1, 2], [2, 4], [3, 6]] has rank 1, so one column carries it whole, whatever Q was; a bias travels as it is.
    #[test]
    fn a_matrix_of_low_rank_arrives_whole() {
        let codec = PowerSgd { rank: 1, tensors: None };
        let codec = codec.laid_out(&[Piece { len: 8, rows: 4 }, Piece { len: 3, rows: 3 }]).unwrap();
        let values = [1.0, 2.0, 2.0, 4.0, 3.0, 6.0, 4.0, 8.0, 7.0, 8.0, 9.0];
        assert_eq!(codec.bytes(11), 4 * (4 + 2 + 3));
        let mut memory = vec![0.0; codec.memory(11)];
        let mut out = [0.0; 11];
        codec
            .decode(&codec.encode(&values, Some(&mut memory), &mut Stream::new(1, "codec", 0, 0)), &mut out)
            .unwrap();
        assert!(out.iter().zip(values).all(|(out, value)| (out - value).abs() < 1e-5), "{out:?}");
        assert!(memory[..11].iter().all(|left| left.abs() < 1e-5), "{memory:?}");
        // Q = M' P with P the unit vector along (1, 2, 3, 4): sqrt(30) (1, 2), up to a sign.
        assert!(
            memory[11..]
                .iter()
                .zip([30f32.sqrt(), 2.0 * 30f32.sqrt()])
                .all(|(q, w)| (q.abs() - w).abs() < 1e-4)
        );
    }

    /// A first matrix of rank 1 leaves one column of Q without a direction; the next matrix, of rank 2, arrives whole all the same.
    #[test]
    fn a_column_finds_a_direction_again() {
        let codec = PowerSgd { rank: 2, tensors: None }.laid_out(&[Piece { len: 36, rows: 6 }]).unwrap();
        let (mut memory, mut stream) = (vec![0.0; codec.memory(36)], Stream::new(1, "codec", 0, 0));
        let matrix = |second: f32| -> Vec<f32> {
            let value =
                |i: usize| (i / 6 + 1) as f32 + second * ((i % 6) as f32 - 2.5) * ((i / 6) as f32 - 2.0);
            (0..36).map(value).collect()
        };
        codec.encode(&matrix(0.0), Some(&mut memory), &mut stream);
        codec.encode(&matrix(1.0), Some(&mut memory), &mut stream);
        assert!(memory[..36].iter().all(|left| left.abs() < 1e-4), "{memory:?}");
    }

    /// 1,000 x 1,000 at rank 2: 16,000 bytes for 4,000,000.
    #[test]
    fn sizes_are_those_of_the_paper() {
        let codec =
            PowerSgd { rank: 2, tensors: None }.laid_out(&[Piece { len: 1_000_000, rows: 1000 }]).unwrap();
        assert_eq!(codec.bytes(1_000_000), 16_000);
    }

    /// The same matrix again and again: Q turns towards its first directions, so that the error shrinks to what rank 2 leaves.
    #[test]
    fn a_warm_start_finds_the_largest_directions() {
        let mut stream = Stream::new(3, "matrix", 0, 0);
        let (n, m) = (20, 12);
        let columns: Vec<[f64; 2]> = (0..n + m).map(|_| [stream.normal(), stream.normal()]).collect();
        let value = |i: usize, j: usize| {
            (5.0 * columns[i][0] * columns[n + j][0] + 3.0 * columns[i][1] * columns[n + j][1]) as f32
        };
        let values: Vec<f32> =
            (0..n * m).map(|at| value(at / m, at % m) + 0.1 * stream.normal() as f32).collect();
        let codec = PowerSgd { rank: 2, tensors: None }.laid_out(&[Piece { len: n * m, rows: n }]).unwrap();
        let mut memory = vec![0.0; codec.memory(n * m)];
        let mut errors = Vec::new();
        for _ in 0..4 {
            memory[..n * m].fill(0.0);
            codec.encode(&values, Some(&mut memory), &mut stream);
            errors.push(memory[..n * m].iter().map(|left| f64::from(*left).powi(2)).sum::<f64>());
        }
        assert!(errors[3] < 1.01 * 0.01 * (n * m) as f64 && errors[3] < errors[0], "{errors:?}");
    }
}
