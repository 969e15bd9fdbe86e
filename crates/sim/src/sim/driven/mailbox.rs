//! Nodes that only pass events to the driver and send its messages.

use super::Notice;
use hcddl_domain::{Message, NodeId, Token};
use hcddl_plan::factory::Delivery;
use hcddl_plan::plan::Plan;
use hcddl_protocol::node::reliable::Reliable;
use hcddl_protocol::node::{Action, Actions, Cx, Event, Node, NodeState, Purpose, Reason};
use hcddl_runtime::run::RunError;
use hcddl_runtime::run::carrier::{Direct, Runner};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Makes a node send [`Mail::outgoing`]. Going through the node keeps retransmission in the path.
pub(super) const SEND: Token = Token(0);
pub(super) const WAKE: Token = Token(1);
pub(super) const SLEEP: Token = Token(2);
/// Ends the event loop so that the driver can react. Nothing else ends a driven run for this reason.
pub(super) const PAUSE: Reason = Reason::Rounds;

#[derive(Default)]
pub(super) struct Mail {
    pub outgoing: Option<(NodeId, Message)>,
    pub notices: Vec<Notice>,
}

/// Nodes must be `Send`, although these all run on one thread.
#[derive(Clone, Default)]
pub(super) struct SharedMail(Arc<Mutex<Mail>>);

impl SharedMail {
    pub fn open(&self) -> MutexGuard<'_, Mail> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct Mailbox {
    mail: SharedMail,
    is_server: bool,
}

impl Node for Mailbox {
    hcddl_protocol::released_node_methods!();

    fn act(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        let mut mail = self.mail.open();
        let notice = match event {
            Event::Timer(SEND) => {
                return out.0.extend(mail.outgoing.take().map(|(to, message)| Action::Send { to, message }));
            }
            Event::Timer(WAKE) => Notice::Woken,
            Event::Timer(SLEEP) => Notice::Slept { node: cx.me },
            Event::Received { message, .. } => Notice::Received { node: cx.me, id: message.head.version.0 },
            Event::Done { job, .. } => Notice::Computed { node: cx.me, id: job.0 },
            Event::Up(node) if self.is_server => Notice::Up { node },
            Event::Down(node) if self.is_server => Notice::Down { node },
            _ => return,
        };
        mail.notices.push(notice);
        out.push(Action::Finish((&PAUSE).into()));
    }

    fn state(&self, _: Purpose) -> NodeState {
        NodeState::Custom(Vec::new())
    }
}

/// A runner that replaces each node of the plan with a mailbox.
pub(super) struct Mailboxes<'a> {
    plan: &'a Plan,
    delivery: Delivery,
    nodes: Direct,
    incarnations: Vec<u32>,
    pub mail: SharedMail,
}

impl<'a> Mailboxes<'a> {
    pub fn new(plan: &'a Plan) -> Self {
        let (delivery, incarnations) = (Delivery::simulated(plan), vec![0; plan.nodes.len()]);
        Self { plan, delivery, nodes: Direct::default(), incarnations, mail: SharedMail::default() }
    }
}

impl Runner for Mailboxes<'_> {
    fn hand(&mut self, cx: &Cx, event: Event, out: &mut Actions) {
        self.nodes.hand(cx, event, out);
    }

    async fn answer(&mut self, _: &mut Actions) -> Result<(), RunError> {
        Ok(())
    }

    async fn place(&mut self, id: NodeId, _: Box<dyn Node>) -> Result<(), RunError> {
        let is_server = self.plan.nodes[id.index()].parent.is_none();
        let mailbox = Box::new(Mailbox { mail: self.mail.clone(), is_server });
        let incarnation = self.incarnations[id.index()];
        let node: Box<dyn Node> = match self.delivery {
            Delivery::Plain => mailbox,
            Delivery::OverStreams => Box::new(Reliable::new(mailbox, None, incarnation, None)),
            Delivery::Timed(after) => {
                let pace = self.plan.seconds_per_byte(id);
                Box::new(Reliable::new(mailbox, Some(after), incarnation, None).with_pace(pace))
            }
        };
        self.nodes.place(id, node).await
    }

    async fn remove(&mut self, id: NodeId) {
        self.incarnations[id.index()] += 1;
        self.mail.open().notices.push(Notice::Stopped { node: id });
        self.nodes.remove(id).await;
    }

    async fn state(&mut self, id: NodeId, purpose: Purpose) -> Result<Option<NodeState>, RunError> {
        self.nodes.state(id, purpose).await
    }
}
