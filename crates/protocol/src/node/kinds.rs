//! The kinds of message that servers and workers exchange.

use hcddl_domain::Kind;

/// Server to child: a model, and the wish that it be trained on.
pub const ASSIGN: Kind = Kind::new("assign");
/// Child to server: the result of an assignment.
pub const UPDATE: Kind = Kind::new("update");
/// Server to child, with `traffic: pull`: a new model is there.
pub const READY: Kind = Kind::new("ready");
/// Child to server, with `traffic: pull`: send it.
pub const PULL: Kind = Kind::new("pull");
/// Server to child: the running work is not wanted any more.
pub const CANCEL: Kind = Kind::new("cancel");
/// Child to server: what was asked for is done; shall it go on from there, or send it?
pub const ASK: Kind = Kind::new("ask");
/// Server to child that asked: go on.
pub const GO_ON: Kind = Kind::new("go_on");
/// Server to child that asked: send it.
pub const SEND: Kind = Kind::new("send");
/// Child to server: the update of this assignment is not coming, and the child is free.
#[doc(hidden)]
pub const FAILED: Kind = Kind::new("failed");
/// Server to child: finish the current step, and send the work so far.
#[doc(hidden)]
pub const COLLECT: Kind = Kind::new("collect");
/// Receiver to sender: numbered messages up to here have arrived.
pub const ACK: Kind = Kind::new("ack");
