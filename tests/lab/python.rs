//! Python components on hosts that have neither hcddl nor the user's code. The steps are in `python.sh`.

use super::hosts::Lab;
use std::path::Path;
use std::process::Command;

#[test]
#[ignore = "needs root and Python: network namespaces, sshd"]
fn hosts_get_the_package_and_the_modules_and_reach_the_simulated_weights() {
    run("python.sh", &[]);
}

#[test]
#[ignore = "needs root and Python: network namespaces, sshd"]
fn an_algorithm_with_a_client_side_trains_a_pytorch_network() {
    run("torch.sh", &["algorithm.py"]);
}

#[test]
#[ignore = "needs root and Python: network namespaces, sshd"]
fn flower_clients_train_in_a_tree_and_their_files_stay() {
    run("torch.sh", &["flower_clients.py"]);
}

fn run(script: &str, arguments: &[&str]) {
    let (lab, root) =
        (Lab::up(if script == "torch.sh" { 4 } else { 2 }), Path::new(env!("CARGO_MANIFEST_DIR")));
    let output = Command::new(root.join("tests/lab").join(script))
        .args([crate::python::interpreter(root), crate::python::module()])
        .args(arguments)
        .envs(lab.script().get_envs().filter_map(|(name, value)| Some((name, value?))))
        .current_dir(lab.shared.path())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
}
