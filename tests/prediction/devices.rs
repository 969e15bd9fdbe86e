//! Devices have memory, profiles scale, and a time needs no samples.

use super::{folder, number};
use crate::sites::write;

const BLANK: &str = "topology: flat(2)\ntiming_only: true\ntiers: {global: {policy: fedavg}}\ntraining: {rounds: 2}\n\
    dataset: {name: blank, shape: [3, 32, 32], classes: 10, samples: 50000, test_samples: 10000}\n";

#[test]
fn a_node_that_exceeds_its_memory_is_named_with_what_would_fit() {
    let farms = folder(&format!("{BLANK}model: resnet56\ndevices: {{nodes: {{worker2: pi-zero-2w}}}}"));
    let large = "--set=training.batch_size=512";
    farms.run(&["sim", "s.yml", "--out", "run", large], true, &["warning: worker2 needs about"]);
    let said = farms.run(&["check", "s.yml", large], true, &["worker2 needs about", "pi-zero-2w has 537 MB"]);
    let batch: u32 =
        said.split_once("`training.batch_size: ").unwrap().1.split('`').next().unwrap().parse().unwrap();
    for (set, warns) in [
        (format!("training.batch_size={batch}"), false),
        (format!("training.batch_size={}", 2 * batch), true),
        ("devices.nodes.worker2={name: pi-zero-2w, ram: 16GB}".to_owned(), false),
    ] {
        assert_eq!(
            farms.run(&["check", "s.yml", large, "--set", &set], true, &[]).contains("worker2 needs"),
            warns,
            "{set}"
        );
    }
    farms.run(&["check", "s.yml", "--set=topology=flat(2000)"], true, &["global needs about", "parameters"]);
}

#[test]
fn a_timing_only_run_needs_only_the_size_of_its_data() {
    let farms = folder(&format!("{BLANK}model: mlp"));
    let trace = |out: &str, dataset: &str| {
        farms.train("sim", out, &["--data-dir=farms", "--set", dataset])["trace_digest"].clone()
    };
    assert_eq!(trace("known", "dataset=cifar10"), trace("blank", "dataset.name=blank"));
    assert_eq!(
        trace("real", "dataset=digits"),
        trace("like", "dataset={name: blank, shape: [1, 8, 8], classes: 10, samples: 1437}")
    );
    for (set, said) in [
        ("dataset=shakespeare", "name: blank"),
        ("timing_only=false", "no values to train on"),
        ("dataset.shape=[3, 0]", "not the shape"),
        ("dataset.targets=2", "exactly one"),
        ("dataset.samples=0", "samples"),
    ] {
        farms.run(&["sim", "s.yml", "--data-dir=farms", "--set", set], false, &[said]);
    }
}

#[test]
fn privacy_noise_takes_the_time_of_its_kind() {
    let farms = folder(
        "topology: flat(1)\nmodel: softmax\ntraining: {rounds: 2, local: {steps: 5}, privacy: {}}\ntiers: {global: {policy: fedavg}}\n\
         devices: {default: {name: instant, noise_time: 1us}}\nnetwork: {lan: {profile: ideal}}",
    );
    // Ten steps with 650 parameters.
    for (noise, seconds) in [("secret", 0.0065), ("seeded", 0.0013)] {
        let summary = farms.train("sim", noise, &[&format!("--set=deploy.noise={noise}")]);
        assert!((number(&summary["virtual_time_s"]) - seconds).abs() < 1e-6, "{summary}");
    }
}

#[test]
fn a_profile_scales_with_the_workload_and_warns_far_beyond_it() {
    let scenario = "topology: flat(1)\nmodel: {name: mlp, hidden: [128]}\ntraining: {rounds: 3, local: {steps: 16}}\ndeploy: {threads: 1}\n";
    let farms = folder(scenario);
    farms.run(
        &["profile", "s.yml", "--local", "--out", "profile"],
        true,
        &["time per training job", "was not fitted"],
    );
    let profile = std::fs::read_to_string(farms.path("profile/profile.yml")).unwrap();
    assert!(
        profile.contains("noise_time") && profile.contains("cores"),
        "the nodes' measurements are missing: {profile}"
    );
    write(&farms.path("s.yml"), scenario.to_owned() + &profile);
    let compute = |out: &str, set: &str| {
        let steady = [
            "--set=devices.workers.overhead=0s",
            "--set=devices.workers.jitter=0",
            "--timing-only",
            "--set",
            set,
        ];
        let summary = farms.train("sim", out, &steady);
        number(&summary["virtual_time_s"]) * number(&summary["time_split"]["worker"]["compute"])
    };
    let plain = compute("plain", "seed=1");
    for (out, set) in [
        ("batch", "training.batch_size=512"),
        ("wide", "model.hidden=[2048]"),
        ("private", "training.privacy={}"),
    ] {
        assert!(compute(out, set) > 5.0 * plain, "{set}");
    }
    assert!(!farms.run(&["check", "s.yml"], true, &[]).contains("warning"));
    farms.run(&["check", "s.yml", "--set=model.hidden=[2048, 2048]"], true, &["its profile measured only"]);
    farms.run(&["check", "s.yml", "--set=training.privacy={}"], true, &["DP-SGD steps can take twice"]);
}

#[test]
fn steps_that_are_paced_to_a_fixed_time_are_not_scaled() {
    let farms = super::folder(
        "topology: flat(1)\nmodel: softmax\ntraining: {rounds: 4}\ndevices: {workers: fixed(20ms)}\ndeploy: {paced: true}",
    );
    farms.run(&["profile", "s.yml", "--local", "--out", "profile"], true, &[]);
    let profile = std::fs::read_to_string(farms.path("profile/profile.yml")).unwrap();
    assert!(profile.contains("step_time") && !profile.contains("speed"), "{profile}");
}
