//! What a trace says, column by column: recorded or generated.

use crate::scenario::embedded;
use crate::scenario::file::TraceFile;
use crate::scenario::resolve::Resolver;
use hcddl_cluster::trace::{Availability, Bandwidth, Recorded};
use hcddl_domain::Span;
use hcddl_domain::error::UserError;
use std::sync::Arc;

const ONE_OF: &str = "csv, records, bandwidth, up, down, available";

/// What a trace says, column by column.
#[derive(Default)]
pub(super) struct Columns {
    pub rate: Option<Rates>,
    pub up: Option<Rates>,
    pub down: Option<Rates>,
    pub latency: Option<Recorded<Span>>,
    pub available: Option<States>,
}

impl Columns {
    /// After how long the records begin again.
    pub(super) fn period(&self) -> Option<Span> {
        let of_rates = |rates: &Option<Rates>| match rates {
            Some(Rates::Recorded(records)) => records.period(),
            _ => None,
        };
        let states = match &self.available {
            Some(States::Recorded(records)) => records.period(),
            _ => None,
        };
        let rates = [&self.rate, &self.up, &self.down].into_iter().find_map(of_rates);
        rates.or(states).or_else(|| self.latency.as_ref()?.period())
    }
}

/// How records are converted.
#[derive(Clone, Copy)]
pub(super) struct Reading {
    /// The Unix time at which the run begins.
    pub origin: Span,
    /// The share of the link's bandwidth that the records count.
    pub efficiency: f64,
}

/// Rates over time.
pub(super) enum Rates {
    Recorded(Recorded<f64>),
    Generated(Arc<dyn Bandwidth>),
}

/// Availability over time.
pub(super) enum States {
    Recorded(Recorded<bool>),
    Generated(Arc<dyn Availability>),
}

impl Rates {
    /// Of a node at which so much of the records has passed at the start.
    pub fn after(&self, passed: Span) -> Arc<dyn Bandwidth> {
        match self {
            Rates::Recorded(records) => Arc::new(records.from_within(passed)),
            Rates::Generated(generated) => Arc::clone(generated),
        }
    }
}

impl States {
    pub fn after(&self, passed: Span) -> Arc<dyn Availability> {
        match self {
            States::Recorded(records) => Arc::new(records.from_within(passed)),
            States::Generated(generated) => Arc::clone(generated),
        }
    }
}

/// What a trace says.
pub(super) fn columns(
    cx: &Resolver<'_>,
    file: &TraceFile,
    path: &str,
    reading: Reading,
) -> Result<Columns, UserError> {
    let key = |name: &str| format!("{path}.{name}");
    if let Some(csv) = file.csv.as_ref().filter(|csv| !embedded::is_text(csv)) {
        let message = format!("the records in `{csv}` have not been read");
        return Err(cx.source.error(&key("csv"), message, "`csv` in a scenario file, or `records`", ""));
    }
    if file.csv.is_some() && !file.records.is_empty() {
        let message = "both a file and records are given";
        return Err(cx.source.error(&key("csv"), message, "`csv` or `records`", "leave one out"));
    }
    if file.csv.is_none() && file.records.is_empty() {
        for (name, set) in [("repeat", file.repeat), ("random_start", file.random_start)] {
            if set {
                let message = "this option needs records, and the trace has none";
                return Err(cx.source.error(&key(name), message, "with `csv` or `records`", "leave it out"));
            }
        }
    } else if file.random_start && !file.repeat {
        let message = "this option applies only to records that repeat";
        return Err(cx.source.error(&key("random_start"), message, "with `repeat: true`", ""));
    }
    let mut columns = recorded(cx, file, path, reading)?;
    let mut twice = None;
    for (name, pick, column) in [
        ("rate", &file.rate, &mut columns.rate),
        ("up", &file.up, &mut columns.up),
        ("down", &file.down, &mut columns.down),
    ] {
        let Some(pick) = pick else { continue };
        twice = column.is_some().then_some(name).or(twice);
        *column = Some(Rates::Generated(cx.build(pick, &key(name))?.0));
    }
    if let Some(pick) = &file.available {
        twice = columns.available.is_some().then_some("available").or(twice);
        columns.available = Some(States::Generated(cx.build(pick, &key("available"))?.0));
    }
    if let Some(name) = twice {
        let message = format!("`{name}` is both recorded and generated");
        return Err(cx.source.error(&key(name), message, "one of the two", "leave one out"));
    }
    let Columns { rate, up, down, latency, available } = &columns;
    if rate.is_some() && (up.is_some() || down.is_some()) {
        let message = "`bandwidth` sets both directions, but `up` or `down` is also set";
        return Err(cx.source.error(path, message, "`bandwidth`, or `up` and `down`", "leave one out"));
    }
    let nothing = [rate, up, down].iter().all(|rates| rates.is_none());
    if nothing && latency.is_none() && available.is_none() {
        return Err(cx.source.error(path, "nothing changes over time", ONE_OF, "add one of them"));
    }
    Ok(columns)
}

/// A trace that begins later has times since 1970.
const SINCE_1970: Span = Span(1_000_000_000 * 1_000_000_000);

/// The time of the first record, if it counts from 1970. All such traces begin with the first of them.
pub(super) fn unix_start(trace: &TraceFile) -> Option<Span> {
    Some(embedded::records(trace).next()?.ok()?.at.0).filter(|first| *first >= SINCE_1970)
}

/// The columns of the records.
fn recorded(cx: &Resolver<'_>, file: &TraceFile, path: &str, reading: Reading) -> Result<Columns, UserError> {
    let start = if unix_start(file).is_some() { reading.origin } else { Span::ZERO };
    let [mut rate, mut up, mut down] = ["rate", "up", "down"].map(Column::new);
    let (mut latency, mut available) = (Column::new("latency"), Column::new("available"));
    for record in embedded::records(file) {
        let record = record.map_err(|(line, problem)| {
            cx.source.error(&format!("{path}.csv"), format!("line {line}: {problem}"), "", "")
        })?;
        let at = Span(record.at.0.0.saturating_sub(start.0));
        for (column, value) in [(&mut rate, record.rate), (&mut up, record.up), (&mut down, record.down)] {
            column.push(at, value.map(|rate| rate.0 / reading.efficiency));
        }
        latency.push(at, record.latency.map(|latency| latency.0));
        available.push(at, record.available);
    }
    let rates = |column: Column<f64>| {
        let message = format!("`{}` is 0 all the time", column.name);
        match column.finish(cx, path, file.repeat)? {
            Some(records) if records.values().all(|rate| rate == 0.0) => {
                Err(cx.source.error(path, message, "a bandwidth above 0 in at least one record", ""))
            }
            records => Ok(records.map(Rates::Recorded)),
        }
    };
    Ok(Columns {
        rate: rates(rate)?,
        up: rates(up)?,
        down: rates(down)?,
        latency: latency.finish(cx, path, file.repeat)?,
        available: available.finish(cx, path, file.repeat)?.map(States::Recorded),
    })
}

/// Collects one quantity of the records.
struct Column<V> {
    name: &'static str,
    values: Vec<(Span, V)>,
    /// The first record without a value.
    gap: Option<usize>,
}

impl<V: Copy> Column<V> {
    fn new(name: &'static str) -> Self {
        Self { name, values: Vec::new(), gap: None }
    }

    fn push(&mut self, at: Span, value: Option<V>) {
        match value {
            Some(value) => self.values.push((at, value)),
            None => self.gap = self.gap.or(Some(self.values.len())),
        }
    }

    fn finish(self, cx: &Resolver<'_>, path: &str, repeat: bool) -> Result<Option<Recorded<V>>, UserError> {
        if self.values.is_empty() {
            return Ok(None);
        }
        if let Some(i) = self.gap {
            let message = format!("no `{}` here, though other records of this trace have one", self.name);
            let next = "set it in every record, or use two traces";
            return Err(cx.source.error(&format!("{path}.records.{i}"), message, "", next));
        }
        Recorded::new(self.values, repeat).map(Some).map_err(|error| cx.source.option_error(path, error))
    }
}
