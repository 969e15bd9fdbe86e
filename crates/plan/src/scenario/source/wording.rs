//! serde's messages speak of Rust's types; users write YAML.

use hcddl_domain::table::nearest;

/// The key that a message of [`polish`] misses.
pub(super) fn missing_key(message: &str) -> Option<&str> {
    message.strip_prefix("the key `")?.strip_suffix("` is missing")
}

/// serde's message as message, what is allowed, and the next step.
pub(super) fn polish(text: &str) -> (String, String, String) {
    let quoted = |text: &str| -> Vec<String> {
        text.split('`').skip(1).step_by(2).map(str::to_owned).collect::<Vec<_>>()
    };
    for (prefix, what) in [("unknown field ", "key"), ("unknown variant ", "value")] {
        if let Some(rest) = text.strip_prefix(prefix) {
            let mut names = quoted(rest);
            let name = if names.is_empty() { String::new() } else { names.remove(0) };
            let near = nearest(&name, names.iter().map(String::as_str));
            let next = match near {
                // `{policy: hierfavg(2,3)}`: YAML ends the value at the comma.
                _ if name.ends_with(')') => {
                    "a value with a comma needs quotes here: \"name(1, 2)\"".to_owned()
                }
                near => near.map_or_else(String::new, |near| format!("did you mean `{near}`?")),
            };
            let allowed = if names.is_empty() { "no keys here".to_owned() } else { names.join(", ") };
            return (format!("unknown {what} `{name}`"), allowed, next);
        }
    }
    if let Some(rest) = text.strip_prefix("missing field ") {
        return (format!("the key {rest} is missing"), String::new(), "add it".to_owned());
    }
    for prefix in ["invalid type: ", "invalid value: ", "invalid length "] {
        if let Some((found, expected)) = text.strip_prefix(prefix).and_then(|r| r.split_once(", expected ")) {
            let found = match prefix {
                "invalid length " => format!("a list of {found}"),
                _ => plain(found),
            };
            if found == "nothing" {
                return (
                    "this is empty".to_owned(),
                    plain(expected),
                    "fill it in or leave it out".to_owned(),
                );
            }
            return (format!("{found} does not fit here"), plain(expected), String::new());
        }
    }
    let mut parts = text.splitn(2, "; allowed: ");
    let message = parts.next().unwrap_or_default().to_owned();
    (message, parts.next().unwrap_or_default().to_owned(), String::new())
}

/// Rust's names of types in plain words.
fn plain(text: &str) -> String {
    let text = match text {
        "null" | "unit value" => "nothing".to_owned(),
        "map" => "a map".to_owned(),
        "sequence" => "a list".to_owned(),
        "a sequence" => "a list".to_owned(),
        "a boolean" => "true or false".to_owned(),
        "a string" => "a text".to_owned(),
        "u64" | "usize" | "u32" | "u16" => "a whole number of 0 or more".to_owned(),
        "i64" | "i32" => "a whole number".to_owned(),
        "f64" | "f32" => "a number".to_owned(),
        other => match other.strip_prefix("struct ").and_then(|name| name.strip_suffix("File")) {
            Some(_) => "a map of keys".to_owned(),
            None if other.starts_with("struct ") => "a map of keys".to_owned(),
            None => other.to_owned(),
        },
    };
    for (long, short) in [
        ("integer ", "the number "),
        ("floating point ", "the number "),
        ("boolean ", "the value "),
        ("string ", "the text "),
    ] {
        if let Some(rest) = text.strip_prefix(long) {
            return format!("{short}`{}`", rest.trim_matches(|c| c == '`' || c == '"'));
        }
    }
    text
}
