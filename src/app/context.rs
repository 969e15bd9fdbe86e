//! What every call receives besides its options.

use crate::app::error::Cancellation;
use crate::app::observer::{Observer, forward_logged_warnings};
use crate::app::{Error, Event};
use hcddl_plan::registry::Registry;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tracing::subscriber::NoSubscriber;

/// Stops calls from another thread or from an observer. Clones share one state, which is never reset.
///
/// Runs stop as after Ctrl-C and can be resumed. Steps such as loading data or copying files finish first.
#[derive(Clone, Debug, Default)]
pub struct CancelToken(pub(super) Arc<AtomicBool>);

impl CancelToken {
    /// Asks every call with this token to stop.
    pub fn cancel(&self) {
        self.0.store(true, Ordering::SeqCst);
    }

    /// Whether the token has been cancelled.
    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }
}

impl From<Arc<AtomicBool>> for CancelToken {
    fn from(flag: Arc<AtomicBool>) -> Self {
        Self(flag)
    }
}

/// The components, the observer and the cancellation token of calls.
#[derive(Clone)]
pub struct Context<'a> {
    pub(super) registry: &'a Registry,
    pub(super) token: CancelToken,
    pub(super) observer: Option<Arc<dyn Observer>>,
}

impl<'a> Context<'a> {
    /// A context that discards events and is never cancelled.
    #[must_use]
    pub fn new(registry: &'a Registry) -> Self {
        hcddl_plan::release::set_commit(env!("HCDDL_COMMIT"));
        Self { registry, token: CancelToken::default(), observer: None }
    }

    /// Sends progress and warnings to `observer`.
    #[must_use]
    pub fn with_observer(self, observer: Arc<dyn Observer>) -> Self {
        Self { observer: Some(observer), ..self }
    }

    /// Lets `token` stop the calls.
    #[must_use]
    pub fn with_cancel_token(self, token: CancelToken) -> Self {
        Self { token, ..self }
    }

    /// Wraps the body of a public call.
    pub(super) fn call<T>(&self, work: impl FnOnce() -> anyhow::Result<T>) -> Result<T, Error> {
        self.check_cancelled()?;
        let has_logger = tracing::dispatcher::get_default(|logger| !logger.is::<NoSubscriber>());
        let result = match &self.observer {
            Some(observer) if !has_logger || super::log::is_listening() => {
                forward_logged_warnings(Arc::clone(observer), work)
            }
            _ => work(),
        };
        result.map_err(Error::from)
    }

    pub(super) fn check_cancelled(&self) -> anyhow::Result<()> {
        if self.token.is_cancelled() { Err(Cancellation.into()) } else { Ok(()) }
    }

    /// The flag for work that saves its state when it is cancelled.
    pub(super) fn interrupt(&self) -> Arc<AtomicBool> {
        self.emit(Event::Cancellable);
        Arc::clone(&self.token.0)
    }

    pub(super) fn wants_progress(&self) -> bool {
        self.observer.as_ref().is_some_and(|observer| observer.wants_progress())
    }

    pub(super) fn emit(&self, event: Event<'_>) {
        if let Some(observer) = &self.observer {
            observer.on(event);
        }
    }

    pub(super) fn warn(&self, text: &str) {
        self.emit(Event::Warning(text));
    }

    pub(super) fn problem(&self, text: &str) {
        self.emit(Event::Problem(text));
    }

    pub(super) fn note(&self, topic: &str, text: &str) {
        self.emit(Event::Note { topic, text });
    }

    pub(super) fn step(&self, topic: &str, text: &str) {
        self.emit(Event::Step { topic, text });
    }
}
