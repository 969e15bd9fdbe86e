//! Loads a model file and predicts with it, without the scenario or the training data.

mod text;

pub use crate::description::{ModelError, description};
pub use text::GenerateOptions;

use crate::batch::Batch;
use crate::data::Samples;
use crate::data::raw::{Preprocessing, Signature};
use crate::description::{Description, invalid};
use crate::model::{Network, Workspace, mlp, pretrained, refits};
use crate::safetensors::{SITE, THRESHOLD, metadata, with_scored_copy};
use hcddl_domain::{Tables, math};

/// A trained model.
pub struct SavedModel {
    /// What its inputs and outputs mean.
    pub signature: Signature,
    /// Its layers.
    pub network: Network,
    /// All weights in flat order, also those that were frozen.
    pub weights: Vec<f32>,
    /// The probability from which the second of two classes is predicted, unless the likelier one is. For a log, the score from
    /// which an alarm is raised, or the radius of the interval in units of the output.
    pub threshold: Option<f64>,
}

impl SavedModel {
    /// Builds the described network and loads the file's weights.
    ///
    /// # Errors
    /// The architecture is unknown, or does not fit the weights or the preprocessing.
    pub fn new(description: Description, bytes: &[u8], tables: &dyn Tables) -> Result<Self, ModelError> {
        let Description { model, mut signature, .. } = description;
        if !signature.is_consistent() {
            return Err(invalid("its preprocessing does not fit its shapes"));
        }
        if let (Preprocessing::Table(schema), Some(site)) =
            (&mut signature.preprocessing, metadata(bytes, SITE))
        {
            schema.set_site(&site).map_err(invalid)?;
        }
        let schema =
            if let Preprocessing::Table(schema) = &signature.preprocessing { Some(&**schema) } else { None };
        let model = mlp::for_table(&model, schema).map_err(invalid)?;
        let (row, choice) = tables.of::<Network>().resolve(&model).map_err(ModelError::Architecture)?;
        let unbuilt = if pretrained::is_named(&choice) { ModelError::Base } else { ModelError::Architecture };
        let network = (row.build)(&choice, tables, &signature.shape).map_err(unbuilt)?;
        if network.is_only_costed() || network.params_len() > bytes.len() {
            return Err(invalid("its weights do not fit its architecture"));
        }
        let tensors = if refits(&choice) { with_scored_copy(&network.tensors()) } else { network.tensors() };
        let mut weights = crate::safetensors::from_bytes(bytes, &tensors).map_err(invalid)?;
        weights.drain(..if refits(&choice) { network.params_len() } else { 0 });
        // Attention masks may be infinite.
        if weights.iter().any(|weight| weight.is_nan()) {
            return Err(ModelError::Diverged);
        }
        let is_deviation = signature.log().is_some() && !network.loss().wants_classes();
        let read = |text: String| {
            text.parse().ok().filter(|value| {
                if is_deviation {
                    *value > 0.0
                } else {
                    (0.0..=1.0).contains(value) && signature.shape.output_len() == 2
                }
            })
        };
        let threshold = metadata(bytes, THRESHOLD)
            .map(|text| read(text).ok_or_else(|| invalid("its decision threshold does not fit")))
            .transpose()?;
        Ok(Self { signature, network, weights, threshold })
    }

    /// Whether it predicts classes.
    #[must_use]
    pub fn is_classifier(&self) -> bool {
        self.network.loss().wants_classes()
    }

    /// The factor by which training has raised the odds of a class. Probabilities are free of it, and decisions keep it.
    #[doc(hidden)]
    #[must_use]
    pub fn class_weight(&self, class: usize) -> f64 {
        match &self.signature.preprocessing {
            Preprocessing::Table(schema) if schema.reading.corrects_weights => {
                schema.class_weights.get(class).copied().map_or(1.0, f64::from)
            }
            _ => 1.0,
        }
    }

    /// A column for each output: probabilities of a class, or a target in the user's units. Stops early unless `go_on`.
    #[must_use]
    pub fn predict(&self, samples: &Samples, go_on: impl Fn() -> bool) -> Vec<Vec<f64>> {
        let (mut work, mut batch) = (Workspace::default(), Batch::default());
        let width = self.signature.shape.output_len();
        let mut columns = vec![Vec::new(); width];
        let all: Vec<usize> = (0..samples.len()).collect();
        // Only sequences of one length share a batch: padding would change the last step. Pretrained models skip it.
        let runs = all
            .chunk_by(|a, b| self.network.pretrained().is_some() || samples.steps(*a) == samples.steps(*b));
        for indexes in
            runs.flat_map(|run| run.chunks(crate::engine::EVAL_BATCH_SAMPLES)).take_while(|_| go_on())
        {
            samples.gather(work.isa, indexes.iter().copied(), &mut batch);
            let outputs = self.network.predict(&mut work, &self.weights, &batch);
            for sample in 0..indexes.len() {
                for row in outputs.chunks_exact(width).skip(sample).step_by(indexes.len()) {
                    columns.iter_mut().zip(self.decode(row)).for_each(|(column, value)| column.push(value));
                }
            }
        }
        columns
    }

    fn decode(&self, row: &[f32]) -> Vec<f64> {
        let values = row.iter().copied().map(f64::from);
        if !self.is_classifier() {
            let scales = (0..).map(|output| self.signature.output_scale(output));
            return values.zip(scales).map(|(value, (factor, offset))| value * factor + offset).collect();
        }
        // The softmax is right for log-probabilities as well as for logits.
        let largest = values.clone().fold(f64::NEG_INFINITY, f64::max);
        let odds: Vec<f64> = values
            .enumerate()
            .map(|(class, value)| math::exp(value - largest) / self.class_weight(class))
            .collect();
        let sum: f64 = odds.iter().sum();
        odds.into_iter().map(|odds| odds / sum).collect()
    }
}
