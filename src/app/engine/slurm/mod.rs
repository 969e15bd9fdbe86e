//! Runs a study as a Slurm job array. Results travel through the study's directory, which all nodes must share.

mod client;
mod follow;
mod jobs;

pub(super) use follow::run;
pub(in crate::app) use jobs::has_jobs;

use super::NodeOptions;
use crate::app::Usage;
use serde::Deserialize;

/// Options of [`Engine::Slurm`](super::Engine::Slurm).
#[derive(Clone, Debug, Default, Deserialize)]
#[non_exhaustive]
pub struct SlurmOptions {
    /// Options for `sbatch`, each as one word: `--partition=short`.
    pub sbatch: Vec<String>,
    /// What a run needs on a node.
    pub node: NodeOptions,
}

/// Options of `sbatch` under which the jobs could not be followed: long and short name, and what to do instead.
const RESERVED: [(&str, Option<&str>, &str); 8] = [
    ("--array", Some("-a"), "limit the number of tasks with --threads"),
    ("--output", Some("-o"), "logs go to slurm/logs in the study's directory"),
    ("--error", Some("-e"), "logs go to slurm/logs in the study's directory"),
    ("--chdir", Some("-D"), "runs start in the current directory"),
    ("--clusters", Some("-M"), "set SLURM_CLUSTERS instead"),
    ("--wait", Some("-W"), "hcddl waits for the jobs itself"),
    ("--wrap", None, "hcddl writes the job script"),
    ("--test-only", None, "check the study with --dry-run"),
];

impl SlurmOptions {
    fn sets_memory(&self) -> bool {
        self.sbatch.iter().any(|option| option.starts_with("--mem=") || option.starts_with("--mem-per"))
            || ["NODE", "CPU", "GPU"]
                .iter()
                .any(|unit| std::env::var_os(format!("SBATCH_MEM_PER_{unit}")).is_some())
    }

    pub(super) fn check(&self) -> Result<(), Usage> {
        for option in &self.sbatch {
            let name = option.split('=').next().unwrap_or_default();
            if !name.starts_with('-') || name.contains(' ') || option.contains(" --") {
                return Err(Usage(format!(
                    "--sbatch: expected one option such as `--partition=short`, found `{option}`; repeat --sbatch for more"
                )));
            }
            for (long, short, instead) in RESERVED {
                // sbatch accepts abbreviations.
                if name.len() > 3 && long.starts_with(name)
                    || short.is_some_and(|short| name.starts_with(short))
                {
                    return Err(Usage(format!("--sbatch: `{option}` cannot be used; {instead}")));
                }
            }
        }
        self.node.check(false)
    }
}
