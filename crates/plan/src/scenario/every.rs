//! `evaluation.every` as a duration or a percentage. The closed `EvaluationFile` holds a number of commits.

use super::Written;
use hcddl_domain::units::Duration;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};
use serde_json::json;
use std::borrow::Cow;

const ALLOWED: &str =
    "commits (`10`), a duration above 0 (`30s`), or a growth of time from `0.01%` to `1000%`";

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Every {
    Duration(Duration),
    Percent(f64),
}

impl<'de> Deserialize<'de> for Every {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let every = match text.trim().strip_suffix('%') {
            Some(number) => number
                .trim()
                .parse()
                .ok()
                .filter(|percent| (0.01..=1000.0).contains(percent))
                .map(Self::Percent),
            None => text.parse().ok().filter(|duration: &Duration| duration.0.0 > 0).map(Self::Duration),
        };
        every.ok_or_else(|| {
            D::Error::custom(format!("expected an interval, found `{text}`; allowed: {ALLOWED}"))
        })
    }
}

impl Serialize for Every {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Duration(duration) => duration.serialize(serializer),
            Self::Percent(percent) => format!("{percent}%").serialize(serializer),
        }
    }
}

impl JsonSchema for Every {
    fn schema_name() -> Cow<'static, str> {
        "Every".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"anyOf": [{"type": "integer", "minimum": 0}, {"type": "string", "pattern": "^[0-9.]"}]})
    }
}

impl Written {
    /// Evaluates whenever time has grown by so many per cent. The key does not count as written by the user.
    #[doc(hidden)]
    pub fn evaluate_by_growth(&mut self, percent: f64) {
        self.source.added_keys["evaluation"]["every"] = json!(Every::Percent(percent));
    }
}
