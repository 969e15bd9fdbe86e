//! From a file or a text to what a scenario says, with the files that it names.

use super::data_files::{data_dir, forget_data_dir, own_files, sites_dir};
use super::file::ScenarioFile;
use super::importer::{Imported, importer};
use super::measured::fedscale::Pickles;
use super::{Source, Written, aliases, laid_in, schema};
use crate::plan::schedule::ScheduleFile;
use hcddl_domain::Pick;
use hcddl_domain::error::UserError;
use hcddl_domain::table::nearest;
use hcddl_domain::text;
use hcddl_protocol::topology::Topology;
use serde_json::Value;
use std::cell::RefCell;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Reads a scenario and the topology file that it names; makes its paths relative to the working directory.
/// `sets` are `--set path=value` options.
///
/// # Errors
/// [`UserError`] when a file cannot be read or is not understood.
pub fn load(path: &Path, sets: &[String]) -> Result<Written, UserError> {
    Base::read(path)?.with(|source, value| source.apply_sets(value, sets))
}

/// A scenario that was read but not yet understood: many scenarios can be made from it.
#[derive(Clone, Debug)]
pub struct Base {
    source: Source,
    value: Value,
    folder: PathBuf,
    /// Its name, unless it names itself.
    name: Option<String>,
    /// Whether another system wrote it: its data may lie elsewhere than at its authors.
    foreign: bool,
    /// What its reader should know.
    notes: Vec<String>,
    pickles: Arc<Pickles>,
}

impl Base {
    /// Reads a scenario file; `-` is the standard input, whose paths start from the working directory.
    ///
    /// # Errors
    /// [`UserError`] when it cannot be read or is not YAML.
    pub fn read(path: &Path) -> Result<Self, UserError> {
        let (source, value) = read_value(path)?;
        let foreign = (importer().recognises)(&value);
        if path == Path::new("-") {
            return Ok(Self {
                source,
                value,
                folder: PathBuf::new(),
                name: None,
                foreign,
                notes: Vec::new(),
                pickles: Arc::default(),
            });
        }
        let folder = path.parent().unwrap_or(Path::new("")).to_owned();
        let name = path.file_stem().map(|stem| stem.to_string_lossy().into_owned());
        Ok(Self { source, value, folder, name, foreign, notes: Vec::new(), pickles: Arc::default() })
    }

    /// The scenarios that a configuration of another system means, where they are several: each on its own.
    ///
    /// # Errors
    /// [`UserError`] for unknown keys and what that system itself would not accept.
    pub fn parts(&self) -> Result<Option<Vec<Self>>, UserError> {
        let all = (importer().all)(&self.source, &self.value)?;
        let part = |Imported { name, source, scenario, notes }| Self {
            source,
            value: scenario,
            folder: self.folder.clone(),
            name: Some(name),
            foreign: true,
            notes,
            pickles: Arc::default(),
        };
        Ok((all.len() > 1).then(|| all.into_iter().map(part).collect()))
    }

    /// A scenario that is part of another file; paths in it start from `folder`.
    #[must_use]
    pub fn inline(source: Source, value: Value, folder: &Path, name: &str) -> Self {
        Self {
            source,
            value,
            folder: folder.to_owned(),
            name: Some(name.to_owned()),
            foreign: false,
            notes: Vec::new(),
            pickles: Arc::default(),
        }
    }

    /// The name of the scenario, or of its file.
    #[must_use]
    pub fn name(&self) -> &str {
        self.value["name"].as_str().or(self.name.as_deref()).unwrap_or("scenario")
    }

    /// Reads the files that the scenario names as the release of a stored study did.
    #[doc(hidden)]
    pub fn read_files_as(&mut self, behaviour: hcddl_domain::behaviour::Behaviour) {
        self.source.behaviour = behaviour;
    }

    /// What was written.
    #[must_use]
    pub fn value(&self) -> &Value {
        &self.value
    }

    /// The scenario with something laid over it, its paths relative to the working directory.
    ///
    /// # Errors
    /// [`UserError`] when a file that it names cannot be read, or it is not understood.
    pub fn with(
        &self,
        change: impl FnOnce(&mut Source, &mut Value) -> Result<(), UserError>,
    ) -> Result<Written, UserError> {
        let Self { source, value, folder, name, foreign, mut notes, pickles } = self.clone();
        let mut elsewhere = None;
        let mut written = interpret(source, value, change, |source, value| {
            if foreign && !source.is_set("data_dir") {
                elsewhere = forget_data_dir(value, &folder);
            }
            notes.extend(laid_in::read(source, value, &folder, &pickles)?);
            Ok(())
        })?;
        written.notes.extend(notes.into_iter().chain(elsewhere));
        let file = &mut written.file;
        file.name = file.name.take().or(name);
        file.data_dir = match file.data_dir.take() {
            Some(dir) => Some(folder.join(dir)),
            None => data_dir(),
        };
        // Another system's files name it from the working directory already.
        let is_found = foreign && !written.source.is_set("training.init_from");
        file.training.init_from =
            file.training.init_from.take().map(|file| if is_found { file } else { folder.join(file) });
        file.training
            .init_from
            .iter_mut()
            .filter(|path| path.is_dir())
            .for_each(|run| run.push("model.safetensors"));
        file.sites = file.sites.take().map(|dir| sites_dir(&dir, &folder, file.data_dir.as_deref()));
        // The files of sites are relative to each site's folder.
        if let Some(data) = own_files(&file.data, &folder).filter(|_| !file.has_sites()) {
            file.data = data;
        }
        if let Some(name) = file.schedule.take() {
            let path = folder.join(name);
            load_schedule(&mut written, &path).map_err(|error| match error.line {
                Some(_) => error,
                None => {
                    let message = format!("the schedule `{}`: {}", path.display(), error.message);
                    let next_step = "the path is relative to the scenario's folder";
                    written.source.error("schedule", message, "", next_step)
                }
            })?;
        }
        written.locate_model(&folder)?;
        written.locate_app(&folder);
        written.source.locate_python_file(&folder);
        unread_topology(&written, &folder)?;
        if let Some(name) = file_name(&written.file.topology) {
            let path = folder.join(name);
            let text = read(&path).map_err(|error| {
                let message = format!("the topology file `{}`: {}", path.display(), error.message);
                let next_step = "the path is relative to the scenario's folder";
                written.source.error("topology", message, "", next_step)
            })?;
            let (source, mut value) = Source::read(&path.display().to_string(), &text)?;
            laid_in::read_topology(&source, &mut value, "", path.parent().unwrap_or(Path::new("")))?;
            written.topology = Some((value, source));
        }
        Ok(written)
    }
}

/// Reads a scenario, or a configuration of another system, from text; `sets` are `--set path=value` options.
///
/// # Errors
/// [`UserError`] with file, line and path for anything that is not understood.
pub fn parse(file: &str, text: &str, sets: &[String]) -> Result<Written, UserError> {
    let (source, value) = (importer().read)(file, text)?;
    interpret(source, value, |source, value| source.apply_sets(value, sets), |_, _| Ok(()))
}

/// Whether a file holds what belongs under a scenario's key `topology`.
fn is_topology(value: &Value) -> bool {
    let has = |key: &str| value.get(key).is_some();
    let says_who = ["workers", "fanout", "servers"].into_iter().any(has);
    !has("topology") && (says_who || value.get("peers").is_some_and(|peers| !peers.is_object()))
}

/// A key that is unknown where it is written may be known elsewhere: `rounds` is `training.rounds`.
fn elsewhere(mut error: UserError) -> UserError {
    let name = error.message.strip_prefix("unknown key `").and_then(|rest| rest.strip_suffix('`'));
    let Some(name) = name else { return error };
    error.allowed = aliases::standard_siblings(&error.path, &error.allowed);
    error.allowed.extend(super::whole::added_beside(&error.path).iter().map(|key| format!(", {key}")));
    if let Some(near) = nearest(name, error.allowed.split(", ")) {
        error.next_step = format!("did you mean `{near}`?");
    }
    let paths = schema::paths_of(name);
    if !paths.is_empty() {
        let paths: Vec<String> = paths.iter().take(3).map(|path| format!("`{path}`")).collect();
        error.next_step = format!("did you mean {}?", paths.join(" or "));
    }
    error
}

/// A scenario from a value and its places: `change` is laid over what was written, `prepare` reads the files that it
/// names.
fn interpret(
    mut source: Source,
    value: Value,
    change: impl FnOnce(&mut Source, &mut Value) -> Result<(), UserError>,
    prepare: impl FnOnce(&Source, &mut Value) -> Result<(), UserError>,
) -> Result<Written, UserError> {
    let (mut value, notes) = (importer().convert)(&mut source, value)?;
    change(&mut source, &mut value)?;
    if is_topology(&value) {
        let next_step = format!("write a scenario with `topology: {}` and a `model`", source.file);
        return Err(UserError::in_file(&source.file, "is a topology, not a scenario", next_step));
    }
    if value.get("decisions").is_some() && value.get("topology").is_none() {
        let next_step = format!("play it with `hcddl sim SCENARIO --schedule {}`", source.file);
        return Err(UserError::in_file(
            &source.file,
            "is a schedule of `hcddl explore`, not a scenario",
            next_step,
        ));
    }
    if value.get("scenario").is_some() && value.get("topology").is_none() {
        let next_step = format!("run it with `hcddl study {}`", source.file);
        return Err(UserError::in_file(&source.file, "is a study, not a scenario", next_step));
    }
    let app = super::flower::take(&mut source, &mut value)?;
    aliases::translate(&mut source, &mut value)?;
    prepare(&source, &mut value)?;
    source.take_added_keys(&mut value)?;
    if let Some(app) = app {
        value["learner"] = app;
    }
    let file = typed(&source, value)?;
    Ok(Written { file, source, topology: None, schedule: None, notes })
}

/// A function of its own, so that the code that reads all keys is compiled once and not for each `change`.
fn typed(source: &Source, value: Value) -> Result<ScenarioFile, UserError> {
    let has_model = value.get("model").is_some();
    let file: ScenarioFile = source.typed(value).map_err(elsewhere)?;
    if file.learner.is_none() && !has_model {
        return Err(source.error("model", "the key `model` is missing", "", "add it"));
    }
    Ok(file)
}

/// Reads the file of decided delays that the scenario shall follow.
///
/// # Errors
/// [`UserError`] when it cannot be read or is not understood.
pub fn load_schedule(written: &mut Written, path: &Path) -> Result<(), UserError> {
    let (source, value) = Source::read(&path.display().to_string(), &read(path)?)?;
    written.file.schedule = Some(path.to_owned());
    set_schedule(written, source, value)
}

/// As [`load_schedule`], for one that was read.
#[doc(hidden)]
pub fn set_schedule(written: &mut Written, source: Source, value: Value) -> Result<(), UserError> {
    written.schedule = Some((source.typed::<ScheduleFile>(value)?, source));
    Ok(())
}

/// A topology that is written in a file of its own.
fn file_name(topology: &Pick<Topology>) -> Option<&str> {
    let text = topology.value().as_str()?;
    [".yml", ".yaml"].iter().any(|ending| super::laid_in::has_ending(text, ending)).then_some(text)
}

/// Tells about a topology that names a file of another form than what is read.
fn unread_topology(written: &Written, folder: &Path) -> Result<(), UserError> {
    let Some(name) =
        written.file.topology.value().as_str().filter(|_| file_name(&written.file.topology).is_none())
    else {
        return Ok(());
    };
    let path = folder.join(name);
    if !name.contains(['.', '/']) || !path.is_file() {
        return Ok(());
    }
    let message = format!("the file `{}` has an unsupported format", path.display());
    let next = "write its links as `{name: links, peers: [a, b], links: [[a, b]]}`, here or in a file that ends in .yml";
    let allowed = "the name of a topology, or a file .yml, .yaml, .graphml, .csv, .edges, .edgelist or .txt";
    Err(written.source.error("topology", message, allowed, next))
}

/// A file's places and its value, in whichever notation it has; `-` is the standard input.
#[doc(hidden)]
pub fn read_value(path: &Path) -> Result<(Source, Value), UserError> {
    match path == Path::new("-") {
        true => (importer().read)("standard input", &read_stdin()?),
        false => (importer().read)(&path.display().to_string(), &read(path)?),
    }
}

thread_local! {
    static INPUT: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Runs `work`, for which `-` is this text instead of the standard input, if there is one.
pub fn with_input<T>(text: Option<String>, work: impl FnOnce() -> T) -> T {
    INPUT.set(text);
    let result = work();
    INPUT.set(None);
    result
}

/// The text of the standard input.
fn read_stdin() -> Result<String, UserError> {
    if let Some(text) = INPUT.with_borrow(Clone::clone) {
        return Ok(text);
    }
    let mut bytes = Vec::new();
    let read = std::io::stdin().lock().take(STDIN_MAX + 1).read_to_end(&mut bytes);
    let fail = |problem: String| UserError::in_file("standard input", problem, "pipe a scenario into it");
    read.map_err(|error| fail(format!("cannot be read: {error}")))?;
    if bytes.len() as u64 > STDIN_MAX {
        return Err(fail(format!("has more than {STDIN_MAX} bytes")));
    }
    text::decode(bytes).map_err(fail)
}

/// Bytes of a scenario on the standard input at most.
const STDIN_MAX: u64 = 64 << 20;

/// The text of a file.
///
/// # Errors
/// When it cannot be read or is not UTF-8.
pub fn read(path: &Path) -> Result<String, UserError> {
    let name = path.display().to_string();
    let bytes = std::fs::read(path).map_err(|error| {
        UserError::in_file(&name, format!("cannot be read: {error}"), "check the path and the permissions")
    })?;
    text::decode(bytes).map_err(|problem| UserError::in_file(&name, problem, "save it as UTF-8 text"))
}

#[cfg(test)]
mod tests;
