//! All-reduce in two levels: the peers of each cluster add up towards its head, the heads average around a ring of their
//! own, and each hands the result on. For clusters with a slow line between them: only heads use it, with 2(g - 1)/g of the
//! vector's bytes for g clusters, however many peers there are (hierarchical all-reduce as in Horovod; Jia et al., Highly
//! Scalable Deep Learning Training System with Mixed-Precision, arXiv 1807.11205).

use super::PeerRow;
use super::collective::Options;
use super::exchange::{Exchange, Step, Take, has_all_links};
use super::ring_all_reduce::Ring;
use hcddl_domain::{NodeId, OptionError, both};
use serde::Deserialize;

pub(super) const ROW: PeerRow = PeerRow {
    name: "two_level_all_reduce",
    summary: "hierarchical all-reduce: within clusters, then between their heads, which saves traffic between clusters",
    example: "{name: two_level_all_reduce, cluster: 4, optimizer: null, every: null, broadcast: false}",
    positional: &["cluster"],
    options: both::<Clusters, Options>,
    build: |choice, tables| {
        let (Clusters { cluster }, options): (Clusters, Options) = choice.two()?;
        OptionError::check(cluster > 0, "cluster", cluster, "1 or more peers")?;
        options.summing(tables, TwoLevel { cluster })
    },
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Clusters {
    /// Number of consecutive peers per cluster. The first peer of each cluster is its head.
    cluster: usize,
}

impl Default for Clusters {
    fn default() -> Self {
        Self { cluster: 4 }
    }
}

pub(super) struct TwoLevel {
    pub(super) cluster: usize,
}

impl TwoLevel {
    fn clusters(&self, peers: usize) -> usize {
        peers.div_ceil(self.cluster)
    }

    /// Steps from all peers of a cluster to its head: a binomial tree.
    fn levels(&self, peers: usize) -> u64 {
        u64::from(self.cluster.min(peers).next_power_of_two().ilog2())
    }

    /// One step towards the head, or away from it: peers at this distance from one that goes on.
    fn within(&self, me: usize, peers: usize, distance: usize, up: bool) -> Step {
        let (head, place) = (me / self.cluster * self.cluster, me % self.cluster);
        let all = 0..self.clusters(peers);
        let (nearer, other) = match place % (2 * distance) {
            0 => (true, place + distance),
            at if at == distance => (false, place - distance),
            _ => return Step::default(),
        };
        if other >= self.cluster || head + other >= peers {
            return Step::default();
        }
        let take = if up { Take::Combine } else { Take::Replace };
        match nearer == up {
            true => Step { send: None, receive: Some((head + other, all, take)) },
            false => Step { send: Some((head + other, all)), receive: None },
        }
    }
}

impl Exchange for TwoLevel {
    fn parts(&self, peers: usize) -> usize {
        self.clusters(peers)
    }

    fn steps(&self, peers: usize) -> u64 {
        2 * self.levels(peers) + Ring.steps(self.clusters(peers))
    }

    fn step(&self, me: usize, peers: usize, step: u64) -> Step {
        let (levels, clusters) = (self.levels(peers), self.clusters(peers));
        if step < levels {
            return self.within(me, peers, 1 << step, true);
        }
        let between = Ring.steps(clusters);
        if step >= levels + between {
            return self.within(me, peers, 1 << (2 * levels + between - 1 - step), false);
        }
        if !me.is_multiple_of(self.cluster) {
            return Step::default();
        }
        let Step { send, receive } = Ring.step(me / self.cluster, clusters, step - levels);
        Step {
            send: send.map(|(to, parts)| (to * self.cluster, parts)),
            receive: receive.map(|(from, parts, take)| (from * self.cluster, parts, take)),
        }
    }

    fn check(&self, neighbours: &[Vec<NodeId>]) -> Result<(), String> {
        if has_all_links(self, neighbours) {
            return Ok(());
        }
        Err("two-level all-reduce needs links within each cluster and between their heads: use `topology: {name: \
             complete, peers: N}`"
            .to_owned())
    }
}
