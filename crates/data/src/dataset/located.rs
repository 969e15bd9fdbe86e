//! Records where datasets find their files, so that a study can send exactly those to other machines.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

thread_local! {
    static LOCATED: RefCell<Option<BTreeSet<PathBuf>>> = const { RefCell::new(None) };
}

/// Runs `work`, and also returns the files and folders that datasets located on this thread meanwhile.
pub fn during<T>(work: impl FnOnce() -> T) -> (T, BTreeSet<PathBuf>) {
    LOCATED.set(Some(BTreeSet::new()));
    let result = work();
    (result, LOCATED.take().unwrap_or_default())
}

pub fn note(path: &Path) {
    LOCATED.with_borrow_mut(|paths| paths.as_mut().map(|paths| paths.insert(path.to_owned())));
}

pub fn unnoted<T>(work: impl FnOnce() -> T) -> T {
    let (before, result) = (LOCATED.take(), work());
    LOCATED.set(before);
    result
}
