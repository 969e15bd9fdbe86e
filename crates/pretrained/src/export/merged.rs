//! The whole model with its adapters merged in, as transformers or timm loads it.

use crate::base::SINGLE;
use crate::config::Kind;
use crate::model::Role;
use crate::tensor_file::{header, write_floats};
use crate::{Error, Model, Parameter, Pooling, Task};
use hcddl_files::atomic::Replacement;
use hcddl_kernels::Isa;
use hcddl_kernels::matmul::matmul;
use hcddl_kernels::matrix::Matrix;
use safetensors::Dtype;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};

/// A model that is ready to be written. Its weights are f32, because 16 bits would round much of an adapter away.
#[derive(Debug)]
pub struct Merged<'a> {
    /// config.json.
    pub config: Value,
    /// Whether it has constants that f16 and quantisation destroy.
    pub needs_wide_range: bool,
    pub(super) model: &'a Model,
    weights: &'a [f32],
    pub(super) tensors: Vec<Parameter>,
    /// Tensors that do not come from the model.
    pub(super) made: BTreeMap<String, Vec<f32>>,
}

impl Model {
    /// The model as one of its architecture, with these names for its classes.
    ///
    /// # Errors
    /// The weights are not its own, or a head has more classes than the architecture can express.
    pub fn merged<'a>(&'a self, weights: &'a [f32], classes: &[String]) -> Result<Merged<'a>, Error> {
        self.check_size(weights)?;
        let mut tensors = self.survey.tensors.clone();
        tensors.retain(|tensor| !matches!(self.role(&tensor.name), Role::LoraA | Role::LoraB));
        let mut merged = Merged {
            config: self.exported_config(classes),
            model: self,
            weights,
            tensors,
            made: BTreeMap::new(),
            needs_wide_range: false,
        };
        if let (Some(layer), Pooling::Mean, Task::Classify { classes }) =
            (self.architecture().mean_layer(), self.pooling, self.options.task)
        {
            merged.add_mean_layer(&layer, classes)?;
        }
        Ok(merged)
    }

    fn exported_config(&self, classes: &[String]) -> Value {
        let (mut config, kind) = (self.base.config().json.clone(), self.base.config().kind);
        let stale = [
            "_name_or_path",
            "id2label",
            "label2id",
            "num_labels",
            "_num_labels",
            "problem_type",
            "label_descriptions",
        ];
        config
            .as_object_mut()
            .into_iter()
            .for_each(|keys| keys.retain(|key, _| !stale.contains(&key.as_str())));
        let class = match (kind, self.options.task) {
            (Kind::ResNet, _) => {
                (config["num_classes"], config["label_names"]) = (json!(classes.len()), json!(classes));
                return config;
            }
            (Kind::Vit, _) => "ViTForImageClassification".to_owned(),
            (Kind::Gpt2, Task::NextToken) => "GPT2LMHeadModel".to_owned(),
            (Kind::Gpt2, _) => "GPT2ForSequenceClassification".to_owned(),
            (_, Task::NextToken) => format!("{kind:?}ForCausalLM"),
            (Kind::Gemma3, _) => "Gemma3TextForSequenceClassification".to_owned(),
            _ => format!("{kind:?}ForSequenceClassification"),
        };
        (config["architectures"], config["dtype"], config["torch_dtype"]) =
            (json!([class]), json!("float32"), json!("float32"));
        for (number, name) in classes.iter().enumerate() {
            (config["id2label"][number.to_string()], config["label2id"][name]) = (json!(name), json!(number));
        }
        config
    }
}

impl Merged<'_> {
    /// Writes model.safetensors with this metadata, and returns its path.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn write_weights(&self, folder: &Path, metadata: &[(String, String)]) -> Result<PathBuf, Error> {
        let (path, base) = (folder.join(SINGLE), &self.model.base);
        let failed = |error| Error::unwritable(&path, &error);
        let stored = |tensor: &Parameter| Parameter {
            name: base.config().stored_name(&tensor.name),
            ..tensor.clone()
        };
        let stored: Vec<_> = self.tensors.iter().map(stored).collect();
        let mut file = Replacement::create(&path).map_err(failed)?;
        file.write_all(&header(stored.iter().map(|tensor| (tensor, Dtype::F32)), metadata))
            .map_err(failed)?;
        for Parameter { name, shape } in &self.tensors {
            match self.made.get(name) {
                Some(values) => write_floats(&mut file, values).map_err(failed)?,
                None => write_floats(&mut file, &self.values(name, shape)?).map_err(failed)?,
            }
            base.tensor(name, shape).iter().for_each(|read| read.release());
        }
        file.keep().map_err(failed)?;
        Ok(path)
    }

    /// A tensor of the model, plus its adapter.
    pub(super) fn values(&self, name: &str, shape: &[usize]) -> Result<Vec<f32>, Error> {
        let (model, module) = (self.model, name.strip_suffix(".weight").unwrap_or_default().to_owned());
        let mut values = model.values(self.weights, name, shape)?;
        let Some(lora) = model
            .options
            .lora()
            .filter(|lora| lora.adapts(&module) && model.survey.adaptable.contains(&module))
        else {
            return Ok(values);
        };
        let (rows, columns, is_input_major) =
            (shape[0], values.len() / shape[0], model.base.config().kind == Kind::Gpt2);
        let (inputs, outputs) = if is_input_major { (rows, columns) } else { (columns, rows) };
        let mut a = model.values(self.weights, &format!("{module}.lora_A.weight"), &[lora.rank, inputs])?;
        let b = model.values(self.weights, &format!("{module}.lora_B.weight"), &[outputs, lora.rank])?;
        a.iter_mut().for_each(|value| *value *= lora.alpha / lora.rank as f32);
        let (a, b) = (Matrix::new(&a, inputs), Matrix::new(&b, lora.rank));
        let (left, right) = if is_input_major { (a.transpose(), b.transpose()) } else { (b, a) };
        matmul(Isa::best(), 1, [rows, columns, lora.rank], left, right, &mut values);
        Ok(values)
    }
}
