//! Keeps the figures of a warning at its site. They count and name rows, of which there may be few.

use crate::disclosure::Gate;

/// The warning as it may leave. Its owner gets the whole of it.
pub(super) fn without_figures(warning: &str, gate: &Gate) -> String {
    if gate.min_count() <= 1 {
        return warning.to_owned();
    }
    // Names are in backticks.
    let parts = warning
        .split('`')
        .enumerate()
        .map(|(at, part)| if at % 2 == 0 { masked(part) } else { part.to_owned() });
    let text = Vec::from_iter(parts).join("`").replace(" and N more", "").replace("row N", "some rows");
    if text == warning {
        return text;
    }
    gate.warn(warning);
    text + "; the site's log has the figures"
}

fn masked(text: &str) -> String {
    let word = |word: &str| match (word.find(char::is_alphanumeric), word.rfind(|c: char| c.is_ascii_digit()))
    {
        (Some(start), Some(end)) if word.as_bytes()[start].is_ascii_digit() => {
            format!("{}N{}", &word[..start], &word[end + 1..])
        }
        _ => word.to_owned(),
    };
    Vec::from_iter(text.split(' ').map(word)).join(" ")
}
