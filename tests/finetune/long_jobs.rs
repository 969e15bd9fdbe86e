//! Progress and Ctrl-C within a job.

use super::Project;
use hcddl::app::{self, Context, Event, Scenario, SimulateOptions};
use hcddl_domain::sweep;
use hcddl_pretrained::Family;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[test]
#[ignore = "gate: takes many seconds"]
fn a_job_of_days_shows_its_steps_and_ends_on_ctrl_c() {
    for command in ["sim", "deploy --local"] {
        let project = Project::new(Family::Llama);
        let line = format!("{command} s.yml --out run --set training.local.steps=900000000");
        let mut program = Command::new(env!("CARGO_BIN_EXE_hcddl"));
        program.args(line.split(' ')).current_dir(&project.0).env("HOME", project.0.path());
        let mut child = program.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
        let has_steps =
            lines.by_ref().take(40).any(|line| line.contains("worker1 step ") && line.contains("/900000000"));
        Command::new("kill").args(["-INT", &child.id().to_string()]).status().unwrap();
        let rest: Vec<_> = lines.collect();
        assert!(child.wait().unwrap().code() == Some(130) && has_steps, "{command}: {rest:?}");
    }
}

/// Interrupts a run within a job of its second round.
fn is_interrupted(project: &Project, sets: &[String]) -> bool {
    let (flag, has_commit, registry) =
        (Arc::new(AtomicBool::new(false)), AtomicBool::new(false), hcddl::Registry::default());
    let raised = Arc::clone(&flag);
    let observer = move |event: Event<'_>| {
        let is_late = has_commit.fetch_or(matches!(event, Event::Commit(_)), Ordering::SeqCst);
        raised.fetch_or(
            is_late && matches!(event, Event::Working(text) if text.contains("worker1 step")),
            Ordering::SeqCst,
        );
    };
    let cx =
        Context::new(&registry).with_observer(Arc::new(observer)).with_cancel_token(Arc::clone(&flag).into());
    let mut options = SimulateOptions::new(Scenario::file(project.path("s.yml")));
    (options.out, options.threads, options.overrides.sets) = (Some(project.path("run")), 1, sets.into());
    let _ = std::fs::remove_dir_all(project.path("run"));
    app::simulate(&cx, &options).unwrap();
    flag.load(Ordering::SeqCst)
}

#[test]
fn unfinished_jobs_and_evaluations_are_computed_again_after_a_resume() {
    for last in sweep::sample(2, ["data.test=notes.txt", "sites=sites"]) {
        let project = Project::new(Family::Llama);
        // Steps are shown once a job has kept the run waiting, so the job grows until it does.
        let sets = |steps: u32| {
            [&format!("training.local.steps={steps}"), "training.rounds=2", "evaluation.every=1", last]
                .map(str::to_owned)
        };
        let sets = (6..16).map(|power| sets(1 << power)).find(|sets| is_interrupted(&project, sets)).unwrap();
        let whole = project.train("sim", "whole", &sets.each_ref().map(String::as_str));
        let read = |name: &str| std::fs::read(project.path(name)).unwrap();
        assert!(String::from_utf8_lossy(&read("run/checkpoint.bin")).contains("unfinished"));
        project.run("sim --resume run --json", &[], true, whole["trace_digest"].as_str().unwrap());
        assert!(
            ["metrics.csv", "model.safetensors"]
                .iter()
                .all(|name| read(&format!("run/{name}")) == read(&format!("whole/{name}")))
        );
    }
}
