//! Embeddings for those inputs of a table that hold a category's number.

use super::{Backward, Forward, Layer, Pass, Role, Tensor};
use hcddl_domain::operation::{Kind, Operation};
use std::ops::Range;

/// Replaces each such input by a row of one table `[categories of all columns, width]`, and copies the others. Numbers count
/// from 1; any other value gives zeros.
#[derive(Clone, Debug)]
pub struct Categories {
    pub inputs: usize,
    pub width: usize,
    /// Each column's input and number of categories, ascending.
    pub columns: Vec<(usize, usize)>,
}

impl Categories {
    fn rows(&self) -> usize {
        self.columns.iter().map(|(_, count)| count).sum()
    }

    /// For each column, its input, its first output, and the weights of a sample's category.
    fn lookups(&self, x: &[f32]) -> impl Iterator<Item = (usize, usize, Option<Range<usize>>)> {
        self.columns.iter().enumerate().scan(0, move |first, (column, &(at, count))| {
            let row = (x[at] as usize).checked_sub(1).filter(|row| *row < count).map(|row| *first + row);
            *first += count;
            Some((
                at,
                at + column * (self.width - 1),
                row.map(|row| row * self.width..(row + 1) * self.width),
            ))
        })
    }
}

impl Layer for Categories {
    fn kind(&self) -> &'static str {
        "categories"
    }

    fn input_len(&self) -> usize {
        self.inputs
    }

    fn output_len(&self) -> usize {
        self.inputs + self.columns.len() * (self.width - 1)
    }

    /// Near zero, so that a category that is never trained on stays like an unknown one.
    fn tensors(&self) -> Vec<Tensor> {
        vec![Tensor::new("weight", vec![self.rows(), self.width], Role::Uniform(1e-3))]
    }

    fn forward_flops(&self) -> f64 {
        self.output_len() as f64
    }

    fn rows_apart(&self) -> bool {
        true
    }

    fn operations(&self, pass: Pass, _first: bool, all: &mut Vec<Operation>) {
        let weights = self.rows() * self.width;
        all.push(Operation::new(Kind::Copy, [self.inputs * pass.rows()], 1));
        all.push(Operation::new(Kind::Embedding, [self.width, pass.rows() * self.columns.len()], 2));
        all.push(Operation::new(Kind::Fill, [weights], 1).far(weights));
    }

    fn forward(&self, _pass: Pass, params: &[f32], io: Forward<'_>) {
        for (x, y) in io.x.chunks_exact(self.inputs).zip(io.y.chunks_exact_mut(self.output_len())) {
            let (mut read, mut written) = (0, 0);
            for (at, output, weights) in self.lookups(x) {
                y[written..output].copy_from_slice(&x[read..at]);
                (read, written) = (at + 1, output + self.width);
                match weights {
                    Some(weights) => y[output..written].copy_from_slice(&params[weights]),
                    None => y[output..written].fill(0.0),
                }
            }
            y[written..].copy_from_slice(&x[read..]);
        }
    }

    fn backward(&self, _pass: Pass, _params: &[f32], io: Backward<'_>) {
        io.gradient.fill(0.0);
        let mut slopes = io.dx.into_iter().flat_map(|dx| dx.chunks_exact_mut(self.inputs));
        for (x, dy) in io.x.chunks_exact(self.inputs).zip(io.dy.chunks_exact(self.output_len())) {
            let (mut dx, mut read, mut written) = (slopes.next(), 0, 0);
            for (at, output, weights) in self.lookups(x) {
                io.gradient[weights.unwrap_or_default()]
                    .iter_mut()
                    .zip(&dy[output..])
                    .for_each(|(sum, slope)| *sum += slope);
                if let Some(dx) = &mut dx {
                    dx[read..at].copy_from_slice(&dy[written..output]);
                    dx[at] = 0.0;
                }
                (read, written) = (at + 1, output + self.width);
            }
            dx.into_iter().for_each(|dx| dx[read..].copy_from_slice(&dy[written..]));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_looked_up_and_get_the_sums_of_their_slopes() {
        let layer = Categories { inputs: 3, width: 2, columns: vec![(0, 2), (2, 1)] };
        let pass = Pass { isa: hcddl_kernels::Isa::Portable, batch: 2, steps: 1, threads: 1, training: None };
        let (x, params, mut y) =
            (&[2.0, 0.5, 0.0, 2.0, 0.25, 1.0], [1.0, 2.0, 3.0, 4.0, 5.0, 6.0], [9.0; 10]);
        layer.forward(pass, &params, Forward { x, y: &mut y, kept: &mut [], scratch: &mut [] });
        assert_eq!(y, [3.0, 4.0, 0.5, 0.0, 0.0, 3.0, 4.0, 0.25, 5.0, 6.0]);
        let (mut dy, mut dx, mut gradient) = (y, [9.0; 6], [9.0; 6]);
        let io = Backward {
            x,
            y: &y,
            dy: &mut dy,
            dx: Some(&mut dx),
            kept: &mut [],
            gradient: &mut gradient,
            scratch: &mut [],
        };
        layer.backward(pass, &params, io);
        assert_eq!((gradient, dx), ([0.0, 0.0, 6.0, 8.0, 5.0, 6.0], [0.0, 0.5, 0.0, 0.0, 0.25, 0.0]));
    }
}
