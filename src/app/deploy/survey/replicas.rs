//! `deploy.data: DIR`: every node partitions its host's copy of the dataset, so all copies must be equal.

use super::Survey;
use hcddl_deploy::deploy::survey::{Replica, Task, UNVERIFIED};
use std::path::Path;

impl Survey<'_> {
    pub(super) async fn compare_replicas(&mut self, dir: &Path) {
        let replicas: Vec<Option<Replica>> = self.ask(|_| Some(Task::Fingerprint(dir.to_owned()))).await;
        let (hosts, dir) = (&self.target.hosts, dir.display());
        let present =
            || replicas.iter().enumerate().filter_map(|(host, replica)| Some((host, replica.as_ref()?)));
        let copies =
            |of: &Replica| present().filter(|(_, other)| other.fingerprint == of.fingerprint).count();
        // The majority counts as right, so that one stale copy is one finding.
        let Some((reference, usual)) = present().rev().max_by_key(|(_, replica)| copies(replica)) else {
            return;
        };
        for (host, replica) in present() {
            self.doubts[host] =
                (!replica.has_dir).then(|| format!("there is no folder `{dir}` (`deploy.data`)"));
            if replica.fingerprint == usual.fingerprint {
                self.findings[host].facts.push(replica.size.clone());
                continue;
            }
            self.findings[host].problems.push(format!(
                "the data in `{dir}` ({}) differs from that on `{}` ({}); `deploy.data: DIR` partitions one dataset \
                 that all hosts hold; for each host's own data, use `deploy.data: local`",
                replica.size, hosts[reference].name, usual.size
            ));
        }
        let absent = hosts.iter().zip(&replicas).filter(|(_, replica)| replica.is_none());
        let absent: Vec<&str> = absent.map(|(host, _)| host.name.as_str()).collect();
        if !absent.is_empty() {
            let text = format!("{}\n{}\n", usual.fingerprint, absent.join("\n"));
            self.target.session.surveyed.get_or_init(|| (UNVERIFIED.to_owned(), text.into_bytes()));
        }
    }
}
