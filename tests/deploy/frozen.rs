//! Frozen weights on deployed nodes.

use super::Run;
use crate::common::{end_of, eventually};
use hcddl::learn::safetensors::model_to_bytes;
use std::fs;

const FROZEN: &str = "model: {name: mlp, hidden: [4]}\ntraining: {rounds: 5, freeze: [linear1]}\n";

#[test]
fn a_deployment_saves_the_whole_model_of_its_simulation() {
    for topology in ["flat(2)", "ring(3)\npeers: {algorithm: d_psgd}"] {
        let run = Run::new(&format!("{FROZEN}topology: {topology}\n"));
        run.wait(run.start_all());
        let simulated = run.simulated();
        assert_eq!(run.gather().summary.weight_digest, simulated.summary.weight_digest);
        let first = simulated.models.values().next().unwrap().values().unwrap();
        let saved = fs::read(run.dir.path().join("model.safetensors")).unwrap();
        assert_eq!(saved, model_to_bytes(run.learner.as_ref(), first).unwrap());
        assert!(saved.len() > 4 * (65 * 4 + 5 * 10));
        assert!(run.replayed() >= 5);
    }
}

#[test]
fn other_frozen_weights_are_refused_by_neighbours_and_after_a_restart() {
    let text = format!("{FROZEN}topology: flat(1)\n");
    let run = Run::new(&text);
    let server = run.start("global");
    assert!(eventually(|| run.dir.path().join("nodes/global/frozen.txt").is_file()));
    fs::write(run.dir.path().join("scenario.yml"), format!("{text}seeds: {{init: 99}}\n")).unwrap();
    let worker = run.start("worker1");
    let is_refused = eventually(|| run.logs().contains("with frozen weights"));
    for mut child in [server, worker] {
        child.kill().unwrap();
        child.wait().unwrap();
    }
    assert!(is_refused, "{}", run.logs());
    assert!(!end_of(&mut run.start("global")).unwrap().success());
    assert!(run.logs().contains("frozen model has changed"), "{}", run.logs());
}
