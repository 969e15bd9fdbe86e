//! `hcddl node --join --own-program`: a device that takes a fixed set of requests instead of scripts. It chooses every
//! program and path itself, and stores what it receives as plain, non-executable files.

mod inspect;

use super::device::Terms;
use super::frame::{Frame, hear};
use crate::deploy::agent::status;
use crate::deploy::controller::action::Action;
use crate::deploy::controller::map_shared;
use crate::deploy::controller::{HostRecord, fetch, probe};
use crate::deploy::inventory::Host;
use crate::deploy::remote::{Remote, RemoteError, pack_script, quote, sha256};
use hcddl_files::atomic::move_file;
use serde::{Deserialize, Serialize};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::Duration;
use tokio::io::AsyncRead;

const INPUT_BYTES_MAX: usize = 1 << 30;

/// All that a controller can ask of a restricted device.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Probe,
    /// The input is a question about the device's data folder.
    Survey,
    /// The input is the archive of a run.
    Install {
        run: String,
    },
    /// The input is a node's samples.
    Store,
    Pack {
        run: String,
        names: Vec<String>,
    },
    Act {
        run: String,
        action: Action,
    },
}

impl Request {
    pub fn encode(&self) -> String {
        serde_json::to_string(self).expect("plain data")
    }
}

/// Why a request is not carried out.
#[derive(Debug, thiserror::Error)]
pub(super) enum Refusal {
    #[error("with --own-program it runs no scripts and no other programs")]
    Code,
    #[error("{0:?} is not a name or file of a run")]
    Name(String),
    #[error("it runs hcddl {own}, the controller {0}; install the same version on both", own = hcddl_plan::release::VERSION)]
    Version(String),
    #[error("it installs no services; remove `deploy.autostart`")]
    Autostart,
    #[error("it trains only on its --data-dir; set `deploy.data: local`")]
    OtherData,
    #[error("it shares no data; start it with --data-dir, or set `deploy.data: push`")]
    NoData,
    #[error("the scenario names {0:?}, which is outside its --data-dir")]
    Path(String),
    #[error("{0} of the run is missing or damaged")]
    Damaged(&'static str),
    #[error("it accepts files of at most {INPUT_BYTES_MAX} bytes")]
    TooLarge,
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Write(#[from] RemoteError),
}

/// Carries out a request, or returns the device's own script that does.
pub(super) async fn handle(
    terms: &Terms,
    text: &str,
    connection: &mut (impl AsyncRead + Unpin),
) -> Result<Option<String>, Refusal> {
    let request = serde_json::from_str(text).map_err(|_| Refusal::Code)?;
    let home = std::env::var("HOME").map_err(|_| io::Error::other("HOME is not set"))?;
    let program = hcddl_files::program()?.display().to_string();
    // A directory of its own, so that it never starts a run that was installed without these checks.
    let host = HostRecord {
        host: Host::here(),
        base: format!("{home}/.hcddl/restricted"),
        program,
        nodes: Vec::new(),
    };
    let here = Remote::connect(&host.host, Duration::ZERO, Path::new("")).await?;
    Ok(match request {
        Request::Probe => Some(probe::SCRIPT.to_owned()),
        Request::Survey => Some(format!("exec {} survey", quote(&host.program))),
        Request::Act { run, action } => {
            action.argument().map(checked).transpose()?;
            Some(action.script(&host, checked(&run)?))
        }
        Request::Pack { run, names } => {
            let results = fetch::OF_HOST.into_iter().chain(["nodes"]);
            let wanted: Vec<&str> =
                results.filter(|result| names.iter().any(|name| name == result)).collect();
            Some(pack_script(&host.run_dir(checked(&run)?), &wanted))
        }
        Request::Install { run } => {
            let archive = inspect::rebuild(terms, checked(&run)?, &read_input(connection).await?)?;
            here.unpack(&host.run_dir(&run), &archive, status::FILE).await?;
            None
        }
        Request::Store => {
            store(connection, &Path::new(&host.base).join("data")).await?;
            None
        }
    })
}

/// A single path component that is no option either.
fn checked(name: &str) -> Result<&str, Refusal> {
    let is_plain = name.chars().all(|c| c.is_alphanumeric() || matches!(c, '.' | '_' | '-'));
    if is_plain && !name.is_empty() && !name.starts_with(['.', '-']) {
        Ok(name)
    } else {
        Err(Refusal::Name(name.to_owned()))
    }
}

/// Keeps the input under its hash. It may be a base model that is larger than the device's memory.
async fn store(connection: &mut (impl AsyncRead + Unpin), folder: &Path) -> Result<(), Refusal> {
    std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    let mut file = tempfile::NamedTempFile::new_in(folder)?;
    copy_input(connection, &mut file).await?;
    let keep = move || move_file(file.path(), &file.path().with_file_name(sha256(&map_shared(file.path())?)));
    Ok(tokio::task::spawn_blocking(keep).await.map_err(io::Error::other)??)
}

async fn read_input(connection: &mut (impl AsyncRead + Unpin)) -> Result<Vec<u8>, Refusal> {
    let mut input = Vec::new();
    copy_input(connection, &mut input).await.map(|()| input)
}

async fn copy_input(
    connection: &mut (impl AsyncRead + Unpin),
    to: &mut impl io::Write,
) -> Result<(), Refusal> {
    let mut len = 0;
    loop {
        match hear(connection).await? {
            Frame::Input(bytes) if bytes.is_empty() => return Ok(()),
            Frame::Input(bytes) if len + bytes.len() > INPUT_BYTES_MAX => return Err(Refusal::TooLarge),
            Frame::Input(bytes) => {
                len += bytes.len();
                to.write_all(&bytes)?;
            }
            _ => {}
        }
    }
}
