//! Pictures in folders by class: `train/CLASS/PICTURE`, `test/CLASS/PICTURE` and perhaps `valid/CLASS/PICTURE`.

mod at_sites;
mod listing;

use super::declaration::{Declaration, lacks};
use super::files::{file_error, find_folder, given, wrong};
use super::images::{CROPS, WHITE, files_at, is_image, read_image};
use super::{Abilities, BuildData, DataContext, DataSet, Normalise, Request, Samples, shuffled};
use crate::dataset::account::{Account, Reason, Unit};
use crate::shape::DataShape;
use hcddl_domain::{OptionError, Row, both, options};
use listing::{Listing, Split};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Pictures lie in one random order, so that the first ones are of all classes; it never changes.
const ORDER_SEED: u64 = 0;

/// Any such folder.
pub(super) static DECLARATION: Declaration = Declaration {
    row: Row {
        name: "folders",
        summary: "your own images (PNG, JPEG) in train, test and optionally valid, with one folder per class",
        example: "{name: folders, directory: pictures, resize: null, grey: false, normalise: unit}",
        positional: &["directory"],
        options: both::<Given, Options>,
        build: |choice, _, context| read(&Request::new(choice), context),
    },
    abilities: |data| Abilities {
        has_image_folders: true,
        takes_names_from_files: true,
        missing_schema: lacks(data, "classes").then_some("classes"),
        ..Abilities::default()
    },
    read,
    at_sites: |request| Ok(Box::new(at_sites::ImageSites(request.clone()))),
};

fn read(request: &Request, context: &DataContext) -> Result<DataSet, OptionError> {
    let (Given { directory }, options) = request.choice.two()?;
    let options = Options { isolates_images: request.isolates_units(), ..options };
    load(&given("directory", &directory, context)?, &options, context.seed)
}

/// Darlow, Crowley, Antoniou and Storkey, CINIC-10 is not ImageNet or CIFAR-10, 2018.
pub fn cinic10() -> Row<BuildData> {
    Row {
        name: "cinic10",
        summary: "CINIC-10, colour images of 32x32, 90,000 each to train, validate and test on; folders of PNG",
        example: "{name: cinic10, resize: null, grey: false, normalise: unit}",
        positional: &[],
        options: options::<Options>,
        build: |choice, _, context| {
            let options = choice.options()?;
            load(&find_folder("cinic10", &["CINIC-10"], context)?, &options, context.seed)
        },
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
struct Given {
    /// The folder with `train` and `test`, or with the class folders. Without test images, a random fifth is held out.
    directory: PathBuf,
}

#[derive(Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Width and height to resize all images to. Without it, all images must have the same size.
    resize: Option<[u32; 2]>,
    /// With `resize`, keeps the aspect ratio and cuts out this fraction of the shorter side, instead of stretching the image.
    /// A pretrained model brings its own `resize`, `centre_crop` and `normalise`.
    centre_crop: Option<f64>,
    /// Whether to convert images to greyscale.
    grey: bool,
    /// Pixel normalisation: `unit` (0 to 1), a mean and standard deviation such as `[0.13, 0.31]`, or `per_pixel`.
    normalise: Normalise,
    /// The grey level behind transparent pixels, from 0 (black) to 255. Default: 255 (white).
    background: Option<u8>,
    /// The values of 16-bit images that become black and white, such as `[0, 4095]`. Default: `[0, 65535]`.
    window: Option<[u16; 2]>,
    /// The class names, in the order of the model's outputs. Default: the training folders, sorted.
    classes: Option<Vec<String>>,
    #[serde(skip)]
    isolates_images: bool,
}

/// Pixels `[picture, channel, row, column]` and classes.
#[derive(Default)]
struct Part {
    pixels: Vec<u8>,
    classes: Vec<u16>,
    /// Which picture each one is, by the names of classes and files.
    order: Vec<u32>,
    /// Images with transparent pixels.
    transparent: usize,
    /// The darkest and the brightest value of the 16-bit images.
    deep_range: Option<[u16; 2]>,
}

/// Each class of any split with its number of training images, sorted by name. No image is opened.
///
/// # Errors
/// A folder cannot be read, or holds no classes or no images.
pub fn class_counts(directory: &Path) -> Result<Vec<(String, u64)>, OptionError> {
    let Listing { train, test, validation, .. } = Listing::of(directory, 0, false)?;
    let others = test.into_iter().chain(validation.into_iter().flatten());
    let mut counts: BTreeMap<String, u64> = others.map(|(name, _)| (name, 0)).collect();
    counts.extend(train.into_iter().map(|(name, images)| (name, images.len() as u64)));
    Ok(counts.into_iter().collect())
}

fn load(directory: &Path, options: &Options, seed: u64) -> Result<DataSet, OptionError> {
    if let Some([width, height]) = options.resize {
        let right = (1..=4096).contains(&width) && (1..=4096).contains(&height);
        OptionError::check(right, "resize", format!("{width}x{height}"), "1 to 4096 for each side")?;
    }
    if let Some(fraction) = options.centre_crop {
        let right = CROPS.contains(&fraction) && options.resize.is_some();
        OptionError::check(right, "centre_crop", fraction, "0.25 to 1, together with `resize`")?;
    }
    if let Some([black, white]) = options.window {
        OptionError::check(
            black < white,
            "window",
            format!("[{black}, {white}]"),
            "a lower value, then a higher one",
        )?;
    }
    let Listing { train, test, validation, mut notes } =
        Listing::of(directory, seed, options.isolates_images)?;
    let found = || train.iter().map(|(name, _)| name.clone()).collect();
    let classes: Vec<String> = options.classes.clone().unwrap_or_else(found);
    let distinct = classes.iter().collect::<BTreeSet<_>>().len();
    let right = distinct == classes.len() && distinct <= 1 << 16;
    OptionError::check(right, "classes", classes.join(", "), "up to 65536 different names")?;
    let mut account = account(
        directory,
        train.iter().chain(&test).chain(validation.iter().flatten()).flat_map(|(_, images)| images).collect(),
    );
    let mut size = options.resize;
    let mut part = |split: Split| part(&labelled(directory, split, &classes)?, options, &mut size);
    let (train, test, validation) = (part(train)?, part(test)?, validation.map(part).transpose()?);
    let transparent: usize =
        [&train, &test].into_iter().chain(&validation).map(|part| part.transparent).sum();
    if transparent > 0 && options.background.is_none() {
        notes.push(format!(
            "{transparent} images have transparent pixels, which become white; `background: 0` makes them black"
        ));
    }
    match (train.deep_range, options.window) {
        (Some([darkest, brightest]), None) if brightest - darkest < u16::MAX / 4 => notes.push(format!(
            "the 16-bit images keep only {} of 256 levels; set `window` to [{}, {}] to keep their detail",
            (brightest >> 8) - (darkest >> 8) + 1,
            darkest & !0xff,
            brightest | 0xff
        )),
        (None, Some(_)) => notes.push("`window` has no effect: no training image has 16 bits".to_owned()),
        _ => {}
    }
    let [width, height] = size.unwrap_or_default().map(|side| side as usize);
    let channels = if options.grey { 1 } else { 3 };
    let scale = options.normalise.scale(255.0, channels, width * height, &train.pixels)?;
    let samples = |part: Part| {
        let width = channels * width * height;
        Samples::from_bytes(part.pixels, part.classes, width, scale.clone()).placed(part.order)
    };
    let shape = DataShape::images(channels, height, width, classes.len());
    let mut set = DataSet::new(shape, samples(train), samples(test));
    set.validation = validation.map(samples);
    set.names.classes = classes;
    set.notes = notes;
    account.count(Unit::Files, 0, set.sample_count() as u64);
    Ok(set.with_account(Some(account)))
}

fn account(directory: &Path, listed: BTreeSet<&PathBuf>) -> Account {
    let (mut account, found) = (Account::default(), files_at(directory, 5));
    account.count(Unit::Files, found.len() as u64, 0);
    for file in found.iter().filter(|file| !listed.contains(file)) {
        let why =
            if is_image(file) { "hidden, or not directly in a class folder" } else { "neither PNG nor JPEG" };
        account.leave_out_file(directory, file, Reason::known(why));
    }
    account
}

/// The images of a split, each with the number of its class.
fn labelled(directory: &Path, split: Split, classes: &[String]) -> Result<Vec<(PathBuf, u16)>, OptionError> {
    let mut all = Vec::new();
    for (name, images) in split {
        let Some(class) = classes.iter().position(|known| *known == name) else {
            let folder = images.first().and_then(|path| path.ancestors().nth(2)).unwrap_or(directory);
            return Err(wrong(folder, &format!("has the class `{name}`"), classes.join(", ")));
        };
        all.extend(images.into_iter().map(|path| (path, class as u16)));
    }
    Ok(all)
}

fn part(
    images: &[(PathBuf, u16)],
    options: &Options,
    size: &mut Option<[u32; 2]>,
) -> Result<Part, OptionError> {
    let mut part = Part { order: shuffled(images.len(), ORDER_SEED, "folders"), ..Part::default() };
    for at in &part.order {
        let (path, class) = &images[*at as usize];
        let mut image = read_image(path, options.background.unwrap_or(WHITE))?;
        let (own, [width, height]) = (image.size(), *size.get_or_insert(image.size()));
        if options.resize.is_none() && own != [width, height] {
            let message = format!("`{}` has {}x{} pixels", path.display(), own[0], own[1]);
            let allowed = format!("{width}x{height} like the other images, or set `resize`");
            return Err(file_error(message, allowed));
        }
        if part.classes.is_empty() {
            let bytes =
                images.len() as u64 * u64::from(width) * u64::from(height) * if options.grey { 1 } else { 3 };
            crate::memory::ensure(
                bytes,
                &format!("{} images of {width}x{height} pixels (see `resize`)", images.len()),
            )?;
            part.pixels.reserve_exact(bytes as usize);
        }
        let ranges = part.deep_range.into_iter().chain(image.deep_range());
        part.deep_range = ranges.reduce(|a, b| [a[0].min(b[0]), a[1].max(b[1])]);
        options.window.into_iter().for_each(|window| image.window(window));
        part.transparent += usize::from(image.was_transparent());
        if let Some(fraction) = options.centre_crop {
            image.centre_crop([width, height], fraction);
        }
        image.append([width, height], options.grey, &mut part.pixels);
        part.classes.push(*class);
    }
    Ok(part)
}

/// The darkest and the brightest value of a folder's 16-bit training images, judged by some of each class.
#[must_use]
pub fn deep_range(directory: &Path) -> Option<[u16; 2]> {
    let train = Listing::of(directory, 0, false).ok()?.train;
    let some = train.iter().flat_map(|(_, images)| images.iter().step_by(images.len() / 100 + 1));
    let ranges = some.map_while(|path| read_image(path, WHITE).ok()?.deep_range());
    ranges.reduce(|a, b| [a[0].min(b[0]), a[1].max(b[1])])
}
