//! A TCP connection, encrypted or not, that counts what passes and remembers when it last heard anything.

use super::arrivals::Arrivals;
use super::identity::Tls;
use super::segments::{Segments, is_bbr, round_trip, segments};
use hcddl_domain::{NodeId, Span};
use rustix::net::sockopt;
use rustls::pki_types::CertificateDer;
use std::collections::BTreeMap;
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// Bytes over all connections of a process.
#[derive(Debug, Default)]
pub(super) struct Totals {
    pub sent: AtomicU64,
    pub received: AtomicU64,
    /// Segments of TCP with data, and how many of them were sent again.
    pub segments: AtomicU64,
    pub again: AtomicU64,
    /// Of the segments, those that were sent under BBR.
    pub by_bbr: AtomicU64,
    /// The fastest that payload was delivered on a connection, in bytes per second.
    pub rate: AtomicU64,
    /// What came from other hosts, also from strangers until they were refused.
    pub arrivals: Mutex<Arrivals>,
    /// Round trips of TCP's handshakes at the last meeting with each neighbour.
    pub handshakes: Mutex<BTreeMap<NodeId, Vec<Span>>>,
}

/// A connection's rate is looked at again no sooner.
const LOOK: Duration = Duration::from_millis(10);

/// Firewalls forget idle connections, and one for tensors is idle throughout a job.
const KEEP_ALIVE: Duration = Duration::from_secs(5);
/// Two minutes of them outlast the queue of a slow link.
const UNANSWERED_PROBES: u32 = 24;

/// When a connection was last heard.
#[derive(Debug)]
pub(super) struct Meter {
    start: Instant,
    /// Nanoseconds after `start`.
    heard: AtomicU64,
    /// The round trip of TCP's handshake, if it was with another host and the kernel tells.
    pub handshake: Option<Span>,
    totals: Arc<Totals>,
}

impl Meter {
    fn new(totals: Arc<Totals>, handshake: Option<Span>) -> Arc<Self> {
        Arc::new(Self { start: Instant::now(), heard: AtomicU64::new(0), handshake, totals })
    }

    /// The last time that bytes arrived; the start when none has.
    pub fn heard(&self) -> Instant {
        self.start + Duration::from_nanos(self.heard.load(Relaxed))
    }
}

/// A connected byte stream.
pub(super) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// One connection.
pub(super) struct Stream {
    pub io: Box<dyn Duplex>,
    pub meter: Arc<Meter>,
}

impl Stream {
    /// Dials an address; with TLS the other end must be `node`.
    pub async fn connect(
        address: &str,
        tls: Option<&Tls>,
        node: &str,
        totals: &Arc<Totals>,
    ) -> io::Result<Self> {
        Self::plain(super::dial::connect(address, TcpStream::connect).await?, totals)?
            .secured(tls, node)
            .await
    }

    pub fn plain(tcp: TcpStream, totals: &Arc<Totals>) -> io::Result<Self> {
        Metered::new(tcp, totals).map(|(tcp, meter)| Self { io: Box::new(tcp), meter })
    }

    /// Begins TLS with this node, as the client.
    pub async fn secured(self, tls: Option<&Tls>, node: &str) -> io::Result<Self> {
        let Self { mut io, meter } = self;
        if let Some(tls) = tls {
            io = Box::new(TlsConnector::from(tls.client.clone()).connect(tls.name_of(node), io).await?);
        }
        Ok(Self { io, meter })
    }

    /// Takes a connection; with TLS also the certificates that the other end has shown, their chain checked.
    pub async fn accept(
        tcp: TcpStream,
        tls: Option<&Tls>,
        totals: &Arc<Totals>,
    ) -> io::Result<(Self, Option<Vec<CertificateDer<'static>>>)> {
        let (tcp, meter) = Metered::new(tcp, totals)?;
        let Some(tls) = tls else { return Ok((Self { io: Box::new(tcp), meter }, None)) };
        let stream = TlsAcceptor::from(tls.server.clone()).accept(tcp).await?;
        let certificates = stream
            .get_ref()
            .1
            .peer_certificates()
            .map(|c| c.iter().map(|c| c.clone().into_owned()).collect());
        Ok((Self { io: Box::new(stream), meter }, certificates))
    }
}

struct Metered {
    tcp: TcpStream,
    meter: Arc<Meter>,
    /// Segments that are counted already.
    counted: Segments,
    /// When they were.
    looked: Instant,
    is_bbr: bool,
    /// Whether both ends are on one host: then it says nothing about lines.
    is_within: bool,
}

impl Metered {
    fn new(tcp: TcpStream, totals: &Arc<Totals>) -> io::Result<(Self, Arc<Meter>)> {
        tcp.set_nodelay(true)?;
        sockopt::set_socket_keepalive(&tcp, true)?;
        sockopt::set_tcp_keepidle(&tcp, KEEP_ALIVE)?;
        sockopt::set_tcp_keepintvl(&tcp, KEEP_ALIVE)?;
        sockopt::set_tcp_keepcnt(&tcp, UNANSWERED_PROBES)?;
        let is_bbr = is_bbr(&tcp);
        let is_within = tcp.peer_addr()?.ip() == tcp.local_addr()?.ip();
        // No probe is sent while data is unacknowledged, and the kernel would retry that for a quarter of an hour.
        #[cfg(target_os = "linux")]
        if !is_within {
            sockopt::set_tcp_user_timeout(&tcp, KEEP_ALIVE.as_millis() as u32 * UNANSWERED_PROBES)?;
        }
        let meter = Meter::new(totals.clone(), round_trip(&tcp).filter(|_| !is_within));
        let (counted, looked) = (Segments::default(), meter.start);
        Ok((Self { tcp, meter: meter.clone(), counted, looked, is_bbr, is_within }, meter))
    }

    /// Counts the segments since the last time.
    fn count(&mut self) {
        let during = self.looked..Instant::now();
        self.looked = during.end;
        if !self.is_within
            && let Some(now) = segments(&self.tcp)
        {
            let totals = &self.meter.totals;
            let sent = now.sent.wrapping_sub(self.counted.sent).into();
            totals.segments.fetch_add(sent, Relaxed);
            totals.by_bbr.fetch_add(if self.is_bbr { sent } else { 0 }, Relaxed);
            totals.again.fetch_add(now.again.wrapping_sub(self.counted.again).into(), Relaxed);
            totals.rate.fetch_max(now.rate, Relaxed);
            // Bytes in order may have come long before the one that was missing, and segments may be short: the smaller count is safe.
            let segments = u64::from(now.received.wrapping_sub(self.counted.received)) * u64::from(now.size);
            let came = segments.min(now.in_order.saturating_sub(self.counted.in_order));
            if came > 0 {
                totals.arrivals.lock().unwrap_or_else(PoisonError::into_inner).add(came, during);
            }
            self.counted = now;
        }
    }

    fn count_if_due(&mut self) {
        if self.looked.elapsed() > LOOK {
            self.count();
        }
    }

    fn sent(&mut self, written: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        if let Poll::Ready(Ok(bytes)) = &written {
            self.meter.totals.sent.fetch_add(*bytes as u64, Relaxed);
            self.count_if_due();
        }
        written
    }
}

impl Drop for Metered {
    fn drop(&mut self) {
        self.count();
    }
}

impl AsyncRead for Metered {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.tcp).poll_read(cx, buffer);
        let bytes = buffer.filled().len() - before;
        if bytes > 0 {
            let meter = &self.meter;
            meter.totals.received.fetch_add(bytes as u64, Relaxed);
            meter.heard.store(meter.start.elapsed().as_nanos() as u64, Relaxed);
            self.count_if_due();
        }
        read
    }
}

impl AsyncWrite for Metered {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.tcp).poll_write(cx, bytes);
        self.sent(written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.tcp).poll_write_vectored(cx, slices);
        self.sent(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.tcp.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // After each message.
        self.count();
        Pin::new(&mut self.tcp).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.tcp).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    /// Nodes of one host talk over no line, and would tell of a fast one that loses nothing.
    #[tokio::test]
    async fn what_stays_within_a_host_tells_nothing_about_lines() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let totals = Arc::default();
        let address = listener.local_addr().unwrap().to_string();
        let mut one = Stream::connect(&address, None, "other", &totals).await.unwrap();
        assert_eq!(one.meter.handshake, None);
        let (mut other, _) = listener.accept().await.unwrap();
        let read = tokio::spawn(async move { other.read_to_end(&mut Vec::new()).await.unwrap() });
        one.io.write_all(&vec![1; 1 << 20]).await.unwrap();
        one.io.flush().await.unwrap();
        drop(one);
        assert_eq!(read.await.unwrap(), 1 << 20);
        let told = [&totals.sent, &totals.segments, &totals.rate].map(|count| count.load(Relaxed));
        assert_eq!(told, [1 << 20, 0, 0]);
    }

    /// The ends have different addresses of the loopback device, so they count as two hosts.
    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn short_segments_arrive_with_their_own_bytes() {
        let listener = tokio::net::TcpListener::bind("127.0.0.2:0").await.unwrap();
        let mut one = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let totals = Arc::default();
        let (mut other, _) = Metered::new(listener.accept().await.unwrap().0, &totals).unwrap();
        for _ in 0..100 {
            one.write_all(&[1; 10]).await.unwrap();
            other.read_exact(&mut [0; 10]).await.unwrap();
        }
        drop(other);
        // At best all in one period, a fifth of a second.
        let peak = totals.arrivals.lock().unwrap().peak();
        assert!((1..=5_000).contains(&peak), "{peak} B/s");
    }

    #[tokio::test]
    async fn an_idle_connection_is_probed() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let tcp = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (metered, _) = Metered::new(tcp, &Arc::default()).unwrap();
        assert!(sockopt::socket_keepalive(&metered.tcp).unwrap());
        assert!(sockopt::tcp_keepidle(&metered.tcp).unwrap() < Duration::from_secs(30));
    }
}
