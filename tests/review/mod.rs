//! A result says who really took part, and its findings reach every reader.

mod account;
mod coverage;
mod findings;
mod minimum;
mod readers;

use hcddl::test::{FindingKind, Run};
use serde_json::Value;

fn kinds(run: &Run) -> Vec<FindingKind> {
    run.findings.iter().map(|finding| finding.kind).filter(|kind| *kind != FindingKind::Scenario).collect()
}

/// A folder with the scenario `s.yml`.
struct Project(tempfile::TempDir);

impl Project {
    fn new(scenario: &str) -> Self {
        let project = Self(tempfile::tempdir().unwrap());
        project.write("s.yml", scenario);
        project
    }

    fn write(&self, name: &str, text: &str) {
        crate::sites::write(&self.0.path().join(name), text);
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn summary(&self, run: &str) -> Value {
        self.read(&format!("{run}/summary.json")).parse().unwrap()
    }

    /// Standard output, then standard error.
    #[track_caller]
    fn hcddl(&self, words: &str, code: i32) -> String {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_hcddl"));
        let output = command.args(words.split(' ')).current_dir(self.0.path()).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{words}: {text}");
        text
    }
}
