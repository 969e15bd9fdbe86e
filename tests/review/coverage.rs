//! A score that lacks sites decides nothing.

use super::Project;

const BROKEN: &str = "faults: {detection: 50ms, events: [{at: 1ms, crash: local2}]}";
/// A simulation cannot score a private site that does not answer.
const PRIVATE: &str =
    "--set=training.privacy.clip=9 --set=training.privacy.noise=0.01 --set=evaluation.noise_multiplier=0.01";

/// Each local server's sites have one class, so a model without the second is right on the first's sites alone.
fn rooms(rest: &str) -> Project {
    let project = Project::new(&format!(
        "topology: {{name: tree, fanout: [2, 2]}}\nsites: rooms\nmodel: softmax\ntraining: {{rounds: 8, batch_size: 8}}\nevaluation: {{every: 1, at_start: false}}\n\
         dataset: {{name: table, train: rows.csv, test: new.csv, label: state, schema: {{classes: [a, b], features: [{{name: x, type: numeric, mean: 0, std: 1}}]}}}}\n\
         tiers: {{global: {{policy: fedavg}}, local: {{policy: fedavg}}}}\nnetwork: {{wan: {{latency: 20ms}}}}\n{rest}"
    ));
    for (site, (x, state)) in [(1, "a"), (1, "a"), (2, "b"), (2, "b")].into_iter().enumerate() {
        for (file, first) in [("rows", 0), ("new", 40)] {
            let rows =
                String::from_iter((first..first + 40).map(|row| format!("{x}.{site}{row:02},{state}\n")));
            project.write(&format!("rooms/pi{site}/{file}.csv"), &format!("x,state\n{rows}"));
        }
    }
    project
}

#[test]
fn a_simulation_judges_by_the_true_score() {
    let project = rooms(BROKEN);
    project.hcddl("sim s.yml --set=training.target_accuracy=0.9 --out=run", 0);
    let summary = project.summary("run");
    assert!(summary["accuracy"] == 0.5 && summary["time_to_target_s"].is_null(), "{summary}");
    assert_eq!(summary["evaluation"]["filled_in"], serde_json::json!(["pi2", "pi3"]));
    assert!(project.hcddl("test s.yml --set=expect.accuracy_min=0.9", 1).contains("accuracy is 0.5"));
}

#[test]
fn a_partial_score_reaches_no_target_and_passes_no_test_unless_its_share_is_enough() {
    let project = rooms(BROKEN);
    let sim = format!("sim s.yml {PRIVATE} --set=training.target_accuracy=0.9");
    let text = project.hcddl(&format!("{sim} --out=run"), 0);
    assert!(
        text.starts_with("The model has a partial accuracy") && text.contains("was not reached"),
        "{text}"
    );
    let test = format!("test s.yml {PRIVATE} --set=expect.accuracy_min=0.9");
    assert!(project.hcddl(&test, 1).contains("the score is partial, because `pi2`, `pi3` did not answer"));
    let share = "--set=evaluation.min_site_share";
    assert!(project.hcddl(&format!("{sim} {share}=0.5 --out=half"), 0).contains("was reached"));
    for (value, code) in [(0.5, 0), (0.51, 1)] {
        project.hcddl(&format!("{test} {share}={value}"), code);
    }
    assert!(project.hcddl(&format!("check s.yml {share}=50"), 2).contains("at most 1"));
}

#[test]
fn a_partial_score_wins_no_study() {
    let project = rooms("");
    for (out, target) in [("score", ""), ("time", "target_accuracy: 0.9")] {
        project.write("study.yml", &format!("scenario: s.yml\naxes: {{method: {{healthy: {{}}, broken: {{{BROKEN}}}}}}}\nseeds: {{repeats: 3}}\n{target}"));
        let text = project.hcddl(&format!("study study.yml {PRIVATE} --out={out}"), 0);
        assert!(
            !text.contains("broken wins")
                && !text.contains("broken leads")
                && text.contains("the score is partial"),
            "{text}"
        );
        for [method, score, time] in hcddl::files::columns::read(
            &project.read(&format!("{out}/runs.csv")),
            ["method", "result.score", "time_to_target_s"],
        ) {
            assert_eq!(score.is_empty() && time.is_empty(), method == "broken");
        }
    }
}
