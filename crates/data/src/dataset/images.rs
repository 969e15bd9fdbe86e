//! Finds and reads image files, in the same way for training and for prediction.

use super::files::wrong;
use super::readers::{Image, Readers};
use hcddl_domain::OptionError;
use std::path::{Path, PathBuf};

/// The default grey level behind transparent pixels.
pub(super) const WHITE: u8 = 255;

/// The fractions that a centre crop may keep.
pub(super) const CROPS: std::ops::RangeInclusive<f64> = 0.25..=1.0;

pub(super) fn read_image(path: &Path, background: u8) -> Result<Box<dyn Image>, OptionError> {
    (Readers::of("images", path)?.image)(path, background)
}

pub(super) fn is_image(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    ["png", "jpg", "jpeg"].iter().any(|known| extension.eq_ignore_ascii_case(known)) && !path.is_dir()
}

pub fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// The wanted entries of a folder, sorted. The others go to `skipped`, unless they are what systems and tools leave behind.
pub fn select(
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

/// A file, or those in a folder and a few levels below it. A hidden folder counts as one file.
pub fn files_at(path: &Path, depth: usize) -> Vec<PathBuf> {
    let mut files = Vec::new();
    match select(path, |entry| depth > 0 && entry.is_dir(), &mut files) {
        Ok(folders) => files.extend(folders.iter().flat_map(|folder| files_at(folder, depth - 1))),
        Err(_) => files.push(path.to_owned()),
    }
    files
}
