//! A study keeps the commit of its model.

use super::{Project, write_model};
use hcddl_pretrained::Family;

#[test]
fn a_study_continues_on_the_commit_that_it_began_with() {
    let project = Project::new(Family::Llama);
    let publish = |letter: &str| {
        let folder = format!("hub/models--lab--tiny/snapshots/{}", letter.repeat(40));
        write_model(&project.path(&folder), Family::Llama);
        project.write("hub/models--lab--tiny/refs/main", letter.repeat(40));
        folder
    };
    project.write(
        "study.yml",
        "scenario: s.yml\naxes: {training.rounds: [1, 2]}\nseeds: {data: 1, init: 1, interleaving: 1}",
    );
    let curves = |out: &str| {
        project.run(&format!("study study.yml --out {out}"), &["model=pretrained(lab/tiny)"], true, "");
        ["curves.csv", "models.json"]
            .map(|name| std::fs::read_to_string(project.path(out).join(name)).unwrap())
    };
    publish("a");
    let first = curves("first");
    project.alter(&publish("b"));
    project.write("first/finished.jsonl", "");
    assert_eq!(curves("first"), first);
    assert!(curves("second")[1].contains("bbbbbbbb"));
}
