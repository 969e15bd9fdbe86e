//! What changes over time in CSV: a column of times, and one for each of what changes. Columns are found by the names in
//! the first line, and units by what follows the last underscore of a name: `time_s,rate_mbit,available`.

use super::file::TraceRecordFile;
use super::table::{Lines, Problem, rate_unit, unit_of, with_unit};
use super::traces::{LATENCIES, ROUND_TRIPS, TIMES};
use hcddl_domain::units::{Duration, Rate};
use std::collections::BTreeMap;

/// What a column holds.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Quantity {
    Client,
    Time,
    /// The key of a record that it becomes: `rate`, `up`, `down`.
    Rate(&'static str),
    Latency,
    RoundTrip,
    Available,
}

struct Column<'a> {
    name: &'a str,
    quantity: Quantity,
    unit: &'a str,
}

const RATES: [&str; 5] = ["goodput", "rate", "bandwidth", "bw", "throughput"];
const UPS: [&str; 5] = ["up_goodput", "up", "uplink", "upload", "tx"];
const DOWNS: [&str; 5] = ["down_goodput", "down", "downlink", "download", "rx"];
const STATES: [&str; 4] = ["available", "availability", "state", "online"];
const CLIENTS: [&str; 12] = [
    "client",
    "client_id",
    "cid",
    "id",
    "node",
    "node_id",
    "worker",
    "worker_id",
    "device",
    "device_id",
    "host",
    "peer",
];
const ALLOWED: &str =
    "`time_s`, `rate_mbit`, `up_mbit`, `down_mbit`, `latency_ms`, `rtt_ms`, `available`, `client`";

/// Records as a scenario may write them, in order of time.
///
/// # Errors
/// The line and what is wrong with it: a column that is not known, no unit, no value, a time that does not grow.
pub(super) fn records(text: &str) -> Result<impl Iterator<Item = Result<TraceRecordFile, Problem>>, Problem> {
    Ok(rows(text)?.map(|row| Ok(row?.record)))
}

/// A record, and whose it is if a column says so.
pub(super) struct Row<'a> {
    pub client: Option<&'a str>,
    pub record: TraceRecordFile,
}

pub(super) fn names_clients(text: &str) -> bool {
    rows(text).is_ok_and(|mut rows| matches!(rows.next(), Some(Ok(Row { client: Some(_), .. }))))
}

/// Whether the bandwidths count the payload alone, without headers and framing.
pub(super) fn has_goodput(text: &str) -> bool {
    Lines::of(text).is_ok_and(|lines| lines.heading.into_iter().flatten().any(is_goodput))
}

fn is_goodput(column: &str) -> bool {
    column.to_ascii_lowercase().contains("goodput")
}

/// As [`records`]. Times increase for each client by itself.
pub(super) fn rows(text: &str) -> Result<impl Iterator<Item = Result<Row<'_>, Problem>>, Problem> {
    let lines = Lines::of(text)?;
    let Some(heading) = &lines.heading else {
        return Err((1, format!("expected a header such as `time_s,rate_mbit`; columns: {ALLOWED}")));
    };
    let columns: Vec<Column<'_>> = heading
        .iter()
        .map(|name| column(name).map_err(|problem| (lines.heading_line, problem)))
        .collect::<Result<_, _>>()?;
    check(&columns).map_err(|problem| (lines.heading_line, problem))?;
    if lines.rows().next().is_none() {
        return Err((lines.heading_line, "the file has a header but no records".to_owned()));
    }
    let client_column = columns.iter().position(|column| column.quantity == Quantity::Client);
    let mut before: BTreeMap<Option<&str>, Duration> = BTreeMap::new();
    Ok(lines.rows().map(move |(line, fields)| {
        let record = record(&columns, &fields).map_err(|problem| (line, problem))?;
        let at = record.at;
        let client = client_column.map(|column| fields[column]);
        if let Some(before) = before.insert(client, at).filter(|before| at <= *before) {
            return Err((
                line,
                format!("the time {at} does not follow {before} on the line before; times must increase"),
            ));
        }
        Ok(Row { client, record })
    }))
}

fn column(name: &str) -> Result<Column<'_>, String> {
    let known = |name: &str| {
        let name = name.to_ascii_lowercase();
        let of = |names: &[&str], quantity| names.contains(&name.as_str()).then_some(quantity);
        of(&TIMES, Quantity::Time)
            .or_else(|| of(&RATES, Quantity::Rate("rate")))
            .or_else(|| of(&UPS, Quantity::Rate("up")))
            .or_else(|| of(&DOWNS, Quantity::Rate("down")))
            .or_else(|| of(&LATENCIES, Quantity::Latency))
            .or_else(|| of(&ROUND_TRIPS, Quantity::RoundTrip))
            .or_else(|| of(&STATES, Quantity::Available))
            .or_else(|| of(&CLIENTS, Quantity::Client))
    };
    if let Some(quantity) = known(name) {
        let unit = if name.eq_ignore_ascii_case("seconds") { "s" } else { "" };
        return Ok(Column { name, quantity, unit });
    }
    let shown = name.escape_debug();
    let unknown = || format!("unknown column `{shown}`; allowed: {ALLOWED}");
    let (stem, unit) = unit_of(name).ok_or_else(unknown)?;
    let quantity = known(stem).filter(|quantity| *quantity != Quantity::Client).ok_or_else(unknown)?;
    let (fits, unit, units) = match quantity {
        Quantity::Rate(_) => {
            let unit = rate_unit(unit);
            (format!("1{unit}").parse::<Rate>().is_ok(), unit, "bit, kbit, mbit, gbit, kB/s, MB/s, GB/s")
        }
        Quantity::Available => (false, unit, "none: 0, 1, up, down, on, off"),
        _ => (format!("1{unit}").parse::<Duration>().is_ok(), unit, "ns, us, ms, s, min, h, d"),
    };
    if !fits {
        let unit = unit.escape_debug();
        return Err(format!("unknown unit `{unit}` of the column `{shown}`; allowed: {units}"));
    }
    Ok(Column { name, quantity, unit })
}

/// One column of times, at least one other, and none of them twice.
fn check(columns: &[Column<'_>]) -> Result<(), String> {
    let key = |quantity| match quantity {
        Quantity::RoundTrip => Quantity::Latency,
        other => other,
    };
    for (i, column) in columns.iter().enumerate() {
        if let Some(other) = columns[..i].iter().find(|other| key(other.quantity) == key(column.quantity)) {
            return Err(format!("the columns `{}` and `{}` set the same quantity", other.name, column.name));
        }
    }
    let rates = || {
        columns.iter().filter(|column| matches!(column.quantity, Quantity::Rate(_))).map(|column| column.name)
    };
    if rates().any(is_goodput) && !rates().all(is_goodput) {
        return Err("give both directions as goodput, or neither".to_owned());
    }
    let has_time = columns.iter().any(|column| column.quantity == Quantity::Time);
    if !has_time || columns.len() < 2 {
        return Err(format!("expected a time column and a value column; allowed: {ALLOWED}"));
    }
    Ok(())
}

fn record(columns: &[Column<'_>], fields: &[&str]) -> Result<TraceRecordFile, String> {
    if fields.len() > columns.len() {
        return Err(format!("{} values for {} columns", fields.len(), columns.len()));
    }
    let mut record = TraceRecordFile::default();
    for (i, column) in columns.iter().enumerate() {
        let field = fields.get(i).copied().unwrap_or_default();
        if field.is_empty() {
            return Err(format!("no value for the column `{}`", column.name));
        }
        let unitless = if column.quantity == Quantity::Time { "s" } else { "" };
        let unit = if column.unit.is_empty() { unitless } else { column.unit };
        let text = with_unit(field, unit);
        let wrong = |error: hcddl_domain::OptionError| format!("`{}`: {error}", column.name);
        let duration = || text.parse::<Duration>().map_err(wrong);
        // Through its canonical text, so that it has the same bits as in a stored list of records.
        let rate = || text.parse::<Rate>().and_then(|rate| rate.to_string().parse()).map(Some).map_err(wrong);
        match column.quantity {
            Quantity::Client => {}
            Quantity::Time => record.at = duration()?,
            Quantity::Latency => record.latency = Some(duration()?),
            Quantity::RoundTrip => record.latency.insert(duration()?).0.0 /= 2,
            Quantity::Rate("up") => record.up = rate()?,
            Quantity::Rate("down") => record.down = rate()?,
            Quantity::Rate(_) => record.rate = rate()?,
            Quantity::Available => record.available = Some(state(field)?),
        }
    }
    Ok(record)
}

fn state(field: &str) -> Result<bool, String> {
    match field.to_ascii_lowercase().as_str() {
        "1" | "1.0" | "up" | "on" | "true" => Ok(true),
        "0" | "0.0" | "down" | "off" | "false" => Ok(false),
        _ => Err(format!(
            "unknown state `{}`; allowed: 1, up, on, true; 0, down, off, false",
            field.escape_debug()
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn records(text: &str) -> Result<Vec<TraceRecordFile>, Problem> {
        super::records(text)?.collect()
    }

    #[test]
    fn columns_have_names_and_units() {
        for (text, expected) in [
            (
                "time_s,rate_mbit\n0,10\n1.5,0\n",
                json!([{"at": "0ns", "rate": "10mbit"}, {"at": "1.5s", "rate": "0bit"}]),
            ),
            ("up_kbps;down_MB/s;t_ms\n8;1;0\n", json!([{"at": "0ns", "up": "8kbit", "down": "8mbit"}])),
            (
                "time,rtt_ms,state\n0,8,up\n1,9,down\n",
                json!([
                {"at": "0ns", "latency": "4ms", "available": true}, {"at": "1s", "latency": "4.5ms", "available": false}]),
            ),
            (
                "Time_S,Up_Mbit,Available\n1E+1,1.5E-01,1.0\n",
                json!([{"at": "10s", "up": "150kbit", "available": true}]),
            ),
            ("available\ttime_min\n1\t2\n", json!([{"at": "2min", "available": true}])),
        ] {
            let expected: Vec<TraceRecordFile> = serde_json::from_value(expected).unwrap();
            assert_eq!(records(text).unwrap(), expected, "{text}");
        }
    }

    #[test]
    fn mistakes_have_their_lines() {
        for (text, line, part) in [
            ("0,10\n", 1, "expected a header"),
            ("time_s,speed_mbit\n0,1\n", 1, "unknown column `speed_mbit`; allowed: `time_s`"),
            ("time_s,rate_parsec\n0,1\n", 1, "unknown unit `parsec` of the column `rate_parsec`"),
            ("\ntime_s,rate_mbit,bw_mbit\n0,1,2\n", 2, "`rate_mbit` and `bw_mbit` set the same quantity"),
            ("time_s,latency_ms,rtt_ms\n0,1,2\n", 1, "set the same quantity"),
            ("time_s\n0\n", 1, "and a value column"),
            ("rate_mbit\n0\n", 1, "expected a time column"),
            ("time_s,rate_mbit\n", 1, "the file has a header but no records"),
            ("time_s,rate_mbit\n0,1\n1,\n", 3, "no value for the column `rate_mbit`"),
            ("time_s,rate_mbit\n0,1\n1\n", 3, "no value for the column `rate_mbit`"),
            ("time_s,rate_mbit\n0,1\n1,2,3\n", 3, "3 values for 2 columns"),
            ("time_s,rate_mbit\n0,1\n\n2,1\n1,1\n", 5, "1s does not follow 2s"),
            ("time_s,rate_mbit\n0,1\n0,2\n", 3, "does not follow"),
            ("time_s,rate_mbit\n0,-1\n", 2, "negative"),
            ("time_s,rate\n0,1\n", 2, "no unit"),
            ("time_s,available\n0,maybe\n", 2, "unknown state `maybe`"),
            ("time_s,available_s\n0,1\n", 1, "unknown unit `s`"),
        ] {
            let (at, problem) = records(text).unwrap_err();
            assert!(at == line && problem.contains(part), "{text:?}: {at}: {problem}");
        }
    }
}
