//! Which files a run starts from, and keeps to.

use super::Project;
use hcddl_pretrained::Family;
use std::fs;

const START: &str = "training.max_time=1ns";

#[test]
fn a_moved_base_can_be_named_and_a_changed_template_is_refused() {
    let project = Project::new(Family::Llama);
    project.train("sim", "run", &[]);
    project.write("new.txt", "the cat");
    let before = project.run("predict run new.txt", &[], true, "");
    fs::rename(project.path("base"), project.path("moved")).unwrap();
    project.run("predict run new.txt", &[], false, "--base");
    project.run("predict run new.txt --base moved", &[], true, &before);
    project.run("export run --format hf --base moved", &[], true, "run/hf/model.safetensors");
    project.write("moved/chat_template.jinja", "{{ messages }}");
    project.run("predict run new.txt --base moved", &[], false, "tokenizer or chat template in");
}

#[test]
fn an_export_replaces_only_another_export() {
    let project = Project::new(Family::Llama);
    project.train("sim", "run", &[]);
    project.run("export run --format peft --out adapter", &[], true, "");
    for (folder, is_free) in
        [("out", true), ("out", true), ("run", false), ("base", false), ("adapter", false)]
    {
        project.run(
            &format!("export run --format hf --out {folder}"),
            &[],
            is_free,
            if is_free { "" } else { "another model" },
        );
    }
}

#[test]
#[ignore = "gate: a real deployment"]
fn exports_continue_with_their_classes_also_when_deployed() {
    let project = Project::new(Family::Bert);
    let data = ["data.train=pets.jsonl", "data.classes=[dog, cat]"];
    let first = project.train(
        "sim",
        "first",
        &[data[0], "model.lora={r: 2, lora_alpha: 6, target_modules: all-linear}"],
    );
    for format in ["peft", "hf"] {
        project.run(&format!("export first --format {format} --out {format}"), &[], true, "");
        let from = format!("model.from={format}");
        let sets = [data[0], data[1], &from, START];
        let start = project.train("sim", &format!("start-{format}"), &sets);
        assert!((start["loss"].as_f64().unwrap() - first["loss"].as_f64().unwrap()).abs() < 1e-5, "{format}");
        let [simulated, deployed] = ["sim", "deploy --local"]
            .map(|how| project.train(how, &format!("{}-{format}", &how[..3]), &sets[..3]));
        assert_eq!(simulated["weight_digest"], deployed["weight_digest"], "{format}");
    }
    project.run(
        "check s.yml",
        &[data[0], "model.from=peft", "model.lora.rank=3"],
        false,
        "the adapter has 2",
    );
    project.run("check s.yml", &["data.train=sites/west/pets.jsonl", "model.from=hf"], true, "lacks `fox`");
}

#[test]
fn a_quantised_base_is_made_once_mended_and_pushed_as_it_is() {
    let (project, sets) = (Project::new(Family::Gpt2), ["model.quantise=4"]);
    let first = project.train("sim", "first", &sets);
    let cached =
        fs::read_dir(project.path("assets/hcddl/quantised")).unwrap().next().unwrap().unwrap().path();
    let modified = || cached.join("model.safetensors").metadata().unwrap().modified().unwrap();
    let made = modified();
    project.write("hosts.ini", "[pool]\n127.0.0.[1:3]\n");
    project.run("deploy render s.yml -i hosts.ini --target systemd --out out", &sets, true, "");
    assert_eq!(modified(), made);
    let found = std::process::Command::new("find")
        .arg(project.path("out"))
        .args(["-name", "model.safetensors"])
        .output()
        .unwrap();
    let pushed = fs::read(String::from_utf8(found.stdout).unwrap().lines().next().unwrap()).unwrap();
    assert!(pushed.len() * 3 < fs::read(project.path("base/model.safetensors")).unwrap().len());
    project.alter(cached.to_str().unwrap());
    assert_eq!(project.train("sim", "again", &sets)["weight_digest"], first["weight_digest"]);
    project.run("export first --format peft", &[], true, "a base of 4 bits");
}
