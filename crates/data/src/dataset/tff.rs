//! The image sets of TensorFlow Federated, in the HDF5 files that FedML downloads.

use super::files::{directory, find_in, wrong};
use super::readers::{Client, Readers};
use super::{BuildData, DataContext, DataSet, Owners, Samples, Scale};
use crate::shape::DataShape;
use hcddl_domain::digest::of_bytes;
use hcddl_domain::{OptionError, Row, Stream, options};
use serde::Deserialize;
use std::path::{Path, PathBuf};

const CIFAR: &str = "fed_cifar100";
const SIDE: usize = 32;
const CROP: usize = 24;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Options {
    /// Number of the model's outputs, of which only the first 100 occur. FedML's ResNet-18 has 1000. Default: 100.
    classes: Option<usize>,
}

pub(super) fn fed_cifar100() -> Row<BuildData> {
    Row {
        name: CIFAR,
        summary: "CIFAR-100 by 500 clients, cut to 24x24 and standardised per image as in FedML; HDF5 files in the data directory",
        example: "{name: fed_cifar100, classes: null}",
        positional: &[],
        options: options::<Options>,
        build: |choice, _, context| {
            let classes = choice.options::<Options>()?.classes.unwrap_or(100);
            OptionError::check((100..=65_535).contains(&classes), "classes", classes, "100 to 65535")?;
            let layout =
                Layout { field: "image", sides: &[SIDE as u64, SIDE as u64, 3], white: 255.0, classes: 100 };
            let part = |name: &str, seed: Option<u64>| {
                let (pixels, labels, owners) =
                    layout.read(&find(CIFAR, CIFAR, &format!("{CIFAR}_{name}.h5"), context)?)?;
                let values = pixels.chunks(3 * SIDE * SIDE).flat_map(|image| prepared(image, seed)).collect();
                Ok::<_, OptionError>((Samples::from_floats(values, labels, 3 * CROP * CROP), owners))
            };
            // The test file numbers its own clients, which are not those of the training file.
            let ((train, owners), (test, _)) = (part("train", Some(context.seed))?, part("test", None)?);
            Ok(DataSet::new(DataShape::images(3, CROP, CROP, classes), train.owned_by(owners), test))
        },
    }
}

/// The centre, or with a seed a random part that may be mirrored. FedML draws that once, not in every epoch.
fn prepared(image: &[u8], seed: Option<u64>) -> impl Iterator<Item = f32> {
    let spare = (SIDE - CROP) as u64;
    // By its content, so that no image depends on the presence of another.
    let stream = seed.map(|seed| Stream::new(seed, "crop", of_bytes(image).0 as u64, 0));
    let [top, left, flips] = stream
        .map_or([spare / 2, spare / 2, 0], |mut stream| {
            [spare + 1, spare + 1, 2].map(|end| stream.below(end))
        })
        .map(|drawn| drawn as usize);
    let (values, count) = (image.iter().copied().map(f64::from), image.len() as f64);
    let mean = values.clone().sum::<f64>() / count;
    let deviation =
        (values.map(|value| (value - mean) * (value - mean)).sum::<f64>() / (count - 1.0)).sqrt().max(1e-3);
    (0..3 * CROP * CROP).map(move |at| {
        let (channel, row, column) = (at / (CROP * CROP), at / CROP % CROP, at % CROP);
        let column = if flips == 1 { CROP - 1 - column } else { column };
        ((f64::from(image[3 * ((top + row) * SIDE + left + column) + channel]) - mean) / deviation) as f32
    })
}

/// FEMNIST, if its training file is there.
pub(super) fn femnist(context: &DataContext) -> Option<Result<DataSet, OptionError>> {
    let file = |part: &str| find("femnist", "FederatedEMNIST", &format!("fed_emnist_{part}.h5"), context);
    let part = |name: &str| {
        let (pixels, labels, owners) =
            Layout { field: "pixels", sides: &[28, 28], white: 1.0, classes: 62 }.read(&file(name)?)?;
        Ok::<_, OptionError>(
            Samples::from_bytes(
                pixels,
                labels,
                28 * 28,
                Scale::Same { divisor: 255.0, mean: 0.0, deviation: 1.0 },
            )
            .owned_by(owners),
        )
    };
    file("train")
        .ok()
        .map(|_| Ok(DataSet::new(DataShape::images(1, 28, 28, 62), part("train")?, part("test")?)))
}

/// FedML's `data` folder may be the data directory.
fn find(name: &str, in_fedml: &str, file: &str, context: &DataContext) -> Result<PathBuf, OptionError> {
    find_in(name, vec![directory(name, context)?.join(in_fedml).join("datasets")], file, context)
}

struct Layout<'a> {
    field: &'a str,
    sides: &'a [u64],
    white: f32,
    classes: u16,
}

impl Layout<'_> {
    /// Both sets were made from bytes, so bytes lose nothing.
    fn read(&self, path: &Path) -> Result<(Vec<u8>, Vec<u16>, Owners), OptionError> {
        let (mut pixels, mut classes, mut owners) = (Vec::new(), Vec::new(), Owners::default());
        (Readers::of("HDF5 files", path)?.tff)(
            path,
            self.field,
            &mut |Client { name, shape, values, labels }| {
                let refuse = |found: String, allowed: String| {
                    Err(wrong(
                        path,
                        &format!("has {found} for the client `{}`", name.escape_debug()),
                        allowed,
                    ))
                };
                if shape.split_first() != Some((&(labels.len() as u64), self.sides)) {
                    return refuse(
                        format!("images of {shape:?} and {} labels", labels.len()),
                        format!("an image of {:?} for each label", self.sides),
                    );
                }
                if let Some(label) = labels
                    .iter()
                    .find(|label| label.fract() != 0.0 || !(0.0..self.classes.into()).contains(*label))
                {
                    return refuse(format!("the label {label}"), format!("0 to {}", self.classes - 1));
                }
                let byte = |value: &f32| (value * (255.0 / self.white) + 0.5) as u8;
                if let Some(value) = values.iter().find(|value| {
                    !(-0.01..0.01).contains(&(f32::from(byte(value)) - **value * (255.0 / self.white)))
                }) {
                    return refuse(
                        format!("the pixel {value}"),
                        format!("256 levels from 0 to {}", self.white),
                    );
                }
                pixels.extend(values.iter().map(byte));
                classes.extend(labels.iter().map(|label| *label as u16));
                owners.of.resize(classes.len(), owners.names.len() as u32);
                owners.names.push(name);
                Ok(())
            },
        )?;
        Ok((pixels, classes, owners))
    }
}
