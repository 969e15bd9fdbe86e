//! `--from RUN`, for the commands that start a run.

use crate::app::Overrides;
use crate::cli::Usage;
use clap::Args;
use hcddl_runtime::record::rundir::file;
use std::path::PathBuf;

#[derive(Clone, Debug, Args)]
pub struct FromArgs {
    /// Go on training the model of this run, or a model file; SCENARIO defaults to the run's own
    #[arg(long, value_name = "RUN")]
    from: Option<PathBuf>,
}

impl FromArgs {
    pub fn scenario(&self, named: Option<&PathBuf>) -> Result<PathBuf, Usage> {
        match (named, &self.from) {
            (Some(file), _) => Ok(file.clone()),
            (None, Some(run)) if run.join(file::PLAN).is_file() => Ok(run.join(file::PLAN)),
            (None, Some(run)) => Err(Usage(format!(
                "--from: `{}` is not a run directory; name a scenario file too",
                run.display()
            ))),
            (None, None) => Err(Usage("name a scenario file".to_owned())),
        }
    }

    pub fn apply(&self, mut overrides: Overrides) -> anyhow::Result<Overrides> {
        if let Some(run) = &self.from {
            // What the scenario declares was about another model.
            overrides.sets.insert(0, "training.init_data=null".to_owned());
            overrides
                .sets
                .push(format!("training.init_from={}", serde_json::to_string(&std::path::absolute(run)?)?));
        }
        Ok(overrides)
    }
}
