use super::*;

#[test]
fn a_node_without_enough_memory_gives_its_reason() {
    let dir = tempfile::tempdir().unwrap();
    let scenario = "{topology: flat(1), model: {name: mlp, hidden: [20000, 20000]}, training: {rounds: 1}, deploy: {restarts: 0}}";
    fs::write(dir.path().join("s.yml"), scenario).unwrap();
    let parts = ["worker1 left no result: the node `worker1`", "GB of memory, but `ulimit -v` leaves"];
    run(dir.path(), "ulimit -v 3000000; timeout 60 $0 deploy s.yml --local", 1, &parts);
}

/// Both runs share a learner, but only SCAFFOLD keeps a vector for each client.
#[test]
fn every_run_of_a_study_is_checked() {
    let dir = tempfile::tempdir().unwrap();
    let study = "
scenario:
  topology: flat(1000)
  model: {name: mlp, hidden: [1000, 1000]}
  training: {rounds: 1}
axes: {tiers.global.policy: [{name: fedavg, clients: 2}, {name: scaffold, clients: 2}]}
seeds: {data: 1, init: 1, interleaving: 1}
";
    fs::write(dir.path().join("s.yml"), study).unwrap();
    let parts = ["run 1 (", "GB of memory, but `ulimit -v` leaves"];
    run(dir.path(), "ulimit -v 3000000; timeout 60 $0 study s.yml --threads 2", 1, &parts);
}
