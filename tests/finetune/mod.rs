//! `model: pretrained` and `dataset: documents`, on tiny random models. `python/tests/test_finetune.py` compares them with
//! transformers and peft.

mod deployed;
mod long_jobs;
mod records;
mod refusals;
mod safeguards;
mod simulated;
mod starts;
mod studies;

use crate::sites::write;
use hcddl_pretrained::{Family, write_tiny};
use serde_json::{Map, Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const WORDS: [&str; 12] =
    ["cat", "?", "end", "dog", "fox", "sees", "eats", "the", "a", "user", "assistant", "bird"];
const SCENARIO: &str = "topology: flat(2)\nmodel: {name: pretrained, from: base}\n\
    data: {name: documents, train: notes.txt, length: 8}\ntiers: {global: {policy: fedavg}}\n\
    training: {rounds: 3, batch_size: 2, local: {steps: 2}, optimizer: {name: adamw, learning_rate: 0.02}}\n";

pub fn write_model(folder: &Path, family: Family) {
    fs::create_dir_all(folder).unwrap();
    write_tiny(folder, family, WORDS.len()).unwrap();
    let vocab: Map<String, Value> =
        WORDS.iter().zip(0..).map(|(word, id)| ((*word).to_owned(), id.into())).collect();
    let tokenizer = json!({"pre_tokenizer": {"type": "Whitespace"}, "model": {"type": "WordLevel", "vocab": vocab, "unk_token": "?"}});
    write(&folder.join("tokenizer.json"), tokenizer.to_string());
    write(&folder.join("tokenizer_config.json"), r#"{"eos_token": "end"}"#);
    let template = "{% for m in messages %}{% if m.role == 'tool' %}{{ raise_exception(m.content) }}{% endif %}\
        {{ m.role }} {{ m.content.strip() }} {{ eos_token }} {% endfor %}{% if add_generation_prompt %}assistant {% endif %}";
    write(&folder.join("chat_template.jinja"), template);
}

/// 100 tokens.
pub fn notes(animal: &str) -> String {
    format!("the {animal} sees a bird\n").repeat(20)
}

fn labelled(animals: [&str; 2]) -> String {
    let record = |(i, animal): (usize, &&str)| {
        format!("{}\n", json!({"text": format!("{animal} ").repeat(1 + i % 5), "label": animal}))
    };
    animals.iter().cycle().take(20).enumerate().map(record).collect()
}

struct Project(tempfile::TempDir);

impl Project {
    fn new(family: Family) -> Self {
        let project = Self(tempfile::tempdir().unwrap());
        write_model(&project.path("base"), family);
        project.write("s.yml", SCENARIO);
        for (folder, animal) in [(".", "cat"), ("sites/east", "cat"), ("sites/west", "fox")] {
            project.write(&format!("{folder}/notes.txt"), notes(animal));
            project.write(&format!("{folder}/pets.jsonl"), labelled([animal, "dog"]));
        }
        project
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        write(&self.path(name), bytes);
    }

    /// Changes the last weight of a model a little.
    fn alter(&self, folder: &str) {
        let path = self.path(folder).join("model.safetensors");
        let mut bytes = fs::read(&path).unwrap();
        *bytes.iter_mut().nth_back(3).unwrap() ^= 1;
        write(&path, bytes);
    }

    /// Runs a command line with `--set` options, offline. It must succeed or not, and say `expected`.
    #[track_caller]
    fn run(&self, line: &str, sets: &[&str], succeeds: bool, expected: &str) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
        command
            .args(line.split(' '))
            .args(sets.iter().map(|set| format!("--set={set}")))
            .current_dir(&self.0);
        command
            .env("HOME", self.0.path())
            .env("HF_ASSETS_CACHE", self.path("assets"))
            .env("HF_HUB_CACHE", self.path("hub"))
            .env("HF_HUB_OFFLINE", "1");
        let output = command.output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success() == succeeds && said.contains(expected), "{line} {sets:?}: {said}");
        said
    }

    /// Trains the scenario, and returns the summary.
    #[track_caller]
    fn train(&self, command: &str, out: &str, sets: &[&str]) -> Value {
        self.run(&format!("{command} s.yml --out {out}"), sets, true, "");
        serde_json::from_slice(&fs::read(self.path(out).join("summary.json")).unwrap()).unwrap()
    }
}
