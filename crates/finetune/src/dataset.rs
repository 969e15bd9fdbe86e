//! Gives a dataset the preprocessing that a pretrained model was trained with.

use super::files::Source;
use super::model::misfit;
use hcddl_documents as documents;
use hcddl_domain::behaviour::{Behaviour, Legacy};
use hcddl_domain::{Choice, OptionError};
use hcddl_learn::data::{Abilities, Request};
use hcddl_pretrained::{Config, Family};
use serde_json::{Value, json};

pub(super) fn dataset(model: &Choice, mut request: Request) -> Result<Request, OptionError> {
    let data = &request.choice;
    let source = Source::find(model, &mut |_, _, _| {}).map_err(|error| error.below("model"))?;
    let (config, is_text) = (&source.config, Abilities::of(data).is_tokenised);
    if is_text == config.image().is_some() {
        return Err(misfit(config, &format!("the dataset `{}`", data.name)).below("model"));
    }
    request.choice = with_defaults(config, data, request.needs.behaviour);
    if is_text {
        let (length, limit) =
            (request.choice.options.get("length").and_then(Value::as_u64).unwrap_or(0), config.positions());
        OptionError::check(
            length <= limit as u64,
            "data.length",
            length,
            &format!("2 to {limit} tokens for this model"),
        )?;
        request.text_model = Some(source.text_model().map_err(|error| error.below("model.from"))?);
    }
    Ok(request)
}

/// Fills in the options that the scenario leaves out.
pub(super) fn with_defaults(config: &Config, data: &Choice, behaviour: Behaviour) -> Choice {
    let mut defaults: Vec<(&str, Value)> = Vec::new();
    let abilities = Abilities::of(data);
    match config.image() {
        Some(image)
            if abilities.has_image_folders || ["cinic10", "cifar10", "cifar100"].contains(&&*data.name) =>
        {
            defaults.push(("normalise", json!([image.mean, image.deviation])));
            if abilities.has_image_folders {
                defaults.push(("resize", json!([image.size[2], image.size[1]])));
                defaults.extend(config.fixed_size().is_none().then(|| ("centre_crop", json!(image.crop))));
            }
        }
        None if abilities.is_tokenised => {
            // A classifier truncates new text as it did in training, so its length is recorded.
            let is_labelled =
                config.family() == Family::Bert || data.options.get("label").is_some_and(Value::is_string);
            let length = match behaviour.has(Legacy::ChatsCutIntoRows) {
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
