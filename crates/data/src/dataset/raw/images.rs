//! One image, or all images below a folder.

use super::{Inputs, Pixels, Signature, Visit};
use crate::dataset::Samples;
use crate::dataset::files::wrong;
use crate::dataset::images::{is_image, name, read_image, select, skipped_note};
use crate::shape::Input;
use hcddl_domain::OptionError;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

pub(super) fn read(
    signature: &Signature,
    how: &Pixels,
    path: &Path,
    visit: Visit<'_>,
) -> Result<Inputs, OptionError> {
    let Input::Values { channels: channels @ (1 | 3), height, width } = signature.shape.input else {
        return Err(wrong(
            path,
            &format!("cannot provide {}", signature.shape.input),
            "an .npy or .npz file",
        ));
    };
    let (files, skipped) = find(path)?;
    let (size, len) = ([width as u32, height as u32], signature.shape.row_len());
    let (classes, mut resized) = (signature.output_names(), 0);
    let label = |file: &PathBuf| {
        let folder = name(file.parent()?);
        classes.iter().position(|class| *class == folder).map(|class| class as u16)
    };
    let mut encode = |files: &[PathBuf]| -> Result<Inputs, OptionError> {
        let mut pixels = Vec::with_capacity(files.len() * len);
        for file in files {
            let mut image = read_image(file, how.background)?;
            resized += usize::from(image.size() != size);
            how.window.into_iter().for_each(|window| image.window(window));
            if let Some(fraction) = how.centre_crop {
                image.centre_crop(size, fraction);
            }
            image.append(size, channels == 1, &mut pixels);
        }
        pixels
            .iter_mut()
            .for_each(|pixel| *pixel = ((u32::from(*pixel) * u32::from(how.white) + 127) / 255) as u8);
        Ok(Inputs {
            keys: vec![("file".to_owned(), files.iter().map(|file| file.display().to_string()).collect())],
            labels: files.iter().map(label).collect(),
            ..Inputs::new(Samples::from_bytes(pixels, vec![0; files.len()], len, how.scale.clone()))
        })
    };
    let mut parts = files.chunks(signature.part_len());
    let last = parts.next_back().unwrap_or_default();
    for part in parts {
        if !visit(encode(part)?) {
            return Err(wrong(path, "was not read to its end", ""));
        }
    }
    let last = encode(last)?;
    let mut warnings: Vec<String> = skipped_note(path, &skipped).into_iter().collect();
    if resized > 0 && !how.resized {
        warnings.push(format!(
            "{resized} images were resized to the {width}x{height} pixels of the training images"
        ));
    }
    Ok(Inputs { warnings, ..last })
}

/// The images, sorted, and the skipped entries.
fn find(root: &Path) -> Result<(Vec<PathBuf>, Vec<PathBuf>), OptionError> {
    let (mut files, mut skipped, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
    let mut pending = vec![root.to_owned()];
    while let Some(path) = pending.pop() {
        if !path.is_dir() {
            files.push(path);
        } else if seen.insert(path.canonicalize().unwrap_or_else(|_| path.clone())) {
            pending.extend(
                select(&path, |path| path.is_dir() || is_image(path), &mut skipped)?.into_iter().rev(),
            );
        } else {
            // Symbolic links may form a cycle.
            skipped.push(path);
        }
    }
    if files.is_empty() {
        return Err(wrong(root, "holds no images", "PNG or JPEG files"));
    }
    Ok((files, skipped))
}
