//! What the file of `training.init_from` records about its model. A run obeys it, or says where it cannot.

mod align;

pub(crate) use align::Alignment;

use crate::data::raw::Preprocessing;
use crate::data::{Abilities, Request, RunStart};
use crate::description::{Description, FORMAT, KEY};
use crate::model::{mlp, pretrained};
use crate::plan::LearningPlan;
use crate::safetensors::{PRIVACY, THRESHOLD};
use hcddl_domain::behaviour::{Behaviour, Legacy};
use hcddl_domain::{Choice, OptionError};
use serde_json::{Map, Value};

/// The options of a model that change what its weights compute without changing their shapes, or that its schema needs.
const INHERITED: [&str; 2] = ["activation", "embedding"];

#[derive(Debug)]
pub(crate) struct Record {
    pub description: Description,
    threshold: Option<f64>,
    is_private: bool,
}

fn fill(options: &mut Map<String, Value>, key: &str, recorded: &Value) {
    if !recorded.is_null() && options.get(key).is_none_or(Value::is_null) {
        options.insert(key.to_owned(), recorded.clone());
    }
}

fn option<'a>(choice: &'a Choice, key: &str) -> &'a Value {
    choice.options.get(key).unwrap_or(&Value::Null)
}

/// The factor on LoRA's adapters.
fn lora_scale(model: &Choice) -> f64 {
    let lora = option(model, "lora");
    lora["alpha"].as_f64().map_or(1.0, |alpha| alpha / lora["rank"].as_f64().unwrap_or(8.0))
}

/// Whether a pretrained classifier trains only its head.
fn trains_head(model: &Choice) -> bool {
    pretrained::is_named(model)
        && option(model, "lora").is_null()
        && option(model, "train").as_str().is_none_or(|train| train == "head")
}

impl Record {
    /// Reads the header alone. `None` for plain weights, and for a file that loading them will refuse.
    pub fn of(plan: &LearningPlan, behaviour: Behaviour) -> Option<Self> {
        let path = plan.init_from.as_ref().filter(|_| !behaviour.has(Legacy::InitialWeightsOnly))?;
        let header = crate::safetensors::header(path)?;
        let entry = |key: &str| header["__metadata__"][key].as_str();
        let description: Description = serde_json::from_str(entry(KEY)?).ok()?;
        let (threshold, is_private) =
            (entry(THRESHOLD).and_then(|text| text.parse().ok()), entry(PRIVACY).is_some());
        (description.format <= FORMAT && description.signature.is_consistent()).then_some(Self {
            description,
            threshold,
            is_private,
        })
    }

    /// The threshold with which the file decides between these classes.
    pub fn threshold(&self, classes: &[String]) -> f64 {
        let known = &self.description.signature.names.classes;
        match self.threshold {
            Some(threshold) if known == classes => threshold,
            Some(threshold) if known.iter().rev().eq(classes) => 1.0 - threshold,
            _ => 0.5,
        }
    }

    /// Refuses another base or strength of adapters, and returns warnings about other differences.
    pub fn compare(&self, new: &Description, plan: &LearningPlan) -> Result<Vec<String>, OptionError> {
        let (old, mut warnings) = (&self.description, Vec::new());
        let differs = |key: &str| {
            let [was, is] = [old, new].map(|description| option(&description.model, key));
            old.model.name == new.model.name && !was.is_null() && !is.is_null() && was != is
        };
        let refuse =
            |message: String, hint: String| Err(OptionError { hint, ..OptionError::new("", message, "") });
        if pretrained::is_named(&old.model) && pretrained::is_named(&new.model) {
            let [was, is] = [old, new].map(|it| {
                pretrained::checksum_parts(option(&it.model, "checksum").as_str().unwrap_or_default())
            });
            if differs("checksum") && was.0 != is.0 && option(&old.model, "train") != "all" {
                let [from, revision] = ["from", "revision"].map(|key| option(&old.model, key));
                return refuse(
                    "its weights were trained on another base model".to_owned(),
                    format!("use `from: {from}` with `revision: {revision}`"),
                );
            }
            if was.1.zip(is.1).is_some_and(|(was, is)| was != is) {
                warnings.push("was trained with another tokenizer or chat template".to_owned());
            }
            if option(&old.model, "quantise") != option(&new.model, "quantise") {
                warnings.push(
                    "was trained with another `model.quantise`, so it starts at another loss".to_owned(),
                );
            }
            if differs("pooling") {
                return refuse(
                    "its head reads other features".to_owned(),
                    "leave `pooling` out to use the file's".to_owned(),
                );
            }
            let (was, is) = (lora_scale(&old.model), lora_scale(&new.model));
            if was as f32 != is as f32 && option(&old.model, "train") != "head" {
                let message =
                    format!("its adapters were trained with alpha / rank = {was}, and the scenario has {is}");
                return refuse(message, "leave `alpha` out to use the file's".to_owned());
            }
        }
        if differs("activation") {
            warnings.push(format!(
                "was trained with the activation {}, so its weights compute something else here",
                option(&old.model, "activation")
            ));
        }
        match (&old.signature.preprocessing, &new.signature.preprocessing) {
            (Preprocessing::Pixels(was), Preprocessing::Pixels(is)) if was != is => {
                warnings.push(format!(
                    "was trained on images that were prepared otherwise: {}",
                    was.options(old.signature.shape)
                ));
            }
            (Preprocessing::Table(was), Preprocessing::Table(is)) if was.targets != is.targets => {
                warnings.push("predicts other targets, or scales them otherwise".to_owned());
            }
            _ => {}
        }
        if self.is_private && plan.rule.privacy.is_none() {
            warnings.push(
                "was trained with differential privacy; its epsilon does not hold for the new model"
                    .to_owned(),
            );
        }
        Ok(warnings)
    }
}

impl LearningPlan {
    /// The dataset with the preprocessing that a pretrained or an initial model brings.
    ///
    /// # Errors
    /// The model is unavailable or does not fit the dataset. The key starts with `model` or `data`.
    #[doc(hidden)]
    pub fn dataset(&self, start: &RunStart) -> Result<Request, OptionError> {
        let (model, mut request) = self.completed(Record::of(self, start.behaviour).as_ref());
        request.needs.behaviour = start.behaviour;
        request.needs.snapshots.clone_from(&start.snapshots);
        pretrained::dataset(&model, request)
    }

    /// The model and the dataset, with the options that they leave to the initial model's file and to each other.
    pub(crate) fn completed(&self, record: Option<&Record>) -> (Choice, Request) {
        let (mut model, mut request) = (self.model.clone(), Request::new(&self.data));
        let (data, needs, abilities) = (&mut request.choice, &mut request.needs, Abilities::of(&self.data));
        if let Some(Description { model: known, signature, .. }) = record.map(|record| &record.description) {
            if known.name == model.name {
                INHERITED.into_iter().for_each(|key| fill(&mut model.options, key, option(known, key)));
            }
            if pretrained::is_named(&model)
                && option(&model, "train").as_str().is_none_or(|train| train == "lora")
                && let Some(known) = option(known, "lora").as_object()
            {
                let mut lora = option(&model, "lora").as_object().cloned().unwrap_or_default();
                known.iter().for_each(|(key, value)| fill(&mut lora, key, value));
                model.options.insert("lora".to_owned(), lora.into());
            }
            match &signature.preprocessing {
                Preprocessing::Table(schema) if option(data, "schema").is_null() => {
                    needs.inherited = Some(*schema.clone())
                }
                Preprocessing::Documents(_)
                    if !signature.names.classes.is_empty() && trains_head(known) && trains_head(&model) =>
                {
                    fill(
                        &mut model.options,
                        "pooling",
                        &option(known, "pooling").as_str().unwrap_or("mean").into(),
                    );
                }
                Preprocessing::Pixels(pixels) if abilities.has_image_folders => {
                    let recorded = pixels.options(signature.shape);
                    recorded
                        .as_object()
                        .into_iter()
                        .flatten()
                        .for_each(|(key, value)| fill(&mut data.options, key, value));
                }
                _ => {}
            }
        }
        needs.has_embeddings = mlp::embedding(&model).is_some();
        needs.refits = crate::model::refits(&model);
        needs.is_dense =
            abilities.has_windows && ["forecaster", "linear", "mlp"].contains(&model.name.as_str());
        (model, request)
    }
}
