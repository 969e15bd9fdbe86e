//! Finds the images of each split and class, without opening any.

use crate::dataset::files::wrong;
use crate::dataset::images::{is_image, name, select, skipped_note};
use crate::dataset::unit::{draw, group_key};
use hcddl_domain::{OptionError, Stream};
use std::path::{Path, PathBuf};

/// The images of a split, by class name.
pub(super) type Split = Vec<(String, Vec<PathBuf>)>;

pub(super) struct Listing {
    pub train: Split,
    pub test: Split,
    pub validation: Option<Split>,
    pub notes: Vec<String>,
}

impl Listing {
    /// `seed` chooses the test images if no folder holds any: each by its own name if `isolates_images`.
    pub fn of(directory: &Path, seed: u64, isolates_images: bool) -> Result<Self, OptionError> {
        let (mut skipped, mut notes) = (Vec::new(), Vec::new());
        let [train, mut test, mut validation] = split_folders(directory, &mut skipped)?;
        if let Some(folder) = validation.take_if(|_| test.is_none()) {
            notes.push(format!("there is no `test` folder: `{}` is the test set", folder.display()));
            test = Some(folder);
        }
        let mut read = |folder: PathBuf| split(&folder, &mut skipped, &mut notes);
        let mut train = read(train.unwrap_or_else(|| directory.to_owned()))?;
        let (test, validation) = (test.map(&mut read).transpose()?, validation.map(read).transpose()?);
        let test = test.unwrap_or_else(|| {
            let folder = directory.display();
            notes.push(format!(
                "`{folder}` has no `test` folder: a random fifth of each class is the test set"
            ));
            hold_out(&mut train, seed, isolates_images)
        });
        notes.extend(skipped_note(directory, &skipped).map(|note| note + " in class folders"));
        Ok(Self { train, test, validation, notes })
    }
}

/// The training, test and validation folders; none if the directory holds the classes itself.
fn split_folders(directory: &Path, skipped: &mut Vec<PathBuf>) -> Result<[Option<PathBuf>; 3], OptionError> {
    let mut others = Vec::new();
    let mut folders = select(directory, Path::is_dir, &mut others)?;
    let names: [&[&str]; 3] = [&["train", "training"], &["test", "testing"], &["valid", "val", "validation"]];
    let found = names.map(|names| {
        let find = |wanted: &&str| folders.iter().rposition(|path| name(path).eq_ignore_ascii_case(wanted));
        let index = names.iter().find_map(find)?;
        Some(folders.remove(index))
    });
    let [Some(train), test, validation] = &found else { return Ok([None, None, None]) };
    // Beside `car` and `bus`, `train` is a class.
    let is_class = test.is_none() && validation.is_none() && !folders.is_empty();
    if is_class && select(train, Path::is_dir, &mut Vec::new())?.is_empty() {
        return Ok([None, None, None]);
    }
    // A README or a licence beside the splits needs no warning.
    skipped.extend(folders.into_iter().chain(others.into_iter().filter(|path| is_image(path))));
    Ok(found)
}

fn split(folder: &Path, skipped: &mut Vec<PathBuf>, notes: &mut Vec<String>) -> Result<Split, OptionError> {
    let classes = select(folder, Path::is_dir, skipped)?;
    if classes.is_empty() || classes.len() > 1 << 16 {
        return Err(wrong(folder, &format!("holds {} folders", classes.len()), "one for each class"));
    }
    let mut split = Split::new();
    for class in classes {
        let images = select(&class, is_image, skipped)?;
        if images.is_empty() {
            notes.push(format!("the class folder `{}` holds no images", class.display()));
        }
        split.push((name(&class), images));
    }
    if split.iter().all(|(_, images)| images.is_empty()) {
        return Err(wrong(folder, "holds no images", "PNG or JPEG files in class folders"));
    }
    Ok(split)
}

fn hold_out(train: &mut Split, seed: u64, isolates_images: bool) -> Split {
    let mut test = Split::new();
    for ((class, images), index) in train.iter_mut().zip(0..) {
        if isolates_images {
            let is_test = |image: &mut PathBuf| {
                draw(group_key(&format!("{class}/{}", name(image))), seed, "test images") < 0.2
            };
            test.push((class.clone(), images.extract_if(.., is_test).collect()));
            continue;
        }
        Stream::new(seed, "test images", index, 0).shuffle(images);
        test.push((class.clone(), images.split_off(images.len() - (images.len() + 2) / 5)));
        images.sort();
    }
    test
}
