//! Panics that the caller expects and catches.

use std::cell::Cell;
use std::panic;
use std::sync::Once;

thread_local! {
    static IS_QUIET: Cell<bool> = const { Cell::new(false) };
}

/// Keeps this thread's panics from being printed while it lives. Other threads, such as a user's other tests, still print.
pub struct QuietPanics(bool);

impl QuietPanics {
    pub fn begin() -> Self {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let print = panic::take_hook();
            panic::set_hook(Box::new(move |info| {
                if !IS_QUIET.get() {
                    print(info);
                }
            }));
        });
        Self(IS_QUIET.replace(true))
    }
}

impl Drop for QuietPanics {
    fn drop(&mut self) {
        IS_QUIET.set(self.0);
    }
}
