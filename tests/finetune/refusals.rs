use super::{Project, notes};
use hcddl_pretrained::Family;
use std::fs;

#[track_caller]
fn refuses(project: &Project, sets: &[&str], expected: &str) {
    project.run("sim s.yml --out run", sets, false, expected);
    assert!(!project.path("run").exists(), "{sets:?}");
}

#[test]
fn what_does_not_apply_is_refused() {
    let project = Project::new(Family::Llama);
    for (sets, expected) in [
        (&["training.split=u_shaped"][..], "cannot be split"),
        (&["tiers={}", "training={overlap: true}"], "layer by layer"),
        (&["training.freeze=[a]"], "`model.train`"),
        (&["attacks=[{by: worker1, attack: label_flip}]"], "a language model has none"),
        (&["evaluation.metrics=[auroc]"], "next-token"),
        (&["model.train=head"], "labelled text"),
        (&["model.train=all", "model.lora.rank=2"], "only with `train: lora`"),
        (&["model.lora.rank=0"], "model.lora.rank"),
        (&["model.lora.targets=[nowhere]"], "nowhere"),
        (&["model.quantise=5"], "8 or 4 bits"),
        (&["model.quantize=8", "model.train=all"], "cannot be trained"),
        (&["model.pooling=mean"], "only a head on text"),
        (&["model.date=soon"], "a day such as"),
        (&["model.lora.lora_dropout=0.1"], "without dropout"),
        (&["model.lora={r: 2, rank: 4}"], "rank"),
        (&["model=softmax"], "tokenizer of a pretrained model"),
        (&["data=digits"], "name: documents"),
        (&["data.length=65"], "2 to 64 tokens"),
        (&["data.label=kind"], "no class in a field `kind`"),
        (&["data.assistant_only=true"], "is not a chat"),
    ] {
        refuses(&project, sets, expected);
    }
}

#[test]
fn damaged_documents_are_refused_with_their_line() {
    let project = Project::new(Family::Llama);
    for (name, text, expected) in [
        ("a.jsonl", "{\"text\": \"a\"}\n\n{\"text\": \"a", "line 3 of"),
        ("b.jsonl", "{\"body\": \"a\"}", "`dataset.text`"),
        ("c.jsonl", "{\"messages\": [{\"from\": \"a\"}]}", "list of messages"),
        ("h.csv", "messages\n\"[{'role': 'user', 'content': 'a'}]\"", "json.dumps"),
        ("i.json", "[{\"text\": \"a\"}, {\"instruction\": \"a\"}]", "record 2 of"),
        ("d.txt", "{\"text\": \"a\"}", "extension .jsonl"),
        ("e.txt", " \n", "holds no text"),
        ("f.csv", "text\na\n\"a cat\na dog\n", "not closed"),
        ("g.csv", "text\na\na, cat\n", "line 3 of"),
    ] {
        project.write(name, text);
        refuses(&project, &[&format!("data.train={name}")], expected);
    }
}

#[test]
fn a_missing_or_damaged_model_is_refused_before_training() {
    let project = Project::new(Family::Llama);
    refuses(&project, &["model.from=some/other"], "HF_HUB_OFFLINE");
    refuses(&project, &["model.from=./absent"], "./absent");
    for name in ["model.safetensors", "tokenizer.json", "config.json"] {
        let path = project.path("base").join(name);
        let whole = fs::read(&path).unwrap();
        fs::write(&path, &whole[..whole.len() - 9]).unwrap();
        refuses(&project, &[], name);
        fs::remove_file(&path).unwrap();
        refuses(&project, &[], name.trim_start_matches("model."));
        fs::write(&path, whole).unwrap();
    }
    project.write("base/config.json", r#"{"model_type": "t5"}"#);
    refuses(&project, &[], "t5");
}

#[test]
#[cfg(target_os = "linux")]
fn too_little_memory_is_refused_before_training() {
    let project = Project::new(Family::Llama);
    project.write("notes.txt", notes("cat").repeat(200));
    let script = "ulimit -d 200000; exec \"$0\" sim s.yml --set training.batch_size=999 --set data.length=64 \
                  --set 'topology=flat(50)' --set 'model.lora={rank: 1024, targets: [all-linear]}'";
    let mut command = std::process::Command::new("sh");
    let output =
        command.args(["-c", script, env!("CARGO_BIN_EXE_hcddl")]).current_dir(&project.0).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(said.contains("would need about") && said.contains("`model.recompute: true`"), "{said}");
}
