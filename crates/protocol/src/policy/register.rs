//! From a policy's type to its entry in a registry.

use super::algorithm::has_rule;
use super::state::{from_bytes, to_bytes};
use super::{BuildPolicy, Claims, Composition, Local, Policy};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, OptionError, Row};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

/// Builds a policy from a scenario's options. Every serde struct with a `Default` has this: its fields are its options, except
/// for weights, maps and nested structs.
pub trait FromOptions: Sized {
    /// The options that the short form `name(3)` sets.
    const POSITIONAL: &[&str] = &[];
    /// Every option, with its default.
    fn defaults() -> Map<String, Value>;
    /// Gets only options that [`FromOptions::defaults`] names.
    ///
    /// # Errors
    /// For a value that does not fit its option.
    fn from_options(choice: &Choice) -> Result<Self, OptionError>;
}

/// As in a checkpoint. JSON would lose infinite numbers, and maps with other keys than strings.
fn stored(value: &impl Serialize) -> rmpv::Value {
    rmpv::decode::read_value(&mut &to_bytes(value)[..]).expect("valid MessagePack")
}

fn fields<T: Default + Serialize>() -> Vec<(rmpv::Value, rmpv::Value)> {
    stored(&T::default()).try_into().unwrap_or_default()
}

fn restored<T: DeserializeOwned>(value: &rmpv::Value) -> Option<T> {
    let mut bytes = Vec::new();
    rmpv::encode::write_value(&mut bytes, value).ok()?;
    from_bytes(&bytes).ok()
}

fn as_option(default: &rmpv::Value) -> Option<Value> {
    match default {
        rmpv::Value::Map(_) => None,
        // Through text, so that 0.1 does not become 0.10000000149.
        rmpv::Value::F32(number) => Some(json!(number.to_string().parse::<f64>().ok()?)),
        other => restored(other),
    }
}

impl<T: Default + Serialize + DeserializeOwned> FromOptions for T {
    fn defaults() -> Map<String, Value> {
        fields::<T>()
            .iter()
            .filter_map(|(name, default)| Some((name.as_str()?.to_owned(), as_option(default)?)))
            .collect()
    }

    fn from_options(choice: &Choice) -> Result<Self, OptionError> {
        let (mut built, mut fields) = (T::default(), fields::<T>());
        // One at a time, so that an error can name its option.
        for place in 0..fields.len() {
            let Some((name, value)) =
                fields[place].0.as_str().and_then(|name| choice.options.get_key_value(name))
            else {
                continue;
            };
            let default = std::mem::replace(&mut fields[place].1, stored(value));
            built = restored(&rmpv::Value::Map(fields.clone())).ok_or_else(|| {
                let default = as_option(&default).unwrap_or_default();
                OptionError::new(
                    name,
                    format!("{value} does not fit this field's type"),
                    format!("a value like its default, {default}"),
                )
            })?;
        }
        Ok(built)
    }
}

impl Composition {
    /// The defaults: clients send gradients, and the server applies their mean by SGD, without rounds.
    #[must_use]
    pub fn of(policy: impl Policy + 'static) -> Self {
        Self {
            policy: Box::new(policy),
            update: UpdateKind::Gradient,
            fold: Choice::named("mean"),
            optimizer: Choice::named("sgd"),
            local: Local::default(),
            rounds: false,
            claims: Claims::default(),
        }
    }
}

/// A policy's own composition, with deltas in the place of gradients for a rule or a client side. `spare` is built like `policy`.
pub fn compose<P: Policy + 'static>(policy: P, mut spare: P) -> Composition {
    let has_rule = spare.abilities().map_or_else(|| has_rule(&mut spare), |declared| declared.rule);
    let mut composition = policy.into_composition();
    let has_client = composition.local.method.as_ref().is_some_and(|method| method.client().is_some());
    if (has_rule || has_client) && composition.update == UpdateKind::Gradient {
        composition.update = UpdateKind::Delta;
    }
    composition
}

#[must_use]
pub fn row<P: Policy + FromOptions + 'static>(name: &'static str) -> Row<BuildPolicy> {
    let options = P::defaults().into_iter().map(|(option, default)| format!(", {option}: {default}"));
    Row {
        name,
        summary: "a policy of this program",
        // A row's texts are static, and a program registers few policies.
        example: format!("{{name: {name}{}}}", String::from_iter(options)).leak(),
        positional: P::POSITIONAL,
        options: |_| {
            let properties =
                P::defaults().into_iter().map(|(option, default)| (option, json!({"default": default})));
            let properties = Map::from_iter(properties);
            schemars::json_schema!({"type": "object", "properties": properties, "additionalProperties": false})
        },
        build: |choice, _| {
            let known = P::defaults();
            if let Some(option) = choice.options.keys().find(|option| !known.contains_key(*option)) {
                let names = Vec::from_iter(known.keys().map(String::as_str)).join(", ");
                return Err(OptionError::new(
                    option,
                    format!("`{}` has no option `{option}`", choice.name),
                    names,
                ));
            }
            Ok(compose(P::from_options(choice)?, P::from_options(choice)?))
        },
    }
}
