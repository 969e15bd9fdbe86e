//! The controller's end of a [rehearsal](crate::deploy::node::rehearsal) on one host.

use super::HostRecord;
use super::parcel::{LAST, Parcel};
use crate::deploy::node::rehearsal::{PREFIX, Report};
use crate::deploy::remote::{Process, Remote, RemoteError};
use futures_util::StreamExt;
use hcddl_domain::text::in_line;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWriteExt};
use tokio::time::timeout;
use tokio_util::codec::{FramedRead, LinesCodec};

const DOING: &str = "rehearse the run";
const LINE_BYTES_MAX: usize = 1 << 20;
/// The least time for a step, which covers the time-outs of dialling.
const STEP_TIMEOUT: Duration = Duration::from_secs(20);

/// A rehearsal in progress. Its files are removed when it ends, also if the controller is killed.
pub struct Rehearsal {
    process: Process,
    lines: FramedRead<Box<dyn AsyncRead + Send + Unpin>, LinesCodec>,
}

impl Rehearsal {
    /// Pushes the host's files and waits until its nodes are loaded.
    pub async fn start(
        remote: &Remote,
        host: &HostRecord,
        parcel: &Parcel,
    ) -> Result<(Self, Report), RemoteError> {
        let run = &parcel.deployment.run;
        if remote.is_restricted() {
            if let Err(refusal) = super::launch::offer(remote, host, parcel).await {
                return super::clean(remote, host, run, false).await.and(Err(refusal));
            }
        } else {
            // A pretrained model stays in the cache, so that the run need not push it again.
            super::launch::push_shared(remote, host, parcel).await?;
            remote.unpack(&host.run_dir(run), &parcel.archive(&host.host.name), LAST).await?;
        }
        let script =
            super::action::Action::Rehearse { host: host.host.name.clone() }.command(remote, host, run);
        let mut process = remote.start(DOING, &script).await?;
        let stdout = std::mem::replace(&mut process.stdout, Box::new(tokio::io::empty()));
        let mut rehearsal =
            Self { process, lines: FramedRead::new(stdout, LinesCodec::new_with_max_length(LINE_BYTES_MAX)) };
        let patience = Duration::from_nanos(parcel.deployment.settings.start_timeout.0).max(STEP_TIMEOUT);
        let report = rehearsal.report("loading data and model", patience).await;
        Ok((rehearsal, report))
    }

    /// Lets the host connect to its neighbours on `hosts`, which are separated by spaces.
    pub async fn dial(&mut self, hosts: &str) -> Report {
        if let Some(stdin) = &mut self.process.stdin {
            // If the process has ended, the missing report says so.
            let _ = stdin.write_all(format!("{hosts}\n").as_bytes()).await;
        }
        self.report("connecting", STEP_TIMEOUT).await
    }

    /// Waits until the ports are free and the files are gone.
    pub async fn close(self) {
        let _ = timeout(STEP_TIMEOUT, self.process.wait()).await;
    }

    async fn report(&mut self, step: &str, patience: Duration) -> Report {
        let mut last = "it was killed, perhaps for lack of memory".to_owned();
        let read = async {
            while let Some(Ok(line)) = self.lines.next().await {
                match line.strip_prefix(PREFIX) {
                    Some(json) => return serde_json::from_str::<Report>(json).ok(),
                    None if line.trim().is_empty() || line.starts_with("note: ") => {}
                    None => last = line,
                }
            }
            None
        };
        let failed = |problem: String| Report { problems: vec![problem], ..Report::default() };
        let mut report = match timeout(patience, read).await {
            Ok(Some(report)) => report,
            Ok(None) => failed(format!("hcddl ended while {step}: {last}")),
            Err(_) => {
                failed(format!("{step} takes more than {} s (`deploy.start_timeout`)", patience.as_secs()))
            }
        };
        for text in report.facts.iter_mut().chain(&mut report.problems) {
            *text = in_line(text);
        }
        report
    }
}
