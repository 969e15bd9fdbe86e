//! Layers over a row that is a whole window of time steps. They give `[channels, steps]`, as PyTorch's `Conv1d` does.

use super::share::cut;
use super::{Backward, Forward, Layer, Pass, Tensor};
use hcddl_domain::operation::{Kind, Operation};
use hcddl_kernels::{Isa, transpose_strided};

#[derive(Clone, Copy, Debug)]
pub struct WindowShape {
    pub channels: usize,
    pub steps: usize,
    /// Whether it is stored as `[steps, channels]`, as datasets have it.
    pub is_steps_first: bool,
}

impl WindowShape {
    pub(crate) fn values(self) -> usize {
        self.channels * self.steps
    }

    /// Copies a window to rows, one for each step, that are `stride` values apart.
    pub(super) fn read(self, isa: Isa, window: &[f32], rows: &mut [f32], stride: usize) {
        if !self.is_steps_first {
            transpose_strided(isa, (self.channels, self.steps), (window, self.steps), (rows, stride));
        } else if stride == self.channels {
            rows[..window.len()].copy_from_slice(window);
        } else {
            rows.chunks_mut(stride)
                .zip(window.chunks_exact(self.channels))
                .for_each(|(row, step)| row[..step.len()].copy_from_slice(step));
        }
    }

    /// The way back.
    pub(super) fn write(self, isa: Isa, rows: &[f32], stride: usize, window: &mut [f32]) {
        if self.is_steps_first {
            window
                .chunks_exact_mut(self.channels)
                .zip(rows.chunks(stride))
                .for_each(|(step, row)| step.copy_from_slice(&row[..self.channels]));
        } else {
            transpose_strided(isa, (self.steps, self.channels), (rows, stride), (window, self.steps));
        }
    }

    pub(super) fn copies(self, windows: usize) -> Operation {
        match self.is_steps_first {
            true => Operation::new(Kind::Copy, [self.values()], windows),
            false => Operation::new(Kind::Transpose, [self.channels, self.steps], windows),
        }
    }

    fn read_time_major(self, pass: Pass, windows: &[f32], to: &mut [f32]) {
        for (sample, window) in windows.chunks_exact(self.values()).enumerate() {
            self.read(pass.isa, window, &mut to[sample * self.channels..], pass.rows() * self.channels);
        }
    }

    fn write_time_major(self, pass: Pass, from: &[f32], windows: &mut [f32]) {
        for (sample, window) in windows.chunks_exact_mut(self.values()).enumerate() {
            self.write(pass.isa, &from[sample * self.channels..], pass.rows() * self.channels, window);
        }
    }
}

/// Runs a layer of sequences along each window.
#[derive(Debug)]
pub struct AlongWindow {
    pub input: WindowShape,
    pub layer: Box<dyn Layer>,
}

impl AlongWindow {
    fn inner(&self, pass: Pass) -> Pass {
        Pass { batch: pass.rows(), steps: self.input.steps, ..pass }
    }

    #[must_use]
    pub fn output(&self) -> WindowShape {
        let pass = Pass { isa: Isa::Portable, batch: 1, steps: self.input.steps, threads: 1, training: None };
        WindowShape {
            channels: self.layer.output_len(),
            steps: self.layer.after(pass).steps,
            is_steps_first: false,
        }
    }
}

impl Layer for AlongWindow {
    fn kind(&self) -> &'static str {
        self.layer.kind()
    }

    fn input_len(&self) -> usize {
        self.input.values()
    }

    fn output_len(&self) -> usize {
        self.output().values()
    }

    fn tensors(&self) -> Vec<Tensor> {
        self.layer.tensors()
    }

    /// The input and the output in time-major order come first.
    fn kept_len(&self, pass: Pass) -> usize {
        pass.rows() * self.moved_values() + self.layer.kept_len(self.inner(pass))
    }

    /// Likewise their gradients.
    fn scratch_len(&self, pass: Pass) -> usize {
        pass.rows() * self.moved_values() + self.layer.scratch_len(self.inner(pass))
    }

    fn forward_flops(&self) -> f64 {
        self.input.steps as f64 * self.layer.forward_flops()
    }

    fn operations(&self, pass: Pass, first: bool, all: &mut Vec<Operation>) {
        all.extend([
            self.input.copies(pass.rows() * if first { 1 } else { 2 }),
            self.output().copies(2 * pass.rows()),
        ]);
        self.layer.operations(self.inner(pass), first, all);
    }

    fn forward(&self, pass: Pass, params: &[f32], mut io: Forward<'_>) {
        let (x, y) = (cut(&mut io.kept, io.x.len()), cut(&mut io.kept, io.y.len()));
        self.input.read_time_major(pass, io.x, x);
        self.layer.forward(self.inner(pass), params, Forward { x, y, kept: io.kept, scratch: io.scratch });
        self.output().write_time_major(pass, y, io.y);
    }

    fn backward(&self, pass: Pass, params: &[f32], io: Backward<'_>) {
        let Backward { mut kept, mut scratch, gradient, .. } = io;
        let (x, y) = (cut(&mut kept, io.x.len()), cut(&mut kept, io.dy.len()));
        let (dx, dy) = (cut(&mut scratch, x.len()), cut(&mut scratch, y.len()));
        self.output().read_time_major(pass, io.dy, dy);
        self.layer.backward(
            self.inner(pass),
            params,
            Backward { x, y, dy, dx: io.dx.is_some().then_some(&mut *dx), kept, gradient, scratch },
        );
        io.dx.into_iter().for_each(|windows| self.input.write_time_major(pass, dx, windows));
    }
}
