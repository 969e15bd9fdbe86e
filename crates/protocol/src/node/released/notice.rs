//! A [`Notice`] as a message from the root to itself.

use crate::node::Reason;
use crate::node::evaluation::Notice;
use hcddl_domain::message::Body;
use hcddl_domain::{Coded, Data, Head, Kind, Message, NodeId, Version};
use std::collections::BTreeMap;

const ASKED: Kind = Kind::new("eval_asked");
const ANSWERED: Kind = Kind::new("eval_answered");
const ENDED: Kind = Kind::new("training_ended");

pub(super) fn encode(notice: Notice) -> Message {
    let (kind, version, model, reports) = match notice {
        Notice::Asked(version, model) => (ASKED, version, Some(model), BTreeMap::new()),
        Notice::Answered(version, model, reports) => (ANSWERED, version, Some(model), reports),
        Notice::Baselines(version, reports) => (ANSWERED, version, None, reports),
        Notice::TrainingEnded(reason) => (ENDED, Version(reason.code()), None, BTreeMap::new()),
    };
    let mut message = Message::control(kind, Head { version, ..Head::default() }).and(model);
    let body = |(site, report): (NodeId, Coded)| Body {
        name: "report".into(),
        data: Data::Coded(Coded { len: site.index(), ..report }),
    };
    message.bodies.extend(reports.into_iter().map(body));
    message
}

pub(super) fn decode(message: &Message) -> Option<Notice> {
    let (version, model) = (message.head.version, message.params().cloned());
    let reports = message.bodies.iter().filter_map(|body| match &body.data {
        Data::Coded(report) => Some((NodeId(report.len as u32), report.clone())),
        _ => None,
    });
    if message.kind == ASKED {
        Some(Notice::Asked(version, model?))
    } else if message.kind == ENDED {
        Reason::from_code(version.0).map(Notice::TrainingEnded)
    } else {
        (message.kind == ANSWERED).then(|| Notice::of_reports(version, model, reports.collect()))
    }
}
