//! Decodes image files as a viewer shows them.

use hcddl_data::dataset::readers::{self, wrong};
use hcddl_domain::OptionError;
use image::imageops::{self, FilterType};
use image::metadata::Orientation;
use image::{DynamicImage, ImageDecoder, ImageReader, ImageResult};
use std::path::Path;

/// An upright, opaque image.
pub(super) struct Image {
    image: DynamicImage,
    was_transparent: bool,
}

impl Image {
    pub fn read(path: &Path, background: u8) -> Result<Self, OptionError> {
        let image =
            upright(path).map_err(|e| wrong(path, &format!("cannot be read: {e}"), "a PNG or JPEG image"))?;
        let flat = flatten(&image, background);
        Ok(Self { was_transparent: flat.is_some(), image: flat.unwrap_or(image) })
    }

    pub fn as_stored(path: &Path) -> Result<Self, OptionError> {
        let image = image::open(path).map_err(|e| wrong(path, &format!("cannot be read: {e}"), "a PNG"))?;
        Ok(Self { image, was_transparent: false })
    }
}

impl readers::Image for Image {
    fn was_transparent(&self) -> bool {
        self.was_transparent
    }

    fn deep_range(&self) -> Option<[u16; 2]> {
        let values = self.image.as_flat_samples_u16().map(|_| self.image.to_rgb16())?;
        Some([*values.iter().min()?, *values.iter().max()?])
    }

    fn window(&mut self, [black, white]: [u16; 2]) {
        if self.image.as_flat_samples_u16().is_some() {
            let (mut image, span) = (self.image.to_rgb16(), u32::from(white.saturating_sub(black).max(1)));
            image.iter_mut().for_each(|value| {
                *value =
                    (u32::from(value.saturating_sub(black)).min(span) * u32::from(u16::MAX) / span) as u16
            });
            self.image = image.into();
        }
    }

    fn size(&self) -> [u32; 2] {
        [self.image.width(), self.image.height()]
    }

    /// This is timm's preprocessing for evaluation, with its rounding.
    fn centre_crop(&mut self, size: [u32; 2], fraction: f64) {
        let own = self.size().map(f64::from);
        let ratios = [0, 1].map(|axis| (f64::from(size[axis]) / fraction).floor() / own[axis]);
        let ratio = ratios[0].max(ratios[1]);
        let centre = |image: &DynamicImage, [width, height]: [u32; 2]| {
            let margin = |outer: u32, inner: u32| {
                (f64::from(outer.saturating_sub(inner)) / 2.0).round_ties_even() as u32
            };
            let (left, top) = (margin(image.width(), width), margin(image.height(), height));
            match image.as_rgb8() {
                Some(photo) => imageops::crop_imm(photo, left, top, width, height).to_image().into(),
                None => image.crop_imm(left, top, width, height),
            }
        };
        // A thin strip would otherwise be scaled to gigabytes.
        self.image =
            centre(&self.image, size.map(|side| (4.0 * f64::from(side) / fraction / ratio).ceil() as u32));
        let [width, height] = self.size().map(|side| (f64::from(side) * ratio + 1e-6) as u32);
        self.image = centre(&resized(&self.image, [width, height], FilterType::CatmullRom), size);
    }

    fn append(mut self: Box<Self>, size: [u32; 2], grey: bool, to: &mut Vec<u8>) {
        if self.size() != size {
            self.image = resized(&self.image, size, FilterType::Triangle);
        }
        if grey {
            to.extend(self.image.into_luma8().into_raw());
        } else {
            let pixels = self.image.into_rgb8().into_raw();
            (0..3).for_each(|channel| to.extend(pixels.iter().skip(channel).step_by(3)));
        }
    }
}

/// The generic functions are compiled with this crate's optimisation, which the many formats of `image` do not get.
fn resized(image: &DynamicImage, [width, height]: [u32; 2], filter: FilterType) -> DynamicImage {
    match image.as_rgb8() {
        Some(photo) => imageops::resize(photo, width, height, filter).into(),
        None => image.resize_exact(width, height, filter),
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
