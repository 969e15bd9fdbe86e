//! Pieces arrive beside everything else, whatever the order of their parts, and cost a bounded amount of memory.

use super::*;
use crate::transport::lab::{End, identities, large, root, small, worker};
use crate::transport::links::LinksConfig;
use hcddl_domain::{Coded, Data, Head, Kind, Message};

fn piece(kind: Kind, number: u64, bytes: usize) -> Message {
    let payload = Some(Arc::new(vec![number as u8; bytes]));
    let coded = Coded { codec: "dgt".into(), len: bytes / 4, bytes: bytes as u64, payload };
    Message::with(kind, Head { samples: number, ..Head::default() }, "piece", Data::Coded(coded))
}

async fn all_come(run: &str, tls: bool) {
    let [a, b] = if tls { identities(run) } else { [None, None] };
    let mut root = End::start(LinksConfig { pieces: true, ..root(run, a) }).await;
    let address = root.address();
    let mut worker = End::start(LinksConfig { pieces: true, ..worker(run, b, address) }).await;
    worker.send(0, small(1));
    assert_eq!(root.word().await, "1 from 1");
    // The way for pieces is there a little later than the others.
    let mut heard = BTreeMap::new();
    while heard.is_empty() {
        worker.send(0, piece(Kind::PIECE, 1, 10_000));
        if let Ok(message) = tokio::time::timeout(Duration::from_millis(100), root.message()).await {
            heard.insert(message.head.samples, message);
        }
    }
    for kind in [Kind::PIECE, Kind::LATE_PIECE] {
        heard.clear();
        let sent: Vec<Message> = (2..40).map(|number| piece(kind.clone(), number, 5_000)).collect();
        sent.iter().for_each(|message| worker.send(0, message.clone()));
        worker.send(0, large(100, 10));
        while heard.len() < sent.len() + 1 {
            let message = root.message().await;
            // Repetitions of the first one may still come.
            if message.head.samples != 1 {
                heard.insert(message.head.samples, message);
            }
        }
        assert_eq!(heard.remove(&0).unwrap(), large(100, 10));
        assert_eq!(heard.values().cloned().collect::<Vec<_>>(), sent, "{kind:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pieces_arrive_with_tls() {
    all_come("pieces-tls", true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pieces_arrive_in_a_run_without_tls() {
    all_come("pieces", false).await;
}

fn part(number: u32, at: u16, count: u16, bytes: &[u8]) -> Bytes {
    let mut datagram = BytesMut::new();
    datagram.put_u32_le(number);
    datagram.put_u16_le(at);
    datagram.put_u16_le(count);
    datagram.put_slice(bytes);
    datagram.freeze()
}

#[test]
fn parts_make_a_frame_in_any_order() {
    let mut parts = Parts::new(&Limits::for_model(10));
    assert_eq!(parts.add(part(7, 1, 3, b"b")), None);
    assert_eq!(parts.add(part(8, 0, 2, b"x")), None);
    assert_eq!(parts.add(part(7, 2, 3, b"c")), None);
    assert_eq!(parts.add(part(7, 2, 3, b"c")), None, "one that comes twice");
    assert_eq!(parts.add(part(7, 0, 3, b"a")).unwrap(), b"abc");
    assert_eq!(parts.bytes, 1);
    assert_eq!(parts.add(Bytes::from_static(b"short")), None);
}

#[test]
fn frames_that_are_never_complete_take_bounded_room() {
    let mut parts = Parts::new(&Limits::for_model(10));
    for number in 0..200 {
        assert_eq!(parts.add(part(number, 0, 2, &[0; 1000])), None);
    }
    assert!(parts.bytes <= parts.most && parts.frames.len() < 100, "{}", parts.frames.len());
}
