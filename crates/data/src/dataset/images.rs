//! Decodes image files as a viewer shows them, in the same way for training and for prediction.

use super::files::wrong;
use hcddl_domain::OptionError;
use image::imageops::FilterType;
use image::metadata::Orientation;
use image::{DynamicImage, ImageDecoder, ImageReader, ImageResult};
use std::path::{Path, PathBuf};

/// The default grey level behind transparent pixels.
pub(super) const WHITE: u8 = 255;

/// The fractions that a centre crop may keep.
pub(super) const CROPS: std::ops::RangeInclusive<f64> = 0.25..=1.0;

/// An upright, opaque image.
pub(super) struct Image {
    image: DynamicImage,
    pub was_transparent: bool,
}

impl Image {
    pub fn read(path: &Path, background: u8) -> Result<Self, OptionError> {
        let image =
            upright(path).map_err(|e| wrong(path, &format!("cannot be read: {e}"), "a PNG or JPEG image"))?;
        let flat = flatten(&image, background);
        Ok(Self { was_transparent: flat.is_some(), image: flat.unwrap_or(image) })
    }

    /// Width and height.
    pub fn size(&self) -> [u32; 2] {
        [self.image.width(), self.image.height()]
    }

    /// Scales the image, keeping its aspect ratio, until `size` is this `fraction` of it, and cuts out the centre. This is
    /// timm's preprocessing for evaluation, with its rounding.
    pub fn centre_crop(&mut self, size: [u32; 2], fraction: f64) {
        let own = self.size().map(f64::from);
        let ratios = [0, 1].map(|axis| (f64::from(size[axis]) / fraction).floor() / own[axis]);
        let ratio = ratios[0].max(ratios[1]);
        let centre = |image: &DynamicImage, [width, height]: [u32; 2]| {
            let margin = |outer: u32, inner: u32| {
                (f64::from(outer.saturating_sub(inner)) / 2.0).round_ties_even() as u32
            };
            image.crop_imm(margin(image.width(), width), margin(image.height(), height), width, height)
        };
        // A thin strip would otherwise be scaled to gigabytes.
        self.image =
            centre(&self.image, size.map(|side| (4.0 * f64::from(side) / fraction / ratio).ceil() as u32));
        let [width, height] = self.size().map(|side| (f64::from(side) * ratio + 1e-6) as u32);
        self.image = centre(&self.image.resize_exact(width, height, FilterType::CatmullRom), size);
    }

    /// Appends the pixels at this size, channel by channel.
    pub fn append(mut self, size: [u32; 2], grey: bool, to: &mut Vec<u8>) {
        if self.size() != size {
            self.image = self.image.resize_exact(size[0], size[1], FilterType::Triangle);
        }
        if grey {
            to.extend(self.image.into_luma8().into_raw());
        } else {
            let pixels = self.image.into_rgb8().into_raw();
            (0..3).for_each(|channel| to.extend(pixels.iter().skip(channel).step_by(3)));
        }
    }
}

fn upright(path: &Path) -> ImageResult<DynamicImage> {
    // File names are often wrong about the format.
    let mut decoder = ImageReader::open(path)?.with_guessed_format()?.into_decoder()?;
    // A damaged header must not reserve gigabytes.
    image::Limits::default().reserve(decoder.total_bytes())?;
    // Viewers ignore damaged EXIF data too.
    let orientation = decoder.orientation().unwrap_or(Orientation::NoTransforms);
    let mut image = DynamicImage::from_decoder(decoder)?;
    image.apply_orientation(orientation);
    Ok(image)
}

/// The image on its background; `None` if it is opaque. The colour stored under a transparent pixel is arbitrary.
fn flatten(image: &DynamicImage, background: u8) -> Option<DynamicImage> {
    let mut rgba = image.color().has_alpha().then(|| image.to_rgba8())?;
    let mut is_transparent = false;
    for pixel in rgba.pixels_mut().filter(|pixel| pixel[3] < u8::MAX) {
        let alpha = u32::from(std::mem::replace(&mut pixel[3], u8::MAX));
        for value in &mut pixel.0[..3] {
            *value = ((u32::from(*value) * alpha + u32::from(background) * (255 - alpha) + 127) / 255) as u8;
        }
        is_transparent = true;
    }
    is_transparent.then(|| rgba.into())
}

pub(super) fn is_image(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    ["png", "jpg", "jpeg"].iter().any(|known| extension.eq_ignore_ascii_case(known)) && !path.is_dir()
}

pub(super) fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The wanted entries of a folder, sorted. The others go to `skipped`, unless they are what systems and tools leave behind.
pub(super) fn select(
    folder: &Path,
    wanted: impl Fn(&Path) -> bool,
    skipped: &mut Vec<PathBuf>,
) -> Result<Vec<PathBuf>, OptionError> {
    let all: std::io::Result<Vec<PathBuf>> =
        std::fs::read_dir(folder).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut all = all.map_err(|e| wrong(folder, &format!("cannot be read: {e}"), ""))?;
    all.sort();
    all.retain(|path| {
        let name = name(path);
        let known = [
            ".DS_Store",
            ".git",
            ".gitkeep",
            ".gitignore",
            ".ipynb_checkpoints",
            "__MACOSX",
            "Thumbs.db",
            "desktop.ini",
        ];
        !name.starts_with("._") && !known.contains(&name.as_str())
    });
    skipped.extend(all.extract_if(.., |path| name(path).starts_with('.') || !wanted(path)));
    Ok(all)
}

/// A warning about the skipped entries below a folder, if there are any.
pub(super) fn skipped_note(folder: &Path, skipped: &[PathBuf]) -> Option<String> {
    let show = |path: &PathBuf| format!("`{}`", path.strip_prefix(folder).unwrap_or(path).display());
    let some: Vec<String> = skipped.iter().take(5).map(show).collect();
    (!some.is_empty()).then(|| {
        format!(
            "`{}` holds {} files and folders that are not read, such as {}: images must be PNG or JPEG files",
            folder.display(),
            skipped.len(),
            some.join(", ")
        )
    })
}
