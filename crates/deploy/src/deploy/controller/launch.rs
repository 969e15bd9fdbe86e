//! Brings a run to a host, starts it, stops it, removes it.

use super::action::Action;
use super::binary::build_step;
use super::parcel::{LAST, Parcel};
use super::record::HostRecord;
use crate::deploy::agent::{AgentStatus, Order};
use crate::deploy::bundle::BundleFile;
use crate::deploy::join::Request;
use crate::deploy::remote::{Program, Remote, RemoteError, quote, sha256};

/// What was brought to a host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Launched {
    /// Whether the program was pushed; else it was there.
    pub program: bool,
    /// Data files that were pushed; the others were there.
    pub data: usize,
}

/// Brings program, data and the files of the run to a host. Nothing is started.
///
/// # Errors
/// [`RemoteError`]; also when the program does not run there.
pub async fn launch(
    remote: &Remote,
    host: &HostRecord,
    machine: &str,
    program: Option<&Program>,
    parcel: &Parcel,
) -> Result<Launched, RemoteError> {
    if remote.is_restricted() {
        return offer(remote, host, parcel).await;
    }
    let mut launched = Launched { program: install(remote, host, machine, program).await?, data: 0 };
    for (hash, bytes) in parcel.data_of(&host.host.name) {
        let path = format!("{}/data/{hash}", host.base);
        launched.data += usize::from(remote.push(&path, &bytes, &hash).await?);
    }
    launched.data += push_shared(remote, host, parcel).await?;
    let archive = parcel.archive(&host.host.name);
    remote.unpack(&host.run_dir(&parcel.deployment.run), &archive, LAST).await?;
    Ok(launched)
}

/// Pushes the shared files that a host lacks, and returns their number.
pub(super) async fn push_shared(
    remote: &Remote,
    host: &HostRecord,
    parcel: &Parcel,
) -> Result<usize, RemoteError> {
    let mut pushed = 0;
    for (_, hash, file) in parcel.shared_of(&host.host.name) {
        let bytes = &mapped(remote, file)?;
        pushed += usize::from(remote.push(&format!("{}/data/{hash}", host.base), bytes, hash).await?);
    }
    Ok(pushed)
}

fn mapped(remote: &Remote, file: &std::path::Path) -> Result<memmap2::Mmap, RemoteError> {
    let unread = |error| remote.failed("send a model", format!("cannot read `{}`: {error}", file.display()));
    super::parcel::map_shared(file).map_err(unread)
}

/// Offers a run to a restricted device, which may refuse it before any samples travel.
pub(super) async fn offer(
    remote: &Remote,
    host: &HostRecord,
    parcel: &Parcel,
) -> Result<Launched, RemoteError> {
    let install = Request::Install { run: parcel.deployment.run.clone() };
    remote.must("install the run", &install.encode(), &parcel.archive(&host.host.name)).await?;
    let data = parcel.data_of(&host.host.name);
    for bytes in data.values() {
        remote.must("store samples", &Request::Store.encode(), bytes).await?;
    }
    let shared = parcel.shared_of(&host.host.name);
    for (_, _, file) in &shared {
        let bytes = &mapped(remote, file)?;
        remote.must("store the pretrained model", &Request::Store.encode(), bytes).await?;
    }
    let admit = Action::Admit { host: host.host.name.clone() }.command(remote, host, &parcel.deployment.run);
    remote.must("take part", &admit, b"").await?;
    Ok(Launched { program: false, data: data.len() + shared.len() })
}

/// Replaces `files` in the directory of a stopped run. The nodes keep their own.
///
/// # Errors
/// [`RemoteError`].
#[doc(hidden)]
pub async fn upgrade(
    remote: &Remote,
    (host, run): (&HostRecord, &str),
    files: &[BundleFile],
) -> Result<(), RemoteError> {
    for file in files {
        let path = format!("{}/{}", host.run_dir(run), file.path);
        remote.push(&path, &file.bytes, &sha256(&file.bytes)).await?;
    }
    Ok(())
}

/// Makes sure that a host has a program of this version; returns whether it was pushed.
async fn install(
    remote: &Remote,
    host: &HostRecord,
    machine: &str,
    program: Option<&Program>,
) -> Result<bool, RemoteError> {
    let pushed = match program {
        Some(program) => remote.push_program(&host.program, program).await?,
        None => false,
    };
    if program.is_some() || host.host.program.is_some() {
        runs_there(remote, host, machine).await?;
    }
    Ok(pushed)
}

/// A program of the right architecture may still not run: it may need a newer libc.
async fn runs_there(remote: &Remote, host: &HostRecord, machine: &str) -> Result<(), RemoteError> {
    let doing = "run hcddl there";
    let output = remote.run(doing, &format!("{} --version", quote(&host.program)), b"").await;
    let problem = match output {
        Ok(output) if output.code == Some(0) => {
            let said = String::from_utf8_lossy(&output.stdout).trim().to_owned();
            let mine = concat!("hcddl ", env!("CARGO_PKG_VERSION"));
            // The commit that follows may differ: a build for another architecture need not know its own.
            if said.split(" (").next() == Some(mine) {
                return Ok(());
            }
            format!("the host runs `{said}`, the controller `{mine}`; pass a matching program with --binary")
        }
        Ok(output) => format!("{}; {}", output.stderr, build_step(machine)),
        Err(error) => format!("{error}; {}", build_step(machine)),
    };
    Err(remote.failed(doing, problem))
}

/// Starts the supervisor of a run; `Err` with the name of the run that is there already, if any other is.
///
/// # Errors
/// [`RemoteError`].
pub async fn start(remote: &Remote, host: &HostRecord, run: &str) -> Result<Result<(), String>, RemoteError> {
    let doing = "start the supervisor";
    let script = Action::Start.command(remote, host, run);
    let said = String::from_utf8_lossy(&remote.must(doing, &script, b"").await?).trim().to_owned();
    match said.split_once(' ') {
        Some(("held", other)) if other == run => {
            order(remote, host, run, Order::Restart).await?;
            Ok(Ok(()))
        }
        Some(("held", other)) => Ok(Err(other.to_owned())),
        _ if said == "started" => Ok(Ok(())),
        _ => Err(remote.failed(doing, format!("it said `{said}`"))),
    }
}

/// Gives an order to the supervisor of a run; its state, when it has one.
///
/// # Errors
/// [`RemoteError`].
pub async fn order(
    remote: &Remote,
    host: &HostRecord,
    run: &str,
    order: Order,
) -> Result<Option<AgentStatus>, RemoteError> {
    let script = Action::Say { order: order.word().to_owned() }.command(remote, host, run);
    last_status(&remote.must("send a command to the supervisor", &script, b"").await?)
}

/// The state of the supervisor of a run; `None` when the host has no files of this run.
///
/// # Errors
/// [`RemoteError`].
pub async fn status(
    remote: &Remote,
    host: &HostRecord,
    run: &str,
) -> Result<Option<AgentStatus>, RemoteError> {
    let script = Action::Status.command(remote, host, run);
    let doing = "ask for the state of the run";
    let output = remote.run(doing, &script, b"").await?;
    match output.code {
        Some(0) => last_status(&output.stdout),
        Some(super::GONE) => Err(remote.failed(doing, why_gone(&output.stderr))),
        _ => Err(remote.failed(doing, output.stderr)),
    }
}

/// Ends what a supervisor that was killed has left running. One that is only silent is left alone.
///
/// # Errors
/// [`RemoteError`].
pub async fn sweep(remote: &Remote, host: &HostRecord, run: &str) -> Result<(), RemoteError> {
    let script = Action::Status.command(remote, host, run);
    let output = remote.run("ask for the state of the run", &script, b"").await?;
    match output.code {
        Some(super::GONE) => stop(remote, host, run).await.map(drop),
        _ => Ok(()),
    }
}

/// Why a supervisor is gone, from what the program on its host says.
pub(super) fn why_gone(stderr: &str) -> String {
    let why = stderr.trim().trim_start_matches("error: ");
    if why.is_empty() { "its supervisor is gone".to_owned() } else { why.to_owned() }
}

/// Stops the nodes of a run and its supervisor, whatever state they are in; the state at the end.
///
/// # Errors
/// [`RemoteError`].
pub async fn stop(remote: &Remote, host: &HostRecord, run: &str) -> Result<Option<AgentStatus>, RemoteError> {
    let script = Action::Stop.command(remote, host, run);
    last_status(&remote.must("stop the run", &script, b"").await?)
}

fn last_status(said: &[u8]) -> Result<Option<AgentStatus>, RemoteError> {
    let said = String::from_utf8_lossy(said);
    Ok(said.lines().rev().find_map(|line| serde_json::from_str(line).ok()))
}

/// Removes the files of a run from a host; with `cache` also programs and data, kept there for the next run.
///
/// # Errors
/// [`RemoteError`].
pub async fn clean(remote: &Remote, host: &HostRecord, run: &str, cache: bool) -> Result<(), RemoteError> {
    host.clean(remote, run, cache).await.map(drop)
}

impl HostRecord {
    /// As [`clean`]. Returns whether files of the user's code stay in [`HostRecord::files_dir`].
    #[doc(hidden)]
    pub async fn clean(&self, remote: &Remote, run: &str, cache: bool) -> Result<bool, RemoteError> {
        let script = Action::Clean { cache }.command(remote, self, run);
        let said = remote.must("remove the files of the run", &script, b"").await?;
        Ok(String::from_utf8_lossy(&said).contains(super::action::KEPT))
    }
}
