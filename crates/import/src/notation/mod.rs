//! Notations of configurations: each becomes a value with the line of every key, as YAML does, so that systems are known
//! by their keys whatever they write them in.

mod shell;

use hcddl_domain::error::UserError;
use hcddl_plan::scenario::Source;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// The line of each key path.
type Lines = BTreeMap<String, usize>;

/// Reads a file in the notation that its name tells, else its first line: YAML (and JSON), TOML, a shell script or
/// settings of an environment, constants in Python, a list of hosts for MPI.
///
/// # Errors
/// [`UserError`] for a file that its notation does not allow.
pub fn read(file: &str, text: &str) -> Result<(Source, Value), UserError> {
    let name = file.rsplit(['/', '\\']).next().unwrap_or(file).to_ascii_lowercase();
    let (value, lines) = match name.rsplit_once('.').map_or("", |(_, ending)| ending) {
        "yml" | "yaml" | "json" => return Source::read(file, text),
        "toml" => toml(text),
        "py" => Ok(python(text)),
        "sh" | "bash" | "env" => shell::read(text),
        _ if name.contains("hostfile") || name.contains("host_file") => hosts(text),
        _ if shell::is_script(text) => shell::read(text),
        _ => return Source::read(file, text),
    }
    .map_err(|(line, problem)| UserError {
        line,
        ..UserError::in_file(file, problem, "validate it with the program that it was written for")
    })?;
    Ok((Source::of(file, lines), value))
}

/// What is wrong, and on which line.
type Problem = (Option<usize>, String);

fn toml(text: &str) -> Result<(Value, Lines), Problem> {
    let value: Value = toml::from_str(text).map_err(|error| {
        let line = error.span().map(|span| text[..span.start.min(text.len())].lines().count().max(1));
        (line, format!("is not TOML: {}", error.message()))
    })?;
    // Where keys are written: below the last heading. Keys of lists of tables have the line of their heading.
    let mut lines = Lines::new();
    let mut table = String::new();
    for (i, line) in text.lines().enumerate() {
        let line = line.trim();
        if let Some(heading) = line.strip_prefix('[').and_then(|rest| rest.split(']').next()) {
            table = heading.trim_start_matches('[').replace(['"', ' '], "");
            lines.entry(table.clone()).or_insert(i + 1);
        } else if let Some((key, _)) = line.split_once('=') {
            let key = key.trim().replace('"', "");
            let path = if table.is_empty() { key } else { format!("{table}.{key}") };
            lines.entry(path).or_insert(i + 1);
        }
    }
    Ok((value, lines))
}

/// `NAME = value` at the beginning of lines.
fn python(text: &str) -> (Value, Lines) {
    let (mut map, mut lines) = (Map::new(), Lines::new());
    for (i, line) in text.lines().enumerate() {
        let Some((name, value)) = line.split_once('=') else { continue };
        let name = name.trim_end();
        let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
        if !name.is_empty() && name.chars().all(is_name) && !value.starts_with('=') {
            map.insert(name.to_owned(), literal(value));
            lines.insert(name.to_owned(), i + 1);
        }
    }
    (Value::Object(map), lines)
}

/// A constant in Python, perhaps with a comment behind it.
fn literal(text: &str) -> Value {
    let text = text.trim();
    if let Some(quote) = text.chars().next().filter(|c| ['"', '\''].contains(c)) {
        return text[1..].split(quote).next().unwrap_or_default().into();
    }
    match text.split('#').next().unwrap_or_default().trim() {
        "None" => Value::Null,
        text => scalar(text),
    }
}

/// A number or a truth value if it looks like one, else text.
fn scalar(text: &str) -> Value {
    let number = |text: &str| text.starts_with(|c: char| c.is_ascii_digit() || "+-.".contains(c));
    match text {
        "true" | "True" => true.into(),
        "false" | "False" => false.into(),
        _ if !number(text) => text.into(),
        _ => match (text.parse::<i64>(), text.parse::<f64>()) {
            (Ok(whole), _) => whole.into(),
            (_, Ok(value)) if value.is_finite() => value.into(),
            _ => text.into(),
        },
    }
}

/// Hosts of MPI: `pi01 slots=1` or `pi01:1`, a line each.
fn hosts(text: &str) -> Result<(Value, Lines), Problem> {
    let (mut hosts, mut lines) = (Vec::new(), Lines::new());
    for (i, line) in text.lines().enumerate() {
        let line = line.split('#').next().unwrap_or_default().trim();
        let Some(first) = line.split_whitespace().next() else { continue };
        let (name, short) = first.split_once(':').map_or((first, None), |(name, slots)| (name, Some(slots)));
        let long = line.split_whitespace().find_map(|word| word.strip_prefix("slots="));
        let slots = short.or(long).map_or(Ok(1), str::parse::<u64>);
        let slots =
            slots.map_err(|_| (Some(i + 1), format!("expected a number of slots, found `{line}`")))?;
        lines.insert(format!("hosts.{}", hosts.len()), i + 1);
        hosts.push(json!({ "name": name, "slots": slots }));
    }
    Ok((json!({ "hosts": hosts }), lines))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_notation_becomes_keys_with_lines() {
        let read = |file: &str, text: &str| {
            let (source, value) = read(file, text).unwrap();
            (value, source)
        };
        let (value, source) = read("pyproject.toml", "[tool.flwr.app.config]\nnum-server-rounds = 3 # few\n");
        assert_eq!(value, json!({"tool": {"flwr": {"app": {"config": {"num-server-rounds": 3}}}}}));
        assert_eq!(source.line("tool.flwr.app.config.num-server-rounds"), Some(2));
        let (value, _) =
            read("config.py", "# for train\nLEARNING_RATE = 0.001\nMODE = \"sync\" # or async\nA == 3\n");
        assert_eq!(value, json!({"LEARNING_RATE": 0.001, "MODE": "sync"}));
        let (value, source) = read("hostfile", "pi01 slots=1\n\n# no\npi02:4\n");
        assert_eq!(value, json!({"hosts": [{"name": "pi01", "slots": 1}, {"name": "pi02", "slots": 4}]}));
        assert_eq!(source.line("hosts.1.slots"), Some(4));
    }

    #[test]
    fn broken_files_are_refused_with_their_line() {
        for (file, text, told) in [
            ("x.toml", "a = 1\nb = = 2\n", "x.toml:2: is not TOML"),
            ("hostfile", "a\nb slots=many\n", "hostfile:2: expected a number of slots"),
            ("run.sh", "a=1\npython main.py --lr '0.1\n", "run.sh:2: a quote"),
        ] {
            let error = read(file, text).err().map(|error| error.to_string()).unwrap_or_default();
            assert!(error.starts_with(told), "{error}");
        }
    }
}
