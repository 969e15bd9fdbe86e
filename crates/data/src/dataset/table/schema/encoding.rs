//! The inputs of a column beyond those of its closed [`Feature`].

use super::{Feature, Kind, TableSchema, is_default};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub const BINS_MAX: usize = 128;
pub const WORDS_MAX: usize = 1 << 16;

/// How a feature is encoded besides its scaling. Bins and words follow its other inputs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[schemars(rename = "TableEncoding")]
#[non_exhaustive]
pub struct Encoding {
    /// Ascending edges. Each bin between two is an input that rises linearly across it.
    #[serde(skip_serializing_if = "is_default")]
    pub bins: Vec<f64>,
    /// A bound that the scaled value approaches smoothly.
    #[serde(skip_serializing_if = "is_default")]
    pub clip: Option<f64>,
    /// With `false`, the scaled value of a date is always 0, and only its cycles count.
    #[serde(skip_serializing_if = "is_default")]
    pub trend: Option<bool>,
    /// For free text, which is categorical without categories: the number of inputs that its words are hashed to.
    #[serde(skip_serializing_if = "is_default")]
    pub words: usize,
    /// Whether the category's number, from 1, replaces the one-hot inputs. It needs `model.embedding`.
    #[serde(skip_serializing_if = "is_default")]
    pub embedded: bool,
    /// Whether a numeric column held only 0 and 1, so that `T` and `yes` mean 1. Unknown for a written schema.
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(skip)]
    #[doc(hidden)]
    pub is_binary: Option<bool>,
}

static PLAIN: Encoding =
    Encoding { bins: Vec::new(), clip: None, trend: None, words: 0, embedded: false, is_binary: None };

impl Encoding {
    /// The range of a bin's input. Neighbouring bins move together, so each gets less weight than the scaled value.
    #[doc(hidden)]
    pub const BIN_SCALE: f64 = 0.5;

    /// Each bin's lower edge, its width, and the share of the rows above its middle, which centres its input.
    #[doc(hidden)]
    pub fn ramps(&self) -> impl Iterator<Item = [f64; 3]> {
        let count = self.bins.len() as f64 - 1.0;
        let ramp = move |(edges, bin): (&[f64], u32)| {
            [edges[0], edges[1] - edges[0], 1.0 - (f64::from(bin) + 0.5) / count]
        };
        self.bins.windows(2).zip(0..).map(ramp)
    }

    #[doc(hidden)]
    pub fn width(&self, feature: &Feature) -> usize {
        let own = if self.embedded { 1 + usize::from(feature.indicator) } else { feature.width() };
        (own + self.bins.len().saturating_sub(1)).saturating_add(self.words)
    }

    #[doc(hidden)]
    pub fn problem(&self, feature: &Feature) -> Option<&'static str> {
        let (is_categorical, has_categories) =
            (feature.kind == Kind::Categorical, !feature.categories.is_empty());
        let problems = [
            (is_categorical && !has_categories && self.words == 0, "needs `categories`"),
            (
                self.words > 0 && (!is_categorical || has_categories || feature.indicator),
                "has `words`, which need `type: categorical` and nothing else",
            ),
            (self.words > WORDS_MAX, "has more than 65536 `words`"),
            (self.embedded && !has_categories, "is `embedded`, which needs `categories`"),
            (
                is_categorical && (!self.bins.is_empty() || self.clip.is_some()),
                "is categorical, so it has no `bins` or `clip`",
            ),
            (
                self.bins.len() == 1 || !self.bins.is_sorted_by(|a, b| a < b),
                "needs two or more ascending edges in `bins`",
            ),
            (self.clip.is_some_and(|clip| clip <= 0.0), "needs a `clip` above 0"),
            (self.trend.is_some() && feature.kind != Kind::Date, "has `trend`, which needs `type: date`"),
        ];
        problems.into_iter().find_map(|(applies, problem)| applies.then_some(problem))
    }
}

/// One input of a model, or one row of its embedding table. Two schemas give it the same value if it compares equal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct InputName {
    pub column: String,
    pub part: String,
}

impl TableSchema {
    /// How a feature is encoded besides its scaling.
    #[must_use]
    pub fn encoding(&self, feature: &Feature) -> &Encoding {
        self.encodings.get(&feature.name).unwrap_or(&PLAIN)
    }

    #[doc(hidden)]
    pub fn push(&mut self, feature: Feature, encoding: Encoding) {
        self.encodings.extend((encoding != PLAIN).then(|| (feature.name.clone(), encoding)));
        self.features.push(feature);
    }

    /// The position of each input that holds a category's number, with its feature.
    #[doc(hidden)]
    pub fn embedded(&self) -> impl Iterator<Item = (usize, &Feature)> {
        let placed = self.features.iter().scan(0, |next, feature| {
            Some((std::mem::replace(next, *next + self.encoding(feature).width(feature)), feature))
        });
        placed.filter(|(_, feature)| self.encoding(feature).embedded)
    }

    /// What the first dense layer reads, if each embedding has so many values.
    #[doc(hidden)]
    #[must_use]
    pub fn input_names(&self, embedding: usize) -> Vec<InputName> {
        let of_feature = |feature: &Feature| {
            let own = self.encoding(feature);
            let mut parts: Vec<String> = match feature.kind {
                _ if own.embedded => (0..embedding).map(|value| format!("embedding {value}")).collect(),
                Kind::Categorical => {
                    feature.categories.iter().map(|name| format!("category {name}")).collect()
                }
                _ => vec![format!(
                    "value {:?}",
                    (feature.mean as f32, feature.std as f32, own.clip, own.trend != Some(false))
                )],
            };
            parts.extend(
                feature
                    .periods
                    .iter()
                    .flat_map(|days| ["sine", "cosine"].map(|wave| format!("{wave} {}", *days as f32))),
            );
            parts.extend(feature.indicator.then(|| "missing".to_owned()));
            parts.extend(own.ramps().map(|ramp| format!("bin {:?}", ramp.map(|value| value as f32))));
            parts.extend((0..own.words).map(|word| format!("word {word} of {}", own.words)));
            parts.into_iter().map(|part| InputName { column: feature.name.clone(), part }).collect::<Vec<_>>()
        };
        self.features.iter().flat_map(of_feature).collect()
    }
}
