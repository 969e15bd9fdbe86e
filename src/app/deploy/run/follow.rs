//! Controls a running deployment, and collects its results.

use super::{Run, absent, succeeded};
use crate::app::deploy::upkeep::Upkeep;
use crate::app::deploy::{Deployed, Status, delivery, known, results};
use crate::app::{Ending, Event};
use hcddl_deploy::deploy::agent::Ended;
use hcddl_deploy::deploy::controller::roster::{Roster, quorum};
use hcddl_deploy::deploy::controller::{End, Following, HostState, Mode, Record};
use hcddl_deploy::deploy::gather::Results;
use hcddl_deploy::deploy::remote::RemoteError;
use hcddl_domain::NodeId;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

impl Run<'_> {
    pub(super) async fn follow(mut self) -> anyhow::Result<Deployed> {
        let ended = self.follow_and_end().await;
        self.fleet.close().await;
        ended
    }

    /// Follows the run, restarts lost hosts and admits late ones.
    pub(super) async fn control(
        &mut self,
        stop: &AtomicBool,
        show: &dyn Fn(&Record, &[HostState]),
    ) -> anyhow::Result<(End, Vec<HostState>)> {
        let restarts =
            if absent::can_rejoin(self.cx, self.plan)? { self.plan.deploy.settings.restarts } else { 0 };
        let mirror =
            self.hold.as_ref().map(|_| Arc::clone(&self.mirror)).inspect(|mirror| mirror.start(&self.record));
        let mut following = Following::new(&self.record, Mode::Control { restarts })
            .with_patience(self.plan.extension().max_pause)
            .with_mirror(mirror.clone());
        let (cx, is_apart) = (self.cx, AtomicBool::new(false));
        let show = |record: &Record, hosts: &[HostState]| {
            let mut nodes = hosts
                .iter()
                .flat_map(|host| &host.status)
                .flat_map(|status| &status.nodes)
                .flat_map(|node| &node.progress);
            is_apart.store(
                nodes.any(|node| !node.lost.is_empty() || node.life > 0 && node.bytes_received == 0),
                Ordering::SeqCst,
            );
            mirror.as_ref().inspect(|mirror| mirror.update(record, hosts));
            show(record, hosts);
            mirror.as_ref().and_then(|mirror| mirror.working()).inspect(|text| cx.emit(Event::Working(text)));
        };
        let awaited = self.awaited();
        for index in (0..self.record.hosts.len()).filter(|index| !awaited.contains(index)) {
            following.attach(&self.fleet, &self.record, index, self.reach.link(&self.fleet, index));
        }
        loop {
            let upkeep = Upkeep {
                cx: self.cx,
                reach: &self.reach,
                fleet: &self.fleet,
                record: &self.record,
                dir: &self.dir,
            };
            let arrival = tokio::select! {
                never = upkeep.exclude_revoked(), if self.reach.is_joined() => match never {},
                never = upkeep.follow_addresses(self.plan, &is_apart), if !self.reach.is_joined() => match never {},
                end = following.until_end(stop, |hosts| show(&self.record, hosts)) => return Ok((end, following.into_states())),
                arrival = self.next_arrival() => arrival,
            };
            let index = self.admit(arrival).await?;
            following.attach(&self.fleet, &self.record, index, self.reach.link(&self.fleet, index));
        }
    }

    /// Hosts may have come back since the fleet was connected, and a command to a silent device would wait for minutes.
    async fn refresh_connections(&mut self, states: &[HostState]) {
        for (index, state) in states.iter().enumerate() {
            let host = &self.fleet.hosts[index];
            if let Some(problem) = state.problem.clone().filter(|_| self.reach.is_joined() && !state.over) {
                self.fleet.remotes[index] =
                    Err(Arc::new(RemoteError::Unreachable { host: host.name.clone(), problem }));
            } else if self.fleet.remotes[index].is_err()
                && state.status.is_some()
                && let Some(remote) = self.reach.dial(&self.fleet, host).await
            {
                self.fleet.remotes[index] = Ok(remote);
            }
        }
    }

    /// A scenario that states a minimum of workers needs no more than that. Servers pause below it, so a root that has finished had it.
    fn has_kept_quorum(&self, gathered: &Results) -> bool {
        let lost =
            (0..).map(NodeId).zip(&gathered.nodes).filter(|(_, result)| result.is_none()).map(|(id, _)| id);
        let pauses = self.plan.peers.is_none() && self.plan.learning.split.is_none();
        self.plan.deploy.settings.min_workers.is_some()
            && gathered.record.end.is_complete()
            && (pauses || quorum(self.plan, &lost.collect()).is_ok())
    }

    /// Whether every node has a result, except those of revoked devices.
    fn is_complete(&self, gathered: &Results) -> bool {
        let revoked = self.record.hosts.iter().filter(|host| self.roster.is_revoked(&host.host));
        let excused: Vec<NodeId> = revoked.flat_map(|host| absent::ids(self.plan, &host.nodes)).collect();
        (0..).map(NodeId).zip(&gathered.nodes).all(|(id, result)| result.is_some() || excused.contains(&id))
    }

    async fn follow_and_end(&mut self) -> anyhow::Result<Deployed> {
        let cx = self.cx;
        let (end, states) =
            self.control(&cx.interrupt(), &|record, hosts| cx.emit(Event::Hosts(record, hosts))).await?;
        self.cx.emit(Event::ProgressEnded);
        self.refresh_connections(&states).await;
        if let End::RootLost(how) = &end {
            // The others wait for it; they need no controller for that.
            known::order_all(self.cx, &self.fleet, &self.record, hcddl_deploy::deploy::agent::Order::Detach)
                .await;
            self.record.detached = true;
            self.record.write(&self.dir)?;
            let root = self.record.root.as_ref().map_or("every peer".to_owned(), |root| format!("`{root}`"));
            let dir = self.dir.display();
            self.cx.problem(
                &format!(
                    "{root} is lost ({how}); the other nodes wait for it: `hcddl deploy run --resume {dir}` starts it \
                     again from its last checkpoint, `hcddl deploy clean {dir}` ends the run"
                ),
            );
            return Ok(self.result(Ending::Failed));
        }
        if end == End::Interrupted {
            self.cx.step("interrupted", &format!("stopping the nodes and fetching the results so far; to continue: hcddl deploy run --resume {}", self.dir.display()));
        }
        let by_others = states.iter().find_map(|state| match state.status.as_ref()?.ended {
            Some(Ended::Stopped) => Some("by another command"),
            Some(Ended::LeaseExpired) => {
                Some("because this controller sent no heartbeat for longer than `deploy.lease`")
            }
            _ => None,
        });
        let by_others = by_others.filter(|_| end != End::Interrupted);
        let (stopped, fetched) = if let Some(why) = by_others {
            let text = format!("{why}: its files stay on the hosts, for `--resume` or `hcddl deploy clean`");
            self.cx.step("stopped", &text);
            (
                vec![None; states.len()],
                known::fetch_all(self.cx, &self.fleet, &self.record, &self.dir).await.into_iter().all(|f| f),
            )
        } else {
            self.end().await
        };
        // What a supervisor said when it ended is newer than what was followed.
        let states: Vec<HostState> = states
            .into_iter()
            .zip(stopped)
            .map(|(state, last)| HostState { status: last.or(state.status), ..state })
            .collect();
        // Stand-ins leave no results.
        let real = self.installer.programs.node_program.is_none();
        let gathered = real.then(|| results::gather(&self.dir, self.cx)).transpose()?;
        self.mirror.finish(gathered.as_ref().map(|gathered| &gathered.record));
        if let Some(Results { record, .. }) = &gathered {
            delivery::to_sites(cx, &self.fleet, &self.record, &self.dir, record).await;
            if record.end.is_resumable() && record.end.problem().is_some() {
                cx.note("to continue", &format!("hcddl deploy run --resume {}", self.dir.display()));
            } else if !record.end.is_complete()
                && record.totals.commits > 0
                && !absent::can_rejoin(cx, self.plan)?
            {
                cx.note(
                    "to continue from its model",
                    &format!("hcddl deploy run --from {}", self.dir.display()),
                );
            }
        }
        let roster = Roster::read(&self.dir)?;
        let fetched = fetched
            || self
                .fleet
                .hosts
                .iter()
                .all(|host| roster.fetched.contains(&host.name) || roster.is_revoked(host));
        self.cx.step("run directory", &self.dir.display().to_string());
        // A node without a result may never have trained: that must not look like a good run.
        let complete = gathered.as_ref().is_none_or(|gathered| self.is_complete(gathered));
        let stalled = gathered.as_ref().is_some_and(|gathered| gathered.record.end.problem().is_some());
        let ending = match end {
            End::Interrupted => Ending::Interrupted,
            _ if stalled || by_others.is_some() => Ending::Failed,
            _ if gathered.as_ref().is_some_and(|gathered| self.has_kept_quorum(gathered)) => Ending::Done,
            _ if succeeded(&self.record, &states) && complete && fetched => Ending::Done,
            _ => Ending::Failed,
        };
        let status = Some(Status { record: self.record.clone(), hosts: states });
        Ok(Deployed { status, results: gathered.map(Into::into), ..self.result(ending) })
    }

    /// Stops everything, fetches what there is, and leaves nothing on the hosts but programs and data. What cannot be
    /// done is said; it stops nothing else. The last words of supervisors, and whether everything was fetched.
    pub(super) async fn end(&self) -> (Vec<Option<hcddl_deploy::deploy::agent::AgentStatus>>, bool) {
        known::end(self.cx, &self.fleet, &self.record, &self.dir).await
    }
}
