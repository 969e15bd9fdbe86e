//! The `table` dataset and `init --data`. Files from pandas are tested in Python.

mod columns;
mod program;
mod reading;
mod sites;

use hcddl::domain::Choice;
use hcddl::learn::data::{self, DataContext, DataSet, Features, Samples};
use serde_json::{Value, json};

/// The label is `y` unless the options name an output.
fn choice(mut options: Value) -> Choice {
    options["name"] = json!("table");
    if options.get("label").or(options.get("target")).is_none() {
        options["label"] = json!("y");
    }
    Choice::from_value(&options).unwrap()
}

fn load(
    train: impl AsRef<[u8]>,
    test: Option<&str>,
    mut options: Value,
    seed: u64,
) -> Result<DataSet, String> {
    let dir = tempfile::tempdir().unwrap();
    for (key, bytes) in [("train", Some(train.as_ref())), ("test", test.map(str::as_bytes))] {
        if let Some(bytes) = bytes {
            std::fs::write(dir.path().join(key), bytes).unwrap();
            options[key] = json!(key);
        }
    }
    let context = DataContext { data_dir: Some(dir.path().to_owned()), seed };
    (data::table().get("table").unwrap().build)(&choice(options), &(), &context)
        .map_err(|error| error.to_string())
}

/// All rows, without scaling.
fn raw(train: impl AsRef<[u8]>, mut options: Value) -> Result<DataSet, String> {
    options["test_fraction"] = json!(0);
    options["standardise"] = json!(false);
    load(train, None, options, 1)
}

fn floats(samples: &Samples) -> &[f32] {
    let Features::Floats(values) = samples.features() else { panic!("a table has floats") };
    values
}

fn rows(header: &str, count: usize, row: impl Fn(usize) -> String) -> String {
    (0..count).fold(format!("{header}\n"), |text, at| text + &row(at) + "\n")
}

#[track_caller]
fn mentions(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in: {text}");
    }
}
