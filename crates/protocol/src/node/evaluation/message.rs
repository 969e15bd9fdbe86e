//! The messages of an evaluation.

use crate::node::Reason;
use hcddl_domain::message::Body;
use hcddl_domain::{Coded, Data, Detail, Head, Kind, Message, NodeId, Params, Version};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

pub const REQUEST: Kind = Kind::new("eval_request");
pub const RESULT: Kind = Kind::new("eval_result");
/// The body that asks for an evaluation of the model in its message.
const ATTACHMENT: &str = "evaluate";

/// A site's report of this size. A timing-only run has no payload.
#[must_use]
pub fn report(bytes: u64, payload: Option<Vec<u8>>) -> Coded {
    Coded { codec: "tally".into(), len: 0, bytes, payload: payload.map(Arc::new) }
}

/// Identifies a request and its results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct RequestId {
    /// The root's incarnation. After a restart, the same version can be another model.
    pub incarnation: u32,
    pub version: Version,
    pub is_baseline: bool,
}

impl RequestId {
    fn of(Head { version, detail, steps, .. }: Head) -> Self {
        Self { incarnation: detail.short, version, is_baseline: steps != 0 }
    }

    fn head(self, site: NodeId) -> Head {
        let detail = Detail { long: site.0.into(), short: self.incarnation };
        Head { version: self.version, steps: self.is_baseline.into(), detail, ..Head::default() }
    }

    /// Without a report, it says that the site will not answer.
    pub fn result(self, site: NodeId, report: Option<Coded>) -> Message {
        match report {
            Some(report) => Message::with(RESULT, self.head(site), "report", Data::Coded(report)),
            None => Message::control(RESULT, self.head(site)),
        }
    }
}

/// The root's request for baselines carries the last model. Where the validation scores have chosen another, only the carrier
/// knows it, and puts it in.
#[inline]
pub fn insert_kept_model(message: &mut Message, kept: impl FnOnce() -> Option<Params>) {
    if RequestId::of(message.head).is_baseline
        && message.kind == REQUEST
        && let Some(body) = message.bodies.first_mut()
        && let Some(model) = kept()
    {
        body.data = Data::Dense(model);
    }
}

pub(super) fn read_result(message: Message) -> (RequestId, NodeId, Option<Coded>) {
    let (head, data, _) = message.open();
    (RequestId::of(head), NodeId(head.detail.long as u32), data.and_then(coded))
}

pub(super) fn coded(data: Data) -> Option<Coded> {
    match data {
        Data::Coded(coded) if coded.bytes > 0 => Some(coded),
        _ => None,
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Request {
    pub id: RequestId,
    /// A baseline is compared with it.
    pub model: Option<Params>,
}

impl Request {
    pub fn evaluated(&self) -> Option<Params> {
        self.model.clone().filter(|_| !self.id.is_baseline)
    }

    pub fn message(&self) -> Message {
        let head = self.id.head(NodeId(0));
        match &self.model {
            Some(model) => Message::with(REQUEST, head, "model", Data::Dense(model.clone())),
            None => Message::control(REQUEST, head),
        }
    }

    /// Attaches the request to a message that carries its model. Returns false for any other.
    pub fn attach(&self, message: &mut Message) -> bool {
        let carries = |(own, sent): (&Params, &Params)| own.shares_with(sent) || own == sent;
        let is_free = message.bodies.last().is_some_and(|body| body.name != ATTACHMENT);
        // The version decides in a timing-only run, where all models are equal.
        let fits = is_free
            && !self.id.is_baseline
            && message.head.root == self.id.version
            && self.model.as_ref().zip(message.params()).is_some_and(carries);
        if fits {
            let data = Data::Coded(report(4, Some(self.id.incarnation.to_le_bytes().to_vec())));
            message.bodies.push(Body { name: ATTACHMENT.into(), data });
        }
        fits
    }

    /// Splits a parent's message into a request and what is left for the wrapped node.
    pub fn split(mut message: Message) -> (Option<Self>, Option<Message>) {
        let model = message.params().cloned();
        if message.kind == REQUEST {
            return (Some(Self { id: RequestId::of(message.head), model }), None);
        }
        let mut detach = || {
            message.bodies.last().filter(|body| body.name == ATTACHMENT)?;
            let bytes = coded(message.bodies.pop()?.data)?.payload?.as_slice().try_into().ok()?;
            Some(RequestId {
                incarnation: u32::from_le_bytes(bytes),
                version: message.head.root,
                is_baseline: false,
            })
        };
        (detach().map(|id| Self { id, model }), Some(message))
    }
}

/// What the root tells its carrier. After a restart it repeats what is unfinished.
#[derive(Clone, Debug, PartialEq)]
pub enum Notice {
    Asked(Version, Params),
    /// With the report of each site that answered.
    Answered(Version, Params, BTreeMap<NodeId, Coded>),
    /// The reports on the models that the sites trained alone.
    Baselines(Version, BTreeMap<NodeId, Coded>),
    /// Only evaluations follow.
    TrainingEnded(Reason),
}

impl Notice {
    pub(in crate::node) fn of_reports(
        version: Version,
        model: Option<Params>,
        reports: BTreeMap<NodeId, Coded>,
    ) -> Self {
        match model {
            Some(model) => Self::Answered(version, model, reports),
            None => Self::Baselines(version, reports),
        }
    }
}
