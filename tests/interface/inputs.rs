//! The flags, scenario keys, components and shipped scenarios of every release are still accepted.

use crate::common::file;
use clap::CommandFactory;
use clap::error::ErrorKind;
use hcddl::Registry;
use hcddl::domain::schema::definition;
use hcddl::scenario::{self, load::Base};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::fs;
use std::path::Path;

type Checked = Result<(), Box<dyn Error>>;

/// The text of a recorded file, for each release.
fn recorded(name: &str) -> Vec<String> {
    let entries = fs::read_dir(file("tests/interface/releases")).unwrap().map(|entry| entry.unwrap().path());
    entries.filter(|path| path.is_dir()).map(|path| fs::read_to_string(path.join(name)).unwrap()).collect()
}

fn assert_accepted<'a>(inputs: impl Iterator<Item = &'a str>, mut check: impl FnMut(&str) -> Checked) {
    let inputs: BTreeSet<&str> = inputs.collect();
    assert!(inputs.len() > 20, "only {inputs:?} are recorded");
    let refused: Vec<String> = inputs
        .iter()
        .filter_map(|input| check(input).err().map(|error| format!("{input}: {error}")))
        .collect();
    assert!(refused.is_empty(), "{}", refused.join("\n"));
}

#[test]
fn flags_are_accepted() {
    use ErrorKind::{
        DisplayHelp, DisplayVersion, MissingRequiredArgument, MissingSubcommand, ValueValidation,
    };
    // A recorded line has one flag with a placeholder value, so it is seldom a complete command.
    let harmless = [DisplayHelp, DisplayVersion, MissingRequiredArgument, MissingSubcommand, ValueValidation];
    let check = |line: &str| -> Checked {
        match hcddl::cli::Cli::command().no_binary_name(true).try_get_matches_from(line.split(' ')) {
            Err(error) if !harmless.contains(&error.kind()) => Err(error.into()),
            _ => Ok(()),
        }
    };
    assert_accepted(recorded("flags.txt").concat().lines(), check);
    for wrong in ["nonsense -h", "sim --nonsense", "sim --out", "sim --runner=nonsense", "list --json=1"] {
        assert!(check(wrong).is_err(), "{wrong}");
    }
}

/// Whether the parser rejects a key or a word as unknown. It may still reject the placeholder value.
fn is_unknown(line: &str) -> bool {
    let (path, leaf) = line.split_once('=').map_or((line, json!(1)), |(path, word)| (path, json!(word)));
    let nest = |inner: Value, key: &str| if key == "0" { json!([inner]) } else { json!({ key: inner }) };
    let mut document = path.rsplit('.').fold(leaf, nest);
    document.as_object_mut().unwrap().entry("topology").or_insert(json!("flat(2)"));
    scenario::parse("keys.yml", &document.to_string(), &[])
        .is_err_and(|error| error.message.contains("unknown"))
}

#[test]
#[ignore = "gate: takes many seconds"]
fn scenario_keys_are_accepted() {
    assert_accepted(recorded("keys.txt").concat().lines(), |line| {
        // The error for a wrong direction lists the forms of a goal, and calls nothing unknown.
        if line.ends_with("imize") {
            let parse = |key: &str| {
                scenario::parse("keys.yml", "{topology: flat(2), model: mlp}", &[format!("{key}=own")])
            };
            assert!(parse(&format!("{line}_misspelt")).is_err());
            return Ok(parse(line).map(drop)?);
        }
        match (is_unknown(line), is_unknown(&format!("{line}_misspelt"))) {
            (true, _) => Err("unknown".into()),
            // A learner's own metric can have any name, so the parser cannot know a misspelling.
            (false, false) if line.starts_with("evaluation.best=") => Ok(()),
            (false, false) => Err("a misspelling passes too, so this check proves nothing".into()),
            (false, true) => Ok(()),
        }
    });
}

#[test]
fn components_keep_their_names_and_options() {
    // The schema is derived from the types that parse the options.
    let schema = scenario::schema(&Registry::default());
    assert_accepted(recorded("components.txt").concat().lines(), |line| {
        let words: Vec<&str> = line.split(' ').collect();
        let forms = schema["$defs"][definition(words[0])]["anyOf"].as_array().ok_or("unknown kind")?;
        let form = forms.iter().find(|form| form["title"] == words[1]).ok_or("unknown name")?;
        let missing = words[2..].iter().find(|option| form["properties"].get(**option).is_none());
        missing.map_or(Ok(()), |option| Err(format!("unknown option `{option}`").into()))
    });
}

fn check_shipped(path: &Path, registry: &Registry) -> Checked {
    if fs::read_to_string(path)?.lines().any(|line| line.starts_with("study:")) {
        hcddl::study::file::read(path, &[])?;
        return Ok(());
    }
    if path.parent().is_some_and(|folder| folder.ends_with("topologies")) {
        let user = path.with_extension("scenario.yml");
        fs::write(
            &user,
            json!({"topology": path, "model": "softmax", "training": {"rounds": 1}}).to_string(),
        )?;
        scenario::resolve(&scenario::load::load(&user, &[])?, registry)?;
        return Ok(());
    }
    let base = Base::read(path)?;
    for part in base.parts()?.unwrap_or_else(|| vec![base]) {
        scenario::resolve(&part.with(|_, _| Ok(()))?, registry)?;
    }
    Ok(())
}

#[test]
fn shipped_scenarios_are_accepted() {
    let registry = Registry::default();
    for text in recorded("scenarios.json") {
        let files: BTreeMap<String, String> = serde_json::from_str(&text).unwrap();
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in &files {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let names = files.keys().map(String::as_str).filter(|name| name.ends_with(".yml"));
        assert_accepted(names, |name| check_shipped(&folder.path().join(name), &registry));
    }
}
