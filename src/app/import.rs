//! Converts other frameworks' configurations into scenarios.

use crate::app::{Context, Usage};
use hcddl_import::addition::given;
use hcddl_import::{Became, Given};
use hcddl_plan::scenario::{self, data_files};
use hcddl_runtime::record::rundir::file_name;
use std::fs;
use std::path::{Path, PathBuf};

/// Returns the name and the YAML text of each scenario.
pub fn convert(
    cx: &Context<'_>,
    files: &[PathBuf],
    absolute_paths: bool,
) -> anyhow::Result<Vec<(String, String)>> {
    let given: Result<Vec<Given>, _> = files.iter().map(|path| given(path)).collect();
    let mut import = hcddl_import::import(given?)?;
    if absolute_paths {
        // It is read from the scenario's folder, which may be another one.
        for meant in &mut import.meant {
            // Data lie where the file says, seen from its own folder, if they are there.
            let folder = files.first().and_then(|file| file.parent()).unwrap_or(Path::new(""));
            meant.notes.extend(data_files::forget_data_dir(&mut meant.scenario, folder));
            for (key, folder) in [("/training/init_from", Path::new("")), ("/data_dir", folder)] {
                if let Some(written) = meant.scenario.pointer_mut(key)
                    && let Some(path) = written.as_str()
                {
                    *written = std::path::absolute(folder.join(path))?.to_string_lossy().into();
                }
            }
        }
    }
    for setting in import.settings.iter().filter(|setting| setting.became == Became::Unknown) {
        cx.warn(&setting.to_string());
    }
    let texts: Vec<(String, String)> =
        import.meant.iter().map(|meant| (meant.name.clone(), import.yaml(meant))).collect();
    for ((name, text), meant) in texts.iter().zip(&import.meant) {
        // Where ways of robots lie with the data only these can tell: `hcddl check` reads them.
        let needs_data = meant.scenario.pointer("/topology/along").is_some();
        let resolved =
            scenario::parse(name, text, &[]).and_then(|written| scenario::resolve(&written, cx.registry));
        if let Err(error) = resolved
            && !needs_data
        {
            cx.warn(&format!("the scenario does not run as it is: {error}"));
        }
    }

    Ok(texts)
}

/// Writes one scenario to the file `out`, or several into that directory.
pub fn write(out: &Path, texts: &[(String, String)], force: bool) -> anyhow::Result<Vec<PathBuf>> {
    let several = texts.len() > 1;
    let paths: Vec<PathBuf> = match several {
        true => texts.iter().map(|(name, _)| out.join(format!("{}.yml", file_name(name)))).collect(),
        false => vec![out.to_owned()],
    };
    if let Some(path) = paths.iter().find(|path| path.exists() && !force) {
        let problem = format!("`{}` exists; choose another path, or replace it with --force", path.display());
        return Err(Usage(problem).into());
    }
    let cannot =
        |path: &Path, error: std::io::Error| Usage(format!("cannot write `{}`: {error}", path.display()));
    if several {
        fs::create_dir_all(out).map_err(|error| cannot(out, error))?;
    }
    for (path, (_, text)) in paths.iter().zip(texts) {
        fs::write(path, text).map_err(|error| cannot(path, error))?;
    }
    Ok(paths)
}
