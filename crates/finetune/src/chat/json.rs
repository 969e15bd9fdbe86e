//! The filter `tojson` of transformers, which is Python's `json.dumps`. Jinja's own escapes HTML, and so gives other tokens.

use super::invalid;
use minijinja::value::Kwargs;
use minijinja::{Error, Value};
use serde_json::Value as Json;

struct Style {
    indent: Option<usize>,
    /// Between items, and after a key.
    separators: [String; 2],
}

pub(super) fn dumps(value: &Value, options: Kwargs) -> Result<String, Error> {
    let mut json = serde_json::to_value(value).map_err(|error| invalid(error.to_string()))?;
    let indent = options.get::<Option<usize>>("indent")?.map(|width| width.min(64));
    let separators = options.get::<Option<Vec<String>>>("separators")?.and_then(|pair| pair.try_into().ok());
    let separators =
        separators.unwrap_or_else(|| [if indent.is_some() { "," } else { ", " }, ": "].map(str::to_owned));
    if options.get::<Option<bool>>("sort_keys")? == Some(true) {
        json.sort_all_objects();
    }
    let (text, is_ascii) =
        (Style { indent, separators }.write(&json, 0), options.get::<Option<bool>>("ensure_ascii")?);
    options.assert_all_used()?;
    let escape =
        |unit: u16| if unit < 127 { char::from(unit as u8).to_string() } else { format!("\\u{unit:04x}") };
    Ok(if is_ascii == Some(true) { text.encode_utf16().map(escape).collect() } else { text })
}

impl Style {
    fn write(&self, value: &Json, depth: usize) -> String {
        let [comma, colon] = &self.separators;
        let entry = |(key, item): (&String, _)| {
            format!("{}{colon}{}", Json::from(key.as_str()), self.write(item, depth + 1))
        };
        let (open, items, close): (_, Vec<_>, _) = match value {
            Json::Array(items) if !items.is_empty() => {
                ('[', items.iter().map(|item| self.write(item, depth + 1)).collect(), ']')
            }
            Json::Object(map) if !map.is_empty() => ('{', map.iter().map(entry).collect(), '}'),
            Json::Number(number) if number.is_f64() => return float(number.as_f64().unwrap_or_default()),
            other => return other.to_string(),
        };
        let line = |depth: usize| {
            self.indent.map_or(String::new(), |width| format!("\n{}", " ".repeat(width * depth)))
        };
        format!(
            "{open}{}{}{}{close}",
            line(depth + 1),
            items.join(&format!("{comma}{}", line(depth + 1))),
            line(depth)
        )
    }
}

/// Python writes an exponent where Rust does, but with a sign and two digits.
fn float(number: f64) -> String {
    let text = format!("{number:?}");
    let scientific = text
        .split_once('e')
        .and_then(|(digits, exponent)| Some(format!("{digits}e{:+03}", exponent.parse::<i32>().ok()?)));
    scientific.unwrap_or(text)
}
