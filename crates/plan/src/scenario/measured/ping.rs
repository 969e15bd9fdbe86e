//! The output of `ping` on Linux, BusyBox, macOS and Windows, in any language.

mod line;

use super::Table;
use crate::scenario::table::Problem;
use hcddl_domain::behaviour::{Behaviour, Legacy};
use line::{Line, Reply};
use std::collections::BTreeSet;

/// Sequence numbers have 16 bits.
const WRAP: i64 = 1 << 16;

pub(super) fn recognises(text: &str) -> bool {
    text.lines().take(100).any(|text| line::is_title(text) || matches!(Line::of(text), Line::Reply(_)))
}

/// Every line of a file, by its number.
#[derive(Default)]
struct Log<'a> {
    replies: Vec<(usize, Reply)>,
    others: Vec<(usize, &'a str)>,
    /// What the closing statistics give.
    sent: Option<usize>,
    interval_s: Option<f64>,
}

impl<'a> Log<'a> {
    fn of(text: &'a str) -> Self {
        let mut log = Self::default();
        for (number, text) in (1..).zip(text.lines()) {
            match Line::of(text) {
                Line::Reply(reply) => log.replies.push((number, reply)),
                Line::Statistics { sent, total_ms } => {
                    log.sent = Some(sent.saturating_add(log.sent.unwrap_or(0)));
                    log.interval_s =
                        total_ms.filter(|ms| *ms > 0.0 && sent > 1).map(|ms| ms / 1e3 / (sent - 1) as f64);
                }
                Line::Frame => {}
                Line::Other => log.others.push((number, text.trim())),
            }
        }
        log
    }

    /// The number of each reply's request, from 0. Replies can be lost or overtake each other.
    fn positions(&self, behaviour: Behaviour) -> Vec<i64> {
        // Windows numbers nothing, but prints a line for each request.
        let others = if behaviour.has(Legacy::UncheckedMeasurements) { &[] } else { &self.others[..] };
        let lost_before = |line: usize| others.partition_point(|(other, _)| *other < line) as i64;
        let mut positions = vec![0];
        for (index, ((from, before), (to, own))) in self.replies.iter().zip(&self.replies[1..]).enumerate() {
            let numbered = before.sequence.zip(own.sequence).map(|(before, own)| own - before);
            let step = numbered.unwrap_or_else(|| 1 + lost_before(*to) - lost_before(*from));
            positions.push(positions[index] + (step + WRAP / 2).rem_euclid(WRAP) - WRAP / 2);
        }
        let first = positions.iter().copied().min().unwrap_or(0);
        positions.into_iter().map(|position| position - first).collect()
    }

    fn times(&self, positions: &[i64], notes: &mut Vec<String>) -> Result<Vec<f64>, Problem> {
        if let Some(stamps) = self.replies.iter().map(|(_, reply)| reply.stamp).collect() {
            return Ok(stamps);
        }
        let mut seen = BTreeSet::new();
        if let Some(index) = positions.iter().position(|position| !seen.insert(position)) {
            let message =
                "another run of ping begins here, at an unknown time; keep one run, or record with `ping -D`";
            return Err((self.replies[index].0, message.to_owned()));
        }
        let interval = self.interval_s.unwrap_or_else(|| {
            notes.push("its pings are taken to be 1 s apart; `ping -D` records their times".to_owned());
            1.0
        });
        Ok(positions.iter().map(|position| *position as f64 * interval).collect())
    }

    /// What is left out or assumed.
    fn notes(&self, positions: &[i64]) -> Vec<String> {
        let used = self.replies.len();
        let sent = self.sent.unwrap_or(positions.iter().max().map_or(0, |last| *last as usize + 1));
        let mut notes = Vec::new();
        if sent > used {
            let lost = sent - used;
            notes.push(format!(
                "{lost} of its {sent} pings have no reply and are left out; a link's `loss` models that"
            ));
        }
        if let Some((number, text)) = self.others.first() {
            let text: String = text.chars().filter(|c| !c.is_control()).take(80).collect();
            let count = self.others.len();
            notes.push(format!("lines without a new round-trip time are left out: {count} in all, first line {number}, `{text}`"));
        }
        let bounds = self.replies.iter().filter(|(_, reply)| reply.is_bound).count();
        if bounds > 0 {
            notes.push(format!(
                "{bounds} of its {used} replies give only a bound such as `<1ms`, and count as half of it; the ping of Linux or macOS is exact"
            ));
        }
        notes
    }
}

pub(super) fn read(text: &str, needs_times: bool, behaviour: Behaviour) -> Result<Table, Problem> {
    let log = Log::of(text);
    if log.replies.is_empty() {
        return Err((
            1,
            "this output of ping has no reply; record a reachable host, without `-q` or `-f`".to_owned(),
        ));
    }
    let positions = log.positions(behaviour);
    let mut notes = log.notes(&positions);
    let times = if needs_times { log.times(&positions, &mut notes)? } else { vec![0.0; positions.len()] };
    let mut rows: Vec<_> = times.into_iter().zip(&log.replies).collect();
    rows.sort_by(|a, b| a.0.total_cmp(&b.0));
    let mut csv = "time_s,rtt_ms\n".to_owned();
    csv.extend(rows.into_iter().map(|(time, (_, reply))| format!("{time:.6},{}\n", reply.rtt_ms)));
    Ok(Table { csv, repeats: false, notes })
}
