//! Threads that compute one step together.
//!
//! A step hands work over hundreds of times, a few microseconds apart. The workers of a general pool go to sleep in between, and any
//! of them may take any part; here they stay awake for a moment, and part i goes to helper i, whose cache has those rows already.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicPtr, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

/// How long a thread waits awake.
const AWAKE: Duration = Duration::from_millis(1);
/// Looks before a waiting thread lets others have its core.
const SPINS: u32 = 200;

/// What the parts of one call of [`each`] have in common.
struct Job<'a> {
    /// Computes the part of this number; does not unwind.
    run: &'a (dyn Fn(usize) + Sync),
    caller: Thread,
}

/// One part of a job.
struct Offer<'a>(&'a Job<'a>, usize);

/// Where a helper finds its work: null, an offer, or [`TAKEN`]. It has a line of the cache to itself.
#[derive(Default)]
#[repr(align(128))]
struct Desk(AtomicPtr<Offer<'static>>);

/// No offer lies at an odd address.
const TAKEN: *mut Offer<'static> = std::ptr::without_provenance_mut(1);

impl Desk {
    /// What a helper does all its life.
    fn serve(&self) -> ! {
        loop {
            wait_until(|| !self.0.load(Ordering::Relaxed).is_null());
            let take = |offer: *mut Offer<'static>| (!offer.is_null()).then_some(TAKEN);
            let Ok(offer) = self.0.fetch_update(Ordering::Acquire, Ordering::Relaxed, take) else { continue };
            // SAFETY: `each` keeps an offer that it could not withdraw, and its job, until the desk is empty.
            let Offer(job, part) = unsafe { &*offer };
            (job.run)(*part);
            let caller = job.caller.clone();
            self.0.store(std::ptr::null_mut(), Ordering::Release);
            caller.unpark();
        }
    }

    /// Takes an offer back, unless the helper has begun it.
    fn withdraw(&self) -> bool {
        let empty =
            |offer: *mut Offer<'static>| (!offer.is_null() && offer != TAKEN).then_some(std::ptr::null_mut());
        self.0.fetch_update(Ordering::Relaxed, Ordering::Relaxed, empty).is_ok()
    }
}

struct Helper {
    desk: Arc<Desk>,
    thread: Thread,
}

/// Helpers that no thread has. There are never more than were needed at one time.
static IDLE: Mutex<Vec<Helper>> = Mutex::new(Vec::new());

/// The helpers of a thread; they become idle with it.
#[derive(Default)]
struct Team(Vec<Helper>);

thread_local! {
    static TEAM: RefCell<Team> = RefCell::default();
}

impl Team {
    /// Fewer if the system has no more threads: only time is lost then.
    fn grow_to(&mut self, helpers: usize) {
        let new = || {
            let desk = Arc::new(Desk::default());
            let own = Arc::clone(&desk);
            let thread = thread::Builder::new().name("team".into()).spawn(move || own.serve()).ok()?;
            Some(Helper { desk, thread: thread.thread().clone() })
        };
        while self.0.len() < helpers {
            let Some(helper) = locked(&IDLE).pop().or_else(new) else { break };
            self.0.push(helper);
        }
    }
}

impl Drop for Team {
    fn drop(&mut self) {
        if !self.0.is_empty() {
            locked(&IDLE).extend(self.0.drain(..).rev());
        }
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Whoever makes it true has to unpark this thread.
fn wait_until(is_true: impl Fn() -> bool) {
    let (mut looks, mut since) = (0, None);
    while !is_true() {
        if looks < SPINS {
            looks += 1;
            std::hint::spin_loop();
        } else if since.get_or_insert_with(Instant::now).elapsed() < AWAKE {
            thread::yield_now();
        } else {
            thread::park();
        }
    }
}

/// Lets other threads have the helpers of this one.
pub fn dismiss() {
    TEAM.take();
}

/// Calls `f` with each part: with the first on this thread, with each other on a helper. Parts that a helper has not begun by then
/// are done here too, so a helper without a core holds nothing up. A panic in any part is passed on once all have ended.
pub fn each<T: Send>(parts: impl Iterator<Item = T>, f: impl Fn(T) + Sync) {
    let parts: Vec<_> = parts.map(|part| Mutex::new(Some(part))).collect();
    let panic = Mutex::new(None);
    let run = |part: usize| {
        let own = || parts.get(part).and_then(|part| locked(part).take()).map(&f);
        if let Err(payload) = catch_unwind(AssertUnwindSafe(own)) {
            *locked(&panic) = Some(payload);
        }
    };
    let job = Job { run: &run, caller: thread::current() };
    let offers: Vec<_> = (1..parts.len()).map(|part| Offer(&job, part)).collect();
    // Taken, not borrowed: a part may have parts.
    let mut team = TEAM.take();
    team.grow_to(offers.len());
    let helpers = &team.0[..offers.len().min(team.0.len())];
    for (helper, offer) in helpers.iter().zip(&offers) {
        helper.desk.0.store(std::ptr::from_ref(offer).cast_mut().cast(), Ordering::Release);
        helper.thread.unpark();
    }
    std::iter::once(0).chain(helpers.len() + 1..parts.len()).for_each(run);
    helpers.iter().zip(1..).filter(|(helper, _)| helper.desk.withdraw()).for_each(|(_, part)| run(part));
    for helper in helpers {
        wait_until(|| helper.desk.0.load(Ordering::Acquire).is_null());
    }
    TEAM.set(team);
    let payload = locked(&panic).take();
    if let Some(payload) = payload {
        resume_unwind(payload);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;
    use std::sync::atomic::AtomicBool;

    #[test]
    fn every_part_is_done_once_also_within_parts() {
        for round in 0..2000 {
            let mut counts = vec![[0; 3]; round % 5];
            each(counts.iter_mut(), |own| each(own.iter_mut(), |count| *count += 1));
            assert!(counts.iter().all(|own| *own == [1; 3]), "round {round}: {counts:?}");
            if round % 7 == 0 {
                dismiss();
            }
        }
    }

    /// No part ends before all have begun, so these would wait for ever if a helper slept on.
    #[test]
    fn parts_run_side_by_side_each_on_its_own_thread_also_after_sleep() {
        let threads = || {
            let (all, mut ids) = (Barrier::new(3), [None; 3]);
            each(ids.iter_mut(), |id| {
                all.wait();
                *id = Some(thread::current().id());
            });
            ids
        };
        let first = threads();
        thread::sleep(10 * AWAKE);
        assert_eq!(threads(), first);
        assert_eq!(first[0], Some(thread::current().id()));
    }

    #[test]
    fn a_panic_is_passed_on_after_the_other_parts_have_ended() {
        for failing in 0..2 {
            let (both, has_ended) = (Barrier::new(2), AtomicBool::new(false));
            let part = |part| {
                both.wait();
                assert!(part != failing, "planted");
                thread::sleep(10 * AWAKE);
                has_ended.store(true, Ordering::Relaxed);
            };
            let payload = catch_unwind(AssertUnwindSafe(|| each(0..2, part))).unwrap_err();
            assert_eq!(payload.downcast_ref(), Some(&"planted"));
            assert!(has_ended.load(Ordering::Relaxed), "part {failing} failed");
        }
    }
}
