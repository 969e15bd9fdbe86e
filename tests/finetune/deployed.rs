use super::Project;
use hcddl_pretrained::Family;

const SITES: [&str; 2] = ["sites=sites", "deploy.data=local"];

#[test]
#[ignore = "gate: a real deployment"]
fn a_deployment_has_the_weights_and_the_loss_of_its_simulation() {
    let tree = ["topology={name: tree, fanout: [1, 2]}", "tiers.local.policy=fedavg"];
    for (family, sets) in [
        (Family::Llama, [SITES, tree].concat()),
        (Family::Bert, [SITES, ["data.train=pets.jsonl", "model.lora.rank=2"]].concat()),
        (Family::Llama, [&SITES[..], &["model.quantise=4"]].concat()),
        (Family::Gpt2, [&tree[..], &["model.train=all"]].concat()),
    ] {
        let project = Project::new(family);
        let (simulated, deployed) =
            (project.train("sim", "sim", &sets), project.train("deploy --local", "run", &sets));
        assert_eq!(deployed["weight_digest"], simulated["weight_digest"], "{sets:?}");
        assert!(
            (deployed["loss"].as_f64().unwrap() - simulated["loss"].as_f64().unwrap()).abs() < 1e-9,
            "{sets:?}"
        );
        project.write("new.txt", "the cat");
        let predict =
            |run: &str| project.run(&format!("predict {run} new.txt"), &[], true, "text,prediction");
        assert_eq!(predict("run"), predict("sim"));
    }
}

#[test]
fn only_hosts_that_run_the_model_get_its_weights() {
    let project = Project::new(Family::Llama);
    project.write(
        "hosts.ini",
        "[pool]\na ansible_host=127.0.0.1\nb ansible_host=127.0.0.2\nc ansible_host=127.0.0.3\n",
    );
    project.run("deploy render s.yml -i hosts.ini --target systemd --out out", &["sites=sites"], true, "");
    let found = std::process::Command::new("find").arg(project.path("out")).output().unwrap();
    let count = |name: &str| String::from_utf8_lossy(&found.stdout).matches(name).count();
    assert_eq!(
        ["data/config.json", "data/model.safetensors", "tokenizer.json", "shared"].map(count),
        [3, 2, 0, 0]
    );
}

#[test]
#[ignore = "gate: a real deployment"]
fn messages_from_a_site_quote_no_text() {
    let project = Project::new(Family::Llama);
    project.run("deploy check s.yml --local", &SITES, true, "site `west` has 11 training");
    for line in [r#"{"SECRET": 1}"#, "SECRET", r#"{"messages": [{"role": "tool", "content": "SECRET"}]}"#] {
        project.write("sites/west/pets.jsonl", line);
        let said = project.run(
            "deploy check s.yml --local",
            &[&SITES[..], &["data.train=pets.jsonl"]].concat(),
            false,
            "line 1 of",
        );
        assert!(said.contains("west") && !said.contains("SECRET"), "{said}");
    }
}

#[test]
fn private_sites_do_not_reveal_their_labels() {
    let sets = [SITES, ["data.train=pets.jsonl", "training.privacy={clip: 1, noise: 1}"]].concat();
    Project::new(Family::Bert).run("deploy check s.yml --local", &sets, false, "needs `dataset.classes`");
}
