//! Particular combinations, and what users are told about them.

use super::{plan, read};
use crate::common::{digests, file, inline};
use hcddl::registry::Registry;
use hcddl::scenario::{load::load, resolve};
use std::process::Command;

#[test]
fn combinations_draw_their_messages() {
    let (registry, mut wrong) = (Registry::default(), Vec::new());
    for (sets, expected) in read::<Vec<(String, String)>>("messages.yml") {
        let found = match plan(&sets, &registry) {
            Ok(plan) => plan.warnings.join("\n"),
            Err(error) => format!("error: {}", error.message),
        };
        if !found.starts_with(&expected) || found.is_empty() != expected.is_empty() {
            wrong.push(format!("{sets}: {found}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn every_policy_runs_as_itself_on_the_init_file() {
    let registry = Registry::default();
    for row in registry.policies.rows() {
        let written =
            load(&file("src/app/init/digits.yml"), &[format!("tiers.global.policy={}", row.example)])
                .unwrap();
        let plan = resolve(&written, &registry).unwrap();
        let (tier, own) = (&plan.tiers[0], crate::common::composition(row.example));
        assert_eq!((&tier.fold, &tier.optimizer, tier.update), (&own.fold, &Some(own.optimizer), own.update));
        assert!(plan.warnings.iter().all(|text| text.contains("has only 4")), "{:?}", plan.warnings);
    }
}

#[test]
fn declarations_decide_and_not_names() {
    for (name, original, is_accepted) in [("my_mean", "mean", true), ("mean", "median", false)] {
        let mut registry = Registry::default();
        let row = hcddl::domain::Row { name, ..*registry.folds.get(original).unwrap() };
        registry.folds.add(row);
        let sets = format!("tiers.global={{aggregator: {name}, secure: {{}}}}");
        assert_eq!(plan(&sets, &registry).is_ok(), is_accepted, "{name}");
    }
}

/// NEXT alternates between local steps and plain gradients.
#[test]
fn a_gradient_job_keeps_the_optimiser_state_of_a_peer() {
    let weights = |persistent: bool| {
        let text = format!(
            "topology: ring(3)\nmodel: softmax\npeers: {{algorithm: next}}\n\
             training: {{rounds: 3, optimizer: {{name: adam, persistent: {persistent}}}}}"
        );
        digests(&inline(&text).run()).1
    };
    assert_ne!(weights(true), weights(false));
}

#[test]
fn a_study_names_levels_with_the_same_plan() {
    let folder = tempfile::tempdir().unwrap();
    for (tier, expected) in [
        ("{}", None),
        ("{optimizer: adam}", Some("the levels `fedavg`, `fedadam` of")),
        ("{aggregator: mean}", Some("the levels `async`, `dc_asgd` of")),
    ] {
        let study = format!(
            "study: same\nscenario: {{topology: flat(4), model: softmax, tiers: {{global: {tier}}}}}\naxes:\n  \
             training.rounds: [2, 3]\n  tiers.global.policy: [fedavg, fedadam, fedprox, async, dc_asgd]\n  \
             devices.default: [pi-4b, pi-5]\n"
        );
        std::fs::write(folder.path().join("study.yml"), study).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
        let output =
            command.args(["study", "study.yml", "--dry-run"]).current_dir(folder.path()).output().unwrap();
        let text = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success() && expected.is_none_or(|part| text.contains(part)), "{text}");
        assert_eq!(text.matches("the same plan").count(), usize::from(expected.is_some()), "{text}");
    }
}
