//! Arrays of NumPy in one .npz file.

mod array;

use super::files::{given, wrong};
use super::readers::{self, Readers};
use super::samples::Owners;
use super::{BuildData, DataContext, DataSet, Features, Labels, Normalise, Samples};
use crate::dataset::account::{Account, Reason, Unit};
use crate::shape::DataShape;
use array::{Array, NoClasses, Numbers};
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Its row.
pub fn row() -> Row<BuildData> {
    Row {
        name: "npz",
        summary: "your own NumPy arrays in an .npz file: numeric features with integer or one-hot labels",
        example: "{name: npz, file: set.npz, x_train: x_train, y_train: y_train, x_test: x_test, \
                  y_test: y_test, owner: null, channels_last: null, classes: null, normalise: unit}",
        positional: &["file"],
        options: options::<Options>,
        build: load,
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// The .npz file.
    file: PathBuf,
    /// Name of the array of features to train on.
    x_train: String,
    /// Name of the array of the corresponding labels.
    y_train: String,
    /// Name of the array of features to test on.
    x_test: String,
    /// Name of the array of the corresponding labels.
    y_test: String,
    /// Name of an array with the number of the owner of each training sample, for `partition: natural`.
    owner: Option<String>,
    /// Images are `[n, height, width, channels]`, not `[n, channels, height, width]`; inferred from the shape by default.
    channels_last: Option<bool>,
    /// Number of classes; one more than the largest training label when left out.
    classes: Option<usize>,
    /// Normalisation of byte features: `unit` (0 to 1), a mean and standard deviation such as `[0.13, 0.31]`, or `per_pixel`.
    normalise: Normalise,
}

impl Default for Options {
    fn default() -> Self {
        let [x_train, y_train, x_test, y_test] = ["x_train", "y_train", "x_test", "y_test"].map(String::from);
        let file = PathBuf::new();
        Self {
            file,
            x_train,
            y_train,
            x_test,
            y_test,
            owner: None,
            channels_last: None,
            classes: None,
            normalise: Normalise::default(),
        }
    }
}

/// Features as they are kept.
enum Values {
    Bytes(Vec<u8>),
    Floats(Vec<f32>),
}

/// The least byte that only a pixel is: masks, one-hot rows and counts have smaller ones.
const BRIGHT: u8 = 32;

impl Values {
    fn into_numbers(self) -> Self {
        match self {
            Self::Bytes(bytes) => Self::Floats(bytes.into_iter().map(f32::from).collect()),
            floats => floats,
        }
    }
}

/// One part of the set.
struct Part {
    values: Values,
    /// Channels, height, width.
    image: [usize; 3],
    classes: Vec<u16>,
}

type Archive = Box<dyn readers::Archive>;

fn archive(path: &Path) -> Result<Archive, OptionError> {
    (Readers::of("NumPy arrays", path)?.npz)(path)
}

/// Values and shape of the samples to predict for: an .npy file, or the only array or `x_test` of an .npz file.
pub(super) fn features(path: &Path) -> Result<(Vec<f32>, Vec<usize>), OptionError> {
    let Array { numbers, shape } = if path.extension().is_some_and(|end| end.eq_ignore_ascii_case("npz")) {
        let mut archive = archive(path)?;
        let name = <[String; 1]>::try_from(archive.names()).map_or("x_test".to_owned(), |[only]| only);
        array::read(&mut archive, path, &name)?
    } else {
        array::parse(
            super::files::open(path)?,
            u64::MAX,
            path,
            &path.file_stem().unwrap_or_default().to_string_lossy(),
        )?
    };
    let values = match numbers {
        Numbers::Bytes(bytes) => bytes.into_iter().map(f32::from).collect(),
        Numbers::Floats(values) => values,
        Numbers::Others(values) => values.into_iter().map(|value| value as f32).collect(),
    };
    Ok((values, shape))
}

fn load(choice: &Choice, _: &dyn Tables, context: &DataContext) -> Result<DataSet, OptionError> {
    let options: Options = choice.options()?;
    let path = given("file", &options.file, context)?;
    let mut archive = archive(&path)?;
    let limit = options.classes.unwrap_or(1 << 16);
    let allowed = "1 to 65536";
    OptionError::check((1..=1 << 16).contains(&limit), "classes", limit, allowed)?;
    let mut part = |x: &str, y: &str, limit| part(&mut archive, &path, [x, y], options.channels_last, limit);
    let mut train = part(&options.x_train, &options.y_train, limit)?;
    let largest = train.classes.iter().copied().max().map_or(1, |label| usize::from(label) + 1);
    let classes = options.classes.unwrap_or(largest);
    let mut test = part(&options.x_test, &options.y_test, classes)?;
    let mut notes = Vec::new();
    if let (Values::Bytes(one), Values::Bytes(other)) = (&train.values, &test.values)
        && !choice.options.contains_key("normalise")
        && let Some(most) = one.iter().chain(other).max().filter(|most| **most < BRIGHT)
    {
        notes.push(format!(
            "the bytes of `{}` go up to {most} and are used unscaled; set `normalise: unit` to treat them as pixels",
            path.display()
        ));
        (train.values, test.values) = (train.values.into_numbers(), test.values.into_numbers());
    }
    let image @ [channels, height, width] = train.image;
    if image != test.image {
        let message = format!("has samples of {image:?} to train on, of {:?} to test on", test.image);
        return Err(wrong(&path, &message, "the same shape [channels, height, width]"));
    }
    if matches!(train.values, Values::Bytes(_)) != matches!(test.values, Values::Bytes(_)) {
        let message =
            "stores only one of the training and test sets as bytes, so they would be scaled differently";
        return Err(wrong(&path, message, "the same dtype in both"));
    }
    let trained = match &train.values {
        Values::Bytes(pixels) => &pixels[..],
        Values::Floats(_) if options.normalise != Normalise::Unit => {
            let message = "normalisation applies only to bytes, and these features have another dtype";
            return Err(OptionError::new("normalise", message, "leave it out"));
        }
        Values::Floats(_) => &[],
    };
    let scale = options.normalise.scale(255.0, channels, height * width, trained)?;
    let samples = |part: Part| {
        let features = match part.values {
            Values::Bytes(pixels) => Features::Bytes { pixels, scale: scale.clone() },
            Values::Floats(values) => Features::Floats(values),
        };
        Samples::new(features, Labels::Classes(part.classes), channels * height * width)
    };
    let shape = DataShape::images(channels, height, width, classes);
    let mut train = samples(train);
    if let Some(name) = &options.owner {
        let owners = owners(&mut archive, &path, name, train.len())?;
        train = train.owned_by(owners);
    }
    Ok(DataSet { notes, ..DataSet::new(shape, train, samples(test)) }
        .with_account(Some(account(archive.names(), options))))
}

fn account(arrays: Vec<String>, options: Options) -> Account {
    let (Options { x_train, y_train, x_test, y_test, owner, .. }, mut account) =
        (options, Account::default());
    for name in arrays {
        let is_used =
            [&x_train, &y_train, &x_test, &y_test].contains(&&name) || owner.as_ref() == Some(&name);
        account.count(Unit::Arrays, 1, is_used.into());
        if !is_used {
            account.leave_out_named(
                Unit::Arrays,
                &name,
                Reason::known("that no option names"),
                String::new(),
            );
        }
    }
    account.test_on(Unit::Arrays, [x_test, y_test]);
    account
}

/// Who each of so many samples comes from; names are the numbers, in ascending order.
fn owners(archive: &mut Archive, path: &Path, name: &str, samples: usize) -> Result<Owners, OptionError> {
    let array =
        array::read(archive, path, name).map_err(|error| OptionError { key: "owner".to_owned(), ..error })?;
    let shape = array.shape.clone();
    let numbers = match array.classes(samples) {
        Ok(numbers) if shape.iter().product::<usize>() == samples => numbers,
        Ok(_) | Err(NoClasses::Count) => {
            let message = format!("holds `{name}` of shape {shape:?}");
            return Err(wrong(
                path,
                &message,
                format!("an owner for each of the {samples} training samples"),
            ));
        }
        Err(NoClasses::Value(at, value)) => {
            let message = format!("has the owner {value} for sample {at} in `{name}`");
            return Err(wrong(path, &message, "whole numbers"));
        }
        Err(NoClasses::Ones(at, ones)) => {
            let message = format!("has {ones} owners for sample {at} in `{name}`");
            return Err(wrong(path, &message, "one owner for each sample"));
        }
    };
    let known: BTreeSet<i64> = numbers.iter().copied().collect();
    let place: BTreeMap<i64, u32> = known.iter().enumerate().map(|(i, number)| (*number, i as u32)).collect();
    Ok(Owners {
        of: numbers.iter().map(|number| place[number]).collect(),
        names: known.iter().map(ToString::to_string).collect(),
    })
}

fn part(
    archive: &mut Archive,
    path: &Path,
    [x, y]: [&str; 2],
    channels_last: Option<bool>,
    limit: usize,
) -> Result<Part, OptionError> {
    let Array { numbers, shape } = array::read(archive, path, x)?;
    let channels_last = channels_last.unwrap_or_else(|| looks_channels_last(&shape));
    let image = match (shape[..].split_first(), channels_last) {
        (Some((_, [features])), _) => [1, 1, *features],
        (Some((_, [height, width])), _) => [1, *height, *width],
        (Some((_, [channels, height, width])), false) => [*channels, *height, *width],
        (Some((_, [height, width, channels])), true) => [*channels, *height, *width],
        _ => {
            let message = format!("holds `{x}` of shape {shape:?}");
            return Err(wrong(path, &message, "[n, features], [n, h, w] or [n, c, h, w]"));
        }
    };
    let labels = array::read(archive, path, y)?;
    let counts = labels.shape.clone();
    let classes = labels.classes(shape[0]).map_err(|problem| match problem {
        NoClasses::Count => {
            let message = format!("holds `{x}` of shape {shape:?} and `{y}` of shape {counts:?}");
            wrong(path, &message, "as many labels as samples, 1 or more; or one-hot labels [n, classes]")
        }
        NoClasses::Value(at, value) => {
            let message = format!("has the label {value} for sample {at} of `{y}`");
            wrong(path, &message, "whole numbers from 0, or one-hot rows: a 1 among zeros")
        }
        NoClasses::Ones(at, ones) => {
            let message = format!("has {ones} classes for sample {at} of `{y}`");
            wrong(path, &message, "one class for each sample")
        }
    })?;
    if shape.contains(&0) {
        return Err(wrong(path, &format!("holds `{x}` of shape {shape:?}"), "1 sample or more"));
    }
    if let Some(at) = classes.iter().position(|label| !(0..limit as i64).contains(label)) {
        let message = format!("has the label {} for sample {at} of `{y}`", classes[at]);
        return Err(wrong(path, &message, format!("labels from 0 to {}", limit - 1)));
    }
    let floats = |values: Vec<f32>, exact: &[f64]| {
        if let Some(at) = values.iter().position(|value| !value.is_finite()) {
            let (value, width) =
                (exact.get(at).copied().unwrap_or(values[at].into()), image.iter().product::<usize>());
            return Err(wrong(
                path,
                &format!("has `{value}` in sample {} of `{x}`", at / width.max(1)),
                "finite numbers",
            ));
        }
        Ok(Values::Floats(if shape.len() == 4 && channels_last {
            channels_first(&values, image)
        } else {
            values
        }))
    };
    let values = match numbers {
        Numbers::Bytes(pixels) if shape.len() == 4 && channels_last => {
            Values::Bytes(channels_first(&pixels, image))
        }
        Numbers::Bytes(pixels) => Values::Bytes(pixels),
        Numbers::Floats(values) => floats(values, &[])?,
        Numbers::Others(values) => floats(values.iter().map(|value| *value as f32).collect(), &values)?,
    };
    Ok(Part { values, image, classes: classes.into_iter().map(|label| label as u16).collect() })
}

/// Whether the last dimension of images must be their channels: it is 1, 3 or 4, and both before are larger than that.
fn looks_channels_last(shape: &[usize]) -> bool {
    matches!(shape[..], [_, height, width, 1 | 3 | 4] if height > 4 && width > 4)
}

/// `[n, h, w, c]` as `[n, c, h, w]`.
pub(super) fn channels_first<T: Copy>(values: &[T], [channels, height, width]: [usize; 3]) -> Vec<T> {
    let area = height * width;
    let image = |image: &[T]| -> Vec<T> {
        (0..channels * area).map(|i| image[(i % area) * channels + i / area]).collect()
    };
    values.chunks_exact(channels * area).flat_map(image).collect()
}
