//! `logs -f`: follows hosts that come and go, until the run ends.

use super::{OnLine, tail};
use crate::app::deploy::reach::Reach;
use crate::app::{Context, Ending};
use futures_util::future::try_join_all;
use hcddl_deploy::deploy::controller::action::Action;
use hcddl_deploy::deploy::controller::{self, Fleet, HostRecord, Record};
use hcddl_deploy::deploy::remote::Remote;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// So many lines are read again when a host returns, and those that are known are skipped.
const OVERLAP: u32 = 1000;
const RETRY: Duration = Duration::from_secs(2);

pub(super) struct Follower<'a> {
    pub cx: &'a Context<'a>,
    pub on_line: OnLine<'a>,
    pub dir: &'a Path,
    pub record: &'a Record,
    pub fleet: &'a Fleet,
    pub reach: &'a Reach,
    pub dialled: RefCell<BTreeMap<String, Remote>>,
    pub away: RefCell<BTreeSet<usize>>,
}

impl Follower<'_> {
    pub async fn follow(&self, chosen: &[(usize, String)], lines: u32) -> anyhow::Result<Ending> {
        let logs = chosen.iter().map(|(host, node)| self.log(*host, node, lines, chosen.len() > 1));
        tokio::select! {
            failed = try_join_all(logs) => drop(failed?),
            () = self.until_end() => self.cx.note("ended", "the run has ended"),
        }
        Ok(Ending::Done)
    }

    /// The controller may have given the place to another host.
    async fn connect(&self, index: usize) -> Option<(HostRecord, Remote)> {
        let host =
            Record::read(self.dir).ok()?.hosts.into_iter().nth(index).filter(|host| !host.is_vacant())?;
        let first = self.fleet.remotes[index].as_ref().ok().filter(|remote| remote.name == host.host.name);
        let known = first.cloned().or_else(|| self.dialled.borrow().get(&host.host.name).cloned());
        let remote = match known {
            Some(remote) => remote,
            None => self.reach.dial(self.fleet, &host.host).await?,
        };
        self.dialled.borrow_mut().insert(remote.name.clone(), remote.clone());
        Some((host, remote))
    }

    async fn log(&self, index: usize, node: &str, first_lines: u32, is_named: bool) -> anyhow::Result<()> {
        let (mut known, mut has_begun) = (VecDeque::new(), false);
        let show = |line: &str| (self.on_line)(is_named.then_some(node), line);
        loop {
            if let Some((host, remote)) = self.connect(index).await {
                let script = |lines, follow| {
                    Action::Log { node: node.to_owned(), lines, follow }.command(
                        &remote,
                        &host,
                        &self.record.run,
                    )
                };
                if !has_begun
                    && let Ok(output) =
                        remote.run("read a log", &script(first_lines.max(OVERLAP), false), b"").await
                {
                    known = String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect();
                    known
                        .iter()
                        .skip(known.len().saturating_sub(first_lines as usize))
                        .try_for_each(|line| show(line))?;
                    has_begun = true;
                }
                let mut is_new = false;
                let take = |line: String| {
                    if self.away.borrow_mut().remove(&index) {
                        self.cx.note(&remote.name, "it is back");
                    }
                    is_new = is_new || !known.contains(&line);
                    if is_new {
                        show(&line)?;
                        known.push_back(line);
                        known.drain(..known.len().saturating_sub(2 * OVERLAP as usize));
                    }
                    Ok(())
                };
                if has_begun {
                    tail(&remote, &script(OVERLAP, true), take).await?;
                }
            }
            if !self.is_cleaned() && self.away.borrow_mut().insert(index) {
                self.cx.warn(&format!(
                    "`{}` is away; its logs continue when it is back",
                    self.record.hosts[index].host.name
                ));
            }
            sleep(RETRY).await;
        }
    }

    fn is_cleaned(&self) -> bool {
        Record::read(self.dir).map_or(true, |record| record.cleaned)
    }

    /// `None` if the host does not answer.
    async fn has_ended(&self, index: usize) -> Option<bool> {
        let (host, remote) = self.connect(index).await?;
        let status = timeout(self.fleet.timeout, controller::status(&remote, &host, &self.record.run))
            .await
            .ok()?
            .ok()?;
        Some(status.is_none_or(|status| status.ended.is_some()))
    }

    /// The root decides, or else all peers that answer.
    async fn until_end(&self) {
        let Record { root, hosts, .. } = self.record;
        loop {
            let deciding = (0..hosts.len())
                .filter(|index| root.as_ref().is_none_or(|root| hosts[*index].nodes.contains(root)));
            let answers = futures_util::future::join_all(deciding.map(|index| self.has_ended(index))).await;
            // The last lines arrive meanwhile.
            sleep(RETRY).await;
            if self.is_cleaned() || answers.contains(&Some(true)) && !answers.contains(&Some(false)) {
                return;
            }
        }
    }
}
