//! Where the data of a scenario lie: beside it, where all data lie, or where another system had them.

use hcddl_domain::Pick;
use hcddl_learn::data::DataSet;
use hcddl_learn::data::table::TableReader;
use serde_json::Value;
use std::path::{Path, PathBuf};

/// Where data files are looked for unless a scenario or an option says so: `HCDDL_DATA`, else the cache, if there
/// is one.
#[must_use]
pub fn data_dir() -> Option<PathBuf> {
    let named = from_environment("HCDDL_DATA").is_some();
    fetch_dir().filter(|dir| named || dir.is_dir())
}

/// Where data files are downloaded to: `HCDDL_DATA`, else `$XDG_CACHE_HOME/hcddl`, else `~/.cache/hcddl`.
#[must_use]
pub fn fetch_dir() -> Option<PathBuf> {
    // A relative cache directory is to be ignored (XDG Base Directory Specification).
    let cache = || from_environment("XDG_CACHE_HOME").filter(|dir| dir.is_absolute());
    let cache = || cache().or_else(|| Some(from_environment("HOME")?.join(".cache")));
    from_environment("HCDDL_DATA").or_else(|| Some(cache()?.join("hcddl")))
}

/// A path from a variable; one that is set to nothing counts as not set.
fn from_environment(name: &str) -> Option<PathBuf> {
    std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from)
}

/// The absolute path of `sites`: beside the scenario, or else in the data directory.
pub(super) fn sites_dir(dir: &Path, folder: &Path, data_dir: Option<&Path>) -> PathBuf {
    let in_home = || Some(from_environment("HOME")?.join(dir.strip_prefix("~").ok()?));
    let beside = in_home().unwrap_or_else(|| folder.join(dir));
    let elsewhere =
        data_dir.map(|data_dir| data_dir.join(dir)).filter(|path| path.exists() && !beside.exists());
    let found = elsewhere.unwrap_or(beside);
    std::path::absolute(&found).unwrap_or(found)
}

/// Options of data sets that name files of one's own.
const OWN_FILES: [&str; 5] = ["train", "test", "validation", "file", "directory"];

/// The same data where files that lie beside the scenario have their whole paths, so that they are the same from everywhere. Others
/// are looked for where all data lie.
pub(super) fn own_files(data: &Pick<DataSet>, folder: &Path) -> Option<Pick<DataSet>> {
    map_own_files(data, |name| {
        let path = folder.join(name);
        let has_matches = || TableReader::get().is_ok_and(|reader| (reader.names_tables)(&path));
        Some(
            (path.exists() || has_matches())
                .then(|| std::path::absolute(path).ok())??
                .to_string_lossy()
                .into_owned(),
        )
    })
}

/// The same data with something else in the place of each file of one's own; nothing where `change` has nothing for any.
pub fn map_own_files(
    data: &Pick<DataSet>,
    mut change: impl FnMut(&str) -> Option<String>,
) -> Option<Pick<DataSet>> {
    let tables = hcddl_learn::data::table();
    let (_, mut choice) = tables.resolve(&data.choice().ok()?).ok()?;
    let mut is_changed = false;
    for name in choice.options.iter_mut().filter(|(key, _)| OWN_FILES.contains(&key.as_str())) {
        let each: Vec<&mut Value> = match name.1 {
            Value::Array(names) => names.iter_mut().collect(),
            name => vec![name],
        };
        for name in each {
            if let Some(new) = name.as_str().filter(|name| !name.is_empty()).and_then(&mut change) {
                *name = new.into();
                is_changed = true;
            }
        }
    }
    let mut value = choice.options;
    value.shift_insert(0, "name".to_owned(), choice.name.into());
    is_changed.then(|| Value::Object(value).into())
}

/// What lies in a directory that holds the data of another system's experiments.
const DATA: [&str; 8] = [
    "ud_english_ewt",
    "UD_English-EWT",
    "MNIST",
    "mnist",
    "train-images-idx3-ubyte",
    "train-images-idx3-ubyte.gz",
    "floor_img.png",
    "dinno_floorplan",
];

/// Takes away the data directory of another system's authors if their data are not there; then they are looked for where all
/// our data lie. Says so.
pub fn forget_data_dir(value: &mut Value, folder: &Path) -> Option<String> {
    let dir = folder.join(value.get("data_dir")?.as_str()?);
    if DATA.iter().any(|name| dir.join(name).exists()) {
        return None;
    }
    value.as_object_mut()?.shift_remove("data_dir");
    let ours =
        data_dir().map_or("nowhere: set HCDDL_DATA".to_owned(), |dir| format!("in `{}`", dir.display()));
    Some(format!("no data in `{}`, which the file names; looking {ours}", dir.display()))
}
