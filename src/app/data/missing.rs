//! Recognises an error that a download would mend.

use crate::app::Error;
use hcddl_learn::data::{Source, source};
use std::path::{Path, PathBuf};

/// The public dataset whose absence `error` reports, and the directory in which it was looked for.
///
/// A dataset is read deep inside scenarios and studies, whose errors carry only text: the readers' next step names the dataset,
/// and their message lists the paths tried.
pub fn dataset(error: &Error) -> Option<(Source, PathBuf)> {
    let error = error.location()?;
    let source = source(error.next_step.split_once("run `hcddl data fetch ")?.1.split('`').next()?)?;
    let folder = source.files.first()?.path.split('/').next()?;
    let tried = error.message.split('`').skip(1).step_by(2).flat_map(|path| Path::new(path).ancestors());
    let directory =
        match tried.filter(|path| path.ends_with(folder)).max_by_key(|path| path.components().count()) {
            Some(own) if !error.message.contains("no data directory") => own.parent()?.to_owned(),
            _ => super::fetch_dir()?,
        };
    let is_complete = source.files.iter().all(|file| super::found(&directory, file).is_some());
    (!is_complete).then_some((source, directory))
}
