//! The link and the ports between two nodes.

use super::{HostPlan, LinkPlan, NodePlan, Plan};
use hcddl_cluster::net::{PortId, PortLoads};
use hcddl_domain::NodeId;

/// How much of each end's rate a byte from one machine to another takes. From station to station of a cell of WiFi it
/// crosses the medium twice; stations share airtime (as access points with fq_codel do), so the time that a station
/// keeps the medium busy counts, not its bytes (T. Høiland-Jørgensen et al., Ending the Anomaly, USENIX ATC 2017).
fn airtime(sender: &HostPlan, receiver: &HostPlan) -> [f64; 2] {
    match sender.up == receiver.down {
        true => [sender.airtime + receiver.airtime; 2],
        false => [sender.airtime, receiver.airtime],
    }
    .map(|airtime| airtime.max(1.0))
}

/// One direction between two nodes.
pub struct Route<'a> {
    pub link: &'a LinkPlan,
    pub index: u16,
    /// The kind of link of the other direction.
    pub index_back: u16,
    /// The sender's card, the receiver's, and the access lines between them: that of the link's lower end, or those of two
    /// servers below the same one.
    pub ports: [Option<PortId>; 4],
    /// The same of the other direction, which acknowledgements pass.
    pub back: [Option<PortId>; 4],
    /// Bytes that each byte takes of the busiest cell: more than 1 where a slow station, or two of them, use it.
    pub airtime: f64,
    /// The same at the sender's port and at the receiver's.
    airtime_at_ends: [f64; 2],
}

impl Route<'_> {
    /// Every constraint on the way, in its order.
    #[inline]
    pub fn way(&self) -> impl Iterator<Item = &PortId> {
        let [card, other, access, second] = &self.ports;
        card.iter().chain(access).chain(&self.link.segments).chain(second).chain(other)
    }

    /// The fraction of the inflated bytes that a port carries: only a cell is charged for airtime.
    #[inline]
    pub fn load(&self, port: PortId) -> f64 {
        let end = self.ports.iter().zip(self.airtime_at_ends).find(|(end, _)| **end == Some(port));
        end.map_or(1.0, |(_, airtime)| airtime) / self.airtime
    }

    /// The loads of all ports that data or acknowledgements pass.
    #[inline]
    pub fn loads(&self) -> PortLoads {
        if self.airtime == 1.0 {
            return PortLoads::default();
        }
        self.way().chain(self.back.iter().flatten()).map(|port| (*port, self.load(*port))).collect()
    }
}

impl Plan {
    /// The way from one node to another; `None` between nodes of one host.
    #[doc(hidden)]
    #[inline]
    #[must_use]
    pub fn route(&self, from: NodeId, to: NodeId) -> Option<Route<'_>> {
        let (sender, receiver) = (&self.nodes[from.index()], &self.nodes[to.index()]);
        if sender.host == receiver.host {
            return None;
        }
        let (link, index_back) = if sender.parent == Some(to) {
            (sender.link, sender.link_down.unwrap_or(sender.link))
        } else if receiver.parent == Some(from) {
            (receiver.link_down.unwrap_or(receiver.link), receiver.link)
        } else {
            let kind = |node: &NodePlan, other| node.neighbour(other).map_or(0, |neighbour| neighbour.link);
            (kind(sender, to), kind(receiver, from))
        };
        // The line to its parent is that to all servers above.
        let (access, access_back) = match (sender.access, receiver.access) {
            (Some((up, down)), _) if self.is_above(to, from) => ([Some(up), None], [Some(down), None]),
            (_, Some((up, down))) if self.is_above(from, to) => ([Some(down), None], [Some(up), None]),
            (Some(own), Some(other)) if sender.parent.is_some() && sender.parent == receiver.parent => {
                ([Some(own.0), Some(other.1)], [Some(other.0), Some(own.1)])
            }
            _ => ([None; 2], [None; 2]),
        };
        let hosts = &self.hosts;
        let (sender, receiver) = (&hosts[sender.host.index()], &hosts[receiver.host.index()]);
        let ports = [Some(sender.up), Some(receiver.down), access[0], access[1]];
        let back = [Some(receiver.up), Some(sender.down), access_back[0], access_back[1]];
        let link_index = usize::from(link);
        let airtime_at_ends = airtime(sender, receiver);
        Some(Route {
            link: &self.network.links[link_index],
            index: link,
            index_back,
            ports,
            back,
            airtime: airtime_at_ends[0].max(airtime_at_ends[1]),
            airtime_at_ends,
        })
    }
}
