//! Keeps users' text from becoming a formula when a spreadsheet opens a CSV file.

use std::borrow::Cow;

/// Leading apostrophes are skipped, so that text which already looks escaped survives a round trip.
fn is_formula(text: &str) -> bool {
    let text = text.trim_start_matches(['\'', ' ']);
    text.starts_with(['=', '+', '-', '@', '\t', '\r']) && text.parse::<f64>().is_err()
}

/// Puts an apostrophe before text that a spreadsheet would evaluate. Numbers are unchanged.
#[must_use]
pub fn escape(text: &str) -> Cow<'_, str> {
    if is_formula(text) { format!("'{text}").into() } else { text.into() }
}

/// Reverses [`escape`].
#[must_use]
pub fn unescape(cell: &str) -> &str {
    cell.strip_prefix('\'').filter(|text| is_formula(text)).unwrap_or(cell)
}
