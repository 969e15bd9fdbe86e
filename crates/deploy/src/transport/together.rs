//! An edge while it is connected: the two lanes.

use super::bulk::{BulkError, Reader, Room, Writer};
use super::control::{Call, Content, ControlSession, Frame};
use super::datagrams::{self, Line};
use super::edge::{EdgeEvent, EdgeSender};
use super::links::{Outgoing, Stamp};
use super::meet::{Meeting, Process};
use super::stream::Meter;
use super::task::Task;
use super::wire;
use hcddl_domain::{Lane, NodeId};
use ractor::ActorRef;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tokio::time::Instant;

/// Longer than the default `deploy.detection`, so that it hides no dead control connection.
const KEEP_ALIVE: Duration = Duration::from_secs(30);
/// So many of these intervals without a single byte end a connection.
const STALLED_INTERVALS: u32 = 4;

/// Two ends that talk.
pub(super) struct Together {
    /// Number of the pair of connections.
    pub connection: u64,
    remote: ActorRef<Call>,
    bulk: UnboundedSender<ToWrite>,
    meters: [Arc<Meter>; 2],
    /// Whether control and bulk have been marked by the other end, and whom to tell.
    flush: Option<([bool; 2], oneshot::Sender<()>)>,
    /// Pieces of updates, the way for them while there is one, and the task of the end that dials it.
    pub pieces: Arc<datagrams::Queue>,
    pub line: Option<Line>,
    pub dialling: Option<Task>,
    _session: ControlSession,
    _tasks: [Task; 3],
}

impl Together {
    /// Starts to talk.
    pub fn new(
        meeting: Meeting,
        node: NodeId,
        process: &Arc<Process>,
        room: &Room,
        edge: &EdgeSender,
    ) -> Self {
        let Meeting { connection, session, remote, bulk, early, meters, .. } = meeting;
        let (read, write) = tokio::io::split(bulk);
        let encrypted = process.tls.is_some();
        let reader = Reader::new(read, encrypted, early, process.limits, room.clone());
        let (queue, queued) = unbounded_channel();
        let watching = Task::spawn(watch(meters.clone(), reader.is_full.clone(), connection, edge.clone()));
        let reading = Task::spawn(read_bulk(reader, (process.clone(), node), connection, edge.clone()));
        let writing =
            Task::spawn(write_bulk(Writer::new(write, encrypted), queued, connection, edge.clone()));
        Self {
            connection,
            remote,
            bulk: queue,
            meters,
            flush: None,
            pieces: Arc::default(),
            line: None,
            dialling: None,
            _session: session,
            _tasks: [reading, writing, watching],
        }
    }

    /// When the other end was last heard.
    pub fn heard(&self) -> Instant {
        let [control, bulk] = &self.meters;
        Instant::from_std(control.heard().max(bulk.heard()))
    }

    /// Sends a message in its lane.
    pub fn send(&self, outgoing: Outgoing) {
        if outgoing.message.lane().is_behind() {
            return self.pieces.send(&outgoing);
        }
        if outgoing.message.lane() == Lane::Model {
            // The writer is gone only when the connection is: the edge will hear of it.
            let _ = self.bulk.send(ToWrite::Message(outgoing));
            return;
        }
        match wire::encode(&outgoing.message) {
            Ok(frame) => {
                let Stamp { life, ordinal } = outgoing.stamp;
                self.say(Content::Message { life, ordinal, frame });
            }
            Err(error) => tracing::error!("a message cannot be sent: {error}"),
        }
    }

    /// Tells `done` when the other end has come this far in both lanes.
    pub fn flush(&mut self, done: oneshot::Sender<()>) {
        self.flush = Some(([false; 2], done));
        self.say(Content::Mark);
        let _ = self.bulk.send(ToWrite::Mark);
    }

    /// Says something in the control lane.
    pub fn say(&self, content: Content) {
        Frame { connection: self.connection, content }.cast(&self.remote);
    }

    /// The other end has come as far as control (0) or bulk (1) was marked.
    pub fn marked(&mut self, which: usize) {
        let Some((marks, _)) = &mut self.flush else { return };
        marks[which] = true;
        if *marks == [true, true]
            && let Some((_, done)) = self.flush.take()
        {
            let _ = done.send(());
        }
    }
}

enum ToWrite {
    Message(Outgoing),
    Mark,
    Alive,
}

/// Heartbeats tell only that one of the two lanes works.
async fn watch(
    [control, bulk]: [Arc<Meter>; 2],
    is_full: Arc<AtomicBool>,
    connection: u64,
    edge: EdgeSender,
) {
    let lane = tokio::select! {
        () = until_stalled(&control, || false) => "control",
        () = until_stalled(&bulk, || is_full.load(Ordering::Relaxed)) => "tensor",
    };
    let why = format!("the {lane} connection has carried nothing for {:?}", KEEP_ALIVE * STALLED_INTERVALS);
    tracing::warn!("{why}; connecting again");
    edge.tell(EdgeEvent::Lost { connection, why });
}

/// It counts intervals, so the time in which this process is suspended counts once.
async fn until_stalled(meter: &Meter, is_excused: impl Fn() -> bool) {
    let mut silent = 0;
    while silent < STALLED_INTERVALS {
        let heard = meter.heard();
        tokio::time::sleep(KEEP_ALIVE).await;
        silent = if meter.heard() == heard && !is_excused() { silent + 1 } else { 0 };
    }
}

async fn read_bulk<R: AsyncRead + Unpin>(
    mut reader: Reader<R>,
    (process, node): (Arc<Process>, NodeId),
    connection: u64,
    edge: EdgeSender,
) {
    let why = loop {
        match reader.next().await {
            Ok(Some(incoming)) => edge.tell(EdgeEvent::Bulk { connection, incoming }),
            Ok(None) => break "the bulk connection ended".to_owned(),
            Err(BulkError::Io(error)) => break error.to_string(),
            Err(BulkError::Wire(error)) => {
                process.warn(node, "tensors", &format!("a message with tensors was refused: {error}"));
                break error.to_string();
            }
        }
    };
    edge.tell(EdgeEvent::Lost { connection, why });
}

async fn write_bulk<W: AsyncWrite + Unpin>(
    mut writer: Writer<W>,
    mut queue: UnboundedReceiver<ToWrite>,
    connection: u64,
    edge: EdgeSender,
) {
    while let Some(next) =
        tokio::time::timeout(KEEP_ALIVE, queue.recv()).await.unwrap_or(Some(ToWrite::Alive))
    {
        let sent = match &next {
            ToWrite::Message(outgoing) => writer.send(outgoing.stamp, &outgoing.message).await,
            ToWrite::Mark => writer.mark().await,
            ToWrite::Alive => writer.keep_alive().await,
        };
        match sent {
            Ok(()) => {}
            // Nothing of it has been written.
            Err(BulkError::Wire(error)) => tracing::error!("a message cannot be sent: {error}"),
            Err(BulkError::Io(error)) => {
                return edge.tell(EdgeEvent::Lost { connection, why: error.to_string() });
            }
        }
    }
}
