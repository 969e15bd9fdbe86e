//! How a stage of a model gets its weights by name.

use crate::Parameter;
use crate::base::Stored;
use crate::batch::MicroBatch;
use crate::compute::locked;
use crate::graph::{Graph, Values};
use crate::model::Role;
use crate::ops::Op;
use crate::pass::Pass;
use candle_core::{DType, Device, Error, Result, Shape, Tensor, bail};
use candle_nn::var_builder::SimpleBackend;
use candle_nn::{Init, VarBuilder};
use std::sync::Mutex;

/// One stage of a pass while it runs forward.
pub(crate) struct Stage<'a> {
    pub pass: &'a Pass<'a>,
    pub number: usize,
    pub graph: Graph,
    /// The trainable tensors that it loaded, by name.
    pub variables: Mutex<Vec<(String, Tensor)>>,
}

impl Stage<'_> {
    /// Notes a tensor and returns true if this is a dry run.
    fn declare(&self, name: &str, shape: &[usize]) -> bool {
        let Some(survey) = &self.pass.survey else { return false };
        locked(survey).tensors.push(Parameter { name: name.to_owned(), shape: shape.to_vec() });
        true
    }
}

impl SimpleBackend for &Stage<'_> {
    fn get(&self, shape: Shape, name: &str, _: Init, _: DType, _: &Device) -> Result<Tensor> {
        let Pass { model, weights, is_training, .. } = *self.pass;
        let data = if self.declare(name, shape.dims()) {
            Vec::new()
        } else {
            model.values(weights, name, shape.dims()).map_err(Error::wrap)?
        };
        let needs_gradient = is_training && model.is_trained(name);
        let tensor = Values { data, shape, needs_gradient }.into_tensor();
        if needs_gradient {
            locked(&self.variables).push((name.to_owned(), tensor.clone()));
        }
        Ok(tensor)
    }

    fn get_unchecked(&self, name: &str, _: DType, _: &Device) -> Result<Tensor> {
        bail!("`{name}` was requested without a shape")
    }

    fn contains_tensor(&self, name: &str) -> bool {
        self.pass.model.survey.tensors.iter().any(|tensor| tensor.name == name)
    }
}

/// A large matrix. A frozen one stays in its file, since a candle tensor would be a copy; in a dry run it has neither field.
pub(crate) struct Weight {
    pub frozen: Option<Stored>,
    pub tensor: Option<Tensor>,
}

/// A [`VarBuilder`] at a module's path, together with the stage that computes the module.
#[derive(Clone)]
pub(crate) struct Scope<'a> {
    pub stage: &'a Stage<'a>,
    pub builder: VarBuilder<'a>,
}

impl<'a> Scope<'a> {
    pub fn new(stage: &'a Stage<'a>) -> Self {
        Self { stage, builder: VarBuilder::from_backend(Box::new(stage), DType::F32, Device::Cpu) }
    }

    /// The scope of a submodule.
    pub fn pp(&self, name: &str) -> Self {
        Self { stage: self.stage, builder: self.builder.pp(name) }
    }

    pub fn batch(&self) -> &'a MicroBatch {
        self.stage.pass.batch
    }

    pub fn apply(
        &self,
        op: impl Op + 'static,
        inputs: [Option<&Tensor>; 3],
        shape: &[usize],
    ) -> Result<Tensor> {
        self.stage.graph.apply(Box::new(op), inputs, shape)
    }

    /// This module's `weight`.
    pub fn weight(&self, shape: &[usize]) -> Result<Weight> {
        let (model, name) = (self.stage.pass.model, format!("{}.weight", self.builder.prefix()));
        if model.is_trained(&name) || model.role(&name) != Role::Pretrained {
            return Ok(Weight { frozen: None, tensor: Some(self.builder.get(shape, "weight")?) });
        }
        let frozen = (!self.stage.declare(&name, shape)).then(|| model.base.tensor(&name, shape));
        Ok(Weight { frozen: frozen.transpose().map_err(Error::wrap)?, tensor: None })
    }
}
