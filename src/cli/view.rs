//! `hcddl view [DIR]`, and `--view` on the commands that train.

use crate::app::{self, ViewOptions};
use crate::cli::terminal::context;
use crate::cli::{Ending, Usage, caller, interrupt, output};
use clap::Args;
use hcddl_plan::registry::Registry;
use std::io::IsTerminal;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::{Duration, UNIX_EPOCH};

/// Where commands write without `--out`.
const RUNS: &str = "runs";

#[derive(Debug, Args)]
pub struct ViewArgs {
    /// A run, a study or a directory above them [default: runs if it exists, else .]
    #[arg(value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Port to listen on; 0 for any [default: 7117, or the next free one]
    #[arg(long, value_name = "N")]
    port: Option<u16>,
    /// Address to listen on; any but loopback needs a token: $HCDDL_VIEW_TOKEN, else a random one
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1", value_parser = address)]
    host: IpAddr,
}

fn address(text: &str) -> Result<IpAddr, &'static str> {
    match text {
        "localhost" => Ok(Ipv4Addr::LOCALHOST.into()),
        _ => text.parse().map_err(|_| "expected an IP address of this machine, or 0.0.0.0 for all"),
    }
}

pub fn execute(args: &ViewArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let default = if Path::new(RUNS).is_dir() { RUNS } else { "." };
    let dir = args.dir.as_deref().unwrap_or(default.as_ref());
    if let Err(error) = dir.read_dir() {
        let text = format!(
            "cannot serve `{}`: {error}; name a run, a study or a directory above them",
            dir.display()
        );
        return Err(Usage(text).into());
    }
    let mut options = ViewOptions::new(dir);
    (options.host, options.port) = (args.host, args.port);
    let viewer = app::view(&context(registry), &options)?;
    if !args.host.is_loopback() {
        output::note(
            "warning",
            "the connection is not encrypted; on an untrusted network use an SSH tunnel instead",
        );
    }
    interrupt::listen();
    output::result(&format!("{}\n", viewer.url()))?;
    serve_until_interrupted(dir);
    Ok(Ending::Done)
}

/// What `--view` serves for a command with this `--out` or `--resume`.
pub fn served(dir: Option<&PathBuf>) -> PathBuf {
    dir.map_or(RUNS.into(), PathBuf::clone)
}

/// Runs a command beside a viewer of `dir`, if there is one.
pub fn during(
    dir: Option<PathBuf>,
    registry: &Registry,
    command: impl FnOnce() -> anyhow::Result<Ending>,
) -> anyhow::Result<Ending> {
    let Some(dir) = dir else { return command() };
    let viewer = app::view(&context(registry), &ViewOptions::new(&dir))?;
    // The run has no directory yet, so the page looks for it by its start time.
    let since = format!("#since={}", UNIX_EPOCH.elapsed().unwrap_or_default().as_secs());
    output::note("view", &format!("{}{}", viewer.url(), if dir == Path::new(RUNS) { &since } else { "" }));
    let ending = command();
    // A short run ends before a person has opened the page, but a script must not wait.
    let is_interactive =
        std::io::stdin().is_terminal() && std::io::stdout().is_terminal() && caller::interrupt().is_none();
    if is_interactive && matches!(ending, Ok(Ending::Done | Ending::Failed)) {
        output::note("view", viewer.url());
        serve_until_interrupted(&dir);
    } else {
        viewer.close();
    }
    ending
}

fn serve_until_interrupted(dir: &Path) {
    interrupt::announce_as("stopping the viewer");
    output::note("serving", &format!("`{}`; press Ctrl-C to stop", dir.display()));
    let interrupted = interrupt::flag();
    while !interrupted.load(Ordering::SeqCst) {
        std::thread::sleep(Duration::from_millis(100));
    }
}
