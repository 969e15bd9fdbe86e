use super::*;
use hcddl::app::{self, Context, Example, InitOptions};

#[test]
fn every_example_comes_with_its_files() {
    let registry = hcddl::Registry::default();
    let shipped =
        run(Path::new(env!("CARGO_MANIFEST_DIR")), "find scenarios -name '*.yml'", 0, &["quickstart"]);
    assert_eq!(shipped.lines().count(), Example::all().count());
    for path in shipped.lines() {
        let (dir, example) = (tempfile::tempdir().unwrap(), Example::find(path).unwrap());
        let (file, mut options) = (dir.path().join("mine.yml"), InitOptions::default());
        (options.file, options.example) = (Some(file.clone()), Some(example));
        let text = app::init(&Context::new(&registry), &options).unwrap();
        assert!(
            !text.contains("scenarios/") && !text.contains("../") && !example.summary().is_empty(),
            "{path}"
        );
        let loaded = match example.command() {
            "sim" => hcddl_plan::scenario::load::load(&file, &[])
                .and_then(|written| hcddl_plan::scenario::resolve(&written, &registry))
                .map(drop),
            "study" => hcddl_sim::study::file::read(&file, &[]).map(drop),
            _ => continue,
        };
        loaded.unwrap_or_else(|error| panic!("{path}: {error}"));
    }
}

#[test]
fn a_wrong_name_gets_a_suggestion() {
    let dir = tempfile::tempdir().unwrap();
    for (arguments, code, part) in [
        ("init --example", 0, "Which policy keeps its pace"),
        ("init --example quikstart", 2, "did you mean `quickstart`?"),
        ("init --example stragglers", 2, "one of: fedprox/stragglers, studies/stragglers"),
        ("init - --example ring", 0, "topology:"),
        ("init - --example churn", 2, "also needs `traces/train.csv`"),
        ("sim scenarios/hips/hfa.yml", 2, "`hcddl init --example hips/hfa`"),
        ("study scenarios/studies/churn.yml", 2, "`hcddl init --example studies/churn`"),
    ] {
        run(dir.path(), &format!("$0 {arguments}"), code, &[part]);
    }
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn an_example_overwrites_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    run(dir, "$0 init --example esync", 0, &["next: hcddl study study.yml"]);
    run(
        dir,
        "$0 init --example churn && $0 init b.yml --example churn && $0 check b.yml",
        0,
        &["traces/train.csv"],
    );
    run(dir, "$0 init --example gossip", 2, &["`scenario.yml` exists"]);
    run(dir, "echo mine >traces/train.csv; $0 init c.yml --example churn", 2, &["`traces/train.csv` exists"]);
    assert_eq!(run(dir, "echo * $(cat traces/*)", 0, &[]), "b.yml scenario.yml study.yml traces mine\n");
    run(dir, "$0 init --example churn --force && $0 check scenario.yml", 0, &[]);
}
