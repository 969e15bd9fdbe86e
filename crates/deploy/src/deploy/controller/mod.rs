//! The controller's side of a deployment: looks at the hosts, brings them what they need, starts the supervisors, follows
//! them, and fetches what they wrote.

#[doc(hidden)]
pub mod action;
mod addresses;
pub mod binary;
pub mod check;
pub mod checkout;
mod closing;
#[doc(hidden)]
pub mod contents;
#[doc(hidden)]
pub mod course;
#[doc(hidden)]
pub mod fetch;
#[doc(hidden)]
pub mod first_commit;
mod fleet;
mod follow;
mod hold;
mod launch;
mod location;
mod parcel;
pub(crate) mod probe;
mod record;
#[doc(hidden)]
pub mod rehearsal;
#[doc(hidden)]
pub mod roster;
mod unpack;

pub use closing::Closing;
pub use course::{End, HostState};
pub use fetch::fetch;
pub use fleet::{ControlDir, Fleet, each};
pub use follow::{Follower, follow};
#[doc(hidden)]
pub use follow::{Following, Mode};
pub use hold::{Hold, HoldError, Holder};
pub use launch::{Launched, clean, launch, order, start, status, stop, sweep, upgrade};
#[doc(hidden)]
pub use location::{Location, locate, locate_offline, locate_one};
pub(crate) use parcel::map_shared;
pub use parcel::{NodeParcel, Parcel, RunFile, random_hex};
pub use probe::Probe;
pub use record::{FILE as RECORD, HostRecord, Record};

/// Exit code of `hcddl remote` when there is no supervisor, though it has not ended as it should.
pub const GONE: i32 = 3;
