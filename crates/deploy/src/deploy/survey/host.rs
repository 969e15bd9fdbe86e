//! A host's side of the survey. Everything that this file returns leaves the device.

use super::{DataDir, Replica, Request, Task, UNVERIFIED, refusal};
use crate::deploy::site::{Journal, Policy};
use anyhow::Context as _;
use hcddl_domain::OptionError;
use hcddl_domain::digest::of_bytes;
use hcddl_learn::data::readers::listed;
use hcddl_learn::data::{self, DataContext};
use hcddl_learn::limits::Refusal;
use hcddl_learn::sites::{Site, SiteReader, SiteSchema, assign, at_site, name_of};
use hcddl_learn::split::read;
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use serde_json::{Value, json};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

fn variable(name: &str) -> Option<PathBuf> {
    std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from)
}

/// The folder that the device's owner chose, which overrides what the controller names.
fn pinned() -> Option<PathBuf> {
    variable("HCDDL_SITE")
}

impl DataDir {
    /// The folder of each node.
    pub(super) fn folders(&self) -> Result<Vec<PathBuf>, OptionError> {
        let hint = "set the inventory variable `hcddl_data` to this host's data folder (on a registered device, --data-dir)";
        let dir = pinned().or_else(|| self.dir.as_deref().map(below_home));
        let dir = dir.ok_or_else(|| refusal("`deploy.data: local` needs a folder on this host", hint))?;
        if let Err(error) = std::fs::read_dir(&dir)
            && !dir.is_file()
        {
            return Err(refusal(format!("cannot open the folder `{}`: {error}", dir.display()), hint));
        }
        if self.has_subfolders { assign(&dir, &self.nodes) } else { Ok(vec![dir]) }
    }
}

/// `~/data` and `data` both start at the home directory, as they would in an SSH command.
fn below_home(dir: &str) -> PathBuf {
    let dir = Path::new(dir);
    variable("HOME").unwrap_or_default().join(dir.strip_prefix("~").unwrap_or(dir))
}

/// The reply to a request, as one line of JSON. It may change the working directory, so it needs a process of its own.
#[must_use]
pub fn answer(request: &Request, registry: &Registry) -> String {
    let reply = execute(request, registry).map_err(|error| error.to_string());
    if let Some(journal) = Journal::of_process() {
        journal.say(&format!("asked to {}", describe(request)));
        reply.as_ref().err().into_iter().for_each(|error| journal.say(error));
    }
    let reply = json!(reply);
    // In ASCII, because the program's output replaces invisible characters, which a category may contain.
    let mut line = "\n".to_owned();
    for unit in reply.to_string().encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte @ b' '..=b'~') => line.push(char::from(byte)),
            _ => line += &format!("\\u{unit:04x}"),
        }
    }
    line + "\n"
}

fn describe(request: &Request) -> String {
    match &request.task {
        Task::Describe(_, SiteSchema::Table(agreed)) => {
            let schema = &agreed.schema;
            let inputs: Vec<&String> = schema.features.iter().map(|feature| &feature.name).collect();
            let outputs: Vec<&String> =
                schema.label.iter().chain(schema.targets.iter().map(|target| &target.name)).collect();
            format!("predict {} from {}", listed(&outputs, 20), listed(&inputs, 100))
        }
        Task::Summarise(_) => format!("summarise the data as `{}`", request.data.choice.name),
        Task::Describe(..) | Task::Fingerprint(_) => {
            format!("load the data as `{}`", request.data.choice.name)
        }
    }
}

fn execute(request: &Request, registry: &Registry) -> Result<Value, OptionError> {
    match (Policy::of_process(), &request.task) {
        (None, _) => {}
        (Some(policy), Task::Fingerprint(_)) => {
            policy.check_unconfined(&request.data.choice).map_err(Refusal::into_option_error)?
        }
        (Some(policy), task) => policy
            .check_noise(
                request.is_private && matches!(task, Task::Describe(..)),
                "the run needs `training.privacy` with secret noise",
            )
            .map_err(Refusal::into_option_error)?,
    }
    match &request.task {
        Task::Summarise(data_dir) => each_site(request, data_dir, registry, |reader, folder, site| {
            Ok(json!((name_of(folder), reader.summarise(site))))
        }),
        Task::Describe(data_dir, schema) => each_site(request, data_dir, registry, |reader, folder, site| {
            let mut description =
                reader.describe(&name_of(folder), &reader.load(site, schema)?, request.is_private);
            if request.is_private || Policy::of_process().is_some() {
                super::withheld::keep(folder, &mut description.record);
            }
            Ok(json!(description))
        }),
        Task::Fingerprint(dir) => {
            // Datasets also look for files in the working directory, which nodes do not share with this process.
            let has_entered = std::env::set_current_dir(dir).is_ok();
            let is_confined = has_entered && stays_inside(&json!(request.data.choice), dir);
            if pinned().is_some_and(|own| own != *dir || !is_confined) {
                return Err(refusal("it trains only on its --data-dir", "set `deploy.data: local`"));
            }
            Ok(json!(replica(&request.data, request.seed, dir, registry)?))
        }
    }
}

/// Whether every text among some options, taken as a path, is below `dir`.
fn stays_inside(options: &Value, dir: &Path) -> bool {
    match options {
        Value::String(text) => dir.join(text).starts_with(dir) && !text.split('/').any(|part| part == ".."),
        Value::Array(items) => items.iter().all(|item| stays_inside(item, dir)),
        Value::Object(map) => map.values().all(|item| stays_inside(item, dir)),
        _ => true,
    }
}

fn each_site(
    request: &Request,
    data_dir: &DataDir,
    registry: &Registry,
    report: impl Fn(&SiteReader<'_>, &Path, &dyn Site) -> Result<Value, OptionError>,
) -> Result<Value, OptionError> {
    let reader = SiteReader::new(&request.data, request.seed, request.shard_limit, registry)?
        .redacting()
        .within(Policy::of_process().map(Policy::limits));
    let one = |folder: PathBuf| {
        let name = name_of(&folder);
        reader
            .open(&folder)
            .and_then(|site| report(&reader, &folder, &*site))
            .map_err(|error| at_site(&name, error))
    };
    data_dir.folders()?.into_iter().map(one).collect()
}

fn replica(data: &data::Request, seed: u64, dir: &Path, registry: &Registry) -> Result<Replica, OptionError> {
    let has_dir = dir.is_dir();
    let hint = "`deploy.data: DIR` needs the whole dataset on every host, servers included; with `deploy.data: local` \
                only workers hold data, and they agree on its shape and classes";
    let context = DataContext { data_dir: Some(dir.to_owned()), seed };
    let (data, _) = read(data, &context, registry).map_err(|error| match has_dir {
        true => OptionError { hint: hint.to_owned(), ..error },
        false => refusal(format!("there is no folder `{}`", dir.display()), hint),
    })?;
    let mut size = format!("{} training and {} test samples", data.train.len(), data.test.len());
    if let Some(last) = data.train.largest_label() {
        size += &format!(" in {} classes", last + 1);
    }
    let content = json!([data.fingerprint().to_string(), data.names, data.table_schema()]);
    Ok(Replica { fingerprint: of_bytes(content.to_string().as_bytes()).to_string(), size, has_dir })
}

/// Verifies the data in `dir`, if the controller could not reach this host when the run began.
///
/// # Errors
/// When it differs from the data of the other hosts.
pub fn same_data(run: &Path, host: &str, dir: &Path, plan: &Plan, registry: &Registry) -> anyhow::Result<()> {
    let text = match std::fs::read_to_string(run.join(UNVERIFIED)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        read => read.with_context(|| format!("cannot read `{UNVERIFIED}`"))?,
    };
    if text.lines().skip(1).any(|name| name == host) {
        let own = replica(&plan.dataset()?, plan.seeds.data, dir, registry)?;
        anyhow::ensure!(
            text.lines().next() == Some(&own.fingerprint),
            "the data in `{}` differs from that of the other hosts; copy it again",
            dir.display()
        );
    }
    Ok(())
}
