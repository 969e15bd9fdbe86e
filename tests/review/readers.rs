//! The account and the findings in studies, reports, tests and deployments.

use super::Project;

const STARVING: &str = "{topology: {name: tree, fanout: [2, 2]}, model: softmax, training: {rounds: 6, local: {steps: 4}}, \
    devices: {workers: fixed(5ms), slowdown: {worker1: 400}}, evaluation: {min_site_share: 0.5}, \
    tiers: {global: {policy: fedavg}, local: {policy: fedasync}}}";
const SILENT: &str = "1 of 4 workers got work and never contributed";
const UNUSED_KEY: &str = "one test set gives every score";

#[test]
fn every_command_says_a_finding_and_a_warning_once() {
    let project = Project::new(STARVING);
    project.write(
        "study.yml",
        "{scenario: s.yml, axes: {tiers.local.policy: [fedavg, fedasync]}, seeds: {repeats: 2}}",
    );
    let commands = [
        "sim s.yml --out=run",
        "test s.yml --seeds=2",
        "explore s.yml --schedules=1 --out=x",
        "study study.yml --out=study",
        "study study.yml --out=study",
    ];
    let mut texts = Vec::from(commands.map(|words| project.hcddl(words, 0)));
    assert!(
        texts[3].contains("in 2 of 4 runs, with `") && texts[2].contains("at the local tier"),
        "{texts:?}"
    );
    assert!(project.read("study/runs.csv").contains("result.local.staleness_max"));
    for dir in ["run", "study"] {
        project.hcddl(&format!("report {dir}"), 0);
        texts.push(project.read(&format!("{dir}/report/report.html")));
    }
    for text in texts {
        assert_eq!([SILENT, UNUSED_KEY].map(|said| text.matches(said).count()), [1, 1], "{text:.3000}");
    }
}

#[test]
fn a_deployment_is_reviewed_like_its_simulation() {
    let project = Project::new(&STARVING.replace("400", "40000"));
    let text =
        project.hcddl("deploy s.yml --local --set=deploy.paced=true --set=training.rounds=60 --out=run", 0);
    assert_eq!([SILENT, UNUSED_KEY].map(|said| text.matches(said).count()), [1, 1], "{text}");
    let account = &project.summary("run")["result"]["participation"];
    assert!(
        account["tiers"][0]["work"]["contributions"] == 120 && account["tiers"][1]["contributors"] == 3,
        "{account}"
    );
    assert!(account["workers"]["worker1"]["cancelled_steps"].is_null());
}

#[test]
fn a_crash_after_the_end_fails_its_test_and_adds_no_traffic() {
    let project = Project::new(
        "{topology: flat(2), model: softmax, training: {rounds: 3}, faults: {events: [{at: 1h, crash: worker1}]}}",
    );
    assert!(project.hcddl("test s.yml --seeds=2", 1).contains("never fired"));
    project.hcddl("sim s.yml --out=with", 0);
    project.hcddl("sim s.yml --set=faults.events=[] --out=without", 0);
    for key in ["bytes_by_tier", "messages"] {
        assert_eq!(project.summary("with")[key], project.summary("without")[key]);
    }
}

#[test]
fn with_a_target_the_bottleneck_is_what_delays_it() {
    let project = Project::new(
        "{topology: {name: tree, fanout: [2, 4]}, model: mlp, training: {target_accuracy: 0.95, max_time: 5min}, \
         tiers: {global: {policy: fedasync}, local: {policy: fedasync}}, devices: {workers: fixed(20ms)}, network: {wan: {latency: 100ms}}}",
    );
    let text = project.hcddl("sim s.yml --out=run", 0);
    project.hcddl("sim s.yml --set=devices.workers=fixed(2ms) --no-timeline --out=fast", 0);
    let [usual, fast] = ["run", "fast"].map(|run| project.summary(run)["time_to_target_s"].as_f64().unwrap());
    assert!(
        text.contains("bottleneck: computing on the workers")
            && text.contains(&format!("the target comes {:.1} times", usual / fast)),
        "{text}"
    );
    let missed = project.hcddl("sim s.yml --set=training.max_time=2s --out=short", 0);
    assert!(missed.contains("not necessarily the target") && !missed.contains("times as"), "{missed}");
}

#[test]
fn workers_may_delay_the_target_without_being_on_the_critical_path() {
    let project = Project::new(
        "{topology: {name: tree, fanout: [5, 20]}, model: softmax, partition: dirichlet(100), training: {target_accuracy: 0.85, max_time: 6s}, \
         tiers: {global: {policy: fedasync}, local: {policy: fedbuff(4)}}, \
         devices: {workers: fixed(10ms), heterogeneity: lognormal(1)}, network: {wan: {latency: 30ms}}, \
         faults: {detection: 200ms, events: [{at: 2s, crash: local2}]}}",
    );
    let text = project.hcddl("sim s.yml --out=run", 0);
    assert!(text.contains("bottleneck: computing on the workers"), "{text}");
}
