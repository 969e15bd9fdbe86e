//! Secure aggregation: a server learns the sum of its children's updates and no single one (Bonawitz et al., Practical Secure
//! Aggregation for Privacy-Preserving Machine Learning, CCS 2017, for a server that is curious and keeps to the protocol).
//!
//! Every two children agree on a mask, which one adds and the other subtracts, so that all of these cancel in the sum; each adds one
//! more of its own. Shares of what makes the masks lie with the others, so that the server can take away those of who is lost on the
//! way, as long as enough of them answer. It is told either the own mask of a child or what its common masks come from, never both.
//!
//! A node around a node, as reliable delivery is: [`Child`] around a worker and [`Blind`] around its server speak the protocol between
//! themselves, and what is inside knows nothing of it. To the server each child then seems to have sent the mean of all.
//!
//! | message | from | says |
//! |---|---|---|
//! | `secure_keys` | child | two public keys, as soon as it has a model |
//! | `secure_roster` | server | the keys of all that take part |
//! | `secure_shares` | child | for each other one, encrypted: shares of its secrets |
//! | `secure_bundle` | server | the shares that others have for this child |
//! | `update` | child | its masked update |
//! | `secure_reveal` | server | whose updates have come |
//! | `secure_open` | child | the shares that are needed to unmask their sum |
//!
//! With [`Scheme::Coded`] masks are cut into pieces instead: `secure_shares` has these, and `secure_open` a sum of them.
//!
//! Keys are exchanged while children train. Sums are of whole numbers ([`Grid`]), so that masks cancel to the bit: the model does not
//! depend on any secret.

mod child;
mod coded;
mod grid;
mod keys;
mod retry;
mod server;
mod shamir;
#[cfg(test)]
mod tests;

use crate::policy::fold::Counting;
use hcddl_domain::{Coded, Data, Head, Kind, Message, NodeId, Version};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub use child::{Child, ChildState};
pub use coded::Pieces;
pub use grid::{Grid, Mask, Unmask};
pub use server::{Blind, BlindState};

const KEYS: Kind = Kind::new("secure_keys");
const ROSTER: Kind = Kind::new("secure_roster");
const SHARES: Kind = Kind::new("secure_shares");
const BUNDLE: Kind = Kind::new("secure_bundle");
const REVEAL: Kind = Kind::new("secure_reveal");
const OPEN: Kind = Kind::new("secure_open");

/// The name of the code of masked updates.
pub const MASKED: &str = "masked";

/// Children without which a sum would say too much about one of them.
pub const LEAST: usize = 3;

/// How many of some children must answer.
fn needed(of: usize, threshold: f64) -> usize {
    ((of as f64 * threshold).ceil() as usize).clamp(2, of.max(2))
}

/// Bytes that a child's shares or pieces for all others take at most, among up to so many children with `len` parameters.
#[must_use]
pub fn shares_max(scheme: Scheme, threshold: f64, children: usize, len: usize) -> u64 {
    /// For each other child: its number, keys, shares of secrets, a tag.
    const EACH: u64 = 256;
    let piece = |members| match scheme {
        Scheme::Pairwise => 0,
        Scheme::Coded => coded::Code::new(members, needed(members, threshold)).sealed(len) as u64,
    };
    // Fewer children may have longer pieces.
    (2..=children).map(|members| members as u64 * (EACH + piece(members))).max().unwrap_or(0)
}

/// The masking scheme of secure aggregation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Scheme {
    /// Each pair of clients shares a mask that cancels in the sum. It sends few bytes, but the server must reconstruct the
    /// secrets of every client that drops out (Bonawitz et al. 2017).
    #[default]
    Pairwise,
    /// Each client distributes coded shares of its mask. It sends more bytes, but the server's work does not grow with dropouts
    /// (LightSecAgg, So et al. 2022).
    Coded,
}

/// How a server's children hide their updates.
#[derive(Clone, Debug, PartialEq)]
pub struct SecureConfig {
    /// How masks are taken away.
    pub scheme: Scheme,
    /// How values become whole numbers.
    pub grid: Grid,
    /// The part of the children that must answer for a sum to be unmasked.
    pub threshold: f64,
    /// What an update counts, and the most that one does.
    pub counting: Counting,
    pub most: u64,
}

impl SecureConfig {
    /// How much an update of this child counts in the sum, from 0 to 1; one without steps does not.
    fn weight(&self, child: NodeId, head: &Head) -> f64 {
        match head.steps {
            0 => 0.0,
            _ => (self.counting.of(child, head.samples) as f64 / self.most.max(1) as f64).min(1.0),
        }
    }
}

/// What the nodes around workers and servers know.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum SecureState {
    /// Around a worker.
    Child(ChildState),
    /// Around a server.
    Server(BlindState),
}

impl SecureState {
    /// Masked updates that have come to a server and are not in a sum yet.
    #[must_use]
    pub fn waiting(&self) -> u64 {
        match self {
            Self::Child(_) => 0,
            Self::Server(state) => state.waiting(),
        }
    }
}

/// 32 bytes that nobody else knows.
pub type Secret = [u8; 32];

/// A message of the protocol.
fn message(kind: Kind, version: u64, payload: Vec<u8>) -> Message {
    let head = Head { version: Version(version), ..Head::default() };
    let coded = Coded {
        codec: "bytes".into(),
        len: 0,
        bytes: payload.len() as u64,
        payload: Some(Arc::new(payload)),
    };
    Message::with(kind, head, "secure", Data::Coded(coded))
}

/// What it says; nothing if it is none.
fn payload(message: &Message) -> &[u8] {
    match message.bodies.first().map(|body| &body.data) {
        Some(Data::Coded(Coded { payload: Some(payload), .. })) => payload,
        _ => &[],
    }
}

/// Entries of a node and so many bytes each, one after another; those that are cut short are left out.
fn entries<const N: usize>(payload: &[u8]) -> impl Iterator<Item = (NodeId, [u8; N])> + '_ {
    payload.chunks_exact(4 + N).map(|entry| {
        let (node, bytes) = entry.split_at(4);
        let node = u32::from_le_bytes(node.try_into().expect("four bytes"));
        (NodeId(node), bytes.try_into().expect("as long as the entry says"))
    })
}

fn entry(to: &mut Vec<u8>, node: NodeId, bytes: &[u8]) {
    to.extend_from_slice(&node.0.to_le_bytes());
    to.extend_from_slice(bytes);
}

/// The same where only the protocol says how long an entry is.
fn entries_of(payload: &[u8], size: usize) -> impl Iterator<Item = (NodeId, &[u8])> + '_ {
    payload.chunks_exact(4 + size).map(|entry| {
        let (node, bytes) = entry.split_at(4);
        (NodeId(u32::from_le_bytes(node.try_into().expect("four bytes"))), bytes)
    })
}
