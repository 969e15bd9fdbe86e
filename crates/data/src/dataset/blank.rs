//! Samples that have a shape and no values, for timing-only runs.

use super::{BuildData, DataSet, Features, Labels, Samples, Scale, files};
use crate::shape::{DataShape, Input, Output};
use hcddl_domain::{Choice, OptionError, Row, options};
use serde::Deserialize;
use serde_json::{Value, json};

pub const NAME: &str = "blank";
/// Of samples, their rows and their values.
const COUNT_MAX: usize = 200_000_000;

pub(super) fn row() -> Row<BuildData> {
    Row {
        name: NAME,
        summary: "any dataset by its shape and size alone, for timing-only runs",
        example: "{name: blank, shape: [3, 32, 32], classes: 10, samples: 50000, test_samples: 1000}",
        positional: &[],
        options: options::<Options>,
        build: |choice, _, _| make(&choice.options()?),
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Options {
    /// `[features]`, `[channels, height, width]`, or with a `vocabulary` `[tokens]`.
    shape: Vec<usize>,
    /// Number of training samples.
    samples: usize,
    /// Number of test samples. Default: 1000.
    test_samples: Option<usize>,
    /// Number of classes, which are equally frequent.
    classes: Option<usize>,
    /// Number of regression targets, instead of `classes`.
    targets: Option<usize>,
    /// Number of different tokens, if samples are sequences.
    vocabulary: Option<usize>,
    /// Number of owners, who hold equally many training samples, for `partition: natural`.
    owners: Option<usize>,
}

fn shape(options: &Options) -> Result<DataShape, OptionError> {
    let values = options.shape.iter().fold(1usize, |all, side| all.saturating_mul(*side));
    let input = match (&options.shape[..], options.vocabulary) {
        (&[_], Some(vocabulary)) => Some(Input::Token { vocabulary }),
        (&[width], None) => Some(Input::flat(width)),
        (&[channels, height, width], None) => Some(Input::Values { channels, height, width }),
        _ => None,
    };
    let input = input.filter(|_| (1..=COUNT_MAX).contains(&values)).ok_or_else(|| {
        OptionError::new(
            "shape",
            format!("{:?} is not the shape of a sample", options.shape),
            "[features], [tokens] or [channels, height, width], each above 0",
        )
    })?;
    for (key, count, most) in [
        ("classes", options.classes, 65_535),
        ("targets", options.targets, 65_535),
        ("vocabulary", options.vocabulary, COUNT_MAX),
        ("owners", options.owners, options.samples.max(1)),
    ] {
        OptionError::check(
            (1..=most).contains(&count.unwrap_or(1)),
            key,
            count.unwrap_or(1),
            &format!("1 to {most}"),
        )?;
    }
    let output = match (options.classes, options.targets) {
        (Some(classes), None) => Output::Classes(classes),
        (None, Some(targets)) => Output::Numbers(targets),
        _ => {
            return Err(OptionError::new(
                "classes",
                "exactly one of `classes` and `targets` is required",
                "",
            ));
        }
    };
    Ok(DataShape { input, sequence: options.vocabulary.is_some(), output })
}

fn make(options: &Options) -> Result<DataSet, OptionError> {
    let shape = shape(options)?;
    let (steps, width) = (if shape.sequence { options.shape[0] } else { 1 }, options.targets.unwrap_or(1));
    let samples = |key: &str, count: usize| {
        let most = COUNT_MAX / steps / width;
        OptionError::check((1..=most).contains(&count), key, count, &format!("1 to {most}"))?;
        let labels = match options.classes {
            Some(classes) => Labels::Classes((0..count).map(|index| (index % classes) as u16).collect()),
            None => Labels::Values { values: vec![0.0; count * steps * width], len: width },
        };
        // Nothing reads the features, so one value stands for a row.
        Ok::<_, OptionError>(match options.shape.len() {
            _ if shape.sequence => {
                let starts = (0..=count).map(|index| (index * steps) as u32).collect();
                Samples::sequences(Features::Tokens(vec![0; count * steps]), labels, 1, starts)
            }
            1 => Samples::new(Features::Floats(vec![0.0; count]), labels, 1),
            _ => Samples::new(
                Features::Bytes {
                    pixels: vec![0; count],
                    scale: Scale::Same { divisor: 255.0, mean: 0.0, deviation: 1.0 },
                },
                labels,
                1,
            ),
        })
    };
    let mut train = samples("samples", options.samples)?;
    if let Some(count) = options.owners {
        let of = (0..train.len()).map(|sample| (sample % count) as u32).collect();
        train =
            train.owned_by(super::Owners { of, names: (0..count).map(|owner| owner.to_string()).collect() });
    }
    Ok(DataSet::new(shape, train, samples("test_samples", options.test_samples.unwrap_or(1000))?))
}

/// Whether reading a dataset failed because its files are not there.
#[must_use]
pub fn is_missing(dataset: &Choice, error: &OptionError) -> bool {
    error.hint == files::next_step(&dataset.name)
}

/// What stands in for a public dataset whose size does not depend on how its files were prepared. FEMNIST is that of TensorFlow Federated.
#[must_use]
pub fn stand_in(dataset: &Choice) -> Option<Choice> {
    let option = |key: &str| dataset.options.get(key).unwrap_or(&Value::Null);
    let (grey, colour): (&[u64], &[u64]) = (&[1, 28, 28], &[3, 32, 32]);
    let variant = ["split", "labels"].iter().find_map(|key| option(key).as_str());
    let (shape, classes, train, test): (_, u64, u64, u64) = match (dataset.name.as_str(), variant) {
        ("mnist" | "fashion_mnist", _) | ("emnist", Some("mnist")) => (grey, 10, 60_000, 10_000),
        ("emnist", Some("byclass")) => (grey, 62, 697_932, 116_323),
        ("emnist", Some("bymerge")) => (grey, 47, 697_932, 116_323),
        ("emnist", Some("letters")) => (grey, 26, 124_800, 20_800),
        ("emnist", Some("digits")) => (grey, 10, 240_000, 40_000),
        ("emnist", _) => (grey, 47, 112_800, 18_800),
        ("femnist", _) => (grey, 62, 671_585, 77_483),
        ("fed_cifar100", _) => (&[3, 24, 24], option("classes").as_u64().unwrap_or(100), 50_000, 10_000),
        ("cifar10", _) => (colour, 10, 50_000, 10_000),
        ("cifar100", labels) => (colour, if labels == Some("coarse") { 20 } else { 100 }, 50_000, 10_000),
        ("cinic10", _)
            if option("grey") != true
                && ["centre_crop", "classes"].iter().all(|key| option(key).is_null()) =>
        {
            (colour, 10, 90_000, 90_000)
        }
        ("occupancy", _) => (&[5], 2, 8_143, if option("test") == "datatest2" { 9_752 } else { 2_665 }),
        ("susy", _) => {
            let test = option("test_rows").as_u64().unwrap_or(500_000);
            (&[18], 2, 5_000_000u64.checked_sub(test)?, test)
        }
        _ => return None,
    };
    let samples = if option("pool") == true { train + test } else { train };
    let mut blank = Choice::from_value(
        &json!({"name": NAME, "shape": shape, "classes": classes, "samples": samples, "test_samples": test}),
    )
    .ok()?;
    let common = crate::options::common::<DataSet>();
    blank.options.extend(
        dataset
            .options
            .clone()
            .into_iter()
            .filter(|(key, _)| common.contains(key) || key == super::resize::KEY),
    );
    let owners =
        [("femnist", 3400), ("fed_cifar100", 500)].into_iter().find(|(name, _)| *name == dataset.name);
    blank.options.extend(owners.map(|(_, count)| ("owners".to_owned(), count.into())));
    Some(blank)
}

impl DataSet {
    pub(super) fn is_blank(&self) -> bool {
        let (rows, is_wider) = (self.train.len(), self.shape.row_len() > 1);
        rows > 0
            && match self.train.features() {
                Features::Tokens(tokens) => tokens.iter().all(|token| *token == 0),
                Features::Floats(values) => is_wider && values.len() == rows,
                Features::Bytes { pixels, .. } => is_wider && pixels.len() == rows,
            }
    }
}
