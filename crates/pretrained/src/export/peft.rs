//! Adapters in the format of the peft library.

use crate::model::Role;
use crate::{Error, Family, Model, Parameter, Task};
use safetensors::tensor::TensorView;
use safetensors::{Dtype, SafeTensorError};
use serde_json::json;

/// The files of a folder that `PeftModel.from_pretrained` loads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peft {
    /// adapter_config.json.
    pub config: String,
    /// adapter_model.safetensors.
    pub weights: Vec<u8>,
}

impl Model {
    /// Exports the adapters, including a frozen A, and any classification head.
    ///
    /// # Errors
    /// The model has no adapters, or the weights are not its own.
    pub fn peft(&self, weights: &[f32], base_name: &str, revision: Option<&str>) -> Result<Peft, Error> {
        let Some(lora) = self.options.lora() else {
            return Err(Error::Options(
                "the peft format holds LoRA adapters, and this model has none; train it with `lora`".into(),
            ));
        };
        self.check_size(weights)?;
        let adapted: Vec<_> = self.survey.adaptable.iter().filter(|layer| lora.adapts(layer)).collect();
        let (mut tensors, mut saved) = (Vec::new(), std::collections::BTreeSet::new());
        for Parameter { name, shape } in
            self.survey.tensors.iter().filter(|tensor| !self.role(&tensor.name).is_stored())
        {
            let (module, last) = name.rsplit_once('.').unwrap_or_default();
            let inner = if adapted.iter().any(|layer| *layer == module) { ".base_layer" } else { "" };
            if matches!(self.role(name), Role::Head | Role::Pooler) && inner.is_empty() {
                // RoBERTa's two layers are one module.
                saved.insert(if module.starts_with("classifier.") { "classifier" } else { module });
            }
            let exported =
                Parameter { name: format!("base_model.model.{module}{inner}.{last}"), shape: shape.clone() };
            tensors.push((exported, self.values(weights, name, shape)?));
        }
        let (family, classifies) = (self.base.config().family(), self.options.task != Task::NextToken);
        let config = json!({
            "peft_type": "LORA",
            "task_type": self.base.config().image().is_none().then_some(if classifies { "SEQ_CLS" } else { "CAUSAL_LM" }),
            "base_model_name_or_path": base_name,
            "revision": revision,
            "r": lora.rank,
            "lora_alpha": lora.alpha,
            "lora_dropout": 0.0,
            "bias": "none",
            "fan_in_fan_out": family == Family::Gpt2,
            // Full names, so that peft cannot match further modules.
            "target_modules": adapted,
            "modules_to_save": classifies.then_some(saved),
            "inference_mode": true,
        });
        let weights = serialize(&tensors).map_err(|error| Error::Internal(error.to_string()))?;
        Ok(Peft { config: format!("{config:#}\n"), weights })
    }
}

/// A safetensors file for PyTorch.
pub(crate) fn serialize(tensors: &[(Parameter, Vec<f32>)]) -> Result<Vec<u8>, SafeTensorError> {
    let bytes: Vec<Vec<u8>> = tensors
        .iter()
        .map(|(_, values)| values.iter().flat_map(|value| value.to_le_bytes()).collect())
        .collect();
    let mut views = Vec::new();
    for ((Parameter { name, shape }, _), bytes) in tensors.iter().zip(&bytes) {
        views.push((name, TensorView::new(Dtype::F32, shape.clone(), bytes)?));
    }
    safetensors::serialize(views, Some([("format".to_owned(), "pt".to_owned())].into()))
}
