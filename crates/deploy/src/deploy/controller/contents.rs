//! What a user has on a host, found without the directory of any run.

use super::HostRecord;
use crate::deploy::agent::{AgentStatus, Ended};
use crate::deploy::inventory::Host;
use crate::deploy::remote::{Remote, RemoteError, quote};
use serde::Serialize;
use std::collections::BTreeMap;

/// A base directory. A host has several if its home was once read-only or shared.
#[derive(Clone, Debug, Serialize)]
pub struct Contents {
    #[serde(skip)]
    pub place: HostRecord,
    pub runs: Vec<StoredRun>,
    /// Of programs, data and Python environments.
    pub cache_bytes: BTreeMap<String, u64>,
    /// Of the files that the user's code has written.
    pub files_bytes: u64,
}

#[derive(Clone, Debug, Serialize)]
pub struct StoredRun {
    pub run: String,
    pub state: State,
    pub nodes: Vec<String>,
    pub bytes: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Running,
    Finished,
    Stopped,
    /// Its supervisor is gone, as after a reboot.
    Interrupted,
    /// Its files never arrived in full.
    Incomplete,
}

impl Contents {
    /// `installed` is a program that is known to run there.
    pub async fn of(remote: &Remote, host: &Host, installed: Option<&str>) -> Result<Vec<Self>, RemoteError> {
        let script = format!(
            "name={} installed={}\n{}",
            quote(&host.name),
            quote(installed.unwrap_or_default()),
            include_str!("contents.sh")
        );
        let mut all: Vec<Self> = Vec::new();
        let bytes = |kibibytes: &str| kibibytes.parse::<u64>().unwrap_or(0).saturating_mul(1024);
        for line in String::from_utf8_lossy(&remote.must("list its runs", &script, b"").await?).lines() {
            match (&Vec::from_iter(line.split('\t'))[..], all.last_mut()) {
                (&["base", base, program], _) => {
                    let place = HostRecord {
                        host: host.clone(),
                        base: base.to_owned(),
                        program: program.to_owned(),
                        nodes: Vec::new(),
                    };
                    all.push(Self { place, runs: Vec::new(), cache_bytes: BTreeMap::new(), files_bytes: 0 });
                }
                (&["run", run, size, holder, status], Some(own)) => {
                    own.runs.push(StoredRun::new(run, bytes(size), holder, status))
                }
                (&["cache", kind, size], Some(own)) if size != "0" => {
                    _ = own.cache_bytes.insert(kind.to_owned(), bytes(size))
                }
                (&["files", size], Some(own)) => own.files_bytes = bytes(size),
                _ => {}
            }
        }
        Ok(all)
    }
}

impl StoredRun {
    fn new(run: &str, bytes: u64, holder: &str, status: &str) -> Self {
        let status = serde_json::from_str::<AgentStatus>(status).ok();
        let state = match status.as_ref().map(|status| status.ended) {
            _ if holder == run => State::Running,
            None => State::Incomplete,
            Some(None) => State::Interrupted,
            Some(Some(Ended::Finished)) => State::Finished,
            Some(Some(Ended::Stopped | Ended::LeaseExpired)) => State::Stopped,
        };
        Self {
            run: run.to_owned(),
            state,
            nodes: status.into_iter().flat_map(|status| status.nodes).map(|node| node.name).collect(),
            bytes,
        }
    }
}
