//! The submitted tasks of a study, and their folder. A later command attaches to them through `tasks.json`.

use super::{SlurmOptions, client};
use crate::app::engine::{Work, bundle};
use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const FOLDER: &str = "slurm";
const BUNDLE: &str = "bundle";
const TASKS: &str = "tasks.json";
const LOGS: &str = "logs";
/// What a worker needs besides its run. Python's includes PyTorch.
const PROGRAM_MEGABYTES: u64 = 256;
const PYTHON_MEGABYTES: u64 = 2048;
/// A task whose worker has reported an error leaves a file with its name and this ending among the results. It names the node.
pub(super) const ERROR: &str = ".error";

/// A task of a job array.
#[derive(Serialize, Deserialize)]
pub(super) struct Task {
    pub job: u64,
    pub index: usize,
    /// In order of execution.
    pub runs: Vec<u64>,
    /// Whether the last look at the queue did not find it.
    #[serde(skip)]
    pub is_missing: bool,
    /// The memory that was requested for it, unless the user or the cluster chose that.
    #[serde(default)]
    pub megabytes: Option<u64>,
}

impl Task {
    /// As `squeue` shows it.
    pub fn name(&self) -> String {
        format!("{}_{}", self.job, self.index)
    }
}

pub(super) struct Jobs {
    pub tasks: Vec<Task>,
    pub bundle: PathBuf,
    pub array_size_max: usize,
    /// The memory to request from now on.
    pub megabytes: Option<u64>,
    /// The nodes on which a worker has failed.
    pub excluded: BTreeSet<String>,
    folder: PathBuf,
    /// The options of every array.
    sbatch: Vec<String>,
}

/// Whether an earlier command has left jobs for the study in `dir`.
pub(in crate::app) fn has_jobs(dir: &Path) -> bool {
    dir.join(FOLDER).join(TASKS).exists()
}

impl Jobs {
    /// Writes the bundle, and adopts the tasks of an earlier command.
    pub fn open(options: &SlurmOptions, work: &Work<'_>) -> anyhow::Result<Self> {
        let config = client::Config::read()?;
        let array_size_max = config.array_size_max()?;
        let folder = std::path::absolute(work.dir.join(FOLDER))?;
        let bundle = folder.join(BUNDLE);
        let (results, collected) = (bundle.join(bundle::RESULTS), bundle.join(bundle::COLLECTED));
        for dir in [&results, &collected, &folder.join(LOGS)] {
            fs::create_dir_all(dir).with_context(|| format!("cannot create `{}`", dir.display()))?;
        }
        let needs = bundle::create(work, &options.node, bundle::Files::Shared, &bundle)?;
        let tasks: Vec<Task> =
            if has_jobs(work.dir) { bundle::read(&folder.join(TASKS))? } else { Vec::new() };
        // Failed runs and tasks get another try: the user may have removed the cause.
        let errors = tasks.iter().map(|task| results.join(task.name() + ERROR));
        for marker in work.runs.iter().map(|run| collected.join(run.to_string())).chain(errors) {
            let _ = fs::remove_file(marker);
        }
        let (cpus, gpus) = (options.node.cpus_per_run, options.node.gpus_per_run);
        let logs = folder.join(LOGS).display().to_string().replace('%', "%%");
        let mut sbatch = vec![
            format!("--job-name=hcddl-{}", work.study.name),
            format!("--output={logs}/%A_%a.log"),
            format!("--error={logs}/%A_%a.log"),
            "--open-mode=append".to_owned(),
        ];
        sbatch.extend((cpus > 1).then(|| format!("--cpus-per-task={cpus}")));
        sbatch.extend((gpus > 0.0).then(|| format!("--gres=gpu:{gpus}")));
        sbatch.extend(options.sbatch.iter().cloned());
        let estimate = work.study.memory_bytes().div_ceil(1 << 20)
            + if needs.python.is_some() { PYTHON_MEGABYTES } else { PROGRAM_MEGABYTES };
        let megabytes = config
            .default_megabytes(cpus as u64)
            .filter(|_| !options.sets_memory())
            .map(|default| default.max(estimate));
        Ok(Self { megabytes, excluded: BTreeSet::new(), tasks, bundle, array_size_max, folder, sbatch })
    }

    /// Submits one array with a task for each list of runs, and returns its id.
    pub fn submit(&mut self, lists: &[Vec<u64>]) -> anyhow::Result<u64> {
        let script = self.bundle.join(format!("array-{}.sh", std::time::UNIX_EPOCH.elapsed()?.as_micros()));
        bundle::write(&script, &self.script(lists))?;
        let mut last = vec![format!("--array=0-{}", lists.len() - 1)];
        last.extend(self.megabytes.map(|megabytes| format!("--mem={megabytes}M")));
        if !self.excluded.is_empty() {
            // sbatch takes only the last list.
            let own = self
                .sbatch
                .iter()
                .filter_map(|option| option.strip_prefix("--exclude=").or(option.strip_prefix("-x")));
            last.push(format!(
                "--exclude={}",
                own.chain(self.excluded.iter().map(String::as_str)).collect::<Vec<_>>().join(",")
            ));
        }
        let job = client::submit(
            &self.sbatch.iter().chain(&last).map(String::as_str).collect::<Vec<_>>(),
            &script.to_string_lossy(),
        )?;
        let tasks = lists.iter().cloned().enumerate();
        self.tasks.extend(tasks.map(|(index, runs)| Task {
            job,
            index,
            runs,
            is_missing: false,
            megabytes: self.megabytes,
        }));
        bundle::write(&self.folder.join(TASKS), &serde_json::to_string(&self.tasks)?)?;
        Ok(job)
    }

    fn script(&self, lists: &[Vec<u64>]) -> String {
        let mut script =
            format!("#!/bin/sh\nbundle={}\ncase $SLURM_ARRAY_TASK_ID in\n", bundle::quoted(&self.bundle));
        for (index, runs) in lists.iter().enumerate() {
            let runs: Vec<String> = runs.iter().map(u64::to_string).collect();
            script += &format!("{index}) set -- {} ;;\n", runs.join(" "));
        }
        let (launcher, results) = (bundle::LAUNCHER, bundle::RESULTS);
        // A code above 128 means a signal: that task is lost, and is submitted again.
        format!(
            r#"{script}esac
/bin/sh "$bundle/{launcher}" "$bundle" / "$@"
code=$?
if [ $code -gt 0 ] && [ $code -lt 128 ]; then
    echo "(exit code $code on $SLURMD_NODENAME)"
    report="$bundle/{results}/${{SLURM_ARRAY_JOB_ID}}_$SLURM_ARRAY_TASK_ID"
    echo "$SLURMD_NODENAME" >"$report" && mv "$report" "$report{ERROR}"
fi
exit $code
"#
        )
    }

    pub fn log(&self, task: &str) -> PathBuf {
        self.folder.join(LOGS).join(format!("{task}.log"))
    }

    /// The ids of the arrays.
    pub fn ids(&self) -> Vec<String> {
        self.tasks.iter().map(|task| task.job).collect::<BTreeSet<_>>().iter().map(u64::to_string).collect()
    }

    /// Removes everything but the logs.
    pub fn clean_up(&self) {
        let _ = fs::remove_file(self.folder.join(TASKS));
        let _ = fs::remove_dir_all(&self.bundle);
    }
}
