//! Which files are trained on, and which are tested on.

use super::Options;
use super::read::Format;
use hcddl_data::dataset::files::{is_xz_or_zstd, wrong};
use hcddl_data::dataset::images::{name, select};
use hcddl_domain::OptionError;
use hcddl_domain::behaviour::Legacy;
use std::path::{Path, PathBuf};

pub(super) const EXTENSIONS: &str = ".txt, .md, .json, .jsonl, .csv, .tsv, .parquet or .xlsx";
/// Files that describe a dataset.
const ABOUT: [&str; 6] = ["readme", "license", "licence", "dataset_info", "dataset_infos", "dataset_dict"];
const VALIDATION: [&str; 5] = ["validation", "valid", "val", "dev", "eval"];

#[derive(Default)]
pub(super) struct Files {
    pub train: Vec<PathBuf>,
    pub test: Vec<PathBuf>,
    /// Entries of folders that are not text files.
    pub unread: Vec<PathBuf>,
    /// The number of text files that are left out by their names.
    pub left_out: usize,
}

fn has_word(path: &Path, words: &[&str]) -> bool {
    name(path).to_lowercase().split(|c: char| !c.is_alphabetic()).any(|word| words.contains(&word))
}

impl Files {
    pub fn find(train: &Path, test: Option<&Path>, options: &Options) -> Result<Self, OptionError> {
        let mut all = Self::default();
        all.train = all.within(train, options)?;
        all.test = test.map_or(Ok(Vec::new()), |test| all.within(test, options))?;
        if !train.is_dir() {
            return Ok(all);
        }
        all.train.retain(|file| !all.test.contains(file));
        let held_out: &[&[&str]] = match options.behaviour.has(Legacy::PlainFolders) {
            true if options.train.is_some() || test.is_some() => &[],
            true => &[&["test"]],
            // Among notes, such words are ordinary ones.
            false if all.train.iter().any(|file| has_word(file, &["train"])) => &[&["test"], &VALIDATION],
            false => &[&["test"]],
        };
        for words in held_out {
            let is_held = |file: &mut PathBuf| {
                has_word(file, words)
                    && (options.behaviour.has(Legacy::PlainFolders) || !has_word(file, &["train"]))
            };
            let named: Vec<_> = all.train.extract_if(.., is_held).collect();
            match all.test.is_empty() && (options.test_fraction.is_none() || options.train.is_none()) {
                true => all.test = named,
                false => all.left_out += named.len(),
            }
        }
        Ok(all)
    }

    /// The file itself, or the text files in a folder.
    fn within(&mut self, path: &Path, options: &Options) -> Result<Vec<PathBuf>, OptionError> {
        if !path.is_dir() {
            return Ok(vec![path.to_owned()]);
        }
        let is_read = |format| format != Format::Binary || !options.behaviour.has(Legacy::PlainFolders);
        let is_known = |file: &Path| !(options.behaviour.has(Legacy::LossyReaders) && is_xz_or_zstd(file));
        let mut found = select(
            path,
            |file| !file.is_dir() && is_known(file) && Format::of(file).is_some_and(is_read),
            &mut self.unread,
        )?;
        let describes =
            |file: &Path| ABOUT.contains(&name(file).to_lowercase().split('.').next().unwrap_or_default());
        self.left_out += found
            .extract_if(.., |file| describes(file) && !options.behaviour.has(Legacy::PlainFolders))
            .count();
        if found.is_empty() { Err(wrong(path, "holds no text files", EXTENSIONS)) } else { Ok(found) }
    }
}
