//! What a controller asks of a host about a run. Most hosts get a shell script. A restricted device gets the action
//! itself, and builds the same script with its own program and paths.

use super::record::HostRecord;
use crate::deploy::join::Request;
use crate::deploy::node_file;
use crate::deploy::remote::{Remote, quote};
use crate::deploy::site::Journal;
use serde::{Deserialize, Serialize};

/// See the module.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Action {
    Start,
    Follow,
    Say { order: String },
    Status,
    Stop,
    Clean { cache: bool },
    Snapshot { node: String },
    Log { node: String, lines: u32, follow: bool },
    Admit { host: String },
    Rehearse { host: String },
    Exclude { node: String },
    KeepModel { bytes: u64 },
    KeepScores { bytes: u64 },
    Tell { text: String },
}

/// What a cleaned host answers if it still has files that the user's code has written.
pub(super) const KEPT: &str = "hcddl-kept-files";

impl HostRecord {
    /// The working directory of nodes with Python components. `hcddl/_node_process.py` makes it.
    #[doc(hidden)]
    #[must_use]
    pub fn files_dir(&self, run: &str) -> String {
        format!("{}/files/{run}", self.base)
    }
}

impl Action {
    /// What to send to this host.
    pub fn command(self, remote: &Remote, host: &HostRecord, run: &str) -> String {
        remote.command(self.script(host, run), &Request::Act { run: run.to_owned(), action: self })
    }

    /// The name in it, which a restricted device must check.
    pub(crate) fn argument(&self) -> Option<&str> {
        match self {
            Self::Admit { host: name }
            | Self::Rehearse { host: name }
            | Self::Exclude { node: name }
            | Self::Say { order: name }
            | Self::Snapshot { node: name }
            | Self::Log { node: name, .. } => Some(name),
            Self::Start
            | Self::Follow
            | Self::Status
            | Self::Stop
            | Self::Clean { .. }
            | Self::KeepModel { .. }
            | Self::KeepScores { .. }
            | Self::Tell { .. } => None,
        }
    }

    pub(crate) fn script(&self, host: &HostRecord, run: &str) -> String {
        let (program, base, dir) = (quote(&host.program), quote(&host.base), quote(&host.run_dir(run)));
        let talk = format!("exec {program} remote {dir}");
        let file = |node: &str, name: &str| format!("{dir}/nodes/{}/{name}", quote(node));
        // What the user's code has written is never removed.
        let own = quote(&host.files_dir(run));
        let keep = format!("rmdir {own} {base}/files 2>/dev/null; [ ! -d {own} ] || echo {KEPT}");
        match self {
            Self::Start => format!("exec {program} agent {dir}"),
            Self::Follow => talk,
            Self::Admit { host } => {
                format!("cd {dir} && exec {program} rehearse --admit {dir} {}", quote(host))
            }
            Self::Rehearse { host } => format!(
                "dir={dir}; trap 'rm -rf \"$dir\"' EXIT; cd {dir} && {program} rehearse {dir} {} 2>&1",
                quote(host)
            ),
            Self::Exclude { node } => format!("echo {} >>{dir}/{}", quote(node), crate::deploy::EXCLUDED),
            Self::KeepModel { bytes } => Journal::keep_script(&quote(run), "model.safetensors", *bytes),
            Self::KeepScores { bytes } => Journal::keep_script(&quote(run), "scores.json", *bytes),
            Self::Tell { text } => Journal::tell_script(text),
            Self::Say { order } => format!("{talk} --say {}", quote(order)),
            Self::Status => format!("[ -d {dir} ] || exit 0; {talk} --status"),
            Self::Stop => format!("[ -d {dir} ] || exit 0; {talk} --stop"),
            Self::Clean { cache: false } => format!("{keep}; rm -rf {dir} {dir}.new"),
            Self::Clean { cache: true } => {
                // What was pushed is named by its hash. The user's own files may be in the same folders.
                let hash = "[0-9a-f]".repeat(64);
                format!(
                    "{keep}; rm -rf {dir} {dir}.new {base}/bin/{hash} {base}/data/{hash}* {base}/python-cache; \
                     rmdir {base}/runs {base}/bin {base}/data 2>/dev/null; true"
                )
            }
            Self::Snapshot { node } => format!(
                "request={}; : >\"$request\"; n=0; \
                 while [ -e \"$request\" ] && [ $n -lt 50 ]; do n=$((n + 1)); sleep 0.2 2>/dev/null || sleep 1; done",
                file(node, node_file::SNAPSHOT_REQUEST)
            ),
            Self::Log { node, lines, follow: false } => {
                format!("tail -n {lines} {}", file(node, node_file::LOG))
            }
            // `tail` ends when the controller closes the shell's input.
            Self::Log { node, lines, follow: true } => {
                format!(
                    "tail -n {lines} -F {} 2>/dev/null & cat >/dev/null; kill $!",
                    file(node, node_file::LOG)
                )
            }
        }
    }
}
