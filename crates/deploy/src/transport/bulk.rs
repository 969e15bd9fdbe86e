//! The stream of an edge for messages with tensors.
//!
//! For each message: an envelope (length, then bincode, through `tokio_serde`), the heads of [`super::wire`], the raw
//! payloads, and the XXH3-64 of heads and payloads. The checksum comes last, and its field in the head is zero, so
//! that nobody reads a tensor twice. On an encrypted connection, which guards every record, it is zero as well.
//! Tensors are written from where they lie and read to where they will stay.

use super::heads::{self, HEAD, Heads, Payload};
use super::hello::{Framing, framing, lengths};
use super::links::{Credit, Stamp};
use super::wire::{Limits, WireError};
use bytes::{Buf, BytesMut};
use futures_util::{SinkExt, StreamExt};
use hcddl_domain::digest::Checksum;
use hcddl_domain::{Body, Message, Params};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::Semaphore;
use tokio::task::coop::unconstrained;
use tokio_util::codec::{FramedRead, FramedWrite, LengthDelimitedCodec};

/// Longest envelope, in bytes.
const ENVELOPE_BYTES_MAX: usize = 64;
/// Bytes that are hashed and written, or read and hashed, at a time: few enough to stay in a cache in between, and so many that
/// the kernel is seldom called. 128 KiB and 8 MiB are both slower (`cargo bench --bench transport`).
const PIECE: usize = 1 << 20;
/// Time after which other tasks have a turn. Often would cost much: a task that steps back wakes another thread, which then takes
/// it over. By itself the runtime would do it after 128 records of TLS, which are 2 MiB.
const TURN: Duration = Duration::from_millis(2);
/// Bytes of one permit of a [`Room`].
const ROOM_UNIT: u64 = 1 << 10;

/// What has passed of a message: its checksum, unless the connection is encrypted, and when others last had a turn.
struct Passed {
    sum: Option<Checksum>,
    turn: Instant,
}

impl Passed {
    fn new(encrypted: bool) -> Self {
        Self { sum: (!encrypted).then(Checksum::default), turn: Instant::now() }
    }

    /// Counts a piece in. A socket that is always ready would keep everything else on this thread waiting, signs of life
    /// first: now and then they have a turn.
    async fn add(&mut self, piece: &[u8]) {
        if let Some(sum) = &mut self.sum {
            sum.write(piece);
        }
        if self.turn.elapsed() >= TURN {
            tokio::task::yield_now().await;
            self.turn = Instant::now();
        }
    }

    /// What comes last.
    fn checksum(&self) -> [u8; 8] {
        self.sum.as_ref().map_or(0, Checksum::finish).to_le_bytes()
    }
}

/// What comes next on the stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Envelope {
    /// A message.
    Message { life: u32, ordinal: u64 },
    /// Nothing; the receiver says that it has come this far.
    Mark,
    /// Nothing. Between two proxies, the probes of neither kernel pass.
    Alive,
}

/// Why a stream ends.
#[derive(Debug, Error)]
pub(super) enum BulkError {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Wire(#[from] WireError),
}

/// Bytes of received tensors that may wait for the node.
#[derive(Clone, Debug)]
pub(super) struct Room {
    permits: Arc<Semaphore>,
    size: u32,
}

impl Room {
    /// Room for two tensors of the largest size, so that one can arrive while the other is worked on.
    pub fn new(limits: &Limits) -> Self {
        let bytes = 2 * (4 * limits.elements as u64 + ROOM_UNIT);
        let size = u32::try_from(bytes / ROOM_UNIT).unwrap_or(u32::MAX).max(1024);
        Self { permits: Arc::new(Semaphore::new(size as usize)), size }
    }

    /// Waits for room. What is larger than everything gets everything.
    pub async fn take(&self, bytes: u64) -> Credit {
        let permits = u32::try_from(bytes.div_ceil(ROOM_UNIT)).unwrap_or(u32::MAX).min(self.size);
        Credit(self.permits.clone().acquire_many_owned(permits).await.ok())
    }
}

/// What a stream brings.
pub(super) enum Incoming {
    Message { stamp: Stamp, message: Message, credit: Credit },
    Mark,
}

/// The receiving half.
pub(super) struct Reader<R> {
    frames: Framing<FramedRead<R, LengthDelimitedCodec>, Envelope>,
    limits: Limits,
    room: Room,
    /// Whether it waits for room, so that silence is not the connection's fault.
    pub is_full: Arc<AtomicBool>,
    encrypted: bool,
}

impl<R: AsyncRead + Unpin> Reader<R> {
    /// Reads from `io`, after what has been read already.
    pub fn new(io: R, encrypted: bool, early: BytesMut, limits: Limits, room: Room) -> Self {
        let mut frames = FramedRead::new(io, lengths(ENVELOPE_BYTES_MAX));
        *frames.read_buffer_mut() = early;
        Self { frames: framing(frames, ENVELOPE_BYTES_MAX), limits, room, is_full: Arc::default(), encrypted }
    }

    /// The next thing; `None` at the end of the stream.
    pub async fn next(&mut self) -> Result<Option<Incoming>, BulkError> {
        let (life, ordinal) = loop {
            match self.frames.next().await.transpose()? {
                Some(Envelope::Alive) => {}
                None => return Ok(None),
                Some(Envelope::Mark) => return Ok(Some(Incoming::Mark)),
                Some(Envelope::Message { life, ordinal }) => break (life, ordinal),
            }
        };
        let mut passed = Passed::new(self.encrypted);
        let mut frame = vec![0; HEAD];
        self.fill(&mut frame, &mut passed).await?;
        let size = Heads::size(&frame, &self.limits)?;
        frame.resize(size, 0);
        self.fill(&mut frame[HEAD..], &mut passed).await?;
        let mut heads = Heads::read(&frame, &self.limits)?;
        self.is_full.store(true, Ordering::Relaxed);
        let credit = self.room.take(heads.payload_bytes()).await;
        self.is_full.store(false, Ordering::Relaxed);
        let mut bodies = Vec::with_capacity(heads.bodies.len());
        for head in std::mem::take(&mut heads.bodies) {
            bodies.push(self.body(head, &mut passed).await?);
        }
        let mut sum = [0; 8];
        self.fill(&mut sum, &mut Passed::new(true)).await?;
        if passed.checksum() != sum {
            return Err(WireError::Checksum.into());
        }
        let message = heads.finish(bodies)?;
        Ok(Some(Incoming::Message { stamp: Stamp { life, ordinal }, message, credit }))
    }

    async fn body(&mut self, mut head: heads::BodyHead, passed: &mut Passed) -> Result<Body, BulkError> {
        match head.codec.take() {
            None => {
                let mut values = Params::room(head.elements);
                in_large_pages(&values);
                self.fill(bytemuck::cast_slice_mut(&mut values), passed).await?;
                from_little_endian(&mut values);
                Ok(head.dense(values))
            }
            Some(codec) => {
                let mut payload = vec![0; head.bytes as usize];
                in_large_pages(&payload);
                self.fill(&mut payload, passed).await?;
                Ok(head.coded(codec, payload))
            }
        }
    }

    /// Fills a buffer, first with what was read together with the envelope.
    async fn fill(&mut self, buffer: &mut [u8], passed: &mut Passed) -> std::io::Result<()> {
        let frames = self.frames.get_mut();
        let early = frames.read_buffer_mut();
        let there = early.len().min(buffer.len());
        early.copy_to_slice(&mut buffer[..there]);
        passed.add(&buffer[..there]).await;
        for piece in buffer[there..].chunks_mut(PIECE) {
            unconstrained(frames.get_mut().read_exact(piece)).await?;
            passed.add(piece).await;
        }
        Ok(())
    }
}

/// The sending half.
pub(super) struct Writer<W> {
    frames: Framing<FramedWrite<W, LengthDelimitedCodec>, Envelope>,
    encrypted: bool,
}

impl<W: AsyncWrite + Unpin> Writer<W> {
    pub fn new(io: W, encrypted: bool) -> Self {
        let frames = FramedWrite::new(io, lengths(ENVELOPE_BYTES_MAX));
        Self { frames: framing(frames, ENVELOPE_BYTES_MAX), encrypted }
    }

    pub async fn keep_alive(&mut self) -> Result<(), BulkError> {
        Ok(self.frames.send(Envelope::Alive).await?)
    }

    /// Asks the receiver to say that it has come this far.
    pub async fn mark(&mut self) -> Result<(), BulkError> {
        Ok(self.frames.send(Envelope::Mark).await?)
    }

    /// Sends a message. What comes before and after its payloads goes in one call with them: by itself each part would be a packet,
    /// and take the place of a full one in TCP's window.
    pub async fn send(&mut self, stamp: Stamp, message: &Message) -> Result<(), BulkError> {
        let mut start = Vec::new();
        heads::put(&mut start, message)?;
        let payloads = message.bodies.iter().map(heads::payload).collect::<Result<Vec<_>, _>>()?;
        self.frames.feed(Envelope::Message { life: stamp.life, ordinal: stamp.ordinal }).await?;
        let mut before = self.frames.get_mut().write_buffer_mut().split();
        before.extend_from_slice(&start);
        let io = self.frames.get_mut().get_mut();
        let mut passed = Passed::new(self.encrypted);
        passed.add(&start).await;
        let mut piece = Cow::<[u8]>::default();
        for payload in &payloads {
            for index in 0.. {
                let Some(next) = piece_of(payload, index) else { break };
                if !piece.is_empty() {
                    unconstrained(io.write_all_buf(&mut (&mut before).chain(&*piece))).await?;
                }
                passed.add(&next).await;
                piece = next;
            }
        }
        let sum = passed.checksum();
        unconstrained(io.write_all_buf(&mut before.chain(&*piece).chain(&sum[..]))).await?;
        Ok(io.flush().await?)
    }
}

/// A payload as it is sent, [`PIECE`] bytes at a time.
fn piece_of<'a>(payload: &Payload<'a>, index: usize) -> Option<Cow<'a, [u8]>> {
    Some(match payload {
        Payload::Bytes(bytes) => bytes.chunks(PIECE).nth(index)?.into(),
        Payload::Values(values) => match values.chunks(PIECE / 4).nth(index)? {
            values if cfg!(target_endian = "little") => bytemuck::cast_slice(values).into(),
            values => values.iter().flat_map(|value| value.to_le_bytes()).collect(),
        },
    })
}

/// Asks the kernel for large pages under a new buffer: clearing it by pages of 4 KiB takes longer than filling it.
#[cfg(target_os = "linux")]
fn in_large_pages<T>(buffer: &[T]) {
    const LARGE: usize = 2 << 20;
    let (start, end) = (buffer.as_ptr() as usize, buffer.as_ptr() as usize + size_of_val(buffer));
    let (start, end) = (start.next_multiple_of(LARGE), end / LARGE * LARGE);
    if start < end {
        // SAFETY: the range lies within the buffer, and the advice changes no values. Without large pages nothing happens.
        let _ =
            unsafe { rustix::mm::madvise(start as *mut _, end - start, rustix::mm::Advice::LinuxHugepage) };
    }
}

#[cfg(not(target_os = "linux"))]
fn in_large_pages<T>(_: &[T]) {}

fn from_little_endian(values: &mut [f32]) {
    if cfg!(target_endian = "big") {
        values.iter_mut().for_each(|v| *v = f32::from_bits(v.to_bits().swap_bytes()));
    }
}

#[cfg(test)]
#[path = "bulk_tests.rs"]
mod tests;
