//! A folder in which a user types commands, with a home directory for each device.

use crate::common::{end_of, eventually};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

pub struct Site(tempfile::TempDir);

/// A command in the background; it is killed with the test.
pub struct Background(Child, PathBuf);

impl Site {
    /// `s.yml` trains two workers slowly and for long, with these further keys of `deploy`.
    pub fn new(deploy: &str) -> Self {
        let site = Self(tempfile::tempdir().unwrap());
        let scenario = format!(
            "topology: flat(2)\nmodel: softmax\ndata: blobs\ntraining: {{rounds: 5000, batch: 4, local: {{steps: 1}}}}\n\
             devices: {{workers: fixed(100ms)}}\ndeploy: {{paced: true, threads: 1, {deploy}}}\n"
        );
        fs::write(site.path("s.yml"), scenario).unwrap();
        site
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn command(&self, home: &str, line: &str) -> Command {
        fs::create_dir_all(self.path(home)).unwrap();
        let path = format!("{}:{}", self.path("bin").display(), std::env::var("PATH").unwrap());
        let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
        command
            .args(line.split_whitespace())
            .current_dir(&self.0)
            .env("HOME", self.path(home))
            .env("PATH", path);
        command
    }

    /// Runs a command that must exit with this code; returns all that it printed.
    #[track_caller]
    pub fn expect(&self, code: i32, line: &str) -> String {
        let output = self.command("home", line).output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {said}");
        said
    }

    pub fn spawn(&self, home: &str, line: &str) -> Background {
        self.start(home, &mut self.command(home, line))
    }

    pub fn start(&self, home: &str, command: &mut Command) -> Background {
        let log = self.path(&format!("{home}.txt"));
        let file = fs::File::create(&log).unwrap();
        Background(command.stdout(Stdio::null()).stderr(file).spawn().unwrap(), log)
    }

    pub fn run_dir(&self, base: &str) -> Option<PathBuf> {
        Some(fs::read_dir(self.path(base).join("runs")).ok()?.next()?.ok()?.path())
    }

    pub fn json(&self, base: &str, name: &str) -> Value {
        let read = || serde_json::from_slice(&fs::read(self.run_dir(base)?.join(name)).ok()?).ok();
        read().unwrap_or_default()
    }

    /// Waits until this or a later incarnation of a node has so many commits; returns how many it has.
    #[track_caller]
    pub fn reach(&self, base: &str, node: &str, incarnation: u64, commits: u64) -> u64 {
        let mut progress = Value::Null;
        let has_reached = eventually(|| {
            progress = self.json(base, &format!("nodes/{node}/progress.json"));
            progress["birth"].as_u64() >= Some(incarnation) && progress["commits"].as_u64() >= Some(commits)
        });
        assert!(has_reached, "{node}: {progress}");
        progress["commits"].as_u64().unwrap()
    }

    #[track_caller]
    pub fn replays(&self, run: &str) {
        let said = self.expect(0, &format!("replay {run}"));
        assert!(said.contains("have the digests") && !said.contains("not executed"), "{said}");
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if self.path("run/local").exists() {
            let _ = self.command("home", "deploy stop run").output();
        }
    }
}

pub fn signal(pid: &Value, signal: Signal) {
    kill_process(Pid::from_raw(pid.as_i64().unwrap() as i32).unwrap(), signal).unwrap();
}

impl Background {
    pub fn suspend(&self) {
        signal(&self.0.id().into(), Signal::STOP);
    }

    #[track_caller]
    pub fn says(&mut self, text: &str) {
        let said = || fs::read_to_string(&self.1).unwrap();
        let _ = eventually(|| said().contains(text) || self.0.try_wait().unwrap().is_some());
        assert!(said().contains(text), "no `{text}` in: {}", said());
    }

    #[track_caller]
    pub fn exits(mut self, code: i32) {
        assert_eq!(
            end_of(&mut self.0).unwrap().code(),
            Some(code),
            "{}",
            fs::read_to_string(&self.1).unwrap()
        );
    }

    #[track_caller]
    pub fn interrupt(self) {
        signal(&self.0.id().into(), Signal::INT);
        self.exits(130);
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}
