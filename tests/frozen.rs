//! `training.freeze`, and `training.init_from` with a part of a model.

use crate::common::{Case, inline};
use hcddl::domain::{NodeId, Params};
use hcddl::learn::{Train, safetensors};
use hcddl::node::work::UpdateKind;
use std::fs;
use std::path::Path;
use std::process::Command;

const MLP: &str = "{name: mlp, hidden: [16]}";
/// Values of its first layer, and of its second.
const BODY: usize = 65 * 16;
const HEAD: usize = 17 * 10;
const BLOCKS: &str = "{name: layers, layers: ['conv2d(4, 3)', batch_norm, relu, 'dropout(0.2)', \
    {name: residual, layers: ['conv2d(4, 1)', relu, 'conv2d(4, 1)'], shortcut: ['conv2d(4, 1)']}, \
    'max_pool(2)', 'linear(8)', tanh, 'linear(classes)']}";

fn text(model: &str, training: &str) -> String {
    format!(
        "topology: flat(2)\nmodel: {model}\ntiers: {{global: {{policy: fedavg}}}}\ntraining: {{rounds: 4, local: {{steps: 2}}, {training}}}\n"
    )
}

/// Runs the program on `s.yml` with this text, and returns its standard error.
fn program(dir: &Path, scenario: &str, args: &str, code: i32) -> String {
    fs::write(dir.join("s.yml"), scenario).unwrap();
    let output =
        Command::new(env!("CARGO_BIN_EXE_hcddl")).args(args.split(' ')).current_dir(dir).output().unwrap();
    let notes = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(code), "{scenario}{notes}");
    notes
}

fn one_step(case: &Case) -> Vec<f32> {
    let job = Train::new(Params::new(case.learner.init(case.plan.seeds.init)), 1, UpdateKind::Model);
    case.learner.train(NodeId(1), &job).unwrap().tensor.values().unwrap().to_vec()
}

#[test]
fn trainable_tensors_take_the_step_that_they_take_in_the_whole_model() {
    let whole = inline(&text(BLOCKS, ""));
    for patterns in
        ["conv1", "'*.weight'", "'*.bias'", "residual1", "'*conv*'", "linear*", "residual1.body.conv2.bias"]
    {
        let case = inline(&text(BLOCKS, &format!("freeze: [{patterns}]")));
        let frozen = case.learner.capabilities().frozen.unwrap();
        assert_eq!(one_step(&case), frozen.trainable(&one_step(&whole)), "{patterns}");
    }
}

#[test]
fn the_backward_pass_may_end_at_any_tensor() {
    let model = BLOCKS.replace("batch_norm, ", "");
    let whole = inline(&text(&model, ""));
    let names: Vec<String> = whole.learner.tensors().into_iter().map(|(name, _)| name).collect();
    for count in 1..names.len() {
        let case = inline(&text(&model, &format!("freeze: {:?}", &names[..count])));
        assert_eq!(case.learner.tensors(), whole.learner.tensors()[count..]);
        assert!(one_step(&whole).ends_with(&one_step(&case)), "{count}");
    }
}

#[test]
fn bytes_and_device_time_shrink_and_a_run_resumes() {
    let (whole, head) = (inline(&text(MLP, "")), inline(&text(MLP, "freeze: [linear1]")));
    let (before, after) = (whole.run().summary, head.repeats(2).summary);
    assert_eq!(before.bytes_up - after.bytes_up, 4 * BODY as u64 * before.client_fits);
    assert!(after.bytes_down * 4 < before.bytes_down);
    let share = head.learner.capabilities().frozen.unwrap().step_share();
    assert!((0.5..0.65).contains(&share), "{share}");
    let seconds = |training: &str| {
        let ideal = "timing_only: true\nnetwork: {lan: {latency: 0ms}}\n";
        let scenario = text("{name: mlp, hidden: [512, 512]}", training) + ideal;
        inline(&scenario.replace("steps: 2", "steps: 200")).run().summary.virtual_time_s
    };
    let ratio = seconds("freeze: [linear1, linear2]") / seconds("");
    assert!((0.15..0.45).contains(&ratio), "{ratio}");
}

#[test]
fn saved_models_are_whole_and_neither_decay_nor_noise_reaches_frozen_tensors() {
    let dir = tempfile::tempdir().unwrap();
    let training = "freeze: [linear1], optimizer: {name: sgd, weight_decay: 0.1}, privacy: {noise: 1}";
    let rest = "data: {name: digits, validation: 0.1}\nevaluation: {keep_models: true, best: val_loss}\n";
    program(dir.path(), &(text(MLP, training) + rest), "sim s.yml --out run", 0);
    let whole = inline(&text(MLP, ""));
    let (start, tensors) = (whole.learner.init(whole.plan.seeds.init), whole.learner.tensors());
    let flat = vec![("global".to_owned(), vec![BODY + HEAD])];
    for (name, tensors) in [("model", &tensors), ("best", &tensors), ("models/4", &flat)] {
        let saved = safetensors::load(&dir.path().join(format!("run/{name}.safetensors")), tensors).unwrap();
        assert_eq!(saved[..BODY], start[..BODY], "{name}");
        assert!(name == "best" || saved[BODY..] != start[BODY..], "{name}");
    }
}

#[test]
fn each_init_seed_of_a_study_has_its_own_frozen_weights() {
    let (dir, scenario) = (tempfile::tempdir().unwrap(), text(MLP, "freeze: [linear1]"));
    let study = "scenario: s.yml\nseeds: {data: [1], init: [1, 2], interleaving: [1]}\n";
    fs::write(dir.path().join("study.yml"), study).unwrap();
    program(dir.path(), &scenario, "study study.yml --out out", 0);
    let runs = fs::read_to_string(dir.path().join("out/runs.csv")).unwrap();
    for init in [1, 2] {
        let alone = inline(&format!("{scenario}seeds: {{data: 1, init: {init}, interleaving: 1}}\n")).run();
        assert!(runs.contains(&alone.summary.weight_digest), "{init}: {runs}");
    }
}

#[test]
fn what_cannot_be_frozen_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    for (training, expected) in [
        (
            "freeze: [linear1, linear]",
            "`linear` matches no tensor; allowed: linear1.weight, linear1.bias, linear2",
        ),
        ("freeze: ['*']", "nothing is left to train; allowed: some, but not all, of linear1.weight"),
        ("freeze: [linear1], split: 1", "`training.split`"),
        ("freeze: [linear1], overlap: true", "`training.overlap`"),
    ] {
        let scenario = format!("topology: flat(2)\nmodel: {MLP}\ntraining: {{{training}}}\n");
        let notes = program(dir.path(), &scenario, "check s.yml", 2);
        assert!(notes.contains("training.freeze") && notes.contains(expected), "{notes}");
    }
}

/// Writes one tensor of 16-bit values, all with the same bits.
fn write_tensor(path: &Path, name: &str, dtype: &str, shape: [usize; 2], bits: u16) {
    let data = bits.to_le_bytes().repeat(shape[0] * shape[1]);
    let header = serde_json::json!({name: {"dtype": dtype, "shape": shape, "data_offsets": [0, data.len()]}})
        .to_string();
    fs::write(path, [&(header.len() as u64).to_le_bytes()[..], header.as_bytes(), &data[..]].concat())
        .unwrap();
}

#[test]
fn a_part_of_a_model_is_loaded_from_half_precision() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("part.safetensors");
    let scenario = text(MLP, &format!("init_from: {}", path.display()));
    let mut expected = inline(&text(MLP, "")).learner.init(7);
    expected[..64 * 16].fill(-1.5);
    for (dtype, bits) in [("F16", 0xbe00), ("BF16", 0xbfc0)] {
        write_tensor(&path, "linear1.weight", dtype, [64, 16], bits);
        assert_eq!(inline(&scenario).learner.init(7), expected);
    }
    let notes = program(dir.path(), &scenario, "check s.yml --set training.freeze=[linear1]", 0);
    let report = "1 of 4 tensors; loaded: linear1.weight; not loaded: linear1.bias, linear2.weight, linear2.bias; \
                  frozen although not loaded: linear1.bias";
    assert!(notes.contains(report), "{notes}");
    for (name, dtype, shape, expected) in [
        ("linear1.weight", "F16", [16, 64], "needs its transpose"),
        ("linear1.weight", "F16", [64, 8], "[64, 8] in the file, [64, 16] in the model"),
        ("linear1.weight", "I16", [64, 16], "is I16"),
        ("fc.weight", "F16", [64, 16], "only in the file: fc.weight"),
    ] {
        write_tensor(&path, name, dtype, shape, 0);
        let notes = program(dir.path(), &scenario, "check s.yml", 2);
        assert!(notes.contains(expected), "{notes}");
    }
}
