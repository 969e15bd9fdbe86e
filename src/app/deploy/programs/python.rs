//! The questions that a controller asks of the Python package that it runs in. `hcddl/_devices.py` answers them.

use crate::app::Usage;
use crate::app::session::Session;
use hcddl_deploy::deploy::controller::roster::PythonOptions;
use hcddl_deploy::deploy::inventory::Host;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// Calls a function by name. Its keyword arguments and its result are JSON.
type Bridge = fn(&str, &str) -> std::io::Result<String>;

/// Not an environment variable, which a native `hcddl` that Python starts would inherit.
static BRIDGE: OnceLock<Bridge> = OnceLock::new();

/// Declares that this process is a Python interpreter.
pub fn set_python_bridge(bridge: Bridge) {
    BRIDGE.get_or_init(|| bridge);
}

/// `None` outside Python.
fn ask<T: DeserializeOwned>(function: &str, arguments: &Value) -> anyhow::Result<Option<T>> {
    let Some(bridge) = BRIDGE.get() else { return Ok(None) };
    let answer = bridge(function, &arguments.to_string()).map_err(|error| Usage(error.to_string()))?;
    Ok(serde_json::from_str(&answer)?)
}

pub fn is_interpreter(path: &Path) -> bool {
    BRIDGE.get().is_some() && std::env::current_exe().is_ok_and(|running| running == path)
}

#[derive(Deserialize)]
pub struct Installation {
    /// The folder of the package.
    pub package: PathBuf,
    /// What pip built it from, in the form of `deploy build --source`.
    pub source: Option<String>,
}

pub fn installation() -> anyhow::Result<Option<Installation>> {
    ask("installation", &json!({}))
}

/// The modules that nodes must import; none if the run needs no Python.
pub fn modules(session: &Session<'_>) -> anyhow::Result<Vec<String>> {
    Ok(ask("modules", &json!({"scenario": session.effective()?}))?.unwrap_or_default())
}

/// A command that starts hcddl in this interpreter, with these modules.
pub fn local_launcher(modules: &[String]) -> anyhow::Result<Option<String>> {
    ask("local_launcher", &json!({"modules": modules}))
}

/// How a host gets its Python environment.
#[derive(Deserialize)]
pub struct Setup {
    /// Local files, and their paths on the host.
    pub files: Vec<(PathBuf, String)>,
    /// Runs after the files have arrived, and prints the path of the command that starts hcddl.
    pub script: String,
}

pub fn setup(
    (modules, options): (&[String], &PythonOptions),
    (host, base, architecture): (&Host, &str, &str),
    scratch: &Path,
) -> anyhow::Result<Option<Setup>> {
    let host =
        json!({"base": base, "architecture": architecture, "program": host.program, "is_local": host.local});
    let (options, scratch) = (serde_json::to_value(options)?, serde_json::to_value(scratch)?);
    ask("setup", &json!({"modules": modules, "options": options, "host": host, "scratch": scratch}))
}
