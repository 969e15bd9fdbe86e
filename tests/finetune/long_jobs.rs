//! Progress and Ctrl-C within a job.

use super::Project;
use hcddl::app::{self, Context, Event, Scenario, SimulateOptions};
use hcddl_pretrained::Family;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[test]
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

#[test]
fn unfinished_jobs_and_evaluations_are_computed_again_after_a_resume() {
    for last in ["data.test=notes.txt", "sites=sites"] {
        let (project, registry) = (Project::new(Family::Llama), hcddl::Registry::default());
        let sets = ["training.local.steps=20", "evaluation.every=1", "tiers.global.policy=fedbuff(1)", last];
        let whole = project.train("sim", "whole", &sets);
        let flag = Arc::new(AtomicBool::new(false));
        let raised = Arc::clone(&flag);
        let observer =
            move |event: Event<'_>| _ = raised.fetch_or(matches!(event, Event::Commit(_)), Ordering::SeqCst);
        let cx = Context::new(&registry).with_observer(Arc::new(observer)).with_cancel_token(flag.into());
        let mut options = SimulateOptions::new(Scenario::file(project.path("s.yml")));
        (options.out, options.threads, options.overrides.sets) =
            (Some(project.path("run")), 1, sets.map(str::to_owned).into());
        app::simulate(&cx, &options).unwrap();
        let read = |name: &str| std::fs::read(project.path(name)).unwrap();
        assert!(String::from_utf8_lossy(&read("run/checkpoint.bin")).contains("unfinished"));
        let stopped: serde_json::Value = serde_json::from_slice(&read("run/summary.json")).unwrap();
        assert!(stopped["loss"].is_null(), "that would be the loss of another version: {stopped}");
        project.run("sim --resume run --json", &[], true, whole["trace_digest"].as_str().unwrap());
        assert!(
            ["metrics.csv", "model.safetensors"]
                .iter()
                .all(|name| read(&format!("run/{name}")) == read(&format!("whole/{name}")))
        );
    }
}
