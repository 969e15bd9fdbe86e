//! One line of `ping`. Its words are translated and may be in any code page, so it is read by its punctuation.

pub(super) struct Reply {
    /// Windows prints none.
    pub sequence: Option<i64>,
    /// Seconds since 1970, from `ping -D`.
    pub stamp: Option<f64>,
    pub rtt_ms: f64,
    /// Windows prints `<1ms`, of which `rtt_ms` is the half.
    pub is_bound: bool,
}

pub(super) enum Line {
    Reply(Reply),
    Statistics {
        sent: usize,
        total_ms: Option<f64>,
    },
    /// A title, a blank line or a summary of the replies.
    Frame,
    /// A timeout, a duplicate, an error or foreign text.
    Other,
}

/// The number that a text begins with, also with a decimal comma, and what follows it.
fn number(text: &str) -> Option<(f64, &str)> {
    let end = text.find(|c: char| !c.is_ascii_digit() && c != '.' && c != ',').unwrap_or(text.len());
    let digits = text[..end].trim_end_matches(['.', ',']);
    Some((digits.replace(',', ".").parse().ok()?, text[digits.len()..].trim_start()))
}

fn numbers(mut text: &str) -> impl Iterator<Item = (f64, &str)> {
    std::iter::from_fn(move || {
        number(text.trim_start_matches(|c: char| !c.is_ascii_digit())).inspect(|(_, rest)| text = rest)
    })
}

/// Spanish Windows cuts `ms` to `m`, and other scripts translate it.
fn starts_with_unit(text: &str) -> bool {
    text.starts_with(|c: char| c == 'm' || !c.is_ascii() && c != '，')
}

fn reply(text: &str) -> Option<Reply> {
    let text = text.to_ascii_lowercase();
    // Over IPv6, Windows prints only the address and the time.
    let is_marked = ["ttl=", "hlim=", " time=", " time<"].iter().any(|mark| text.contains(mark));
    if !is_marked && text.matches(':').count() < 3 || text.contains("dup") && text.contains("!)") {
        return None;
    }
    let is_counter = |at: usize| ["ttl", "hlim", "seq"].iter().any(|key| text[..at].ends_with(key));
    let (at, sign) = text.rmatch_indices(['=', '<']).find(|(at, _)| !is_counter(*at))?;
    let (time, _) = number(&text[at + 1..]).filter(|(_, unit)| starts_with_unit(unit))?;
    let sequence = text.split_once("seq=").and_then(|(_, rest)| number(rest));
    let stamp = text.strip_prefix('[').and_then(number).filter(|(_, rest)| rest.starts_with(']'));
    let is_bound = sign == "<";
    Some(Reply {
        sequence: sequence.map(|(value, _)| i64::from(value as u32)),
        stamp: stamp.map(|(value, _)| value),
        rtt_ms: if is_bound { time / 2.0 } else { time },
        is_bound,
    })
}

fn statistics(text: &str) -> Option<Line> {
    let all: Vec<_> = numbers(text).collect();
    let [(sent, _), (received, _), (lost, _), ..] = all[..] else { return None };
    if text.matches('=').count() == 3 {
        // On Windows. The minimum, maximum and mean have the same form, but no colon.
        let adds_up = text.contains(':') && sent == received + lost;
        return adds_up.then_some(Line::Statistics { sent: sent as usize, total_ms: None });
    }
    let percent = all.iter().position(|(_, rest)| rest.starts_with('%')).filter(|_| !text.contains('='))?;
    Some(Line::Statistics { sent: sent as usize, total_ms: all.get(percent + 1).map(|(ms, _)| *ms) })
}

pub(super) fn is_title(text: &str) -> bool {
    ["PING ", "PING6(", "Pinging "].iter().any(|title| text.starts_with(title))
}

impl Line {
    pub(super) fn of(text: &str) -> Self {
        let text = text.trim().trim_start_matches("^C");
        if let Some(reply) = reply(text) {
            return Self::Reply(reply);
        }
        if text.is_empty() || is_title(text) || text.starts_with("---") || text.ends_with([':', '：']) {
            return Self::Frame;
        }
        let is_summary = text.contains("= ") || text.starts_with('(') || text.ends_with("-C");
        statistics(text).unwrap_or(if is_summary { Self::Frame } else { Self::Other })
    }
}
