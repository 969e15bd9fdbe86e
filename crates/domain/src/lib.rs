//! The vocabulary of all crates: identifiers, virtual time, parameters, messages, randomness.
//!
//! Nothing here awaits, reads a clock, touches a file or draws global randomness.

#[doc(hidden)]
pub mod addition;
#[doc(hidden)]
pub mod behaviour;
pub mod by_node;
mod by_update;
pub mod choice;
pub mod digest;
pub mod error;
pub mod id;
pub mod math;
pub mod message;
pub mod name;
#[doc(hidden)]
pub mod noise;
pub mod operation;
pub mod params;
#[doc(hidden)]
pub mod planted;
pub mod poison;
mod queue;
#[doc(hidden)]
pub mod quiet;
mod raw_block;
#[doc(hidden)]
pub mod reader;
pub mod rng;
pub mod schema;
mod spare;
pub mod split;
pub mod strange;
#[doc(hidden)]
pub mod sweep;
pub mod table;
pub mod text;
pub mod time;
pub mod units;
pub mod work;

pub use by_node::ByNode;
pub use by_update::ByUpdate;
pub use choice::{Choice, OptionError};
pub use digest::Digest;
pub use hcddl_kernels::cache;
pub use id::{Era, HostId, JobId, NodeId, Token, UpdateId, Version};
pub use message::{Body, Coded, Data, Detail, Head, Kind, Lane, Message, Progress, Task};
pub use name::NodeName;
pub use params::Params;
pub use queue::Queue;
pub use rng::{Seeds, Stream, Streams};
pub use schema::{Name, NoOptions, Options, both, option_names, options};
pub use strange::Strange;
pub use table::{AnyTable, Build, Pick, Pluggable, Row, Table, Tables};
pub use time::{Span, Time};
