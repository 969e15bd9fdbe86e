//! Expresses a head on the mean of the tokens in a classifier of transformers, which reads only one token.
//!
//! One more layer does it, without custom code. Its queries and keys are zero, so attention takes the mean of the values, and
//! the values are the head's logits. They are amplified until the residual stream is negligible beside them. Two much larger
//! constants then fix the variance, which makes the normalisations and the pooler that follow linear. The classifier undoes
//! their factor, and subtracts a feature that started as zero to undo their shift.
//!
//! In a decoder, the large numbers need the range of f32 or bf16. An encoder's normalisations can shrink the residual stream and
//! remove the constants before a linear layer reads them, so it survives f16 and 8-bit quantisation.

use super::Merged;
use crate::config::{Kind, MEAN_LAYER};
use crate::model::Role;
use crate::models::{MeanLayer, PostNorms};
use crate::{Base, Config, Error, Model, Options, Parameter, Tuning};
use std::path::Path;

/// A decoder's residual stream reaches 1e5.
const GAIN: f32 = (1u64 << 36) as f32;
/// In units of logits. With the gain, its square still fits an f32.
const CONSTANT: f32 = (1 << 18) as f32;
/// DistilBERT's pooler cuts off what is below zero, so logits are raised by this much.
const ABOVE_ZERO: f32 = 256.0;

/// An encoder's factor on the residual stream, and on the input of its tanh. PyTorch quantises a smaller range too coarsely.
const SHRINK: f32 = 1.0 / 512.0;
/// Their product fits an f16.
const ENCODER_GAIN: f32 = 64.0;
const ENCODER_CONSTANT: f32 = 512.0;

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
        if let Some(norms) = layer.post_norms.as_ref().filter(|_| 2 * classes <= width) {
            return self.fill_encoder(layer, norms, classes);
        }
        self.needs_wide_range = true;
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

    fn fill_encoder(&mut self, layer: &MeanLayer, norms: &PostNorms, classes: usize) -> Result<(), Error> {
        let model = self.model;
        let (width, head) = (model.base.config().features(), model.classifier().0);
        for name in ["weight", "bias"].map(|last| format!("{}.{last}", norms.before)) {
            let shrunk = self.values(&name, &[width])?.iter().map(|value| value * SHRINK).collect();
            self.made.insert(name, shrunk);
        }
        let biases = self.values(&format!("{head}.bias"), &[classes])?;
        self.tensor(&layer.values, "bias")[..classes].copy_from_slice(&biases);
        let weights = self.values(&format!("{head}.weight"), &[classes, width])?;
        self.connect(
            &layer.values,
            weights.iter().enumerate().map(|(at, weight)| (at % width, at / width, weight / SHRINK)),
        );
        self.connect(&layer.output, (0..classes).map(|at| (at, at, ENCODER_GAIN)));
        let constants = (width - classes - 1) / 2 * 2;
        for ([dense, norm], size) in
            norms.outputs.iter().zip([ENCODER_GAIN * ENCODER_CONSTANT, ENCODER_CONSTANT])
        {
            self.tensor(dense, "bias")[width - constants..]
                .chunks_mut(2)
                .for_each(|pair| pair.copy_from_slice(&[size, -size]));
            let (kept, removed) = self.tensor(norm, "weight").split_at_mut(classes + 1);
            kept.fill(ENCODER_CONSTANT * (constants as f32 / width as f32).sqrt());
            removed.fill(0.0);
        }
        // Each logit passes with both signs, of which a ReLU keeps one and a tanh both.
        let factor = if model.base.config().kind == Kind::DistilBert { 1.0 } else { 0.5 } / SHRINK;
        let signed = || (0..classes).flat_map(|class| [(class, class, 1.0), (class, classes + class, -1.0)]);
        let pooler = model.architecture().pooler().expect("an encoder's classifier has a pooler").name;
        self.connect(
            pooler,
            signed()
                .flat_map(|(class, to, sign)| [(class, to, sign * SHRINK), (classes, to, -sign * SHRINK)]),
        );
        self.connect(head, signed().map(|(class, from, sign)| (from, class, sign * factor)));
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
