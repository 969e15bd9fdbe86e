//! Mahimahi's traces (R. Netravali et al., USENIX ATC 2015): each line is the millisecond at which one packet can pass.

use super::Table;
use crate::scenario::table::Problem;
use hcddl_domain::behaviour::{Behaviour, Legacy};

/// What TCP carries in a packet of 1,500 bytes.
const PACKET_BITS: f64 = 1448.0 * 8.0;
/// Packets within this time become one bandwidth. Longer windows smooth away the waits of small messages.
const WINDOW_MS: u64 = 2;

fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    (1..).zip(text.lines().map(str::trim)).filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
}

pub(super) fn recognises(text: &str) -> bool {
    lines(text).next().is_some_and(|(_, line)| line.parse::<f64>().is_ok())
}

fn times(text: &str) -> Result<Vec<u64>, Problem> {
    let mut times: Vec<u64> = Vec::new();
    for (number, line) in lines(text) {
        // NumPy saves whole numbers as `7.0e+00`.
        let time = line.parse::<f64>().ok().filter(|time| (0.0..1e12).contains(time) && time.fract() == 0.0);
        let Some(time) =
            time.map(|time| time as u64).filter(|time| times.last().is_none_or(|last| time >= last))
        else {
            let message = format!(
                "one column without a header is a Mahimahi trace, of whole milliseconds from 0 that never decrease; found `{}`",
                line.escape_debug()
            );
            return Err((number, message));
        };
        times.push(time);
    }
    Ok(times)
}

/// The prefix of the column for the direction that a file's name gives, as in `lte.up` or `lte-downlink.txt`.
fn direction(name: &str, behaviour: Behaviour) -> Option<&'static str> {
    let name = name.rsplit('/').next()?.to_ascii_lowercase();
    // As a mere word, as in `ramp-up.trace`, these two can mean anything.
    let is_ending =
        |word: &str| name.split('.').any(|part| part == word) || behaviour.has(Legacy::UncheckedMeasurements);
    name.rsplit(|c: char| !c.is_ascii_alphabetic()).find_map(|word| match word {
        "up" | "down" if !is_ending(word) => None,
        "up" | "uplink" => Some("up_"),
        "down" | "downlink" => Some("down_"),
        _ => None,
    })
}

pub(super) fn read(name: &str, text: &str, behaviour: Behaviour) -> Result<Table, Problem> {
    let mut times = times(text)?;
    let Some(period) = times.last().copied().filter(|last| *last > 0) else {
        return Err((1, "this Mahimahi trace lasts no time".to_owned()));
    };
    // In a loop, 0 is the same moment as the end.
    let at_zero = times.partition_point(|time| *time == 0);
    times[..at_zero].fill(period);
    times.rotate_left(at_zero);
    let direction = direction(name, behaviour);
    let mut csv = format!("time_ms,{}goodput_kbit\n", direction.unwrap_or_default());
    let mut start = 0;
    let mut rest = &times[..];
    let mut kbit = 0.0;
    while let Some(first) = rest.first() {
        if first - start > WINDOW_MS {
            csv += &format!("{start},0\n");
            start = first - WINDOW_MS;
        }
        let count = rest.partition_point(|time| *time <= start + WINDOW_MS);
        let end = rest[count - 1];
        kbit = count as f64 * PACKET_BITS / (end - start) as f64;
        csv += &format!("{start},{kbit:.0}\n");
        start = end;
        rest = &rest[count..];
    }
    csv += &format!("{period},{kbit:.0}\n");
    let note = "this Mahimahi trace sets both directions; a name that ends in `.up` or `.down` sets one";
    Ok(Table { csv, repeats: true, notes: Vec::from_iter(direction.is_none().then(|| note.to_owned())) })
}
