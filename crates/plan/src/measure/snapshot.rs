//! What a simulation shows of itself in mid-run. Nothing flows back, so watching cannot change a result.

use super::account::Account;
use crate::plan::Plan;
use hcddl_domain::Time;
use serde::{Deserialize, Serialize};

/// What a node is doing. The value is its letter in a stored frame.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[repr(u8)]
pub enum Activity {
    Computing = b'c',
    Sending = b's',
    Waiting = b'w',
    Lost = b'l',
    /// Not started, not yet selected, or finished.
    #[default]
    Idle = b'i',
}

/// A simulation at one moment.
pub struct Snapshot<'a> {
    pub plan: &'a Plan,
    pub account: &'a Account,
    pub now: Time,
    /// Commits of the root, or rounds that every peer has finished.
    pub commits: u64,
}

/// When an observer wants its next frame: once both figures are passed.
#[derive(Clone, Copy, Debug, Default)]
pub struct NextFrame {
    pub time: Time,
    pub events: u64,
}

impl NextFrame {
    pub const NEVER: Self = Self { time: Time(u64::MAX), events: u64::MAX };
}
