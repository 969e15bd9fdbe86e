//! Sites with rules and records of their own, around a server on the controller's host.

use super::clinics::{Clinics, ENDLESS, PRIVATE};
use crate::common::eventually;
use crate::sites::write;
use std::fs;

#[test]
#[ignore = "gate: a real deployment"]
fn sites_keep_the_model_and_a_second_run_starts_from_it() {
    let clinics = Clinics::new("columns: [pulse, ward, state]");
    let ([mut east, _west], site) = (clinics.join_both(), &clinics.site);
    east.says("not connected: no controller listens");
    assert!(site.expect(0, &clinics.line("check", "")).contains("controller  global"));
    east.says("connected to 127.0.0.1");
    assert!(
        site.expect(0, &clinics.line("run", r"--devices 2 --out run --set dataset.missing=[\N,(/min)]"))
            .contains("50 %")
    );
    for text in
        ["predict `state` from `pulse`, `ward`", "worker1 trains `softmax` for 3 rounds", "scores.json"]
    {
        east.says(text);
    }
    site.expect(0, "deploy clean run --cache");
    let kept = site.run_dir("east/.hcddl/site").unwrap();
    assert_eq!(
        fs::read(kept.join("model.safetensors")).unwrap(),
        fs::read(site.path("run/model.safetensors")).unwrap()
    );
    assert_eq!(site.json("east/.hcddl/site", "scores.json")["sites"].as_array().unwrap().len(), 1);
    site.expect(
        0,
        &clinics.line("run", "--devices 2 --from run --out next --set training.freeze=[linear1.bias]"),
    );
    assert_eq!(clinics.updates("east"), 6);
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_site_that_could_not_store_the_model_gets_it_later() {
    let clinics = Clinics::new("{}");
    let (_sites, site) = (clinics.join_both(), &clinics.site);
    let mut controller =
        site.spawn("controller", &clinics.line("run", "--devices 2 --out run --set training.rounds=150"));
    clinics.trains("east");
    let kept = site.run_dir("east/.hcddl/site").unwrap();
    fs::create_dir(kept.join(".part")).unwrap();
    controller.says("run directory");
    controller.says("sends it the model later");
    drop(controller);
    fs::remove_dir(kept.join(".part")).unwrap();
    write(&kept.join("model.safetensors"), "");
    site.expect(0, "deploy fetch run");
    assert!(kept.join("model.safetensors").metadata().unwrap().len() > 0);
    write(&kept.join("model.safetensors"), "damaged on the card");
    site.expect(0, "deploy fetch run");
    assert_eq!(
        fs::read(kept.join("model.safetensors")).unwrap(),
        fs::read(site.path("run/model.safetensors")).unwrap()
    );
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_refusal_names_its_rule_on_both_sides() {
    let seeded = format!("{PRIVATE} --set deploy.noise=seeded");
    let exact = format!("{PRIVATE} --set evaluation.noise_multiplier=0");
    for (policy, sets, rule) in [
        ("{}", "--set dataset.min_count=1 --set dataset.columns.name=categorical", "min_count"),
        ("{}", "--set dataset.skip_rows=4 --set dataset.header=true", "allow_layout_options"),
        ("{}", "--set deploy.tls=false", "allow_plaintext"),
        ("{}", &seeded, "allow_seeded_noise"),
        ("columns: [pulse, state]", "", "columns"),
        ("columns: [pulse, ward, state]", "--set dataset.label=0", "columns"),
        ("metrics: [accuracy, loss]", "", "metrics"),
        ("require_secure_aggregation: true", "", "require_secure_aggregation"),
        ("require_differential_privacy: true", "", "require_differential_privacy"),
        ("require_differential_privacy: true", &exact, "require_differential_privacy"),
        ("budget: {epsilon: 9, delta: 1e-5, group: name}", PRIVATE, "budget"),
    ] {
        let (clinics, named) = (Clinics::new(policy), format!("the site's rule `{rule}`"));
        let [mut east, _west] = clinics.join_both();
        let said = clinics.site.expect(1, &clinics.line("run", &format!("--devices 2 {sets}")));
        assert!(said.contains(&named) && !said.contains("Person-"), "{rule}: {said}");
        east.says(&named);
        assert_eq!(clinics.updates("east") + clinics.updates("west"), 0);
    }
}

#[test]
fn a_mistake_in_a_policy_stops_the_site() {
    for (policy, text) in [
        ("min_cont: 9", "min_count"),
        ("min_count: 9\ncolumns:", "policy.yml:2"),
        ("metrics: [auc]", "`auc`"),
    ] {
        Clinics::new(policy).join("east", "--policy policy.yml").says(text);
    }
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_spent_budget_ends_the_run_and_refuses_the_next_after_a_restart() {
    let clinics = Clinics::new("budget: {epsilon: 2.5, delta: 1e-5}");
    let (sites, line) = (clinics.join_both(), clinics.line("run", &format!("--devices 2 {PRIVATE}")));
    clinics.site.expect(0, &line);
    assert!(clinics.site.expect(0, &format!("{line} {ENDLESS}")).contains("at the privacy budget"));
    let ledger: serde_json::Value =
        serde_json::from_slice(&fs::read(clinics.site.path("east/.hcddl/site/ledger.json")).unwrap())
            .unwrap();
    assert!(
        (2.4..=2.5).contains(&ledger["epsilon"].as_f64().unwrap()) && ledger["runs"][0]["steps"] == 3,
        "{ledger}"
    );
    drop(sites);
    let _sites = clinics.join_both();
    assert!(clinics.site.expect(1, &line).contains("the site's rule `budget`"));
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn a_site_that_leaves_pauses_the_run_which_then_ends_resumably() {
    let clinics = Clinics::new("{}");
    let ([east, west], site) = (clinics.join_both(), &clinics.site);
    let sets =
        format!("--devices 2 --out run {ENDLESS} --set deploy.min_workers=2 --set deploy.max_pause=20s");
    let mut controller = site.spawn("controller", &clinics.line("run", &sets));
    clinics.trains("east");
    east.interrupt();
    let sent = clinics.updates("east");
    controller.says("paused: global (global has too few workers for `deploy.min_workers: 2`)");
    assert_eq!(clinics.updates("east"), sent);
    let _east = clinics.join("east", "--policy policy.yml");
    clinics.trains("east");
    // Killed, it leaves too.
    drop(west);
    controller.says("run directory");
    controller.says("hcddl deploy run --resume");
    drop(controller);
    let _west = clinics.join("west", "--own-program");
    let controller = site.spawn("controller", "deploy --resume run");
    clinics.trains("west");
    controller.interrupt();
    assert!(
        fs::read_to_string(site.path("run/commits.csv"))
            .unwrap()
            .lines()
            .skip(1)
            .all(|row| row.contains("worker1;worker2"))
    );
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_revoked_site_is_out_of_a_detached_run_at_once_and_after_a_resume() {
    let clinics = Clinics::new("{}");
    let (_sites, _server, site) =
        (clinics.join_both(), clinics.join("server", "--own-program"), &clinics.site);
    let port = hcddl::transport::free_ports(1).unwrap()[0];
    site.expect(
        0,
        &clinics.line("run", &format!("--devices 3 --detach --out run {ENDLESS} --set deploy.port={port}")),
    );
    // One is connected through the controller's endpoint, and the other directly.
    ["east", "west"].into_iter().for_each(|name| clinics.trains(name));
    site.expect(0, "deploy token tokens --revoke west");
    assert!(eventually(
        || site.json("server/.hcddl/restricted", "nodes/global/progress.json")["lost"][0] == "worker2"
    ));
    clinics.trains("east");
    let sent = clinics.updates("west");
    let mut controller = site.spawn("controller", "deploy --resume run");
    controller.says("hosts ready");
    clinics.trains("east");
    controller.interrupt();
    assert_eq!(clinics.updates("west"), sent);
}

#[test]
fn one_token_on_two_machines_is_reported() {
    let clinics = Clinics::new("{}");
    let mut controller = clinics.site.spawn("controller", &clinics.line("run", ""));
    let mut first = clinics.join("server", "-v");
    first.says("registered with");
    let mut second =
        clinics.site.spawn("copy", &format!("node --join {} --token tokens/server.token", clinics.address));
    second.says("in use on two machines");
    controller.says("in use on two machines");
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_detached_run_restarts_a_site_that_returns() {
    let clinics = Clinics::new("{}");
    let [_east, west] = clinics.join_both();
    clinics.site.expect(0, &clinics.line("run", &format!("--devices 2 --detach --out run {ENDLESS}")));
    clinics.trains("west");
    west.interrupt();
    clinics.trains("east");
    let _west = clinics.join("west", "--own-program");
    clinics.trains("west");
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_site_predicts_with_its_fine_tuned_model_alone() {
    let clinics = Clinics::new("{}");
    let site = &clinics.site;
    crate::finetune::write_model(&site.path("base"), hcddl_pretrained::Family::Llama);
    write(&site.path("east/data/notes.txt"), crate::finetune::notes("cat"));
    write(
        &site.path("s.yml"),
        "topology: flat(1)\nmodel: {name: pretrained, from: base}\ndeploy: {data: local}\n\
        dataset: {name: documents, train: notes.txt, length: 8}\ntraining: {rounds: 1, batch_size: 2}",
    );
    let _east = clinics.join("east", "--own-program");
    site.expect(0, &clinics.line("run", "--devices 1 --out run"));
    let answer = |model: &std::path::Path| {
        let output = site
            .command("east", "predict --max-tokens 3")
            .arg(model)
            .arg("east/data/notes.txt")
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        output.stdout
    };
    let expected = answer(&site.path("run"));
    site.expect(0, "deploy clean run --cache");
    fs::remove_dir_all(site.path("base")).unwrap();
    assert_eq!(answer(&site.run_dir("east/.hcddl/site").unwrap()), expected);
}
