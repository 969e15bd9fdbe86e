//! Text has the safeguards of tables.

use super::{Project, WORDS};
use hcddl_pretrained::Family;
use serde_json::{Value, json};

/// Another one for each number below 64.
fn sentence(at: usize) -> String {
    format!("the {} sees {}", WORDS[4 + at % 8], WORDS[4 + at / 8])
}

fn with_records(family: Family, record: impl Fn(usize) -> Value) -> Project {
    let project = Project::new(family);
    project.write("r.jsonl", Vec::from_iter((0..60).map(|at| record(at).to_string())).join("\n"));
    project
}

#[test]
fn repeated_texts_draw_a_warning() {
    for different in [20, 60] {
        let project =
            with_records(Family::Bert, |at| json!({"text": sentence(at % different), "label": at % 2}));
        let said = project.run("check s.yml", &["data.train=r.jsonl"], true, "");
        assert_eq!(said.contains("also in the training set"), different == 20, "{said}");
        project.run("check s.yml", &["data.train=r.jsonl", "data.test=r.jsonl"], true, "test files");
    }
}

#[test]
fn columns_name_the_sites_and_the_times() {
    let record = |at: usize| {
        let day = format!("2024-03-{:02}", 20 - at / 3);
        json!({"text": sentence(at), "label": usize::from(at < 9), "branch": at % 3, "day": day})
    };
    let project = with_records(Family::Bert, record);
    project.run(
        "init s.yml --force --data r.jsonl --label label --site branch --time day --model base",
        &[],
        true,
        "",
    );
    // The first records are the latest.
    let said = project.run("check s.yml", &[], true, "0: 0, 1: 6");
    assert!(!said.contains("not read"), "{said}");
    assert_eq!(project.train("sim", "run", &["training.rounds=1"])["client_fits"], 3);
    project.run("check s.yml", &["dataset.time=text"], false, "has no date or number in a field `text`");
}

#[test]
fn rejected_answers_are_left_out() {
    let project = with_records(
        Family::Llama,
        |at| json!({"prompt": sentence(at), "completion": "a cat", "label": at % 3 == 0}),
    );
    let sets = ["data.train=r.jsonl", "data.length=16", "data.skip=[label]"];
    project.run("check s.yml", &sets[..2], true, "20 of 60 chats");
    project.run("check s.yml", &sets, true, "60 of 60 chats");
}

#[test]
fn other_tasks_are_refused_by_name() {
    let refuses = |flags: &str, task: &str, record: fn(usize) -> Value| {
        with_records(Family::Bert, record).run(&format!("init - --data r.jsonl{flags}"), &[], false, task);
    };
    refuses("", "preference pairs", |at| json!({"prompt": sentence(at), "chosen": "a", "rejected": "b"}));
    refuses(" --label ner_tags", "entities", |_| json!({"tokens": ["a", "cat"], "ner_tags": [0, 1]}));
    refuses(
        " --target score",
        "scores of text pairs",
        |at| json!({"sentence1": sentence(at), "sentence2": "a", "score": at}),
    );
    refuses(
        " --label tags",
        "multi-label",
        |at| json!({"text": sentence(at), "tags": format!("['a', '{}']", at % 3)}),
    );
    refuses(" --label price", "do not look like classes", |at| json!({"text": sentence(at), "price": at}));
}

#[test]
fn folders_of_texts_are_not_taken_for_sites_silently() {
    let project = Project::new(Family::Llama);
    for topic in ["cat", "fox"] {
        project.write(&format!("topics/{topic}/1.txt"), super::notes(topic));
    }
    project.run("init - --data topics", &[], true, "If the subfolders are classes");
    assert!(!project.run("init - --data topics --sites", &[], true, "").contains("warning"));
}
