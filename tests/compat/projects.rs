//! Runs on tables, logs, sites and pretrained models, privacy ledgers and searches, after a move to another folder.

use super::deployed::{on_host, unpaced};
use super::{RELEASES, Restored, json, names};
use serde_json::Value;
use std::fs;

/// The first two releases had none of these.
const WITH_PROJECTS: &[&str] = RELEASES.split_at(2).1;
/// Federations, sensor logs and quantised bases came with 0.3.0.
pub const WITH_FEDERATION: &[&str] = RELEASES.split_at(3).1;

fn each_project(check: impl Fn(&str, &Restored)) {
    for release in WITH_PROJECTS {
        for name in names(release, "projects") {
            check(&name, &Restored::project(release, &format!("projects/{name}")));
        }
    }
}

fn read(project: &Restored, path: &str) -> Vec<u8> {
    fs::read(project.folder.path().join(path)).unwrap()
}

fn summary(project: &Restored, run: &str) -> Value {
    json(project.folder.path().join(run).join("summary.json"))
}

#[test]
fn models_predict_and_export_as_they_did() {
    each_project(|name, project| {
        let is_text = matches!(name, "adapters" | "quantised");
        let (input, format) = if is_text { ("new.txt", "peft") } else { ("new.csv", "onnx") };
        project.succeeds(&["predict", "whole/model.safetensors", input, "--out", "today.csv"]);
        assert_eq!(read(project, "today.csv"), read(project, "predictions.csv"), "{name}");
        project.succeeds(&["export", "whole", "--format", format, "--out", "."]);
        for file in ["adapter_config.json", "adapter_model.safetensors"].iter().filter(|_| format == "peft") {
            assert_eq!(read(project, file), read(project, &format!("peft/{file}")), "{file}");
        }
    });
}

#[test]
fn simulations_report_replay_and_resume() {
    each_project(|name, project| {
        let data = if project.folder.path().join("clinics").exists() { "clinics" } else { "." };
        project.succeeds(&["report", "whole", "half"]);
        project.succeeds(&["replay", "whole", "--data-dir", data]);
        project.succeeds(&["sim", "--resume", "half", "--data-dir", data]);
        let (mut today, then) = (summary(project, "half"), summary(project, "whole"));
        // Release 0.2.0 did not report these. Every metric that a release did report must be equal.
        today["metrics"]
            .as_object_mut()
            .unwrap()
            .retain(|key, _| !key.starts_with("worst_site_") || then["metrics"].get(key).is_some());
        for key in ["weight_digest", "trace_digest", "metrics", "best"] {
            assert_eq!(today[key], then[key], "{key} of {name}");
        }
    });
}

/// Resumes a stopped deployment whose sites have moved with it. Returns its summary and that of the release's own resume.
fn resume_deployment(release: &str, name: &str) -> [Value; 2] {
    let project = Restored::project(release, &format!("projects/{name}"));
    let host = on_host(&project.dir);
    let mut records =
        vec![project.dir.join("deploy.json"), project.dir.join("sites.json"), host.join("sites.json")];
    records.retain(|path| path.exists());
    project.relocate(&records);
    let project = unpaced(project);
    project.succeeds(&["deploy", "--resume", "run"]);
    project.succeeds(&["report", "run", "resumed"]);
    ["run", "resumed"].map(|run| summary(&project, run))
}

#[test]
fn deployed_sites_keep_their_schema_and_the_privacy_that_they_spent() {
    for release in WITH_PROJECTS {
        let [today, then] = resume_deployment(release, "sites");
        assert_eq!(
            (&today["weight_digest"], &today["accuracy"]),
            (&then["weight_digest"], &then["accuracy"])
        );
        let runs = resume_deployment(release, "ledger");
        for run in &runs {
            let terms: hcddl::measure::outcome::PrivacyTerms =
                serde_json::from_value(run["privacy"]["epsilon"].clone()).unwrap();
            assert_eq!(terms.phrases().concat().contains("may be too low"), *release == "0.2.0");
        }
        let [today, then] = runs.map(|run| run["metrics"]["epsilon"].as_f64().unwrap());
        assert_eq!(today, then);
    }
}

/// The log is no longer where the run read it, so the windows come from the pushed files.
#[test]
fn a_deployment_resumes_on_its_pushed_windows() {
    for release in WITH_FEDERATION {
        let [today, then] = resume_deployment(release, "forecast");
        for key in ["/weight_digest", "/metrics/mae"] {
            assert_eq!(today.pointer(key).unwrap(), then.pointer(key).unwrap(), "{key} of {release}");
        }
    }
}

/// A host has only the copy, and could not make it again.
#[test]
fn a_quantised_base_is_used_as_it_is() {
    for release in WITH_FEDERATION {
        let project = Restored::project(release, "projects/quantised");
        let written = || -> Vec<_> {
            let bases = fs::read_dir(project.folder.path().join("assets/hcddl/quantised")).unwrap();
            let weights = bases.map(|base| base.unwrap().path().join("model.safetensors"));
            weights.map(|path| path.metadata().unwrap().modified().unwrap()).collect()
        };
        let before = written();
        project.succeeds(&["predict", "whole", "new.txt"]);
        assert!(before.len() == 1 && written() == before, "{release}");
    }
}

#[test]
fn a_half_finished_search_ends_as_it_would_have() {
    for release in WITH_PROJECTS {
        let search = Restored::project(release, "tune");
        let first_stage = || json(search.folder.path().join("half/tune.json"))["stages"][0].clone();
        let before = first_stage();
        search.succeeds(&["tune", "scenario.yml", "--budget=4000steps", "--candidates=6", "--out=half"]);
        assert!(before["wall_time_s"].is_number() && first_stage() == before, "finished stages are kept");
        for file in ["best.yml", "data/candidates.csv"] {
            assert_eq!(
                read(&search, &format!("half/{file}")),
                read(&search, &format!("whole/{file}")),
                "{file}"
            );
        }
    }
}
