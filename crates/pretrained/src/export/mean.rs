//! Expresses a head on the mean of the tokens in a classifier of transformers, which reads only one token.
//!
//! One more layer does it, without custom code. Its queries and keys are zero, so attention takes the mean of the values, and
//! the values are the head's logits. They are amplified until the residual stream is negligible beside them. Two much larger
//! constants then fix the variance, which makes the normalisations and the pooler that follow linear. The classifier undoes
//! their factor, and subtracts a feature that started as zero to undo their shift.
//!
//! The large numbers need the range of f32 or bf16.

use super::Merged;
use crate::config::{Kind, MEAN_LAYER};
use crate::model::Role;
use crate::models::MeanLayer;
use crate::{Base, Config, Error, Model, Options, Parameter, Tuning};
use std::path::Path;

/// A decoder's residual stream reaches 1e5.
const GAIN: f32 = (1u64 << 36) as f32;
/// In units of logits. With the gain, its square still fits an f32.
const CONSTANT: f32 = (1 << 18) as f32;
/// DistilBERT's pooler cuts off what is below zero, so logits are raised by this much.
const ABOVE_ZERO: f32 = 256.0;

impl Merged<'_> {
    pub(super) fn add_mean_layer(&mut self, layer: &MeanLayer, classes: usize) -> Result<(), Error> {
        let (model, heads) = (self.model, layer.heads);
        let (width, head) = (model.base.config().features(), model.classifier().0);
        let most = (heads.keys * heads.size).min(width).saturating_sub(3);
        if classes > most {
            return Err(Error::Options(format!(
                "transformers can hold a head on this model's mean features for up to {most} classes, not {classes}; train with `pooling: model` or `train: lora`"
            )));
        }
        self.add_neutral_tensors(layer)?;
        let mut biases = self.values(&format!("{head}.bias"), &[classes])?;
        biases.extend([0.0, CONSTANT, -CONSTANT]);
        // GPT-2 computes queries, keys and values in one layer.
        let first = if model.base.config().kind == Kind::Gpt2 { 2 * width } else { 0 };
        self.tensor(&layer.values, "bias")[first..][..biases.len()].copy_from_slice(&biases);
        let logits = self.values(&format!("{head}.weight"), &[classes, width])?;
        self.connect(
            &layer.values,
            logits.iter().enumerate().map(|(at, weight)| (at % width, first + at / width, *weight)),
        );
        let attended =
            |at: usize| at / heads.size * (heads.queries / heads.keys) * heads.size + at % heads.size;
        self.connect(&layer.output, (0..biases.len()).map(|at| (attended(at), at, GAIN)));

        let deviation = CONSTANT * (2.0 / width as f32).sqrt();
        layer.output_norm.iter().for_each(|norm| self.tensor(norm, "weight").fill(GAIN * deviation));
        if let Some(pooler) = model.architecture().pooler() {
            self.connect(pooler.name, (0..=classes).map(|at| (at, at, 1.0)));
            if model.base.config().kind == Kind::DistilBert {
                self.tensor(pooler.name, "bias").fill(ABOVE_ZERO / deviation);
            }
        }
        for (class, row) in self.tensor(head, "weight").chunks_mut(width).enumerate() {
            (row[class], row[classes]) = (deviation, -deviation);
        }
        Ok(())
    }

    /// Makes the new layer and all that follows it, with zero matrices and normalisations that do not scale.
    fn add_neutral_tensors(&mut self, layer: &MeanLayer) -> Result<(), Error> {
        layer
            .config
            .as_object()
            .into_iter()
            .flatten()
            .for_each(|(key, value)| self.config[key] = value.clone());
        let base = Base::without_weights(Config::parse(&self.config.to_string(), Path::new("config.json"))?);
        let longer = Model::new(base, Options { tuning: Tuning::All, ..self.model.options })?;
        let [last_norm, first_norm] = layer.moved_norm.clone().unwrap_or_default();
        for tensor @ Parameter { name, shape } in &longer.survey.tensors {
            let (module, last) = name.rsplit_once('.').unwrap_or_default();
            if module == first_norm {
                self.made.insert(name.clone(), self.values(&format!("{last_norm}.{last}"), shape)?);
            } else if module == last_norm || longer.role(name) == Role::Head || !self.tensors.contains(tensor)
            {
                let value = if shape.len() == 1 && last == "weight" { layer.neutral_scale } else { 0.0 };
                self.made.insert(name.clone(), vec![value; shape.iter().product()]);
            }
        }
        (self.config[MEAN_LAYER], self.tensors) = (true.into(), longer.survey.tensors);
        Ok(())
    }

    fn tensor(&mut self, module: &str, last: &str) -> &mut [f32] {
        self.made.get_mut(&format!("{module}.{last}")).expect("a module after the model's own layers")
    }

    /// Sets weights of a linear layer, each from an input to an output.
    fn connect(&mut self, module: &str, weights: impl Iterator<Item = (usize, usize, f32)>) {
        let (found, is_input_major) = (
            self.tensors.iter().find(|tensor| tensor.name == format!("{module}.weight")),
            self.model.base.config().kind == Kind::Gpt2,
        );
        let columns = found.map_or(0, |tensor| tensor.shape[1]);
        let matrix = self.tensor(module, "weight");
        for (input, output, weight) in weights {
            matrix[if is_input_major { input * columns + output } else { output * columns + input }] = weight;
        }
    }
}
