//! Real nodes on the hosts of a lab: starting runs, striking them, executing them again.

use super::hosts::{Lab, PROGRAM};
use hcddl::deploy::agent::AgentStatus;
use std::fs;
use std::process::{Command, Output};

impl Lab {
    /// Runs hcddl where the controller is; returns what it printed.
    pub fn hcddl(&self, arguments: &[&str]) -> String {
        let Output { status, stdout, stderr } = self.program(arguments).output().unwrap();
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
        let (said, notes) = (text(stdout), text(stderr));
        assert!(status.success(), "hcddl {arguments:?}: {status}\n{said}{notes}{}", self.node_logs());
        said + &notes
    }

    pub fn program(&self, arguments: &[&str]) -> Command {
        let mut command = self.script();
        command.arg("ctl").arg(&*PROGRAM).args(arguments);
        command.current_dir(self.work.path()).env("HOME", self.work.path());
        command
    }

    pub fn write(&self, file: &str, text: &str) {
        fs::write(self.work.path().join(file), text).unwrap();
    }

    /// The end of every node's log that was fetched.
    pub fn node_logs(&self) -> String {
        let output = Command::new("sh")
            .args(["-c", "for f in */nodes/*/log.txt; do echo \"== $f\"; tail -n 8 $f; done"])
            .current_dir(self.work.path())
            .output();
        output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default()
    }

    /// A value of `dir/summary.json`.
    pub fn summary(&self, dir: &str, key: &str) -> serde_json::Value {
        let text = fs::read_to_string(self.work.path().join(dir).join("summary.json")).unwrap_or_default();
        serde_json::from_str::<serde_json::Value>(&text)
            .map_or(serde_json::Value::Null, |all| all[key].clone())
    }

    /// What a node on a host says of itself, by key.
    pub fn progress(&self, host: &str, node: &str, key: &str) -> u64 {
        // Read from here: a shell on the host for each look would take the processor from the nodes.
        let read = || {
            let mut runs = fs::read_dir(self.path_on(host, "/home/pi/.hcddl/runs")?).ok()?.flatten();
            let bytes = runs
                .find_map(|run| fs::read(run.path().join("nodes").join(node).join("progress.json")).ok())?;
            serde_json::from_slice::<serde_json::Value>(&bytes).ok()?[key].as_u64()
        };
        read().unwrap_or(0)
    }

    /// Kills, stops or continues the process of a node.
    pub fn signal(&self, host: &str, node: &str, signal: &str) {
        let runs = fs::read_dir(self.path_on(host, "/home/pi/.hcddl/runs").unwrap()).unwrap();
        let supervisors = runs.filter_map(|run| AgentStatus::read(&run.ok()?.path()).ok());
        let pid =
            supervisors.flat_map(|status| status.nodes).find_map(|it| it.pid.filter(|_| it.name == node));
        self.lab(&["exec", host, "kill", signal, &pid.expect("the node runs").to_string()]);
    }
}
