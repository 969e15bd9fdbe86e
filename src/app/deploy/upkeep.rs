//! Keeps the nodes of a running deployment informed of revoked devices, and of hosts with a new address.

use super::reach::Reach;
use crate::app::Context;
use hcddl_deploy::deploy::Deployment;
use hcddl_deploy::deploy::bundle::BundleFile;
use hcddl_deploy::deploy::controller::action::Action;
use hcddl_deploy::deploy::controller::roster::{Roster, listens};
use hcddl_deploy::deploy::controller::{self, Fleet, HostRecord, Probe, Record};
use hcddl_domain::NodeId;
use hcddl_plan::plan::Plan;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

const LOOK_EVERY: Duration = Duration::from_millis(500);
const RETRY: Duration = Duration::from_secs(5);

pub(super) struct Upkeep<'a> {
    pub cx: &'a Context<'a>,
    pub reach: &'a Reach,
    pub fleet: &'a Fleet,
    pub record: &'a Record,
    pub dir: &'a Path,
}

impl Upkeep<'_> {
    fn occupied(&self) -> impl Iterator<Item = (usize, &HostRecord)> {
        self.record.hosts.iter().enumerate().filter(|(_, host)| !host.is_vacant())
    }

    /// The controller cuts the streams that it passes on. A direct connection only the other nodes can ignore.
    pub async fn exclude_revoked(&self) -> Infallible {
        let (mut telling, mut excluded, mut checked) = (JoinSet::new(), BTreeSet::new(), None);
        loop {
            let roster = Roster::read(self.dir).unwrap_or_default();
            let modified =
                roster.endpoint.as_ref().and_then(|(_, token)| token.metadata().ok()?.modified().ok());
            let has_changed =
                std::mem::replace(&mut checked, modified) != modified && self.reach.owns_endpoint();
            let with_keys = || {
                self.occupied().filter(|(_, host)| has_changed && !roster.outdated.contains(&host.host.name))
            };
            for (out, revoked) in
                with_keys().filter(|(index, host)| roster.is_revoked(&host.host) && excluded.insert(*index))
            {
                self.cx.warn(&format!(
                    "`{}` is revoked; the run goes on without {}",
                    revoked.host.name,
                    revoked.nodes.join(", ")
                ));
                for (index, host) in with_keys().filter(|(index, _)| *index != out) {
                    let Some(remote) = self.reach.link(self.fleet, index) else { continue };
                    let (host, run, nodes) = (host.clone(), self.record.run.clone(), revoked.nodes.clone());
                    telling.spawn(async move {
                        for node in nodes {
                            let command =
                                || Action::Exclude { node: node.clone() }.command(&remote, &host, &run);
                            while remote.must("exclude a node", &command(), b"").await.is_err() {
                                sleep(LOOK_EVERY).await;
                            }
                        }
                    });
                }
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Looks the hosts up again while nodes miss each other. Registered devices are found through the controller instead.
    pub async fn follow_addresses(&self, plan: &Plan, is_apart: &AtomicBool) -> Infallible {
        let mut told = BTreeSet::new();
        loop {
            sleep(LOOK_EVERY).await;
            if is_apart.load(Ordering::SeqCst)
                && let Ok(recorded) = Deployment::read(self.dir)
            {
                let current = self.locate(plan, recorded.clone()).await;
                for (node, _) in
                    current.nodes.iter().zip(&recorded.nodes).filter(|(now, before)| now != before)
                {
                    if told.insert((node.host.clone(), node.address.clone())) {
                        self.cx.note("moved", &format!("`{}` is now at {}", node.host, node.address));
                    }
                }
                // Recorded last, so that a host which is away gets it later.
                if current != recorded && self.publish(&current).await {
                    let _ = hcddl_files::atomic::replace(
                        &self.dir.join(Deployment::FILE),
                        current.to_json().as_bytes(),
                    );
                }
                sleep(RETRY).await;
            }
        }
    }

    async fn locate(&self, plan: &Plan, mut deployment: Deployment) -> Deployment {
        for (index, HostRecord { host, .. }) in self.occupied().filter(|(_, own)| !own.host.local) {
            let nodes = deployment
                .nodes
                .iter_mut()
                .zip(0..)
                .filter(|(node, id)| node.host == host.name && listens(plan, NodeId(*id)));
            for (node, _) in nodes {
                let Some(remote) = self.reach.link(self.fleet, index) else { break };
                let Ok(probe) = Probe::of(&remote).await else { break };
                let found = controller::locate_one(&remote, host, &probe).await.address;
                if !found.reached_at.split(',').any(|new| node.address.split(',').any(|known| known == new)) {
                    (node.address, node.bind) = (found.reached_at, found.bind);
                }
            }
        }
        deployment
    }

    async fn publish(&self, deployment: &Deployment) -> bool {
        let file = BundleFile {
            path: Deployment::FILE.to_owned(),
            bytes: deployment.to_json().into_bytes(),
            secret: false,
        };
        let pushed = self.fleet.each(|index, remote| {
            let (host, run, files) =
                (self.record.hosts[index].clone(), self.record.run.clone(), [file.clone()]);
            async move {
                if host.is_vacant() {
                    Ok(())
                } else {
                    controller::upgrade(&remote, (&host, &run), &files).await
                }
            }
        });
        pushed.await.iter().zip(&self.record.hosts).all(|(pushed, host)| pushed.is_ok() || host.is_vacant())
    }
}
