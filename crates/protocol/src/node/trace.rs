//! What all of a run's `tracing` events share. They hold names, times, sizes and decisions, but no loss, score or tensor, so they
//! reveal nothing that a site's rules withhold.

/// The targets below `hcddl::`.
pub const TOPICS: [&str; 5] = ["commit", "policy", "message", "job", "node"];

/// Whether a subscriber may want such events. A run asks once, at its start, and otherwise pays nothing for them.
#[must_use]
pub fn is_on() -> bool {
    tracing::level_filters::LevelFilter::current() >= tracing::Level::INFO
        && tracing::dispatcher::get_default(|subscriber| {
            !subscriber.is::<tracing::subscriber::NoSubscriber>()
        })
}

/// An event in the span of its node. The span has the event's target and the highest level, so every filter that lets the event
/// pass also shows whose it is.
#[doc(hidden)]
#[macro_export]
macro_rules! node_event {
    ($target:literal, $level:ident, $name:expr, $now:expr, $($fields:tt)+) => {{
        let _span = tracing::error_span!(target: $target, "node", name = %$name).entered();
        tracing::event!(target: $target, tracing::Level::$level, time_s = $now.seconds(), $($fields)+);
    }};
}

/// The f64 that prints as this f32 does: 0.6 instead of 0.6000000238418579.
#[must_use]
pub fn short(value: f32) -> f64 {
    value.to_string().parse().unwrap_or(f64::NAN)
}
