//! Tells a device's owner whether it is connected, and why not. It dials all the time, so only changes are told.

use crate::deploy::site::Journal;
use std::collections::BTreeSet;
use std::io::{self, ErrorKind};

/// A controller that had taken this device has ended.
pub(super) const GONE: ErrorKind = ErrorKind::ConnectionAborted;

pub(super) struct Contact<'a> {
    pub address: &'a str,
    journal: Option<Journal>,
    is_connected: bool,
    /// Since it was last connected.
    told: BTreeSet<String>,
}

impl<'a> Contact<'a> {
    pub fn new(address: &'a str, journal: Option<Journal>) -> Self {
        Self { address, journal, is_connected: false, told: BTreeSet::new() }
    }

    fn say(&self, text: &str) {
        match &self.journal {
            Some(journal) => journal.say(text),
            None => tracing::info!("{text}"),
        }
    }

    pub fn heard(&mut self) {
        if !std::mem::replace(&mut self.is_connected, true) {
            self.told.clear();
            self.say(&format!("connected to {}", self.address));
        }
    }

    pub fn failed(&mut self, error: &io::Error) {
        // The next attempt shows whether it is gone for good.
        if error.kind() == GONE || !self.told.insert(error.to_string()) {
            return;
        }
        self.is_connected = false;
        let address = self.address;
        match error.kind() {
            // A proxy in front of the controller accepts the connection, and closes it.
            ErrorKind::ConnectionRefused | ErrorKind::UnexpectedEof => {
                self.say(&format!("not connected: no controller listens at {address}; waiting for one"))
            }
            ErrorKind::TimedOut => tracing::warn!(
                "cannot reach {address}: no answer; check the address and the firewalls, or set HTTPS_PROXY"
            ),
            ErrorKind::PermissionDenied | ErrorKind::InvalidData => {
                tracing::warn!("{address} rejected this device: {error}")
            }
            _ => tracing::warn!("cannot reach {address}: {error}"),
        }
    }
}
