//! Turns raw tables, images, text and arrays into model inputs, as the training data were.

mod arrays;
mod images;
mod text;

use super::documents::{DocumentReader, Fields};
use super::images::CROPS;
use super::table::{Decoding, Encoded, TableReader, TableSchema};
use super::{Abilities, DataSet, Features, Labels, Names, Samples, Scale};
use crate::shape::{DataShape, Input};
use hcddl_domain::addition::Addition;
use hcddl_domain::behaviour::Behaviour;
use hcddl_domain::{Choice, OptionError};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::path::Path;

/// What a model's inputs and outputs mean. Model files store it, so fields keep their names.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Signature {
    /// The encoded samples.
    pub shape: DataShape,
    /// Class names and vocabulary.
    pub names: Names,
    /// How raw input is encoded.
    pub preprocessing: Preprocessing,
}

/// How raw input is encoded.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Preprocessing {
    /// Columns are found by name, imputed, scaled and one-hot encoded.
    Table(Box<TableSchema>),
    /// Bytes are scaled.
    Pixels(Pixels),
    /// Lower-cased words are looked up in the vocabulary.
    Words,
    /// Characters are looked up in the vocabulary.
    Characters {
        /// How many of the last characters count; `None` for all.
        window: Option<usize>,
    },
    /// Numbers are used as they are.
    Values,
    /// Text goes through the tokenizer of a pretrained model.
    Documents(Fields),
}

/// How images are encoded.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Pixels {
    /// The normalisation.
    pub scale: Scale,
    /// The brightest value of the training images.
    white: u8,
    /// The grey level behind transparent pixels.
    background: u8,
    /// Whether the training images were resized.
    resized: bool,
    /// The fraction of the shorter side that is kept; `None` if images are stretched.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    centre_crop: Option<f64>,
    /// The values of 16-bit images that become black and white.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    window: Option<[u16; 2]>,
}

impl Pixels {
    /// The options of `folders` that encode images of this shape in the same way.
    #[must_use]
    pub fn options(&self, shape: DataShape) -> serde_json::Value {
        let Input::Values { channels, height, width } = shape.input else { return serde_json::Value::Null };
        let by_channel = |values: &[f32]| values.iter().step_by(height * width).copied().collect::<Vec<_>>();
        let normalise = match &self.scale {
            Scale::Same { mean, deviation, .. } => json!([mean, deviation]),
            Scale::Each { divisor: 1.0, .. } => json!("per_pixel"),
            Scale::Each { mean, deviation, .. } => json!([by_channel(mean), by_channel(deviation)]),
        };
        let Self { background, centre_crop, window, .. } = self;
        json!({"resize": self.resized.then_some([width, height]), "grey": channels == 1, "normalise": normalise,
            "background": background, "centre_crop": centre_crop, "window": window})
    }
}

/// Receives a part of the input, and returns whether it wants more.
pub type Visit<'a> = &'a mut dyn FnMut(Inputs) -> bool;

/// Encoded input. A prediction is made for each sample, or for each step if the model tags sequences.
pub struct Inputs {
    /// The samples; their labels are placeholders.
    pub samples: Samples,
    /// Named columns that say what each prediction is about.
    pub keys: Vec<(String, Vec<String>)>,
    /// Likewise, the columns of a table that identify its rows.
    pub identifiers: Vec<(String, Vec<String>)>,
    /// The true class for each prediction; empty if the input has no labels.
    pub labels: Vec<Option<u16>>,
    /// Likewise, the scaled targets of each row. A missing one is NaN.
    pub targets: Vec<f32>,
    /// What was skipped or not recognised.
    pub warnings: Vec<String>,
    /// For a table, the position of each row in it, and its decoding unless it gets no prediction.
    pub places: Vec<(u64, Option<Decoding>)>,
}

impl Inputs {
    fn new(samples: Samples) -> Self {
        Self {
            samples,
            keys: Vec::new(),
            identifiers: Vec::new(),
            labels: Vec::new(),
            targets: Vec::new(),
            warnings: Vec::new(),
            places: Vec::new(),
        }
    }

    fn of_table(schema: &TableSchema, part: Encoded) -> Self {
        Self {
            labels: part.classes.unwrap_or_default(),
            targets: part.targets.unwrap_or_default(),
            identifiers: part.identifiers,
            warnings: part.warnings,
            places: part.places,
            ..Self::new(Samples::new(Features::Floats(part.features), unlabelled(part.rows), schema.width()))
        }
    }
}

fn unlabelled(samples: usize) -> Labels {
    Labels::Classes(vec![0; samples])
}

fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    let name = super::images::name(path).to_lowercase();
    extensions.iter().any(|extension| name.trim_end_matches(".gz").ends_with(extension))
}

impl Signature {
    /// Of a dataset that was built from this choice. `None` if it has lost its names or scaling, as the data that 0.1.0
    /// pushed to devices have.
    #[must_use]
    pub fn of(data: &DataSet, choice: &Choice, behaviour: Behaviour) -> Option<Self> {
        let number = |key: &str| choice.options.get(key).and_then(serde_json::Value::as_u64);
        let (mut names, abilities) = (data.names.clone(), Abilities::of(choice));
        let preprocessing = match (data.table_schema(), choice.name.as_str(), data.train.features()) {
            (Some(schema), ..) => Preprocessing::Table(Box::new(schema.clone())),
            _ if abilities.has_columns || abilities.has_image_folders && names.is_empty() => return None,
            (_, "csv" | "occupancy" | "susy", _) => return None,
            (_, "conllu" | "ud_english_ewt" | "text" | "tinyshakespeare", _) if names.is_empty() => {
                return None;
            }
            (.., Features::Tokens(_)) if abilities.is_tokenised => {
                Preprocessing::Documents((DocumentReader::linked("documents").ok()?.fields)(
                    choice,
                    behaviour,
                    data.account().is_some_and(super::Account::has_chats),
                )?)
            }
            (_, "conllu" | "ud_english_ewt", _) => Preprocessing::Words,
            (_, "text" | "tinyshakespeare", _) => Preprocessing::Characters {
                window: Some(number("window").map_or(super::text::WINDOW, |n| n as usize)),
            },
            (_, "leaf" | "shakespeare", Features::Tokens(_)) => {
                names.classes = super::leaf::LETTERS.chars().map(String::from).collect();
                names.tokens = [vec!["<padding>".to_owned()], names.classes.clone()].concat();
                Preprocessing::Characters { window: None }
            }
            (_, name, Features::Bytes { scale, .. }) => Preprocessing::Pixels(Pixels {
                scale: scale.clone(),
                white: if name == "digits" { 16 } else { u8::MAX },
                background: number("background").map_or(super::images::WHITE, |level| level as u8),
                resized: choice.options.get("resize").is_some_and(|size| !size.is_null()),
                centre_crop: choice.options.get("centre_crop").and_then(serde_json::Value::as_f64),
                window: choice.options.get("window").and_then(|window| Deserialize::deserialize(window).ok()),
            }),
            _ => Preprocessing::Values,
        };
        Some(Self { shape: data.shape, names, preprocessing })
    }

    /// Whether the parts fit each other. Check a signature from a file before any other use.
    #[must_use]
    pub fn is_consistent(&self) -> bool {
        let (sides, vocabulary) = match self.shape.input {
            Input::Values { channels, height, width } => ([channels, height, width], None),
            Input::Token { vocabulary } => ([vocabulary, 1, 1], Some(vocabulary)),
        };
        let (len, outputs) = (sides.into_iter().fold(1, usize::saturating_mul), self.shape.output_len());
        let fits = match &self.preprocessing {
            Preprocessing::Table(schema) => schema.has_valid_windows() && schema.shape() == self.shape,
            Preprocessing::Documents(_) => self.shape.sequence && vocabulary.is_some(),
            Preprocessing::Pixels(Pixels { centre_crop: Some(fraction), .. })
                if !CROPS.contains(fraction) =>
            {
                false
            }
            Preprocessing::Pixels(Pixels { scale: Scale::Each { mean, deviation, .. }, .. }) => {
                vocabulary.is_none() && mean.len() == len && deviation.len() == len
            }
            Preprocessing::Pixels(_) => vocabulary.is_none(),
            Preprocessing::Characters { window: Some(0) } => false,
            Preprocessing::Words | Preprocessing::Characters { .. } => {
                self.shape.sequence && vocabulary == Some(self.names.tokens.len())
            }
            Preprocessing::Values => true,
        };
        fits && [len, outputs].iter().all(|n| (1..1 << 30).contains(n))
            && [0, outputs].contains(&self.names.classes.len())
    }

    /// The name of each class or regression output, or else its number.
    #[must_use]
    pub fn output_names(&self) -> Vec<String> {
        let forecast = self.log().map_or(&[][..], |(_, how)| how.targets());
        match &self.preprocessing {
            _ if !self.names.classes.is_empty() => self.names.classes.clone(),
            Preprocessing::Table(schema) if !schema.targets.is_empty() => {
                schema.targets.iter().map(|target| target.name.clone()).collect()
            }
            _ if !forecast.is_empty() => forecast.iter().map(|(name, _)| name.clone()).collect(),
            _ => (0..self.shape.output_len()).map(|class| class.to_string()).collect(),
        }
    }

    /// The factor and offset that bring a regression output into the user's units.
    #[must_use]
    pub fn output_scale(&self, output: usize) -> (f64, f64) {
        let Preprocessing::Table(schema) = &self.preprocessing else { return (1.0, 0.0) };
        schema.targets.get(output).map_or((1.0, 0.0), |target| (target.std, target.mean))
    }

    /// The token of words and characters outside the vocabulary: the padding if there is none for them.
    #[must_use]
    pub fn unknown_token(&self) -> u32 {
        u32::from(self.names.tokens.get(1).is_some_and(|token| token == "<unknown>"))
    }

    /// Samples that are encoded at a time: whole batches, with about a million values.
    fn part_len(&self) -> usize {
        50 * (20_000 / (self.shape.row_len() + self.shape.output_len())).clamp(1, 100)
    }

    /// The schema and the windows of a model that reads a log.
    #[must_use]
    pub fn log(&self) -> Option<(&TableSchema, &super::table::log::Windowing)> {
        let Preprocessing::Table(schema) = &self.preprocessing else { return None };
        Some((schema, schema.windowing()?))
    }

    /// Encodes the lines of a table as they arrive.
    ///
    /// # Errors
    /// As [`Signature::encode`].
    pub fn follow(
        &self,
        name: &Path,
        input: Box<dyn std::io::BufRead + Send>,
        visit: Visit<'_>,
    ) -> Result<Inputs, OptionError> {
        let Preprocessing::Table(schema) = &self.preprocessing else {
            return Err(OptionError::new(
                "",
                "only a model of a table or a log reads a stream of lines",
                "a file",
            ));
        };
        let inputs = |part| Inputs::of_table(schema, part);
        (TableReader::get()?.encode_stream)(schema, name, input, &mut |part| visit(inputs(part)))
            .map(inputs)
            .map_err(super::table::TableError::into_option_error)
    }

    /// Reads and encodes a file, or a folder of images. Tables and images come in parts, of which the last is returned.
    ///
    /// # Errors
    /// The input cannot be read or does not fit the model.
    pub fn encode(&self, path: &Path, visit: Visit<'_>) -> Result<Inputs, OptionError> {
        let is_array = has_extension(path, &[".npy", ".npz"]);
        let is_image = path.is_dir() || super::images::is_image(path);
        let unfit = |allowed: &str| Err(super::files::wrong(path, "is not what this model reads", allowed));
        match &self.preprocessing {
            Preprocessing::Table(_)
                if is_array || is_image && (!path.is_dir() || !(TableReader::get()?.names_tables)(path)) =>
            {
                unfit("a table with the columns of the training data")
            }
            Preprocessing::Table(schema) => {
                let inputs = |part| Inputs::of_table(schema, part);
                let last =
                    (TableReader::get()?.encode_in_parts)(schema, path, self.part_len(), &mut |part| {
                        visit(inputs(part))
                    });
                last.map(inputs).map_err(super::table::TableError::into_option_error)
            }
            Preprocessing::Words | Preprocessing::Characters { .. } if is_array || is_image => {
                unfit("a text file")
            }
            Preprocessing::Documents(_) => unfit("text, encoded by the tokenizer of its pretrained model"),
            Preprocessing::Words => text::words(self, path),
            Preprocessing::Characters { window } => text::characters(self, path, *window),
            _ if is_array || has_extension(path, &[".csv", ".tsv"]) => arrays::read(self, path, is_array),
            Preprocessing::Pixels(pixels) => images::read(self, pixels, path, visit),
            Preprocessing::Values => unfit("numbers in an .npy, .npz or .csv file"),
        }
    }
}
