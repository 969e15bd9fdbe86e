//! The third way of an edge: pieces of updates, which let everything else pass and may get lost. It is a QUIC connection (RFC 9000) to
//! the port of the others, with its datagrams (RFC 9221) for what nobody sends again and a stream for each other piece. QUIC encrypts,
//! finds the largest packets that pass, and paces them; how fast, [`super::scavenger`] says.
//!
//! It comes and goes without anybody being lost. While it is not there, the pieces of the newest update wait for it.

use super::bulk::{Incoming, Room};
use super::edge::{EdgeEvent, EdgeSender};
use super::gate::{Gate, Pass};
use super::hello::{Hello, Purpose, Standing, hear, say};
use super::identity::{IdentityError, Tls};
use super::links::{Outgoing, Stamp};
use super::meet::Process;
use super::scavenger::Scavengers;
use super::task::Task;
use super::wire::{self, Limits, WIRE_VERSION};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use hcddl_domain::{Lane, NodeId};
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use quinn::{ClientConfig, Connection, Endpoint, ServerConfig, TransportConfig, VarInt};
use rustls::pki_types::CertificateDer;
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;

/// Bytes before a frame: life and ordinal of its message.
const STAMP: usize = 12;
/// Bytes before a part of a frame: the frame's number, the part's, and how many parts there are.
const PART: usize = 8;
/// Between two attempts to connect.
const PAUSE: Duration = Duration::from_secs(1);
/// Callers that may be saying who they are at the same time, and how many of them from one address.
const CALLERS: (usize, usize) = (256, 64);
/// Streams for pieces that are open at a time, and the bytes of datagrams that wait in QUIC.
const STREAMS: VarInt = VarInt::from_u32(16);
const BUFFER: usize = 64 << 10;

/// Both ends' settings.
pub(super) struct Lines {
    tls: Tls,
    client: ClientConfig,
    server: ServerConfig,
}

impl Lines {
    /// Settings for this identity.
    pub fn new(tls: Tls) -> Result<Self, IdentityError> {
        let mut transport = TransportConfig::default();
        transport
            .congestion_controller_factory(Arc::new(Scavengers))
            .keep_alive_interval(Some(Duration::from_secs(5)))
            .max_concurrent_bidi_streams(VarInt::from_u32(1))
            .max_concurrent_uni_streams(STREAMS)
            .datagram_send_buffer_size(BUFFER)
            .datagram_receive_buffer_size(Some(16 * BUFFER));
        let transport = Arc::new(transport);
        let unusable = |error: &dyn std::fmt::Display| IdentityError::of("no QUIC with this identity", error);
        let client = QuicClientConfig::try_from(tls.client.clone()).map_err(|e| unusable(&e))?;
        let server = QuicServerConfig::try_from(tls.server.clone()).map_err(|e| unusable(&e))?;
        let mut client = ClientConfig::new(Arc::new(client));
        client.transport_config(transport.clone());
        let mut server = ServerConfig::with_crypto(Arc::new(server));
        server.transport_config(transport);
        Ok(Self { tls, client, server })
    }

    /// Takes connections at this address.
    pub fn bind(&self, address: SocketAddr) -> std::io::Result<Endpoint> {
        Endpoint::server(self.server.clone(), address)
    }
}

/// Accepts until it is aborted.
pub(super) async fn listen(
    endpoint: Endpoint,
    process: Arc<Process>,
    edges: Arc<BTreeMap<NodeId, EdgeSender>>,
) {
    let gate = Gate::new(CALLERS.0, CALLERS.1);
    while let Some(caller) = endpoint.accept().await {
        let Some(pass) = gate.enter(caller.remote_address().ip()) else {
            caller.ignore();
            continue;
        };
        let (process, edges) = (process.clone(), edges.clone());
        tokio::spawn(async move {
            let answering = answer(caller, &process, &edges);
            let heard = tokio::time::timeout(process.handshake_timeout, answering).await;
            refuse(pass, heard.unwrap_or_else(|_| Err("it did not identify itself".to_owned()))).await;
        });
    }
}

async fn refuse(pass: Pass, heard: Result<(), String>) {
    if let Err(why) = heard {
        pass.refuse("pieces", &why).await;
    }
}

/// Finds out who is calling, with proof, and hands the connection to its edge.
async fn answer(
    caller: quinn::Incoming,
    process: &Process,
    edges: &BTreeMap<NodeId, EdgeSender>,
) -> Result<(), String> {
    let failed = |error: &dyn std::fmt::Display| format!("no QUIC connection: {error}");
    let quic = caller.await.map_err(|error| failed(&error))?;
    let (write, read) = quic.accept_bi().await.map_err(|error| failed(&error))?;
    let (hello, _) =
        hear::<Hello>(&mut tokio::io::join(read, write)).await.map_err(|e| format!("no hello: {e}"))?;
    if let Some((_, why)) = hello.refusal(&process.run, process.me) {
        return Err(why);
    }
    let name = process.names.get(hello.from.index()).ok_or("it is not a node of this run")?;
    let shown = quic.peer_identity().and_then(|shown| shown.downcast::<Vec<CertificateDer<'static>>>().ok());
    if !process.lines.as_ref().is_some_and(|lines| lines.tls.is(shown.as_deref().map(Vec::as_slice), name)) {
        return Err(format!("it claims to be `{name}`, which does not match its certificate"));
    }
    let edge = edges.get(&hello.from).ok_or("it is not a neighbour of this node")?;
    edge.tell(EdgeEvent::Line { connection: hello.connection, quic });
    Ok(())
}

/// Keeps a line to the other end of an edge until it is aborted.
pub(super) async fn dial(
    process: Arc<Process>,
    node: NodeId,
    address: String,
    connection: u64,
    edge: EdgeSender,
) {
    loop {
        let calling = call(&process, node, &address, connection);
        match tokio::time::timeout(process.handshake_timeout, calling).await {
            Ok(Ok(quic)) => {
                edge.tell(EdgeEvent::Line { connection, quic: quic.clone() });
                quic.closed().await;
            }
            Ok(Err(why)) => process.warn(node, "pieces", &format!("update datagrams are being lost: {why}")),
            Err(_) => {
                let why = "update datagrams are being lost: no answer over UDP; check the firewall";
                process.warn(node, "pieces", why);
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn call(process: &Process, node: NodeId, address: &str, connection: u64) -> Result<Connection, String> {
    let lines = process.lines.as_ref().ok_or("this run does not use datagrams")?;
    let name = lines.tls.name_of(process.name(node)).to_str().into_owned();
    let attempt = |address: SocketAddr| {
        let (config, name) = (lines.client.clone(), name.clone());
        async move {
            let endpoint = Endpoint::client(SocketAddr::new(super::dial::unspecified(address.ip()), 0))?;
            Ok(endpoint.connect_with(config, address, &name).map_err(std::io::Error::other)?.await?)
        }
    };
    let quic: Connection = super::dial::connect(address, attempt).await.map_err(|error| error.to_string())?;
    let (mut write, _read) = quic.open_bi().await.map_err(|error| error.to_string())?;
    let hello = Hello {
        wire: WIRE_VERSION,
        run: process.run.clone(),
        from: process.me,
        to: node,
        purpose: Purpose::Bulk,
        connection,
        standing: Standing { life: process.life, losses: 0 },
        release: hcddl_plan::release::describe(),
    };
    say(&mut write, &hello).await.map_err(|error| error.to_string())?;
    write.finish().map_err(|error| error.to_string())?;
    Ok(quic)
}

/// A line that is there.
pub(super) struct Line {
    _tasks: [Task; 3],
}

/// Frames that wait to be sent.
#[derive(Default)]
pub(super) struct Queue {
    waiting: Mutex<VecDeque<(Lane, Bytes)>>,
    is_filled: Notify,
}

/// Whom it tells what comes.
#[derive(Clone)]
struct Ear {
    process: Arc<Process>,
    node: NodeId,
    connection: u64,
    room: Room,
    edge: EdgeSender,
}

impl Line {
    /// Sends what is queued and receives, over a connection of the edge to `node`.
    pub fn new(
        quic: Connection,
        queue: Arc<Queue>,
        (process, node): (Arc<Process>, NodeId),
        connection: u64,
        room: Room,
        edge: EdgeSender,
    ) -> Self {
        let ear = Ear { process: process.clone(), node, connection, room, edge };
        let writing = Task::spawn(write(quic.clone(), queue, process));
        let datagrams = Task::spawn(read_datagrams(quic.clone(), ear.clone()));
        Self { _tasks: [writing, datagrams, Task::spawn(read_streams(quic, ear))] }
    }
}

impl Queue {
    /// Queues a piece. The first one of an update takes the place of all that are left of the one before.
    pub fn send(&self, outgoing: &Outgoing) {
        let Outgoing { stamp: Stamp { life, ordinal }, message, .. } = outgoing;
        let frame = match wire::encode(message) {
            Ok(frame) => frame,
            Err(error) => return tracing::error!("an update datagram cannot be sent: {error}"),
        };
        let mut bytes = BytesMut::with_capacity(STAMP + frame.len());
        bytes.put_u32_le(*life);
        bytes.put_u64_le(*ordinal);
        bytes.put_slice(&frame);
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        if message.head.samples == 0 {
            waiting.clear();
        }
        waiting.push_back((message.lane(), bytes.freeze()));
        self.is_filled.notify_one();
    }
}

async fn write(quic: Connection, queue: Arc<Queue>, process: Arc<Process>) {
    let mut number = 0_u32;
    loop {
        let next = queue.waiting.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
        let Some((lane, frame)) = next else {
            queue.is_filled.notified().await;
            continue;
        };
        number = number.wrapping_add(1);
        process.totals.sent.fetch_add(frame.len() as u64, Relaxed);
        let is_sent = match lane {
            Lane::Datagram => send_datagrams(&quic, number, frame).await,
            _ => send_stream(&quic, &frame).await,
        };
        // Whoever dialled notices that the connection is gone, and dials again.
        if !is_sent {
            return;
        }
    }
}

/// Sends a frame in as many datagrams as it takes on this way; false when the connection is gone.
async fn send_datagrams(quic: &Connection, number: u32, frame: Bytes) -> bool {
    let Some(room) = quic.max_datagram_size().and_then(|most| most.checked_sub(PART)).filter(|r| *r > 0)
    else {
        return quic.close_reason().is_none();
    };
    let count = frame.len().div_ceil(room);
    for (at, part) in frame.chunks(room).enumerate() {
        let mut datagram = BytesMut::with_capacity(PART + part.len());
        datagram.put_u32_le(number);
        datagram.put_u16_le(at as u16);
        datagram.put_u16_le(count as u16);
        datagram.put_slice(part);
        match quic.send_datagram_wait(datagram.freeze()).await {
            Ok(()) => {}
            // Smaller packets pass now than a moment ago: this piece is lost.
            Err(quinn::SendDatagramError::TooLarge) => return true,
            Err(_) => return false,
        }
    }
    true
}

async fn send_stream(quic: &Connection, frame: &[u8]) -> bool {
    let Ok(mut stream) = quic.open_uni().await else { return false };
    stream.write_all(frame).await.is_ok() && stream.finish().is_ok()
}

async fn read_datagrams(quic: Connection, ear: Ear) {
    let mut parts = Parts::new(&ear.process.limits);
    while let Ok(datagram) = quic.read_datagram().await {
        if let Some(frame) = parts.add(datagram) {
            ear.hear(&frame).await;
        }
    }
}

async fn read_streams(quic: Connection, ear: Ear) {
    let most = ear.process.limits.frame_bytes as usize + STAMP;
    while let Ok(mut stream) = quic.accept_uni().await {
        if let Ok(frame) = stream.read_to_end(most).await {
            ear.hear(&frame).await;
        }
    }
}

impl Ear {
    async fn hear(&self, mut frame: &[u8]) {
        self.process.totals.received.fetch_add(frame.len() as u64, Relaxed);
        if frame.len() < STAMP {
            return;
        }
        let stamp = Stamp { life: frame.get_u32_le(), ordinal: frame.get_u64_le() };
        match wire::decode(frame, &self.process.limits) {
            Ok(message) if message.lane().is_behind() => {
                let credit = self.room.take(message.bytes()).await;
                let incoming = Incoming::Message { stamp, message, credit };
                self.edge.tell(EdgeEvent::Bulk { connection: self.connection, incoming });
            }
            Ok(_) => {
                self.process.warn(self.node, "pieces", "it sent a datagram that is not part of an update")
            }
            Err(error) => {
                let what = format!("an update datagram was refused: {error}");
                self.process.warn(self.node, "pieces", &what);
            }
        }
    }
}

/// Frames of which not all parts are there yet, by number.
struct Parts {
    frames: BTreeMap<u32, BTreeMap<u16, Bytes>>,
    bytes: u64,
    most: u64,
}

impl Parts {
    fn new(limits: &Limits) -> Self {
        Self { frames: BTreeMap::new(), bytes: 0, most: limits.frame_bytes }
    }

    /// The frame that a datagram completes.
    fn add(&mut self, mut datagram: Bytes) -> Option<Vec<u8>> {
        if datagram.len() < PART {
            return None;
        }
        let (number, at, count) = (datagram.get_u32_le(), datagram.get_u16_le(), datagram.get_u16_le());
        let parts = self.frames.entry(number).or_default();
        let len = datagram.len() as u64;
        if at < count && parts.insert(at, datagram).is_none() {
            self.bytes += len;
        }
        if parts.len() == usize::from(count) {
            let whole = self.frames.remove(&number)?;
            self.bytes -= whole.values().map(|part| part.len() as u64).sum::<u64>();
            return Some(whole.into_values().flatten().collect());
        }
        // What is missing of the oldest ones does not come any more.
        while self.bytes > self.most {
            let (_, oldest) = self.frames.pop_first()?;
            self.bytes -= oldest.values().map(|part| part.len() as u64).sum::<u64>();
        }
        None
    }
}

#[cfg(test)]
#[path = "datagrams_tests.rs"]
mod tests;
