//! Notices a change that lasts, as when a sensor was moved. It may be far too large for the bounded steps of [`super::Drift`].

/// Errors beyond so many times those of calm times belong to a change.
const FAR: f64 = 3.0;
/// The weight of the latest step in the recent errors.
const RATE: f64 = 0.02;

#[derive(Clone, Default)]
pub(super) struct Relocation {
    /// The mean square of the errors before the change.
    pub calm: f64,
    /// Of each output's recent errors, before any correction.
    pub means: Vec<f64>,
    pub variances: Vec<f64>,
    /// The centres before the change.
    centres: Vec<f64>,
    /// The steps that were far from them, less the others.
    far_steps: i64,
}

impl Relocation {
    /// Takes each output's error and centre, and says whether a change has now lasted for `patience` steps.
    pub fn has_lasted(&mut self, outputs: &[[f64; 2]], usual: f64, elapsed: i64, patience: i64) -> bool {
        if self.far_steps == 0 {
            self.centres = outputs.iter().map(|[_, centre]| *centre).collect();
            self.calm = usual;
        }
        self.means.resize(outputs.len(), 0.0);
        self.variances.resize(outputs.len(), 0.0);
        let mut square = 0.0;
        for (at, [error, _]) in outputs.iter().enumerate() {
            let shift = error - self.means[at];
            self.means[at] += RATE * shift;
            self.variances[at] += RATE * (shift * shift - self.variances[at]);
            square += (error - self.centres[at]).powi(2) / outputs.len() as f64;
        }
        let steps = self.far_steps + if square > FAR * FAR * self.calm { elapsed } else { -elapsed };
        self.far_steps = if steps < patience { steps.max(0) } else { 0 };
        steps >= patience
    }
}
