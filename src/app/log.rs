//! `tracing` events as plain data, for JSON lines, a deployed node's log and Python's `logging`.

use serde_json::{Map, Value};
use std::cell::RefCell;
use std::fmt;
use std::sync::Arc;
use tracing::field::{Field, Visit};
use tracing::{Subscriber, span};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::registry::LookupSpan;

pub use hcddl_protocol::node::trace::TOPICS;
pub use tracing::Level;

pub struct Line {
    pub level: Level,
    pub target: &'static str,
    pub message: String,
    /// With those of our spans, as `run` and `node`.
    pub fields: Map<String, Value>,
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)?;
        self.fields.iter().try_for_each(|(name, value)| match value {
            Value::String(text) => write!(f, " {name}={text}"),
            value => write!(f, " {name}={value}"),
        })
    }
}

#[derive(Default)]
struct Fields(Map<String, Value>);

impl Visit for Fields {
    /// `tracing` has no stable lists, so ours are displayed as JSON.
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let text = format!("{value:?}");
        let list = (text.starts_with('[') && field.name() != "message").then(|| text.parse().ok()).flatten();
        self.0.insert(field.name().to_owned(), list.unwrap_or(text.into()));
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.0.insert(field.name().to_owned(), value.into());
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.0.insert(field.name().to_owned(), value.into());
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.0.insert(field.name().to_owned(), value.into());
    }
}

#[derive(Clone)]
pub struct Lines(pub Arc<dyn Fn(Line) + Send + Sync>);

impl<S: Subscriber + for<'a> LookupSpan<'a>> Layer<S> for Lines {
    fn on_new_span(&self, attributes: &span::Attributes<'_>, id: &span::Id, cx: Context<'_, S>) {
        if let Some(span) = cx.span(id).filter(|span| span.metadata().target().starts_with("hcddl::")) {
            let mut fields = Fields::default();
            attributes.record(&mut fields);
            span.extensions_mut().insert(fields);
        }
    }

    fn on_event(&self, event: &tracing::Event<'_>, cx: Context<'_, S>) {
        let mut fields = Fields::default();
        for span in cx.event_scope(event).into_iter().flat_map(|scope| scope.from_root()) {
            let value = span.extensions().get::<Fields>().and_then(|own| own.0.values().next().cloned());
            fields.0.extend(value.map(|value| (span.name().to_owned(), value)));
        }
        event.record(&mut fields);
        let message = fields
            .0
            .shift_remove("message")
            .and_then(|text| text.as_str().map(str::to_owned))
            .unwrap_or_default();
        (self.0)(Line {
            level: *event.metadata().level(),
            target: event.metadata().target(),
            message,
            fields: fields.0,
        });
    }
}

thread_local! {
    static LISTENER: RefCell<Option<(Targets, Lines)>> = const { RefCell::new(None) };
}

/// Hands the events of these topics to `lines` during `work`. Warnings still go to the observer of each call.
pub fn listening<T>(levels: &[(&str, Level)], lines: Lines, work: impl FnOnce() -> T) -> T {
    if levels.is_empty() {
        return work();
    }
    let targets = levels
        .iter()
        .chain(&[("run", Level::ERROR)])
        .map(|(topic, level)| (format!("hcddl::{topic}"), *level));
    LISTENER.set(Some((targets.collect(), lines)));
    let done = tracing::subscriber::with_default(tracing_subscriber::registry().with(listener()), work);
    LISTENER.set(None);
    done
}

pub(super) fn listener<S: Subscriber + for<'a> LookupSpan<'a>>() -> Option<impl Layer<S> + use<S>> {
    LISTENER.with_borrow(Clone::clone).map(|(targets, lines)| lines.with_filter(targets))
}

pub(super) fn is_listening() -> bool {
    LISTENER.with_borrow(Option::is_some)
}
