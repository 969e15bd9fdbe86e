//! `hcddl::app` as a Rust program uses it.

use hcddl::Registry;
use hcddl::app::deploy::{self, Hosts, JoinOptions, Programs, RunOptions, StartOptions};
use hcddl::app::{
    self, CancelToken, Context, Ending, ErrorKind, Event, ReplayOptions, Scenario, SimulateOptions,
    StudyOptions,
};
use std::path::Path;
use std::sync::{Arc, mpsc};

const SMALL: &str = "{topology: flat(2), model: softmax, training: {rounds: 300}}";

fn simulation(text: &str, out: &Path) -> SimulateOptions {
    let mut options = SimulateOptions::new(Scenario::text(text));
    options.out = Some(out.to_owned());
    options
}

fn deployment(hosts: Hosts, out: &Path) -> StartOptions {
    let mut options =
        StartOptions::new(Scenario::text(SMALL), hosts, Programs::new(env!("CARGO_BIN_EXE_hcddl")));
    options.out = Some(out.to_owned());
    options
}

fn cancelled_at(registry: &Registry, when: fn(Event<'_>) -> bool) -> Context<'_> {
    let token = CancelToken::default();
    Context::new(registry).with_cancel_token(token.clone()).with_observer(Arc::new(
        move |event: Event<'_>| {
            if when(event) {
                token.cancel();
            }
        },
    ))
}

#[test]
fn a_cancelled_simulation_resumes_to_the_same_weights() {
    let (registry, folder) = (Registry::default(), tempfile::tempdir().unwrap());
    let cancelled = cancelled_at(&registry, |event| matches!(event, Event::Commit(_)));
    let part = app::simulate(&cancelled, &simulation(SMALL, &folder.path().join("part"))).unwrap();
    assert_eq!(part.ending, Ending::Interrupted);
    let resume = SimulateOptions::resume(&part.dir);
    assert_eq!(app::simulate(&cancelled, &resume).unwrap_err().kind(), ErrorKind::Cancelled);

    let cx = Context::new(&registry);
    let mut changed = resume.clone();
    changed.overrides.seed = Some(9);
    assert_eq!(app::simulate(&cx, &changed).unwrap_err().kind(), ErrorKind::InvalidRequest);
    let resumed = app::simulate(&cx, &resume).unwrap();
    let whole = app::simulate(&cx, &simulation(SMALL, &folder.path().join("whole"))).unwrap();
    assert_eq!(resumed.runs[0].summary.weight_digest, whole.runs[0].summary.weight_digest);
}

#[test]
fn warnings_reach_the_observer() {
    let (registry, folder) = (Registry::default(), tempfile::tempdir().unwrap());
    let (send, warnings) = mpsc::channel();
    let cx = Context::new(&registry).with_observer(Arc::new(move |event: Event<'_>| {
        if let Event::Warning(text) = event {
            send.send(text.to_owned()).unwrap();
        }
    }));
    let mut options = simulation(SMALL, folder.path());
    options.overrides.sets = vec!["training.optimizer=adam".into(), "tiers.global.policy=async".into()];
    app::simulate(&cx, &options).unwrap();
    assert!(warnings.try_iter().any(|text| text.contains("training.optimizer")));
}

#[test]
fn errors_have_a_kind_and_a_location() {
    let (registry, folder) = (Registry::default(), tempfile::tempdir().unwrap());
    let cx = Context::new(&registry);
    let text = "topology: flat(2)\nmodel: softmax\ntraining: {ronds: 3}";
    let error = app::simulate(&cx, &simulation(text, folder.path())).unwrap_err();
    assert_eq!((error.kind(), error.location().unwrap().line), (ErrorKind::InvalidFile, Some(3)));

    let mut study = StudyOptions::new("study.yml");
    study.shard = Some([0, 0]);
    let mut replay = ReplayOptions::new(folder.path());
    replay.sets.push("training.rounds=1".into());
    let mut report = app::ReportOptions::new(folder.path());
    report.dirs.clear();
    for (error, word) in [
        (app::study(&cx, &study).unwrap_err(), "shard"),
        (app::replay(&cx, &replay).unwrap_err(), "`from`"),
        (app::report(&cx, &report).unwrap_err(), "at least one"),
        (deploy::status(&cx, &RunOptions::new(folder.path())).unwrap_err(), "no deployed run"),
    ] {
        assert!(error.kind() == ErrorKind::InvalidRequest && error.to_string().contains(word), "{error}");
    }
}

#[test]
fn a_deployment_is_stopped_fetched_and_resumed() {
    let (registry, folder) = (Registry::default(), tempfile::tempdir().unwrap());
    let cx = Context::new(&registry);
    let mut start = deployment(Hosts::Local, folder.path());
    start.detach = true;
    start.overrides.sets = vec!["training.rounds=10000000".into(), "training.max_time=2min".into()];
    let mut run = RunOptions::new(deploy::start(&cx, &start).unwrap().dir);
    let has_committed = crate::common::eventually(|| {
        let hosts = deploy::status(&cx, &run).unwrap().hosts.into_iter();
        let nodes = hosts.filter_map(|host| host.status).flat_map(|status| status.nodes);
        nodes.filter_map(|node| node.progress).any(|progress| progress.commits > 0)
    });
    assert_eq!(deploy::stop(&cx, &run).unwrap().ending, Ending::Done);
    assert!(has_committed && deploy::fetch(&cx, &run).unwrap().results.unwrap().summary.commits > 0);

    let cancelled = cancelled_at(&registry, |event| matches!(event, Event::Hosts(..)));
    assert_eq!(deploy::resume(&cancelled, &run, &start.programs).unwrap().ending, Ending::Interrupted);
    assert!(deploy::status(&cx, &run).unwrap().record.cleaned);

    // Taking over from another call of this process must not kill the process.
    let _other_call = hcddl::deploy::controller::Hold::take(&run.run, false).unwrap();
    run.take_over = true;
    assert!(deploy::fetch(&cx, &run).unwrap_err().to_string().contains("it is this process"));
}

#[test]
fn waiting_for_devices_can_be_cancelled() {
    let (registry, folder) = (Registry::default(), tempfile::tempdir().unwrap());
    hcddl::deploy::join::write_tokens(folder.path()).unwrap();
    let join = JoinOptions::new("127.0.0.1:0".parse().unwrap(), folder.path().join("controller.token"));
    let cx = cancelled_at(&registry, |event| matches!(event, Event::Note { topic: "waiting", .. }));
    let error = deploy::start(&cx, &deployment(Hosts::Join(join), &folder.path().join("run"))).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Cancelled);
}
