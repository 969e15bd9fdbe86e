//! Networks that are split between workers and their server. What travels are outputs of the workers' layers and how the loss changes
//! with them; the server never sees a sample.
//!
//! - `turns`: the first layers lie with who has the samples, the others with the server, and the first ones are handed from client to
//!   client (Gupta, Raskar: Distributed learning of deep neural network over multiple agents, arXiv 1810.06060; the server sees the
//!   classes here). So the weights are those of the whole network, trained on the same batches by one client after the other, to the
//!   bit.
//! - `u_shaped`: the same, but the last layers and the loss lie with the client too, so that the server sees no class (Vepakomma et
//!   al.: Split learning for health, arXiv 1812.00564). A step crosses the link four times.
//! - `together`: all clients train at the same time, each with copies of all layers, whose mean is the next model (Thapa et al.:
//!   SplitFed, AAAI 2022, arXiv 2004.12088, its first version): FedAvg, though no client has all layers.
//! - `columns`: clients know other features of the same samples, and the first one the classes (vertical federated learning; Yang et
//!   al.: Federated Machine Learning, arXiv 1902.04885). The first layer's weights lie with its inputs, and the server adds up what
//!   comes out.
//!
//! A client does the same in each of them: in a turn it makes its steps one by one. It sends what comes out of its layers, the server
//! makes a step with the others and answers, the client makes its own.
//!
//! | message | from | says |
//! |---|---|---|
//! | `split_turn` | server | the client's layers, and that it shall begin |
//! | `split_outputs` | client | their outputs for a batch, and what should come out in the end, if it knows |
//! | `split_return` | server | `u_shaped`: the outputs of its layers |
//! | `split_back` | client | `u_shaped`: how the loss changes with those |
//! | `split_slope` | server | how the loss changes with the outputs of the first layers |
//! | `split_layers` | client | its layers after its last step |

mod client;
mod columns;
mod together;
mod turns;

use super::work::{HalfMade, HalfStep};
use super::{
    Action, Actions, Commit, Contribution, Cx, End, Event, Jobs, Node, NodeState, Outcome, Purpose, Work,
};
use crate::policy::fold::Counting;
use hcddl_domain::work::{Activations, Half};
use hcddl_domain::{Data, Detail, Head, JobId, Kind, Message, NodeId, Params, Strange, Version};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

pub use client::{Client, ClientConfig, ClientState};
pub use columns::{Columns, ColumnsState};
pub use hcddl_domain::split::{BuildSplit, Split, table};
pub use together::{Together, TogetherState};
pub use turns::{Server, ServerState};

const TURN: Kind = Kind::new("split_turn");
const OUTPUTS: Kind = Kind::new("split_outputs");
const RETURN: Kind = Kind::new("split_return");
const BACK: Kind = Kind::new("split_back");
const SLOPE: Kind = Kind::new("split_slope");
const LAYERS: Kind = Kind::new("split_layers");

/// What these nodes know.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum SplitState {
    /// A server whose clients take turns.
    Server(ServerState),
    /// A client.
    Client(ClientState),
    /// A server whose clients train at the same time.
    Together(TogetherState),
    /// A server whose clients know other features of the same samples.
    Columns(ColumnsState),
}

impl SplitState {
    pub(super) fn model(&self) -> Option<Params> {
        match self {
            Self::Server(state) => Some(state.model()),
            Self::Together(state) => Some(state.model()),
            Self::Columns(state) => Some(state.model()),
            Self::Client(_) => None,
        }
    }
}

/// What a server is told once.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// Its clients, ascending.
    pub clients: Vec<NodeId>,
    /// Clients that are not there at the start.
    pub absent: BTreeSet<NodeId>,
    /// Values of the first layers; of the part of them that each client has, where these differ.
    pub fronts: Vec<usize>,
    /// Values of the last layers, where these lie with the clients.
    pub last: Option<usize>,
    /// Turns, or rounds of all clients, after which the run ends.
    pub rounds: Option<u64>,
    /// What the layers of each client count in their mean.
    pub counting: Counting,
}

/// What a client has sent for its layers at the end of a turn.
fn layers(message: Message, len: usize) -> Result<(Head, Params), Strange> {
    let (head, layers, _) = message.open();
    let Some(Data::Dense(layers)) = layers else { return Err(Strange::Length(0)) };
    Ok((head, checked(layers, len)?))
}

/// Layers of a client, if they are so many finite values.
fn checked(layers: Params, len: usize) -> Result<Params, Strange> {
    if layers.len() != len {
        return Err(Strange::Length(layers.len()));
    }
    match layers.values().is_some_and(|values| values.iter().any(|value| !value.is_finite())) {
        true => Err(Strange::NotFinite),
        false => Ok(layers),
    }
}

/// Outputs of a client's layers, and which of its batches they are for.
fn outputs(message: Message) -> Option<(u64, Activations)> {
    let (Head { samples, steps, detail, .. }, values, mut targets) = message.open();
    let Some(Data::Dense(values)) = values else { return None };
    let targets = targets.pop().unwrap_or(Params::new(Vec::new()));
    Some((detail.long, Activations { values, targets, samples: samples as u32, steps: steps as u32 }))
}

/// Parts of a model as one.
fn joined<'a>(parts: impl IntoIterator<Item = &'a Params> + Clone) -> Params {
    let values: Option<Vec<&[f32]>> = parts.clone().into_iter().map(Params::values).collect();
    match values {
        Some(values) => Params::new(values.concat()),
        None => Params::absent(parts.into_iter().map(Params::len).sum()),
    }
}
