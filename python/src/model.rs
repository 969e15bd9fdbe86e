//! Models in Python: a whole network as one layer, so that data, partitions, losses, optimisers and policies are the
//! simulator's own.

use crate::failure::Failure;
use crate::fold::write;
use crate::rows;
use hcddl::domain::operation::Operation;
use hcddl::domain::{Choice, OptionError, Tables};
use hcddl::learn::batch::Targets;
use hcddl::learn::layer::{Backward, Forward, Layer, Pass, Role, Tensor, estimated_operations};
use hcddl::learn::loss::{CustomLoss, Loss};
use hcddl::learn::model::{DataShape, Init, Input, Network, Output};
use numpy::PyArray1;
use pyo3::exceptions::PyValueError;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use std::borrow::Cow;
use std::sync::Arc;

#[derive(Debug)]
struct InPython {
    name: String,
    object: Py<PyAny>,
    failure: Arc<Failure>,
    tensors: Vec<Tensor>,
    input_len: usize,
    output_len: usize,
    flops: f64,
    mixes_samples: bool,
    /// Which tensors the model itself never changes; empty if it does not say.
    fixed: Vec<bool>,
    has_custom_loss: bool,
}

/// Makes a model of a class that derives from `hcddl.Model`; it is told what the samples look like.
pub fn build(choice: &Choice, _: &dyn Tables, shape: &DataShape) -> Result<Network, OptionError> {
    let object = rows::make("models", choice)?;
    let made = Python::attach(|py| {
        read(object.bind(py), &choice.name, shape).map_err(|error| rows::told(py, &error))
    });
    let (layer, loss) = made.map_err(|problem| {
        let message = format!("the model `{}` does not fit the data: {problem}", choice.name);
        OptionError::new("", message, format!("a model that produces {} from {}", shape.output, shape.input))
    })?;
    Ok(Network::new(vec![Box::new(layer)], *shape, loss, Init::Torch))
}

fn read(object: &Bound<'_, PyAny>, name: &str, shape: &DataShape) -> PyResult<(InPython, Loss)> {
    let seen = PyDict::new(object.py());
    match shape.input {
        Input::Values { channels, height, width } => seen.set_item("image", (channels, height, width))?,
        Input::Token { vocabulary } => seen.set_item("vocabulary", vocabulary)?,
    }
    let output = match shape.output {
        Output::Classes(_) => "classes",
        Output::Tags(_) => "tags",
        Output::Probabilities(_) => "probabilities",
        Output::Numbers(_) => "numbers",
    };
    seen.set_item("outputs", shape.output_len())?;
    seen.set_item("output", output)?;
    seen.set_item("sequence", shape.sequence)?;
    object.call_method1("begin", (seen,))?;
    let tensors: Vec<(String, Vec<usize>, bool)> = object.getattr("tensors")?.extract()?;
    rows::distinct(tensors.iter().map(|(name, ..)| name.as_str()))?;
    let tensor = |(name, shape, statistic): (String, Vec<usize>, bool)| {
        // A statistic is replaced by what a step has made of it.
        let role = if statistic { Role::Statistic { start: 0.0, momentum: 1.0 } } else { Role::Weight };
        Tensor { name: Cow::Owned(name), shape, fan_in: 1, fan_out: 1, role }
    };
    let loss: String = object.getattr("loss")?.extract()?;
    let loss = match loss.as_str() {
        "cross_entropy" => Loss::CrossEntropy,
        "nll" => Loss::Nll,
        "binary_cross_entropy" => Loss::BinaryCrossEntropy,
        "mean_squared" => Loss::MeanSquared,
        _ => {
            let allowed = "cross_entropy, nll, binary_cross_entropy or mean_squared";
            return Err(PyValueError::new_err(format!("its loss is {loss:?}; allowed: {allowed}")));
        }
    };
    if loss.wants_classes() != matches!(shape.output, Output::Classes(_) | Output::Tags(_)) {
        return Err(PyValueError::new_err(format!("its loss `{loss}` does not apply to {}", shape.output)));
    }
    let layer = InPython {
        name: name.to_owned(),
        object: object.clone().unbind(),
        failure: Failure::here(),
        tensors: tensors.into_iter().map(tensor).collect(),
        input_len: shape.row_len(),
        output_len: shape.output_len(),
        flops: object.getattr("flops")?.extract()?,
        mixes_samples: object.getattr("_mixes_samples").and_then(|mixes| mixes.is_truthy()).unwrap_or(false),
        fixed: object.getattr("_fixed_tensors").and_then(|fixed| fixed.extract()).unwrap_or_default(),
        has_custom_loss: object.getattr("_has_custom_loss").and_then(|has| has.is_truthy()).unwrap_or(false),
    };
    Ok((layer, loss))
}

impl CustomLoss for InPython {
    fn apply(&self, outputs: &[f32], targets: &Targets, gradient: &mut [f32]) -> f64 {
        let doing = || format!("the model `{}` computed its loss", self.name);
        let loss = self.failure.call(doing, |py| {
            let targets = match targets {
                Targets::Classes(classes) => PyArray1::from_slice(py, classes).into_any(),
                Targets::Values(values) => PyArray1::from_slice(py, values).into_any(),
            };
            let answer = self
                .object
                .bind(py)
                .call_method1("_apply_loss", (PyArray1::from_slice(py, outputs), targets))?;
            write(&answer.get_item(1)?, gradient, "the gradient of the loss")?;
            answer.get_item(0)?.extract()
        });
        loss.unwrap_or_default()
    }
}

impl Layer for InPython {
    fn kind(&self) -> &'static str {
        "module"
    }

    fn mixes_samples(&self) -> bool {
        self.mixes_samples
    }

    fn input_len(&self) -> usize {
        self.input_len
    }

    fn output_len(&self) -> usize {
        self.output_len
    }

    fn tensors(&self) -> Vec<Tensor> {
        self.tensors.clone()
    }

    fn first(&self, seed: u64) -> Option<Vec<f32>> {
        let mut first = vec![0.0; self.tensors.iter().map(Tensor::len).sum()];
        let doing = || format!("the model `{}` created its initial parameters", self.name);
        self.failure.call(doing, |py| {
            let values = self.object.bind(py).call_method1(intern!(py, "first"), (seed,))?;
            write(&values, &mut first, "the first parameters")
        })?;
        Some(first)
    }

    fn forward_flops(&self) -> f64 {
        self.flops
    }

    fn operations(&self, pass: Pass, _: bool, all: &mut Vec<Operation>) {
        let doing = || format!("the model `{}` counted the cost of a step", self.name);
        let counted = self.failure.call(doing, |py| match self.object.bind(py).getattr("_count_kernels") {
            Ok(count) => crate::cost::operations(&count.call1((pass.rows(),))?),
            Err(_) => Ok(Vec::new()),
        });
        match counted.filter(|counted| !counted.is_empty()) {
            Some(counted) => all.extend(counted),
            None => all.push(estimated_operations(self.flops, pass)),
        }
    }

    fn fixed_tensors(&self) -> &[bool] {
        &self.fixed
    }

    fn custom_loss(&self) -> Option<&dyn CustomLoss> {
        self.has_custom_loss.then_some(self)
    }

    fn skip_gradients(&mut self, frozen: &[bool]) -> f64 {
        let doing = || format!("the model `{}` froze its tensors", self.name);
        let share = self.failure.call(doing, |py| match self.object.bind(py).getattr("_freeze") {
            Ok(freeze) => freeze.call1((frozen.to_vec(),))?.extract::<f64>(),
            Err(_) => Ok(1.0),
        });
        share.unwrap_or(1.0)
    }

    fn forward(&self, pass: Pass, params: &[f32], io: Forward<'_>) {
        let doing = || format!("the model `{}` evaluated {} samples", self.name, pass.batch);
        let done = self.failure.call(doing, |py| {
            let (params, x) = (PyArray1::from_slice(py, params), PyArray1::from_slice(py, io.x));
            let arguments = (params, x, pass.batch, pass.steps, pass.training);
            let y = self.object.bind(py).call_method1(intern!(py, "forward"), arguments)?;
            // A transposed array has as many values.
            let shape: Vec<usize> = y.getattr("shape").and_then(|shape| shape.extract()).unwrap_or_default();
            let rows = io.y.len() / self.output_len.max(1);
            if shape.len() == 2 && shape != [rows, self.output_len] {
                let message =
                    format!("outputs: expected the shape {:?}, found {shape:?}", [rows, self.output_len]);
                return Err(PyValueError::new_err(message));
            }
            write(&y, io.y, "outputs")
        });
        if done.is_none() {
            io.y.fill(0.0);
        }
    }

    fn backward(&self, pass: Pass, _: &[f32], io: Backward<'_>) {
        let doing = || format!("the model `{}` took the gradient of {} samples", self.name, pass.batch);
        let done = self.failure.call(doing, |py| {
            let arguments = (PyArray1::from_slice(py, io.dy),);
            let gradient = self.object.bind(py).call_method1(intern!(py, "backward"), arguments)?;
            write(&gradient, io.gradient, "a gradient")
        });
        if done.is_none() {
            io.gradient.fill(0.0);
        }
        if let Some(dx) = io.dx {
            dx.fill(0.0);
        }
    }
}
