//! Numbers as people and spreadsheets write them: `1.234,5`, `$1,200`, `(3)`, `12 %`.

pub use hcddl_data::dataset::table::reading::Decimal;

/// Larger values count as unreadable, because they do not fit into an f32.
const MAGNITUDE_MAX: f64 = f32::MAX as f64;

#[inline]
pub(crate) fn bounded(value: f64) -> Option<f64> {
    (value.abs() <= MAGNITUDE_MAX).then_some(value)
}

/// Up to 15 digits and a power of ten are exact in an f64, so their quotient is rounded correctly (W. Clinger, 1990).
#[inline]
fn short(text: &str) -> Option<f64> {
    let digits = text.strip_prefix('-').unwrap_or(text).as_bytes();
    if digits.len() > 15 || !digits.first()?.is_ascii_digit() {
        return None;
    }
    // The divisor stays 0 until the point.
    let (mut whole, mut divisor) = (0_i64, 0_i64);
    for byte in digits {
        match byte {
            b'0'..=b'9' => (whole, divisor) = (10 * whole + i64::from(byte - b'0'), 10 * divisor),
            b'.' if divisor == 0 => divisor = 1,
            _ => return None,
        }
    }
    Some((whole as f64 / divisor.max(1) as f64).copysign(if digits.len() < text.len() { -1.0 } else { 1.0 }))
}

/// Reads a number. `decimal` only decides texts that are valid with either mark, such as `1,234`.
#[inline]
pub(crate) fn parse(text: &str, decimal: Decimal) -> Option<f64> {
    if text.as_bytes().first()?.is_ascii_alphabetic() {
        return None;
    }
    match decimal {
        Decimal::Point => short(text)
            .or_else(|| text.parse().ok())
            .or_else(|| formatted(text, decimal))
            .or_else(|| formatted(text, Decimal::Comma)),
        Decimal::Comma => formatted(text, decimal).or_else(|| formatted(text, Decimal::Point)),
    }
    .and_then(bounded)
}

/// Reads a number with exactly this decimal mark.
pub(crate) fn formatted(text: &str, decimal: Decimal) -> Option<f64> {
    let (text, divisor) = without_affixes(text);
    let (mark, group) = if decimal == Decimal::Point { ('.', ',') } else { (',', '.') };
    let (whole, rest) = text.split_at(text.find([mark, 'e', 'E']).unwrap_or(text.len()));
    if !is_grouped(whole, group) {
        return None;
    }
    let rest = rest.bytes().map(|byte| match char::from(byte) {
        c if c == mark => b'.',
        c if c == group => b'?',
        _ => byte,
    });
    let (mut plain, mut len) = ([0; 64], 0);
    for byte in whole.bytes().filter(u8::is_ascii_digit).chain(rest) {
        *plain.get_mut(len)? = byte;
        len += 1;
    }
    Some(std::str::from_utf8(&plain[..len]).ok()?.parse::<f64>().ok()? / divisor)
}

/// Removes sign, currency and percent sign. Returns the rest and what to divide it by.
fn without_affixes(text: &str) -> (&str, f64) {
    fn bare(text: &str) -> &str {
        text.trim_matches(|c: char| c.is_whitespace() || matches!(c, '$' | '€' | '£' | '¥' | '₹'))
    }
    let text = bare(text);
    let negative = text.strip_prefix(['-', '−', '–']).or_else(|| text.strip_prefix('(')?.strip_suffix(')'));
    let negative = negative.or_else(|| text.strip_suffix('-').filter(|text| text.contains(['.', ','])));
    let (text, sign) = negative.map_or((text.strip_prefix('+').unwrap_or(text), 1.0), |text| (text, -1.0));
    text.strip_suffix('%').map_or((bare(text), sign), |text| (bare(text), sign * 100.0))
}

/// Whether these are digits, plain or in groups of three.
fn is_grouped(whole: &str, group: char) -> bool {
    let digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    let mut parts = whole.split([group, ' ', '\u{a0}', '\u{202f}', '\'', '’']);
    digits(whole)
        || parts
            .next()
            .is_some_and(|first| digits(first) && (1..=3).contains(&first.len()) && !first.starts_with('0'))
            && parts.all(|part| digits(part) && part.len() == 3)
}

#[cfg(test)]
mod tests {
    proptest::proptest! {
        #[test]
        fn short_numbers_have_the_bits_of_the_standard_parser(text in "-?[0-9]{1,7}[.]?[0-9]{0,7}") {
            assert_eq!(super::short(&text).map(f64::to_bits), text.parse().ok().map(f64::to_bits));
        }
    }
}
