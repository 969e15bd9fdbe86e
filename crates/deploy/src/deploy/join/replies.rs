//! Enters what a site answers its controller in the site's journal.

use super::frame::Frame;
use super::{CONTROLLER, Request};
use crate::deploy::controller::action::Action;
use crate::deploy::site::Journal;
use std::io;

const STATUS: &str = "status";
/// A status goes out twice a second, and must do so from a full disk. It is entered afterwards, in sums of this size.
const STATUS_BYTES: u64 = 1 << 20;

pub(super) struct Replies {
    journal: Option<Journal>,
    run: String,
    kind: &'static str,
    unrecorded: u64,
}

impl Replies {
    pub fn to(request: &str, journal: Option<Journal>) -> Self {
        let (kind, run) = match serde_json::from_str(request) {
            Ok(Request::Survey) => ("data_summary", String::new()),
            Ok(Request::Pack { run, .. }) => ("run_files", run),
            Ok(Request::Act { run, action: Action::Log { .. } }) => ("log", run),
            Ok(Request::Act { run, .. } | Request::Install { run }) => (STATUS, run),
            Ok(Request::Probe | Request::Store) => (STATUS, String::new()),
            Err(_) => ("script_output", String::new()),
        };
        Self { journal, run, kind, unrecorded: 0 }
    }

    pub fn record(&mut self, frame: &Frame) -> io::Result<()> {
        self.unrecorded += match frame {
            Frame::Output(bytes) | Frame::Error(bytes) => bytes.len() as u64,
            Frame::Failed(text) => text.len() as u64,
            _ => 0,
        };
        match self.kind {
            STATUS | "script_output" if self.unrecorded < STATUS_BYTES => Ok(()),
            STATUS | "script_output" => self.flush().or(Ok(())),
            _ => self.flush(),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        if let Some(journal) = self.journal.as_ref().filter(|_| self.unrecorded > 0) {
            journal.sent(&self.run, self.kind, self.unrecorded, CONTROLLER)?;
        }
        self.unrecorded = 0;
        Ok(())
    }
}

impl Drop for Replies {
    fn drop(&mut self) {
        let _ = self.flush();
    }
}
