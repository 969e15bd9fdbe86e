//! `hcddl import FILE...`

use super::{Ending, Usage, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::compat::{self, Became, Given, Import};
use hcddl_plan::scenario::{self, data_files, load};
use hcddl_sim::record::rundir::file_name;
use std::fs;
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
pub struct ImportArgs {
    /// The files of one configuration, for example `env.sh hostfile`
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// Output file, or a directory if the configuration yields several scenarios
    #[arg(long, value_name = "PATH")]
    out: Option<PathBuf>,
    /// Replace files that exist
    #[arg(long, requires = "out")]
    force: bool,
}

pub fn execute(args: &ImportArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let given: Result<Vec<Given>, _> = args.files.iter().map(|path| load::given(path)).collect();
    let mut import = compat::import(given?)?;
    if args.out.is_some() {
        // It is read from the scenario's folder, which may be another one.
        for meant in &mut import.meant {
            // Data lie where the file says, seen from its own folder, if they are there.
            let folder = args.files.first().and_then(|file| file.parent()).unwrap_or(Path::new(""));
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
        output::note("warning", &setting.to_string());
    }
    let texts: Vec<(String, String)> =
        import.meant.iter().map(|meant| (meant.name.clone(), import.yaml(meant))).collect();
    for ((name, text), meant) in texts.iter().zip(&import.meant) {
        // Where ways of robots lie with the data only these can tell: `hcddl check` reads them.
        let needs_data = meant.scenario.pointer("/topology/along").is_some();
        let resolved =
            scenario::parse(name, text, &[]).and_then(|written| scenario::resolve(&written, registry));
        if let Err(error) = resolved
            && !needs_data
        {
            output::note("warning", &format!("the scenario does not run as it is: {error}"));
        }
    }
    match &args.out {
        Some(out) => write(out, &import, &texts, args.force)?,
        None => {
            if texts.len() > 1 {
                let all = format!("{} scenarios; `--out DIR` writes each to a file of its own", texts.len());
                output::note("note", &all);
            }
            let texts: Vec<String> = texts.into_iter().map(|(_, text)| text).collect();
            output::result(&texts.join("---\n"))?;
        }
    }
    Ok(Ending::Done)
}

fn write(out: &Path, import: &Import, texts: &[(String, String)], force: bool) -> anyhow::Result<()> {
    let several = import.meant.len() > 1;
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
        let file = path.display();
        output::result(&format!("wrote {file}; next: hcddl check {file}, then hcddl sim {file}\n"))?;
    }
    Ok(())
}
