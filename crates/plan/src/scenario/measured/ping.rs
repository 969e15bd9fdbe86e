//! The output of `ping` on Linux, BusyBox, macOS and Windows.

use super::Table;
use crate::scenario::table::Problem;
use std::collections::BTreeSet;

/// Sequence numbers have 16 bits.
const WRAP: i64 = 1 << 16;

struct Reply {
    line: usize,
    /// Windows prints none.
    sequence: Option<i64>,
    /// Seconds since 1970, from `ping -D`.
    stamp: Option<f64>,
    rtt_ms: f64,
}

fn is_reply(line: &str) -> bool {
    line.contains("ms")
        && ["ttl=", "TTL=", "hlim=", " time=", " time<"].iter().any(|mark| line.contains(mark))
}

fn is_title(line: &str) -> bool {
    ["PING ", "PING6(", "Pinging "].iter().any(|title| line.starts_with(title))
}

pub(super) fn recognises(text: &str) -> bool {
    text.lines().take(100).any(|line| is_title(line) || is_reply(line))
}

/// The number that a text begins with, also with a decimal comma, and what follows it.
fn number(text: &str) -> Option<(f64, &str)> {
    let end = text.find(|c: char| !c.is_ascii_digit() && c != '.' && c != ',').unwrap_or(text.len());
    Some((text[..end].replace(',', ".").parse().ok()?, text[end..].trim_start()))
}

fn reply(line: usize, text: &str) -> Result<Reply, Problem> {
    // The word for the time is translated, its unit is not.
    let rtt = text.split('=').skip(1).filter_map(number).find(|(_, unit)| unit.starts_with("ms"));
    let Some((rtt_ms, _)) = rtt else {
        let message = "this reply of ping has no exact round-trip time; below 1 ms, measure with the ping of Linux or macOS";
        return Err((line, message.to_owned()));
    };
    let sequence =
        text.split_once("seq=").and_then(|(_, rest)| number(rest)).map(|(value, _)| i64::from(value as u32));
    let stamp =
        text.trim_start().strip_prefix('[').and_then(number).filter(|(_, rest)| rest.starts_with(']'));
    Ok(Reply { line, sequence, stamp: stamp.map(|(value, _)| value), rtt_ms })
}

/// The number of requests and the seconds between two, as far as the closing statistics give them.
fn statistics(text: &str) -> Option<(f64, Option<f64>)> {
    let line = text.lines().rfind(|line| line.contains("packets transmitted"))?;
    let sent = number(line.trim_start())?.0;
    let total_ms = line
        .split_once(" time ")
        .and_then(|(_, rest)| number(rest))
        .filter(|(ms, _)| *ms > 0.0 && sent > 1.0);
    Some((sent, total_ms.map(|(ms, _)| ms / 1e3 / (sent - 1.0))))
}

/// The number of each reply's request, from 0. Replies can be lost or overtake each other.
fn positions(replies: &[Reply]) -> Vec<i64> {
    let mut positions = vec![0];
    for (index, pair) in replies.windows(2).enumerate() {
        let step = pair[0].sequence.zip(pair[1].sequence).map_or(1, |(before, own)| own - before);
        positions.push(positions[index] + (step + WRAP / 2).rem_euclid(WRAP) - WRAP / 2);
    }
    let first = positions.iter().copied().min().unwrap_or(0);
    positions.into_iter().map(|position| position - first).collect()
}

fn times(text: &str, replies: &[Reply], notes: &mut Vec<String>) -> Result<Vec<f64>, Problem> {
    if let Some(stamps) = replies.iter().map(|reply| reply.stamp).collect() {
        return Ok(stamps);
    }
    let positions = positions(replies);
    let mut seen = BTreeSet::new();
    if let Some(index) = positions.iter().position(|position| !seen.insert(position)) {
        let message =
            "another run of ping begins here, at an unknown time; keep one run, or record with `ping -D`";
        return Err((replies[index].line, message.to_owned()));
    }
    let interval = statistics(text).and_then(|(_, interval)| interval).unwrap_or_else(|| {
        notes.push("its replies are taken to be 1 s apart; `ping -D` records their times".to_owned());
        1.0
    });
    Ok(positions.into_iter().map(|position| position as f64 * interval).collect())
}

pub(super) fn read(text: &str, needs_times: bool) -> Result<Table, Problem> {
    let lines = (1..).zip(text.lines()).filter(|(_, line)| is_reply(line) && !line.contains("DUP!"));
    let replies = lines.map(|(number, line)| reply(number, line)).collect::<Result<Vec<_>, _>>()?;
    if replies.is_empty() {
        return Err((
            1,
            "this output of ping has no reply; record a reachable host, without `-q` or `-f`".to_owned(),
        ));
    }
    let numbered = positions(&replies).into_iter().max().unwrap_or(0) as usize + 1;
    let timed_out = text.matches("Request timed out").count();
    let sent = statistics(text).map_or(numbered + timed_out, |(sent, _)| sent as usize);
    let mut notes = Vec::new();
    if sent > replies.len() {
        notes.push(format!(
            "{} of its {sent} pings have no reply and are left out; a link's `loss` models that",
            sent - replies.len()
        ));
    }
    let times = if needs_times { times(text, &replies, &mut notes)? } else { vec![0.0; replies.len()] };
    let mut rows: Vec<_> = times.into_iter().zip(&replies).collect();
    rows.sort_by(|a, b| a.0.total_cmp(&b.0));
    let mut csv = "time_s,rtt_ms\n".to_owned();
    csv.extend(rows.into_iter().map(|(time, reply)| format!("{time:.6},{}\n", reply.rtt_ms)));
    Ok(Table { csv, repeats: false, notes })
}
