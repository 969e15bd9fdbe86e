//! Gives a dataset the preprocessing that a pretrained model was trained with.

use super::files::Source;
use super::model::misfit;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{Choice, OptionError};
use hcddl_learn::data::documents;
use hcddl_learn::data::table::ModelNeeds;
use hcddl_pretrained::{Config, Family};
use serde_json::{Value, json};

pub(super) fn dataset(model: &Choice, data: &Choice) -> Result<Choice, OptionError> {
    let source = Source::find(model, &mut |_, _, _| {}).map_err(|error| error.below("model"))?;
    let (config, is_text) = (&source.config, data.name == documents::NAME);
    if is_text == config.image().is_some() {
        return Err(misfit(config, &format!("the dataset `{}`", data.name)).below("model"));
    }
    let mut data = with_defaults(config, data);
    if is_text {
        let (length, limit) =
            (data.options.get("length").and_then(Value::as_u64).unwrap_or(0), config.positions());
        OptionError::check(
            length <= limit as u64,
            "data.length",
            length,
            &format!("2 to {limit} tokens for this model"),
        )?;
        let text_model = source.text_model().map_err(|error| error.below("model.from"))?;
        data.options.insert(documents::TEXT_MODEL.to_owned(), json!(text_model));
    }
    Ok(data)
}

/// Fills in the options that the scenario leaves out.
pub(super) fn with_defaults(config: &Config, data: &Choice) -> Choice {
    let mut defaults: Vec<(&str, Value)> = Vec::new();
    match (config.image(), data.name.as_str()) {
        (Some(image), "folders" | "cinic10" | "cifar10" | "cifar100") => {
            defaults.push(("normalise", json!([image.mean, image.deviation])));
            if data.name == "folders" {
                defaults.push(("resize", json!([image.size[2], image.size[1]])));
                defaults.extend(config.fixed_size().is_none().then(|| ("centre_crop", json!(image.crop))));
            }
        }
        (None, documents::NAME) => {
            // A classifier truncates new text as it did in training, so its length is recorded.
            let is_labelled =
                config.family() == Family::Bert || data.options.get("label").is_some_and(Value::is_string);
            let length = match ModelNeeds::take(&mut data.clone()).behaviour.has(Legacy::ChatsCutIntoRows) {
                true => Some(documents::LENGTH),
                false => is_labelled.then_some(documents::RECORD_LENGTH),
            };
            defaults.extend(length.map(|length| ("length", length.min(config.positions()).into())));
            defaults.extend((config.family() == Family::Bert).then(|| ("label", "label".into())));
        }
        _ => {}
    }
    let mut data = data.clone();
    for (key, value) in defaults {
        if data.options.get(key).is_none_or(Value::is_null) {
            data.options.insert(key.to_owned(), value);
        }
    }
    data
}
