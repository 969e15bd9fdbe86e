//! `delay DELAY_MS RATE_MBIT LOSS_PERCENT (NS_A IF_A NS_B IF_B)..`: cables between network namespaces. Each end is a TAP
//! device; frames are carried both ways with a delay, at a rate (0 for any) and with random loss. `20~5` as a delay is between 20
//! and 25 ms, and `8/20` as a rate 8 Mb/s from A to B and 20 back. It stands in for `tc netem`, which not every kernel has.
//!
//! The ends B of several cables must be on one switch. A frame from one end A to another then changes cables here, without the kernel:
//! that takes a quarter of the wake-ups, and so leaves the processors to the hosts. `lab.sh` compiles this with rustc alone, so it
//! calls libc by hand.

use std::collections::VecDeque;
use std::ffi::CString;
use std::time::{Duration, Instant};

#[repr(C)]
struct PollFd {
    fd: i32,
    events: i16,
    revents: i16,
}

#[repr(C)]
struct Timespec {
    seconds: i64,
    nanos: i64,
}

unsafe extern "C" {
    fn open(path: *const i8, flags: i32, ...) -> i32;
    fn setns(fd: i32, kind: i32) -> i32;
    fn ioctl(fd: i32, request: u64, ...) -> i32;
    fn read(fd: i32, buffer: *mut u8, length: usize) -> isize;
    fn write(fd: i32, buffer: *const u8, length: usize) -> isize;
    fn ppoll(fds: *mut PollFd, count: u64, timeout: *const Timespec, mask: *const u8) -> i32;
}

const O_RDWR_NONBLOCK: i32 = 2 | 0o4000;
const CLONE_NEWNET: i32 = 0x4000_0000;
const TUNSETIFF: u64 = 0x4004_54ca;
const IFF_TAP_NO_PI: u16 = 0x0002 | 0x1000;
const POLLIN: i16 = 1;
/// A frame that would wait longer than this for the wire is dropped, as a full queue does.
const QUEUE_MAX: Duration = Duration::from_millis(300);

/// Makes a TAP device in a namespace.
fn tap(namespace: &str, name: &str) -> i32 {
    let c = |text: &str| CString::new(text).expect("no zero byte");
    let failed = |what: &str| panic!("{what}: {}", std::io::Error::last_os_error());
    // SAFETY: the strings end with a zero byte and live during the calls; the request is as large as `struct ifreq`.
    unsafe {
        let target = open(c(namespace).as_ptr().cast(), 0);
        if target < 0 || setns(target, CLONE_NEWNET) != 0 {
            failed(namespace);
        }
        let device = open(c("/dev/net/tun").as_ptr().cast(), O_RDWR_NONBLOCK);
        let mut request = [0u8; 40];
        request[..name.len()].copy_from_slice(name.as_bytes());
        request[16..18].copy_from_slice(&IFF_TAP_NO_PI.to_ne_bytes());
        if device < 0 || ioctl(device, TUNSETIFF, request.as_ptr()) != 0 {
            failed(name);
        }
        device
    }
}

/// What all cables have in common.
struct Medium {
    delay_ms: f64,
    jitter_ms: f64,
    loss: f64,
    state: u64,
}

impl Medium {
    /// From 0 to below 1.
    fn random(&mut self) -> f64 {
        self.state ^= self.state << 13;
        self.state ^= self.state >> 7;
        self.state ^= self.state << 17;
        (self.state >> 11) as f64 / (1u64 << 53) as f64
    }
}

/// One direction of a cable.
struct Direction {
    from: i32,
    to: i32,
    /// The address of the card that sends, once it has.
    sender: [u8; 6],
    /// Frames on their way: when they arrive, and the direction that they take next, unless they go to the kernel.
    flying: VecDeque<(Instant, Option<usize>, Vec<u8>)>,
    /// When the wire is free again.
    free: Instant,
    bits_per_second: f64,
}

impl Direction {
    fn accept(&mut self, now: Instant, frame: Vec<u8>, next: Option<usize>, medium: &mut Medium) {
        let begins = self.free.max(now);
        let rate = self.bits_per_second;
        let wire = if rate > 0.0 { frame.len() as f64 * 8.0 / rate } else { 0.0 };
        if medium.random() >= medium.loss && begins - now <= QUEUE_MAX {
            self.free = begins + Duration::from_secs_f64(wire);
            let delay = Duration::from_secs_f64((medium.delay_ms + medium.jitter_ms * medium.random()) / 1e3);
            // None overtakes another.
            let last = self.flying.back().map_or(now, |(at, ..)| *at);
            self.flying.push_back((last.max(self.free + delay), next, frame));
        }
    }
}

/// Hands on what has arrived, the earliest first.
fn deliver(directions: &mut [Direction], medium: &mut Medium) {
    let first = |(index, direction): (usize, &Direction)| Some((direction.flying.front()?.0, index));
    while let Some((at, index)) = directions.iter().enumerate().filter_map(first).min()
        && at <= Instant::now()
    {
        match directions[index].flying.pop_front().expect("there is a first one") {
            (_, Some(next), frame) => directions[next].accept(at, frame, None, medium),
            // SAFETY: the pointer and the length are those of the frame.
            (_, None, frame) => drop(unsafe { write(directions[index].to, frame.as_ptr(), frame.len()) }),
        }
    }
}

/// Takes what a device has sent. Even directions begin at ends A, and the way back follows each.
fn receive(directions: &mut [Direction], index: usize, buffer: &mut [u8], medium: &mut Medium) {
    // SAFETY: the buffer is as long as said.
    while let length @ 14.. = unsafe { read(directions[index].from, buffer.as_mut_ptr(), buffer.len()) } {
        directions[index].sender.copy_from_slice(&buffer[6..12]);
        let is_receiver = |other: &usize| index.is_multiple_of(2) && directions[*other].sender == buffer[..6];
        let next = (0..directions.len()).step_by(2).find(is_receiver).map(|other| other + 1);
        directions[index].accept(Instant::now(), buffer[..length as usize].to_vec(), next, medium);
    }
}

fn main() {
    let words: Vec<String> = std::env::args().collect();
    let number = |word: &str| word.parse::<f64>().expect("a number");
    let two =
        |word: &str, sign: char| word.split_once(sign).map(|(first, second)| (number(first), number(second)));
    let (delay_ms, jitter_ms) = two(&words[1], '~').unwrap_or_else(|| (number(&words[1]), 0.0));
    let (there, back) = two(&words[2], '/').unwrap_or_else(|| (number(&words[2]), number(&words[2])));
    let state = 0x9E37_79B9_7F4A_7C15_u64 ^ (u64::from(std::process::id()) << 32);
    let mut medium = Medium { delay_ms, jitter_ms, loss: number(&words[3]) / 100.0, state };
    let direction = |from, to, mbit: f64| {
        let (flying, free) = (VecDeque::new(), Instant::now());
        Direction { from, to, sender: [0; 6], flying, free, bits_per_second: mbit * 1e6 }
    };
    let cable = |ends: &[String]| {
        let (a, b) = (tap(&ends[0], &ends[1]), tap(&ends[2], &ends[3]));
        [direction(a, b, there), direction(b, a, back)]
    };
    let mut directions: Vec<Direction> = words[4..].chunks(4).flat_map(cable).collect();
    let mut fds: Vec<_> = directions
        .iter()
        .map(|direction| PollFd { fd: direction.from, events: POLLIN, revents: 0 })
        .collect();
    let mut buffer = vec![0u8; 65536];
    // A frame changes cables as of the moment when it arrived, so that can wait until it might be due on the second one.
    let leisure = Duration::from_secs_f64(delay_ms / 1e3).min(Duration::from_millis(1));
    loop {
        deliver(&mut directions, &mut medium);
        let fronts = directions.iter().filter_map(|direction| direction.flying.front());
        let next = fronts.map(|(at, next, _)| if next.is_some() { *at + leisure } else { *at }).min();
        let wait = next.map_or(Duration::from_secs(1), |at| at.saturating_duration_since(Instant::now()));
        let timeout = Timespec { seconds: wait.as_secs() as i64, nanos: i64::from(wait.subsec_nanos()) };
        // SAFETY: as many descriptors as said, and a timeout, which live during the call.
        unsafe { ppoll(fds.as_mut_ptr(), fds.len() as u64, &timeout, std::ptr::null()) };
        for index in (0..fds.len()).filter(|index| fds[*index].revents != 0) {
            receive(&mut directions, index, &mut buffer, &mut medium);
        }
    }
}
