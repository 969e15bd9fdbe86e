//! Deployed runs: every node a process of its own, over loopback. Synchronous ones give the weights of their
//! simulation; any one can be executed again from its logs.

use crate::common::{end_of, eventually};
use hcddl::Registry;
use hcddl::deploy::bundle::{self, BundleFile, Keys};
use hcddl::deploy::{Deployment, Placed, gather};
use hcddl::domain::NodeId;
use hcddl::measure::outcome::{Silent, SimOptions};
use hcddl::plan::Plan;
use hcddl::record::order::{Entry, What};
use hcddl::replay::{Logs, replay};
use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

mod clinics;
mod controller;
mod evaluation;
mod federation;
mod firewalls;
mod frozen;
mod hostile;
mod joined;
mod led;
mod live;
mod members;
mod observed;
mod privacy;
mod programs;
mod resumed;
mod rows;
mod services;
pub mod site;
mod strangers;
mod unattended;

/// A scenario with its plan and a directory in which its nodes run.
struct Run {
    dir: tempfile::TempDir,
    plan: Plan,
    learner: Arc<dyn hcddl::learn::Learner>,
    registry: Registry,
}

impl Run {
    fn new(text: &str) -> Self {
        Self::with(text, Registry::default())
    }

    fn with(text: &str, registry: Registry) -> Self {
        let written = hcddl::scenario::parse("scenario.yml", text, &[]).unwrap();
        let plan = hcddl::scenario::resolve(&written, &registry).unwrap();
        let holdings = written.holdings(&plan, &registry).unwrap();
        let dir = tempfile::tempdir().unwrap();
        let deployment = deployment(&plan);
        let names: Vec<&str> = plan.nodes.iter().map(|node| node.name.as_str()).collect();
        write(dir.path(), bundle::common(&deployment, text));
        let keys = Keys::new(&deployment.run).unwrap();
        write(dir.path(), keys.common());
        names.iter().for_each(|name| write(dir.path(), keys.of(name).unwrap()));
        for node in 0..plan.nodes.len() as u32 {
            write(dir.path(), vec![bundle::data(&plan, &holdings, NodeId(node)).unwrap()]);
        }
        let learner = written.learner(&plan, &registry).unwrap();
        Self { dir, plan, learner, registry }
    }

    fn start(&self, node: &str) -> Child {
        let log = fs::OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.dir.path().join(format!("{node}.txt")));
        let mut command = match self.registry.around {
            None => Command::new(env!("CARGO_BIN_EXE_hcddl")),
            Some(_) => hostile::program(),
        };
        command
            .args(["-v", "node"])
            .arg(self.dir.path())
            .arg(node)
            .stdin(Stdio::null())
            .stderr(log.unwrap())
            .spawn()
            .unwrap()
    }

    fn start_all(&self) -> Vec<Child> {
        // The root last: the order of starting must not matter.
        self.plan.nodes.iter().rev().map(|node| self.start(&node.name)).collect()
    }

    fn logs(&self) -> String {
        let read = |node: &hcddl::plan::NodePlan| {
            let text =
                fs::read_to_string(self.dir.path().join(format!("{}.txt", node.name))).unwrap_or_default();
            let last: Vec<&str> = text.lines().rev().take(15).collect();
            format!("--- {}\n{}\n", node.name, last.into_iter().rev().collect::<Vec<_>>().join("\n"))
        };
        self.plan.nodes.iter().map(read).collect()
    }

    /// Waits for processes to end well.
    fn wait(&self, children: Vec<Child>) {
        for mut child in children {
            let status = end_of(&mut child).unwrap_or_else(|| panic!("a node does not end\n{}", self.logs()));
            assert!(status.success(), "{status}\n{}", self.logs());
        }
    }

    fn gather(&self) -> gather::Gathered {
        let gathered = gather::gather(self.dir.path(), &self.plan, Some(self.learner.as_ref())).unwrap();
        assert!(gathered.nodes.iter().all(Option::is_some), "{:?}\n{}", gathered.warnings, self.logs());
        gathered
    }

    fn simulated(&self) -> hcddl::sim::RunResult {
        simulate(&self.plan, &self.registry, Arc::clone(&self.learner))
    }

    /// Executes the run again; every commit must have its digest. Returns how many there were.
    fn replayed(&self) -> u64 {
        self.replayed_from(&Logs::read(self.dir.path(), &self.plan).unwrap())
    }

    fn replayed_from(&self, logs: &Logs) -> u64 {
        let replayed = replay(&self.plan, &self.registry, Arc::clone(&self.learner), logs, 0, None).unwrap();
        assert_eq!((&replayed.divergence, &replayed.cut[..]), (&None, &[][..]), "{}", self.logs());
        replayed.commits
    }
}

fn simulate(
    plan: &Plan,
    registry: &Registry,
    learner: Arc<dyn hcddl::learn::Learner>,
) -> hcddl::sim::RunResult {
    let interrupt = Arc::new(AtomicBool::new(false));
    hcddl::sim::run(plan, registry, learner, &SimOptions::default(), &mut Silent, interrupt, None).unwrap()
}

fn write(dir: &Path, files: Vec<BundleFile>) {
    for file in files {
        let path = dir.join(file.path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, file.bytes).unwrap();
    }
}

fn deployment(plan: &Plan) -> Deployment {
    let free = hcddl::transport::free_ports(plan.nodes.len()).unwrap();
    let placed = |(node, port): (&hcddl::plan::NodePlan, &u16)| Placed {
        name: node.name.clone(),
        host: "localhost".to_owned(),
        address: "127.0.0.1".to_owned(),
        bind: "127.0.0.1".to_owned(),
        port: *port,
    };
    Deployment {
        run: format!("test-{}-{}", plan.name, free[0]),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        nodes: plan.nodes.iter().zip(&free).map(placed).collect(),
        settings: plan.deploy.settings.clone(),
    }
}

#[test]
fn synchronous_runs_have_the_weights_of_their_simulation() {
    let flat = "name: flat\ntopology: flat(3)\nmodel: {name: mlp, hidden: [16]}\ntraining: {rounds: 12, batch: 16}\n\
                tiers: {global: {policy: sync}}\nevaluation: {every: 4}\n";
    let tree = "name: tree\ntopology: {name: tree, fanout: [2, 2]}\nmodel: {name: mlp, hidden: [16]}\ntraining: {rounds: 10, batch: 16}\n\
                tiers: {global: {policy: sync}, local: {policy: sync}}\n";
    let averaging = "name: averaging\ntopology: flat(2)\nmodel: {name: mlp, hidden: [16]}\ndata: {name: digits, validation: 0.1}\n\
                     training: {rounds: 6, batch: 16, local: {epochs: 1}}\ntiers: {global: {policy: fedavg}}\n";
    let several = "name: several\ntopology: {name: flat, workers: 2, servers: 2}\nmodel: softmax\ntraining: {rounds: 6, batch: 16}\n\
                   tiers: {global: {policy: sync, whole_below: 1}}\n";
    for text in [flat, tree, averaging, several] {
        let run = Run::new(text);
        run.wait(run.start_all());
        let (deployed, simulated) = (run.gather().summary, run.simulated().summary);
        assert_eq!(deployed.weight_digest, simulated.weight_digest, "{text}\n{}", run.logs());
        assert_eq!((deployed.commits, deployed.accuracy), (simulated.commits, simulated.accuracy), "{text}");
        assert!(
            deployed.bytes_by_tier.keys().eq(simulated.bytes_by_tier.keys()),
            "{:?}",
            deployed.bytes_by_tier
        );
        assert!(run.replayed() >= deployed.commits);
    }
}

#[test]
fn asynchronous_runs_are_executed_again_to_the_same_bits() {
    let flat = "name: async\ntopology: flat(3)\nmodel: {name: mlp, hidden: [16]}\ntraining: {rounds: 300, batch: 8}\n\
                tiers: {global: {policy: async}}\nevaluation: {every: 50}\n";
    let tree = "name: mixed\ntopology: {name: tree, fanout: [2, 2]}\nmodel: softmax\ntraining: {rounds: 60, batch: 8}\n\
                tiers: {global: {policy: async}, local: {policy: async}}\n";
    for text in [flat, tree] {
        let run = Run::new(text);
        run.wait(run.start_all());
        let deployed = run.gather().summary;
        assert!(run.replayed() >= deployed.commits, "{text}");
    }
}

/// The nodes delay what they receive, and hold back what they compute, as the scenario says; the weights of a
/// synchronous run stay those of its simulation, and the logs hold all that an execution again needs.
#[test]
#[ignore = "gate: a real deployment"]
fn injections_are_applied_by_the_nodes() {
    let text = |injections: &str, rounds: u64, policy: &str| {
        format!(
            "name: injected\ntopology: flat(2)\nmodel: {{name: mlp, hidden: [64]}}\n\
             training: {{rounds: {rounds}, batch: 32}}\ntiers: {{global: {{policy: {policy}}}}}\n\
             network: {{lan: {{latency: 0ms}}}}\ninjections: [{injections}]\n"
        )
    };
    let deployed = |text: &str| {
        let run = Run::new(text);
        run.wait(run.start_all());
        let summary = run.gather().summary;
        assert!(run.replayed() >= summary.commits, "{}", run.logs());
        (summary, run)
    };
    let (summary, run) = deployed(&text("{where: worker1, direction: up, add: 40ms}", 20, "sync"));
    assert_eq!(summary.weight_digest, run.simulated().summary.weight_digest, "{}", run.logs());
    assert!(summary.virtual_time_s >= 0.8, "20 rounds of 40 ms and more: {}", summary.virtual_time_s);
    // Messages that overtake each other in their latencies keep their lane's order.
    let (summary, _) =
        deployed(&text("{where: all, add: 'uniform(0ms, 10ms)', correlation: 0.5}", 60, "async"));
    assert!(summary.virtual_time_s >= 0.1, "{}", summary.virtual_time_s);
    let (summary, _) = deployed(&text("{where: worker2, slow_down: 500}", 4, "sync"));
    assert!(summary.virtual_time_s >= 0.04, "4 jobs that take 500 times as long: {}", summary.virtual_time_s);
}

#[test]
fn peers_finish_together() {
    let text = "name: ring\ntopology: ring(4)\nmodel: softmax\ntraining: {rounds: 8, batch: 16}\n\
                peers: {algorithm: ring_all_reduce}\n";
    let run = Run::new(text);
    run.wait(run.start_all());
    assert_eq!(run.gather().summary.weight_digest, run.simulated().summary.weight_digest, "{}", run.logs());
    assert!(run.replayed() > 0);
}

/// A run that lasts a few seconds: every step takes 10 ms, losses are noticed after one second.
fn slow(policy: &str, topology: &str, rounds: u64) -> Run {
    paced(policy, topology, rounds, 10)
}

fn paced(policy: &str, topology: &str, rounds: u64, step_ms: u64) -> Run {
    Run::new(&format!(
        "name: slow\ntopology: {topology}\nmodel: softmax\ntraining: {{rounds: {rounds}, batch: 8}}\n{policy}\n\
         devices: {{workers: {{name: fixed, step_time: {step_ms}ms}}, servers: instant}}\n\
         deploy: {{detection: 1s, heartbeat: 200ms, paced: true, checkpoint_every: 5}}\n"
    ))
}

fn slow_peers(algorithm: &str, topology: &str, rounds: u64) -> Run {
    Run::new(&format!(
        "name: slow\ntopology: {topology}\nmodel: softmax\ntraining: {{rounds: {rounds}, batch: 8}}\n\
         peers: {{algorithm: {algorithm}}}\ndevices: {{default: {{name: fixed, step_time: 10ms}}}}\n\
         deploy: {{detection: 1s, heartbeat: 200ms, paced: true, checkpoint_every: 5}}\n"
    ))
}

impl Run {
    /// Has the servers tell Prometheus their figures.
    fn ask_for_metrics(&mut self, port: u16) {
        let path = self.dir.path().join("deployment.json");
        let mut deployment: Deployment = serde_json::from_str(&fs::read_to_string(&path).unwrap()).unwrap();
        deployment.settings.metrics_port = port;
        fs::write(path, serde_json::to_string(&deployment).unwrap()).unwrap();
    }

    /// Waits until a node has committed so many versions, or finished so many jobs.
    fn reach(&self, node: &str, commits: u64) {
        let path = self.dir.path().join("nodes").join(node).join("progress.json");
        let has_reached = eventually(|| {
            let text = fs::read_to_string(&path).unwrap_or_default();
            let progress: Option<hcddl::deploy::NodeProgress> = serde_json::from_str(&text).ok();
            progress.is_some_and(|progress| progress.commits >= commits)
        });
        assert!(has_reached, "{node} does not reach {commits}\n{}", self.logs());
    }

    /// Kills a node once another has reached so many commits, and starts it again after a while.
    fn strike(&self, node: &str, when: (&str, u64), pause: Duration) {
        let mut children: Vec<(String, Child)> =
            self.plan.nodes.iter().map(|node| (node.name.to_string(), self.start(&node.name))).collect();
        self.reach(when.0, when.1);
        let victim = children.iter_mut().find(|(name, _)| name == node).map(|(_, child)| child).unwrap();
        victim.kill().unwrap();
        victim.wait().unwrap();
        std::thread::sleep(pause);
        *victim = self.start(node);
        self.wait(children.into_iter().map(|(_, child)| child).collect());
    }
}

#[test]
#[ignore = "gate: a real deployment"]
fn servers_tell_their_figures() {
    use std::io::{Read, Write};
    let port = hcddl::transport::free_ports(1).unwrap()[0];
    let mut run = slow("tiers: {global: {policy: async}}", "flat(2)", 200);
    run.ask_for_metrics(port);
    let children = run.start_all();
    run.reach("global", 20);
    let mut page = String::new();
    // The page follows the file that `reach` reads.
    let has_followed = eventually(|| {
        let mut stream = std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
        stream.write_all(b"GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n").unwrap();
        page.clear();
        stream.read_to_string(&mut page).unwrap();
        let commits = page.lines().find(|line| line.starts_with("hcddl_commits_total{"));
        commits.is_some_and(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap() >= 20)
    });
    assert!(has_followed, "{page}");
    assert!(page.contains("node=\"global\""), "{page}");
    run.wait(children);
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_killed_worker_comes_back() {
    for pause in [0, 1500] {
        let run = slow("tiers: {global: {policy: async}}", "flat(3)", 400);
        run.strike("worker2", ("global", 60), Duration::from_millis(pause));
        let summary = run.gather().summary;
        assert_eq!((summary.commits, run.replayed()), (400, 400), "{}", run.logs());
    }
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_killed_local_server_comes_back() {
    let tiers = "tiers: {local: {policy: async}, global: {policy: async}}";
    let run = slow(tiers, "{name: tree, fanout: [2, 2]}", 600);
    run.strike("local2", ("global", 40), Duration::from_millis(1500));
    assert_eq!(run.gather().summary.commits, 600);
    assert!(run.replayed() >= 600, "{}", run.logs());
}

#[test]
fn a_killed_root_goes_on_from_its_checkpoint() {
    for policy in ["async", "sync"] {
        let run = slow(&format!("tiers: {{global: {{policy: {policy}}}}}"), "flat(2)", 150);
        run.strike("global", ("global", 43), Duration::from_millis(300));
        let gathered = run.gather();
        assert_eq!(gathered.summary.commits, 150, "{}", run.logs());
        let lost = gathered.warnings.iter().find(|warning| warning.contains("restarted from version"));
        assert!(lost.is_some(), "{:?}", gathered.warnings);
        // Commits that were lost are in the log too.
        assert!(run.replayed() >= 150, "{}", run.logs());
    }
}

/// One of several servers that hold the model: the others wait for it, and it goes on with its part.
#[test]
#[ignore = "gate: a real deployment"]
fn a_killed_server_of_a_part_comes_back() {
    for policy in ["async", "sync"] {
        let tiers = format!("tiers: {{global: {{policy: {policy}, whole_below: 1}}}}");
        let run = slow(&tiers, "{name: flat, workers: 2, servers: 2}", 150);
        run.strike("global2", ("global", 43), Duration::from_millis(300));
        assert_eq!(run.gather().summary.commits, 150, "{}", run.logs());
        assert!(run.replayed() >= 150, "{}", run.logs());
    }
}

#[test]
fn a_process_that_dies_between_an_input_and_its_commit_can_be_replayed() {
    let run = slow("tiers: {global: {policy: async}}", "flat(2)", 40);
    run.wait(run.start_all());
    let mut logs = Logs::read(run.dir.path(), &run.plan).unwrap();
    let root = &mut logs.0[0];
    let last = root.iter().rposition(|entry| matches!(entry.what, What::Commit { .. })).unwrap();
    let now = root[last].now;
    root.truncate(last);
    root.push(Entry { now, what: What::Born { life: 1, checkpoint: None } });
    assert_eq!(run.replayed_from(&logs), 39, "{}", run.logs());
}

#[test]
#[ignore = "gate: a real deployment"]
fn the_loss_of_a_worker_for_good_ends_as_the_policy_says() {
    let run = slow("tiers: {global: {policy: async}}", "flat(3)", 300);
    let mut children: Vec<(String, Child)> =
        run.plan.nodes.iter().map(|node| (node.name.to_string(), run.start(&node.name))).collect();
    run.reach("global", 40);
    let (_, mut victim) = children.remove(3);
    victim.kill().unwrap();
    victim.wait().unwrap();
    run.wait(children.into_iter().map(|(_, child)| child).collect());
    let gathered = gather::gather(run.dir.path(), &run.plan, Some(run.learner.as_ref())).unwrap();
    assert_eq!(gathered.summary.commits, 300, "{}", run.logs());
    assert!(gathered.warnings.iter().any(|warning| warning.contains("worker3 left no result")));
    assert_eq!(run.replayed(), 300);
    // As if its device had stayed off.
    std::fs::remove_dir_all(run.dir.path().join("nodes/worker3")).unwrap();
    let without = gather::gather(run.dir.path(), &run.plan, Some(run.learner.as_ref())).unwrap();
    assert!(without.summary.client_fits >= 300);
    assert!(without.summary.bytes_up as f64 > 0.98 * gathered.summary.bytes_up as f64);
    assert!(without.warnings[0].contains("committed in round") && !without.warnings[0].contains("log.txt"));
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_local_server_that_is_cut_off_and_leaves_a_result_has_stranded_its_workers() {
    let run = slow("tiers: {global: {policy: fedasync}}", "{name: tree, fanout: [2, 1]}", 300);
    let [root, cut, stranded] = ["global", "local2", "worker2"].map(|node| run.start(node));
    let mut others = Vec::from(["local1", "worker1"].map(|node| run.start(node)));
    let signal = |name: &str, child: &Child| {
        assert!(Command::new("kill").args([name, &child.id().to_string()]).status().unwrap().success())
    };
    run.reach("local2", 2);
    signal("-STOP", &cut);
    run.reach("global", 300);
    let has_ended = |node| run.dir.path().join(format!("nodes/{node}/life0/result.json")).is_file();
    assert!(eventually(|| has_ended("global")));
    signal("-TERM", &stranded);
    signal("-TERM", &cut);
    signal("-CONT", &cut);
    assert!(eventually(|| has_ended("local2") && has_ended("worker2")));
    others.extend([root, cut, stranded]);
    for mut child in others {
        child.kill().unwrap();
        child.wait().unwrap();
    }
    let warnings = gather::gather(run.dir.path(), &run.plan, None).unwrap().warnings.concat();
    assert!(warnings.contains("without their local server, `local2`"), "{warnings}");
}

/// The masks of who is killed in the middle of a round are taken out of the sum by those who are left.
#[test]
#[ignore = "gate: a real deployment"]
fn secure_aggregation_bears_killed_workers() {
    let run = slow("tiers: {global: {policy: fedavg, secure: {threshold: 0.6}}}", "flat(6)", 60);
    let mut children: Vec<(String, Child)> =
        run.plan.nodes.iter().map(|node| (node.name.to_string(), run.start(&node.name))).collect();
    for commits in [10, 20] {
        run.reach("global", commits);
        let (_, mut victim) = children.pop().unwrap();
        victim.kill().unwrap();
        victim.wait().unwrap();
    }
    run.wait(children.into_iter().map(|(_, child)| child).collect());
    let gathered = gather::gather(run.dir.path(), &run.plan, Some(run.learner.as_ref())).unwrap();
    assert_eq!(gathered.summary.commits, 60, "{}", run.logs());
    assert_eq!(run.replayed(), 60);
}
