//! Devices that register themselves: `hcddl node --join ADDRESS`, for fleets that the controller cannot reach by SSH.
//!
//! A device keeps one connection to the controller open and waits. When the controller wants something done, it sends a
//! script over it; the device runs it, the script's streams travel over the connection until it ends, and meanwhile the
//! device has opened the next. To everything above this is a [`Remote`](super::remote::Remote) like any other.

mod access;
mod contact;
mod desk;
mod device;
mod frame;
#[doc(hidden)]
pub mod fuzzing;
mod relay;
mod replies;
mod restricted;
mod script;
mod token;
pub(super) mod tunnel;
mod twins;

pub use desk::{Desk, Joined};
pub use device::serve;
pub(crate) use restricted::Request;
pub use token::{Token, write_tokens};
#[doc(hidden)]
pub use {
    access::{issue_token, revoke_token, valid_token},
    device::{Terms, serve_on},
    relay::Relay,
    tunnel::CONTROLLER,
};

#[cfg(test)]
mod tests;
