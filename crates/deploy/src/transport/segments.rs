//! What the kernel tells of connections.

use hcddl_domain::Span;
use tokio::net::TcpStream;

/// What this end has sent and received.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Segments {
    /// Segments with data.
    pub sent: u32,
    /// How many of them were sent again.
    pub again: u32,
    /// Payload delivered lately, in bytes per second, while there was enough to send.
    pub rate: u64,
    /// Segments with data that arrived, also out of order.
    pub received: u32,
    /// Payload of the full ones among them, in bytes.
    pub size: u32,
    /// Bytes that arrived with all before them.
    pub in_order: u64,
}

/// Nothing where the kernel does not tell.
#[cfg(target_os = "linux")]
pub(super) fn segments(tcp: &TcpStream) -> Option<Segments> {
    /// Places in `struct tcp_info` of `linux/tcp.h`, in fours of bytes: `tcpi_rcv_mss`, `tcpi_total_retrans`, `tcpi_bytes_received`,
    /// `tcpi_data_segs_in` and `tcpi_data_segs_out` (Linux 4.6), and `tcpi_delivery_rate` (Linux 4.9).
    const SIZE: usize = 5;
    const AGAIN: usize = 25;
    const IN_ORDER: usize = 32;
    const RECEIVED: usize = 38;
    const SENT: usize = 39;
    const RATE: usize = 40;
    let mut info = [0u32; RATE + 2];
    let length = option(tcp, libc::TCP_INFO, &mut info)?;
    let [rate, in_order] = [RATE, IN_ORDER].map(|place| {
        let [first, second] = [info[place], info[place + 1]].map(u64::from);
        if cfg!(target_endian = "little") { first | second << 32 } else { second | first << 32 }
    });
    let [sent, again, received, size] = [SENT, AGAIN, RECEIVED, SIZE].map(|place| info[place]);
    (length >= 4 * (SENT + 1)).then_some(Segments { sent, again, rate, received, size, in_order })
}

/// The kernel's estimate of the round trip. Until something is sent it is that of the handshake, in which no program had a part.
#[cfg(target_os = "linux")]
pub(super) fn round_trip(tcp: &TcpStream) -> Option<Span> {
    /// The place of `tcpi_rtt` in `struct tcp_info`, in fours of bytes. It is 0 until the kernel has a sample.
    const MICROSECONDS: usize = 17;
    let mut info = [0u32; MICROSECONDS + 1];
    option(tcp, libc::TCP_INFO, &mut info)?;
    (info[MICROSECONDS] > 0).then(|| Span::from_micros(info[MICROSECONDS].into()))
}

/// Whether congestion of what this end sends is controlled by BBR.
#[cfg(target_os = "linux")]
pub(super) fn is_bbr(tcp: &TcpStream) -> bool {
    let mut name = [0u8; 16];
    option(tcp, libc::TCP_CONGESTION, &mut name).is_some() && name.starts_with(b"bbr")
}

/// Reads an option of a connection; returns its bytes.
#[cfg(target_os = "linux")]
fn option<T: Copy, const N: usize>(tcp: &TcpStream, name: libc::c_int, to: &mut [T; N]) -> Option<usize> {
    use std::os::fd::AsRawFd;
    let mut length = size_of_val(to) as libc::socklen_t;
    // SAFETY: the kernel writes `length` bytes at most, and they lie in `to`, whose elements are plain numbers; the descriptor is
    // open as long as `tcp` lives.
    let told = unsafe {
        libc::getsockopt(tcp.as_raw_fd(), libc::IPPROTO_TCP, name, to.as_mut_ptr().cast(), &raw mut length)
    };
    (told == 0).then_some(length as usize)
}

/// As on Linux.
#[cfg(not(target_os = "linux"))]
pub(super) fn segments(_: &TcpStream) -> Option<Segments> {
    None
}

/// As on Linux.
#[cfg(not(target_os = "linux"))]
pub(super) fn round_trip(_: &TcpStream) -> Option<Span> {
    None
}

/// As on Linux.
#[cfg(not(target_os = "linux"))]
pub(super) fn is_bbr(_: &TcpStream) -> bool {
    false
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn what_was_sent_is_counted() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut one = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (mut other, _) = listener.accept().await.unwrap();
        assert_eq!(Segments { size: 0, ..segments(&one).unwrap() }, Segments::default());
        assert!(round_trip(&one).is_some() && round_trip(&other).is_some());
        let usual = std::fs::read_to_string("/proc/sys/net/ipv4/tcp_congestion_control").unwrap();
        assert_eq!(is_bbr(&one), usual.trim() == "bbr", "{usual}");
        one.write_all(&vec![1; 1 << 20]).await.unwrap();
        drop(one.shutdown().await);
        assert_eq!(other.read_to_end(&mut Vec::new()).await.unwrap(), 1 << 20);
        let Segments { sent, again, rate, .. } = segments(&one).unwrap();
        let Segments { received, size, in_order, .. } = segments(&other).unwrap();
        // The end of the stream counts as a byte.
        assert_eq!(in_order, (1 << 20) + 1);
        assert!((sent - again..=sent).contains(&received), "{received} of {sent}");
        assert!(u64::from(received) * u64::from(size) >= 1 << 20, "{received} of {size} bytes");
        // Those of the loopback device are 64 KiB long at most.
        assert!(sent >= 16 && again <= sent, "{sent} segments, {again} again");
        assert!((1_000_000..1 << 50).contains(&rate), "{rate} B/s");
    }
}
