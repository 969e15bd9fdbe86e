//! `init`, `check` and refusals, through the program.

use super::*;
use std::fs;
use std::path::Path;
use std::process::Command;

/// Runs a shell command in which `$0` is the program. Returns standard output and standard error.
#[track_caller]
fn run(dir: &Path, command: &str, code: i32) -> (String, String) {
    let output = Command::new("sh")
        .args(["-c", command, env!("CARGO_BIN_EXE_hcddl")])
        .current_dir(dir)
        .output()
        .unwrap();
    let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert_eq!(output.status.code(), Some(code), "{command}: {err}");
    (out, err)
}

fn folder(files: &[&str]) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let text = rows("id,mass,job,y: #1", 100, |at| {
        format!("{at},{},j{},c{}", 500 + at % 2 * 400 + at % 37, at % 3, at % 2)
    });
    for path in files.iter().map(|file| dir.path().join(file)) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, &text).unwrap();
    }
    dir
}

#[test]
#[ignore = "gate: takes many seconds"]
fn init_names_the_tables_that_it_leaves_out() {
    for (read, unread) in [
        (["d/train.csv", "d/test.csv"], "june.csv"),
        (["d/train.csv", "d/test.csv"], "later/june.csv"),
        (["d/train/a.csv", "d/test/a.csv"], "valid/a.csv"),
        (["d/p/train.csv", "d/q/train.csv"], "q/june.csv"),
        (["d/p/train.csv", "d/q/train.csv"], "june.csv"),
    ] {
        let (path, command) = (format!("d/{unread}"), "$0 init - --data d --label job");
        let dir = folder(&[read[0], read[1], &path, "d/README.txt"]);
        mentions(&run(dir.path(), command, 0).1, &[&format!("these tables are not read: `{unread}`;")]);
        assert!(!run(dir.path(), &format!("rm {path}; {command}"), 0).1.contains("not read"));
    }
}

#[test]
fn init_writes_a_scenario_that_learns() {
    let dir =
        folder(&["a b.csv", "pair/train.csv", "pair/test.csv", "sites/p/rows.csv", "sites/q/other.csv"]);
    for (data, shown) in [("a b.csv", "stratified"), ("pair", "from `test.csv`"), ("sites", "site `q`")] {
        run(dir.path(), &format!("$0 init pair/s.yml --force --data '{data}' --label 'y: #1'"), 0);
        let (checked, _) = run(dir.path(), "$0 check pair/s.yml", 0);
        mentions(&checked, &[shown, "an identifier", "numeric, centre", "one-hot: `j0`, `j1`, `j2`"]);
        let (summary, _) = run(dir.path(), "$0 sim pair/s.yml --json --set training.rounds=3", 0);
        assert_eq!(serde_json::from_str::<Value>(&summary).unwrap()["accuracy"], 1.0, "{data}");
    }
}

#[test]
fn init_writes_nothing_for_data_that_it_cannot_use() {
    let dir = folder(&["a.csv", "b.csv"]);
    for (arguments, part) in [
        ("--data a.csv", "--label COLUMN"),
        ("--data c.csv --label job", "`c.csv`"),
        ("--data a.csv --label work", "its columns are `id`, `mass`"),
        ("--data . --label job", "several tables"),
        ("--data a.csv --label job --data-option sheets=1", "`sheets`"),
        ("--label job", "--data"),
    ] {
        mentions(&run(dir.path(), &format!("$0 init {arguments}"), 2).1, &[part]);
        assert!(!dir.path().join("scenario.yml").exists());
    }
}

#[test]
fn csv_points_to_table() {
    let dir = folder(&["a.csv"]);
    let scenario =
        "{topology: flat(2), model: softmax, data: {name: csv, train: a.csv, label: 3, test_rows: 9}}";
    fs::write(dir.path().join("s.yml"), scenario).unwrap();
    mentions(&run(dir.path(), "$0 check s.yml", 2).1, &["`name: table`"]);
    mentions(
        &run(dir.path(), "$0 check s.yml --set 'data.skip=[job]'", 0).1,
        &["`mass`", "not scaled", "`table`"],
    );
}

#[test]
fn a_partition_that_holds_out_rows_gets_all_of_them() {
    let dir = folder(&["a.csv"]);
    let command = "$0 init --data a.csv --label job && $0 check scenario.yml --set 'partition={name: iid, test_share: 0.2}'";
    mentions(&run(dir.path(), command, 0).0, &["2 shards of 40 to 40 samples"]);
}

#[test]
#[cfg(target_os = "linux")]
fn what_cannot_fit_in_memory_is_refused_before_the_run() {
    let dir = folder(&[]);
    fs::write(dir.path().join("a.csv"), rows("a,y", 35_000, |at| format!("k{at},{}", at % 2))).unwrap();
    fs::write(dir.path().join("a.txt"), "A:\n".to_owned() + &"to be or not\n".repeat(15_000)).unwrap();
    for rest in [
        "model: softmax, data: {name: table, train: a.csv, label: y, columns: {a: categorical}}",
        "model: softmax, data: {name: blobs, samples: 1000000, features: 1000}",
        "model: char_lstm, data: {name: text, file: a.txt, window: 10000, stride: 1}",
        "model: {name: mlp, hidden: [16000, 16000]}",
    ] {
        fs::write(dir.path().join("s.yml"), format!("{{topology: flat(2), {rest}}}")).unwrap();
        mentions(&run(dir.path(), "ulimit -v 3000000; $0 sim s.yml --out run", 2).1, &["GB of memory"]);
        assert!(!dir.path().join("run").exists());
    }
}
