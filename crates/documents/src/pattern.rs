//! A text with a record's fields in braces, such as `{question}\n{choices}`.

use serde_json::Value;

/// Text to copy, each with the field that follows it. A pattern without braces names one field. `None` if a brace has no partner.
pub(super) fn pieces(pattern: &str) -> Option<Vec<(&str, Option<&str>)>> {
    if !pattern.contains(['{', '}']) {
        return Some(vec![("", Some(pattern))]);
    }
    let (mut pieces, mut rest) = (Vec::new(), pattern);
    while let Some(at) = rest.find(['{', '}']) {
        if let Some(after) = rest[at + 1..].strip_prefix(&rest[at..=at]) {
            pieces.push((&rest[..=at], None));
            rest = after;
        } else {
            let (field, after) = rest[at..].strip_prefix('{')?.split_once('}')?;
            pieces.push((&rest[..at], Some(field.trim())));
            rest = after;
        }
    }
    pieces.push((rest, None));
    Some(pieces)
}

pub(super) fn fields(pattern: &str) -> impl Iterator<Item = &str> {
    pieces(pattern).into_iter().flatten().filter_map(|(_, field)| field)
}

pub(super) fn fill<E>(pattern: &str, mut value: impl FnMut(&str) -> Result<String, E>) -> Result<String, E> {
    let pieces = pieces(pattern).into_iter().flatten();
    pieces
        .map(|(text, field)| Ok(text.to_owned() + &field.map(&mut value).transpose()?.unwrap_or_default()))
        .collect()
}

/// A list has a line for each item.
pub(super) fn spelled(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => Vec::from_iter(items.iter().map(spelled)).join("\n"),
        other => other.to_string(),
    }
}
