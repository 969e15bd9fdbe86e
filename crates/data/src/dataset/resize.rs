//! The option `resize` of image sets that are stored at one size. Images are resized batch by batch: CIFAR-10 would take 9 GB
//! at 224 x 224. Folders, whose images differ in size, resize them as they read them.

use super::{DataSet, Scale};
use crate::augment::ImageShape;
use crate::shape::Input;
use hcddl_domain::{Choice, OptionError};
use schemars::{Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

pub(super) const KEY: &str = "resize";

/// A dataset's row with the option. It is not common to all datasets, since users' own may have one of that name.
macro_rules! resizable {
    ($row:expr) => {
        hcddl_domain::Row {
            options: |generator| resize::described(($row.options)(generator), generator),
            build: (|choice, tables, context| {
                resize::applied(choice, |own| ($row.build)(own, tables, context))
            }) as BuildData,
            ..$row
        }
    };
}
pub(super) use resizable;

#[derive(Deserialize, schemars::JsonSchema)]
struct Options {
    /// Width and height to resize all images to, by bilinear interpolation.
    resize: Option<[usize; 2]>,
}

pub(super) fn described(mut own: Schema, generator: &mut SchemaGenerator) -> Schema {
    let option = hcddl_domain::options::<Options>(generator).to_value()["properties"][KEY].take();
    own.ensure_object().entry("properties").or_insert(serde_json::json!({}))[KEY] = option;
    own
}

pub(super) fn applied(
    choice: &Choice,
    read: impl FnOnce(&Choice) -> Result<DataSet, OptionError>,
) -> Result<DataSet, OptionError> {
    let (Options { resize }, mut own) = (choice.options()?, choice.clone());
    own.options.shift_remove(KEY);
    let mut data = read(&own).map_err(|error| error.or_options(&[KEY.to_owned()]))?;
    let Some([width, height]) = resize else { return Ok(data) };
    OptionError::check(
        [width, height].iter().all(|side| (2..=4096).contains(side)),
        KEY,
        format!("{width}x{height}"),
        "2 to 4096 for each side",
    )?;
    let no_images =
        || OptionError::new(KEY, format!("the samples are {}", data.shape.input), "images; leave it out");
    let from = ImageShape::of(&data.shape).ok_or_else(no_images)?;
    let resize = Resize { channels: from.channels, from: [from.height, from.width], to: [height, width] };
    [&mut data.train, &mut data.test].into_iter().for_each(|samples| samples.set_resize(resize));
    data.shape.input = Input::Values { channels: from.channels, height, width };
    Ok(data)
}

/// Sizes are height and width.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Resize {
    pub channels: usize,
    pub from: [usize; 2],
    pub to: [usize; 2],
}

impl Resize {
    pub fn input_len(&self) -> usize {
        self.channels * self.from[0] * self.from[1]
    }

    pub fn output_len(&self) -> usize {
        self.channels * self.to[0] * self.to[1]
    }

    /// Bilinear with antialiasing, as in Pillow and torchvision.
    pub fn values<T: Copy + Into<f32>>(&self, image: &[T]) -> Vec<f32> {
        let ([down, across], width) = ([0, 1].map(|axis| taps(self.from[axis], self.to[axis])), self.to[1]);
        let sum = |row: &[T], taps: &[(usize, f32)]| {
            taps.iter().map(|(at, weight)| row[*at].into() * weight).sum::<f32>()
        };
        let wide: Vec<f32> = image
            .chunks(self.from[1])
            .flat_map(|row| across.iter().map(move |taps| sum(row, taps)))
            .collect();
        let mut resized = vec![0.0; self.output_len()];
        for (plane, from) in resized.chunks_mut(self.to[0] * width).zip(wide.chunks(self.from[0] * width)) {
            for (row, taps) in plane.chunks_mut(width).zip(&down) {
                for (at, weight) in taps {
                    row.iter_mut().zip(&from[at * width..]).for_each(|(to, value)| *to += value * weight);
                }
            }
        }
        resized
    }

    pub fn pixels(&self, image: &[u8]) -> Vec<u8> {
        self.values(image).into_iter().map(|value| (value + 0.5) as u8).collect()
    }

    pub fn scale(&self, scale: &mut Scale) {
        if let Scale::Each { mean, deviation, .. } = scale {
            (*mean, *deviation) = (self.values(mean).into(), self.values(deviation).into());
        }
    }
}

/// For each new pixel of a line, the old ones with their weights.
fn taps(from: usize, to: usize) -> Vec<Vec<(usize, f32)>> {
    let step = from as f32 / to as f32;
    let of = |pixel: usize| {
        let (centre, reach) = ((pixel as f32 + 0.5) * step, step.max(1.0));
        let near = (centre - reach + 0.5) as usize..from.min((centre + reach + 0.5) as usize);
        let weight = |at: usize| (1.0 - (at as f32 + 0.5 - centre).abs() / reach).max(0.0);
        let total: f32 = near.clone().map(weight).sum();
        near.map(|at| (at, weight(at) / total)).collect()
    };
    (0..to).map(of).collect()
}
