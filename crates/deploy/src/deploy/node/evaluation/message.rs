//! The two messages of an evaluation at the sites.

use hcddl_domain::message::{Detail, Head, Kind};
use hcddl_domain::{Coded, Data, Message, NodeId, Params, Version};
use hcddl_files::bytes;
use hcddl_plan::measure::evaluation::SiteReport;
use std::sync::Arc;

pub(super) const REQUEST: Kind = Kind::new("eval_request");
pub(super) const RESULT: Kind = Kind::new("eval_result");

/// Identifies a request and its results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RequestId {
    /// The root's incarnation. After a restart, the same version can be another model.
    pub incarnation: u32,
    pub version: Version,
    /// Asks for the model that each site trains alone, instead of the root's.
    pub is_baseline: bool,
}

impl RequestId {
    pub fn of(message: &Message) -> Self {
        let Head { version, detail, .. } = message.head;
        Self { incarnation: detail.short, version, is_baseline: detail.long != 0 }
    }

    fn head(self) -> Head {
        let detail = Detail { long: u64::from(self.is_baseline), short: self.incarnation };
        Head { version: self.version, detail, ..Head::default() }
    }

    pub fn request(self, model: Option<Params>) -> Message {
        match model {
            Some(model) => Message::with(REQUEST, self.head(), "model", Data::Dense(model)),
            None => Message::control(REQUEST, self.head()),
        }
    }

    /// Without a report, it says that the site will not answer.
    pub fn result(self, site: NodeId, report: Option<&SiteReport>) -> Message {
        let payload = bytes::to_bytes(&(site, report)).expect("plain data");
        let coded = Coded {
            codec: "tally".into(),
            len: 0,
            bytes: payload.len() as u64,
            payload: Some(Arc::new(payload)),
        };
        Message::with(RESULT, self.head(), "report", Data::Coded(coded))
    }
}

/// `None` if the message is malformed.
pub(super) fn read_result(message: &Message) -> Option<(NodeId, Option<SiteReport>)> {
    let Data::Coded(Coded { payload: Some(payload), .. }) = &message.bodies.first()?.data else {
        return None;
    };
    bytes::from_bytes(payload, payload.len() as u64).ok()
}
