//! Runs many simulations side by side, and survives those that panic.

use hcddl_plan::Registry;
use std::collections::BTreeMap;
use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;

/// Calls `run` for each index below `count`, and passes the results to `take` in that order while it returns true.
/// `threads` is 0 for one per core. With one thread, no call overlaps another.
///
/// # Errors
/// The first error of `take`.
pub fn in_order<T: Send, E>(
    registry: &Registry,
    count: usize,
    threads: usize,
    run: impl Fn(usize) -> T + Sync,
    mut take: impl FnMut(T) -> Result<bool, E>,
) -> Result<(), E> {
    let threads = match threads {
        0 => std::thread::available_parallelism().map_or(1, usize::from),
        threads => threads,
    };
    if threads.min(count) <= 1 {
        for index in 0..count {
            if !take(run(index))? {
                break;
            }
        }
        return Ok(());
    }
    let next = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        // Returning drops the receiver, which ends the threads.
        let (send, receive) = mpsc::channel();
        for send in vec![send; threads.min(count)] {
            let (next, run) = (&next, &run);
            scope.spawn(move || {
                registry.host.as_ref().inspect(|host| host.thread_begins());
                loop {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    if index >= count || send.send((index, run(index))).is_err() {
                        break;
                    }
                }
            });
        }
        let (mut waiting, mut taken) = (BTreeMap::new(), 0);
        for (index, result) in receive {
            waiting.insert(index, result);
            while let Some(result) = waiting.remove(&taken) {
                taken += 1;
                if !take(result)? {
                    return Ok(());
                }
            }
        }
        Ok(())
    })
}

/// The result of `work`.
///
/// # Errors
/// The message of its panic.
pub fn caught<T>(work: impl FnOnce() -> T) -> Result<T, Panic> {
    panic::catch_unwind(AssertUnwindSafe(work)).map_err(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        Panic(text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("no message").to_owned())
    })
}

/// The message of a panic.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Panic(pub String);
