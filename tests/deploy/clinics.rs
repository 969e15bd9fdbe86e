//! Two registered sites with a table each.

use super::site::{Background, Site};
use crate::common::eventually;
use crate::sites::write;
use std::fs;

const SCENARIO: &str = "topology: flat(2)\nmodel: softmax\ndataset: {name: table, label: state}\n\
    training: {rounds: 3, batch_size: 8, local: {steps: 1}}\ntiers: {global: {policy: fedavg}}\n\
    devices: {workers: fixed(30ms)}\ndeploy: {data: local, paced: true, threads: 1, detection: 3s, heartbeat: 300ms, start_timeout: 8s}\n";
pub const ENDLESS: &str = "--set training.rounds=100000";
pub const PRIVATE: &str = r#"--set training.privacy={"clip":1,"noise":2} --set dataset.schema={"classes":["ill","well"],"features":[{"name":"pulse"}]}"#;

pub struct Clinics {
    pub site: Site,
    pub address: String,
}

impl Clinics {
    pub fn new(policy: &str) -> Self {
        let site = Site::new("");
        write(&site.path("s.yml"), SCENARIO);
        write(&site.path("policy.yml"), policy);
        for name in ["east", "west"] {
            let row = |i: usize| {
                format!(
                    "Person-{name}{i},{},w{},{}\n",
                    60 + i % 2 * 25 + i % 7,
                    i % 3,
                    ["well", "ill"][i % 2]
                )
            };
            write(
                &site.path(&format!("{name}/data/rows.csv")),
                format!("name,pulse,ward,state\n{}", (0..60).map(row).collect::<String>()),
            );
        }
        site.expect(0, "deploy token tokens --device east --device west --device server");
        Self { site, address: format!("127.0.0.1:{}", hcddl::transport::free_ports(1).unwrap()[0]) }
    }

    pub fn join(&self, name: &str, terms: &str) -> Background {
        let data = if name == "server" { String::new() } else { format!("--data-dir {name}/data") };
        self.site
            .spawn(name, &format!("node --join {} --token tokens/{name}.token {data} {terms}", self.address))
    }

    /// `east` has the policy, and `west` the floor.
    pub fn join_both(&self) -> [Background; 2] {
        [self.join("east", "--policy policy.yml"), self.join("west", "--own-program")]
    }

    pub fn line(&self, command: &str, more: &str) -> String {
        format!("deploy {command} s.yml --join {} --token tokens/controller.token {more}", self.address)
    }

    pub fn updates(&self, name: &str) -> usize {
        fs::read_to_string(self.site.path(name).join(".hcddl/site/sent.csv"))
            .unwrap_or_default()
            .matches(",update,")
            .count()
    }

    #[track_caller]
    pub fn trains(&self, name: &str) {
        let before = self.updates(name);
        assert!(eventually(|| self.updates(name) > before + 10));
    }
}
