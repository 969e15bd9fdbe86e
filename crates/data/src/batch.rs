//! A mini-batch in memory: what data sets fill and networks read.

pub use hcddl_kernels::loss::IGNORE;

/// Samples one after another; sequences time-major: all samples of step 0, then all of step 1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Batch {
    /// Inputs `[steps, samples, values of a row]`; token ids are whole numbers (exact below 2^24).
    pub x: Vec<f32>,
    /// What should come out.
    pub targets: Targets,
    /// Samples.
    pub samples: usize,
    /// Time steps of each sample: 1, or the longest sequence of the batch.
    pub steps: usize,
}

/// What should come out of a network for a batch.
#[derive(Clone, Debug, PartialEq)]
pub enum Targets {
    /// A class for each row, or [`IGNORE`].
    Classes(Vec<u32>),
    /// Values `[rows, values of an output row]`.
    Values(Vec<f32>),
}

impl Default for Targets {
    fn default() -> Self {
        Self::Classes(Vec::new())
    }
}

impl Targets {
    /// The vector of classes, emptied; values become classes.
    #[inline]
    pub fn classes_mut(&mut self) -> &mut Vec<u32> {
        if let Self::Values(_) = self {
            *self = Self::Classes(Vec::new());
        }
        match self {
            Self::Classes(classes) => classes,
            Self::Values(_) => unreachable!("made classes above"),
        }
    }

    /// The vector of values; classes become values.
    #[inline]
    pub fn values_mut(&mut self) -> &mut Vec<f32> {
        if let Self::Classes(_) = self {
            *self = Self::Values(Vec::new());
        }
        match self {
            Self::Values(values) => values,
            Self::Classes(_) => unreachable!("made values above"),
        }
    }
}

impl Batch {
    /// A batch of samples that are not sequences, with a class each.
    #[must_use]
    pub fn of_classes(x: Vec<f32>, classes: Vec<u32>) -> Self {
        let samples = classes.len();
        Self { x, targets: Targets::Classes(classes), samples, steps: 1 }
    }

    /// Makes `to` a batch of one of these samples.
    pub fn pick(&self, sample: usize, to: &mut Batch) {
        fn rows<T: Copy>(of: &[T], (sample, samples): (usize, usize), row: usize, to: &mut Vec<T>) {
            to.clear();
            of.chunks_exact(row * samples)
                .for_each(|step| to.extend(&step[sample * row..(sample + 1) * row]));
        }
        let place = (sample, self.samples);
        rows(&self.x, place, self.x.len() / self.rows().max(1), &mut to.x);
        match &self.targets {
            Targets::Classes(classes) => rows(classes, place, 1, to.targets.classes_mut()),
            // One row of values for each row of the input, or for each sample.
            Targets::Values(values) => {
                let of_steps = values.len() / self.rows().max(1);
                let row = if of_steps > 0 { of_steps } else { values.len() / self.samples.max(1) };
                rows(values, place, row, to.targets.values_mut());
            }
        }
        (to.samples, to.steps) = (1, self.steps);
    }

    /// Drops the time steps after the first `steps`.
    #[doc(hidden)]
    pub fn shorten(&mut self, steps: usize) {
        let (rows, before) = (self.rows(), std::mem::replace(&mut self.steps, steps));
        // Targets of whole sequences are fewer than the rows.
        let kept = |len: usize| if len < rows { len } else { len / before * steps };
        self.x.truncate(kept(self.x.len()));
        match &mut self.targets {
            Targets::Classes(classes) => classes.truncate(kept(classes.len())),
            Targets::Values(values) => values.truncate(kept(values.len())),
        }
    }

    /// Rows of the input: samples x steps.
    #[must_use]
    #[inline]
    pub fn rows(&self) -> usize {
        self.samples * self.steps
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_alone_is_what_it_was_among_others() {
        // Two samples of three steps with two values each, and a class for each step: time-major.
        let x: Vec<f32> = (0..12u8).map(f32::from).collect();
        let batch = Batch { x, targets: Targets::Classes((0..6).collect()), samples: 2, steps: 3 };
        let mut one = Batch::default();
        batch.pick(1, &mut one);
        assert_eq!(one.x, [2.0, 3.0, 6.0, 7.0, 10.0, 11.0]);
        assert_eq!((one.targets, one.samples, one.steps), (Targets::Classes(vec![1, 3, 5]), 1, 3));
        let mut one = Batch::default();
        let values = Batch {
            x: vec![1.0, 2.0],
            targets: Targets::Values(vec![5.0, 6.0, 7.0, 8.0]),
            samples: 2,
            steps: 1,
        };
        values.pick(1, &mut one);
        assert_eq!((one.x, one.targets), (vec![2.0], Targets::Values(vec![7.0, 8.0])));
    }
}
