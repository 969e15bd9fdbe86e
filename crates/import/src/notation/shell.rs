//! Shell scripts and environments: settings that are handed on (`export NAME=value`, `-e NAME=value`) by their names, and
//! the options of each Python program that is called by the program's name: `{"main_fedavg": {"lr": 0.03}}`. Variables are
//! filled in; nothing is run.

use super::{Lines, Problem, scalar};
use crate::fedml::launch;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// Characters that a variable may grow to.
const EXPANDED_MAX: usize = 65_536;
/// How deep commands may lie within quotes: `docker exec .. bash -c "python main.py .."`.
const DEPTH_MAX: usize = 4;

/// Whether a text without a telling name is one.
pub(super) fn is_script(text: &str) -> bool {
    let first = text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with("# "));
    let Some(first) = first else { return false };
    first.starts_with("#!")
        || first.starts_with("export ")
        || assignment(first).is_some()
        || first.contains(".py ")
        || first.contains("run_fedavg_")
}

/// `NAME=value`.
fn assignment(word: &str) -> Option<(&str, &str)> {
    let (name, value) = word.split_once('=')?;
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let begins = name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
    (begins && name.chars().all(is_name)).then_some((name, value))
}

pub(super) fn read(text: &str) -> Result<(Value, Lines), Problem> {
    let mut script = Script::default();
    script.run(text, 0, 0)?;
    Ok(script.finish())
}

#[derive(Default)]
struct Script {
    variables: BTreeMap<String, String>,
    /// What is set without being handed on, with its line: settings only where no program is called.
    own: Vec<(String, String, usize)>,
    handed: Vec<(String, String, usize)>,
    /// Programs that were called, with their options.
    calls: Vec<(String, Options)>,
}

/// Names and values of options, with their lines.
type Options = Vec<(String, Value, usize)>;

/// A word with its line.
type Word = (String, usize);

impl Script {
    fn run(&mut self, text: &str, line: usize, depth: usize) -> Result<(), Problem> {
        let mut words: Vec<Word> = Vec::new();
        let mut rest = Words { text, at: 0, line: line + 1 };
        while let Some(found) = rest.next(&self.variables)? {
            match found {
                Some(word) => words.push(word),
                None => self.command(std::mem::take(&mut words), depth)?,
            }
        }
        self.command(words, depth)
    }

    fn command(&mut self, words: Vec<Word>, depth: usize) -> Result<(), Problem> {
        let is_program =
            |word: &str| word.ends_with(".py") && !word.contains(' ') && assignment(word).is_none();
        let program = words.iter().position(|(word, _)| is_program(word));
        let alone = words.iter().all(|(word, _)| assignment(word).is_some());
        for (word, line) in &words[..program.unwrap_or(words.len())] {
            let handed = word.strip_prefix("--env=").unwrap_or(word);
            if let Some((name, value)) = assignment(handed) {
                self.variables.insert(name.to_owned(), value.to_owned());
                let list = if alone { &mut self.own } else { &mut self.handed };
                list.push((name.to_owned(), value.to_owned(), *line));
            } else if words[0].0 == "export"
                && let Some(at) = self.own.iter().rposition(|own| own.0 == *word)
            {
                // Set before, handed on now.
                self.handed.push(self.own.remove(at));
            } else if word.contains(".py") && word.contains(' ') && depth < DEPTH_MAX {
                self.run(word, line - 1, depth + 1)?;
            }
        }
        if let Some(program) = program {
            let name = words[program].0.rsplit('/').next().unwrap_or_default().trim_end_matches(".py");
            self.calls.push((name.to_owned(), options(&words[program + 1..])));
        } else if let Some(at) = words.iter().position(|(word, _)| launch::is_script(word)) {
            let arguments: Vec<&Word> =
                words[at + 1..].iter().take_while(|(word, _)| !word.contains(['>', '<'])).collect();
            let values: Vec<&str> = arguments.iter().map(|(word, _)| word.as_str()).collect();
            // Without arguments, it is only mentioned.
            if !values.is_empty() {
                let call = launch::call(&words[at].0, &values)
                    .map_err(|problem| (Some(words[at].1), problem.to_string()))?;
                let lines = arguments.iter().map(|(_, line)| *line).chain(std::iter::repeat(words[at].1));
                let options = call.options.into_iter().zip(lines);
                let options = options.map(|((name, value), line)| (name.to_owned(), scalar(value), line));
                self.calls.push((call.program.to_owned(), options.collect()));
            }
        }
        Ok(())
    }

    fn finish(self) -> (Value, Lines) {
        let (mut map, mut lines) = (Map::new(), Lines::new());
        let own = if self.calls.is_empty() && self.handed.is_empty() { self.own } else { Vec::new() };
        for (name, value, line) in own.into_iter().chain(self.handed) {
            map.insert(name.clone(), scalar(&value));
            lines.insert(name, line);
        }
        let mut by_name: BTreeMap<String, Vec<_>> = BTreeMap::new();
        // Calls without options tell nothing, unless the program's name is its method.
        let is_alone =
            map.is_empty() && self.calls.iter().all(|(name, options)| name == "main" && options.is_empty());
        if is_alone && !self.calls.is_empty() {
            map.insert("main".to_owned(), Map::new().into());
        }
        let is_method = |name: &str| crate::hips::geomx::PROGRAMS.contains(&name);
        for (name, options) in
            self.calls.into_iter().filter(|(name, options)| !options.is_empty() || is_method(name))
        {
            // FedML's processes of one run differ only in their rank.
            let shared = |options: &Options| {
                options
                    .iter()
                    .filter(|(name, ..)| name != launch::RANK)
                    .map(|(name, value, _)| (name.clone(), value.clone()))
                    .collect::<Vec<_>>()
            };
            let (calls, own) = (by_name.entry(name).or_default(), shared(&options));
            if own.len() == options.len() || !calls.iter().any(|other| shared(other) == own) {
                calls.push(options);
            }
        }
        for (name, calls) in by_name {
            let several = calls.len() > 1;
            let mut all = Vec::new();
            for (i, options) in calls.into_iter().enumerate() {
                let path = if several { format!("{name}.{i}") } else { name.clone() };
                let mut call = Map::new();
                for (option, value, line) in options {
                    lines.insert(format!("{path}.{option}"), line);
                    call.insert(option, value);
                }
                all.push(Value::Object(call));
            }
            map.insert(name, if several { Value::Array(all) } else { all.remove(0) });
        }
        (Value::Object(map), lines)
    }
}

/// `--lr 0.03`, `--lr=0.03`, `-m sync`, `--iid`.
fn options(words: &[Word]) -> Vec<(String, Value, usize)> {
    let is_option = |word: &str| word.starts_with('-') && word.parse::<f64>().is_err() && word.len() > 1;
    let mut options = Vec::new();
    let mut words = words.iter().peekable();
    while let Some((word, line)) = words.next() {
        if !is_option(word) {
            continue;
        }
        let (name, value) = match word.split_once('=') {
            Some((name, value)) => (name, scalar(value)),
            None => match words.next_if(|(next, _)| !is_option(next) && !next.contains(['>', '<'])) {
                Some((value, _)) => (word.as_str(), scalar(value)),
                None => (word.as_str(), Value::Bool(true)),
            },
        };
        options.push((name.trim_start_matches('-').replace('-', "_"), value, *line));
    }
    options
}

/// Cuts a text into words, and `None` where a command ends.
struct Words<'a> {
    text: &'a str,
    at: usize,
    line: usize,
}

impl Words<'_> {
    fn next(&mut self, variables: &BTreeMap<String, String>) -> Result<Option<Option<Word>>, Problem> {
        let (mut word, mut quote, mut begun) = (String::new(), None, false);
        let mut started = self.line;
        loop {
            let rest = &self.text[self.at..];
            let Some(c) = rest.chars().next() else {
                return match quote {
                    Some(_) => Err((Some(started), "a quote is not closed".to_owned())),
                    None => Ok(begun.then_some(Some((word, started)))),
                };
            };
            if word.len() > EXPANDED_MAX {
                return Err((Some(started), format!("a word of more than {EXPANDED_MAX} characters")));
            }
            let ends_word = quote.is_none() && (c.is_whitespace() || ";&|".contains(c));
            if ends_word && begun {
                return Ok(Some(Some((word, started))));
            }
            self.at += c.len_utf8();
            self.line += usize::from(c == '\n');
            match (quote, c) {
                (None, '\n' | ';' | '&' | '|') => return Ok(Some(None)),
                (None, c) if c.is_whitespace() => started = self.line,
                (None, '#') if !begun => self.at += rest[1..].find('\n').unwrap_or(rest.len() - 1),
                (None | Some('"'), '\\') => {
                    let next = self.text[self.at..].chars().next();
                    self.at += next.map_or(0, char::len_utf8);
                    match next {
                        Some('\n') => self.line += 1,
                        Some(next) => {
                            begun = true;
                            word.push(next);
                        }
                        None => {}
                    }
                }
                (None, '"' | '\'') => (quote, begun) = (Some(c), true),
                (Some(open), c) if c == open => quote = None,
                (None | Some('"'), '$') => {
                    begun = true;
                    self.at += expand(&self.text[self.at..], variables, &mut word);
                }
                (_, c) => {
                    begun = true;
                    word.push(c);
                }
            }
        }
    }
}

/// Adds the value of the variable whose name (after the `$`) a text begins with; bytes that the name takes. What is not
/// known stays as it is written.
fn expand(text: &str, variables: &BTreeMap<String, String>, word: &mut String) -> usize {
    let (inside, taken) = match text.strip_prefix('{').and_then(|rest| rest.split_once('}')) {
        Some((inside, _)) => (inside, inside.len() + 2),
        None => {
            let end = text.find(|c: char| !(c.is_ascii_alphanumeric() || c == '_')).unwrap_or(text.len());
            (&text[..end], end)
        }
    };
    let (name, default) =
        inside.split_once(":-").map_or((inside, None), |(name, default)| (name, Some(default)));
    match variables.get(name).map(String::as_str).or(default) {
        Some(value) => word.push_str(value),
        None => word.push_str(&format!("${}", &text[..taken])),
    }
    taken
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn calls_and_what_is_handed_on() {
        let text = "#!/bin/bash\nMODE=sync # or async\nLR=0.001\nsudo docker exec -di w0 bash -c \"python main.py \\\n  -m $MODE -l ${LR} -ds 0\"\n\
                    sudo docker exec w1 bash -c \"python main.py -m $MODE -ds 1\"\npython main.py\n\
                    docker run -e DMLC_ROLE=worker -e GONE image\n";
        let (value, lines) = read(text).unwrap();
        let calls = json!([{"m": "sync", "l": 0.001, "ds": 0}, {"m": "sync", "ds": 1}]);
        assert_eq!(value, json!({"DMLC_ROLE": "worker", "main": calls}));
        assert_eq!((lines["main.0.m"], lines["main.1.m"], lines["DMLC_ROLE"]), (4, 6, 8));
        let (value, _) =
            read("python3 -u ./main_fedavg.py --lr=0.03 --ci --x -1 $GONE 2>&1 | tee log").unwrap();
        assert_eq!(value, json!({"main_fedavg": {"lr": 0.03, "ci": true, "x": -1}}));
        assert_eq!(read("A=1\nB='x y'\n").unwrap().0, json!({"A": 1, "B": "x y"}));
        assert_eq!(read("A=1\nC=2\nexport A\nexport B=3\n").unwrap().0, json!({"A": 1, "B": 3}));
        let (value, _) =
            read("S=main.py\nexport X=2\npython $S -m async\ndocker run --env=Y=3 image\n").unwrap();
        assert_eq!(value, json!({"X": 2, "Y": 3, "main": {"m": "async"}}));
    }

    #[test]
    fn variables_do_not_grow_without_end() {
        let text = format!("export A=aaaaaaaa\n{}", "export A=$A$A$A$A\n".repeat(30));
        assert!(read(&text).unwrap_err().1.contains("65536"));
    }
}
