//! The three short deployments of `hcddl profile SCENARIO`.
//!
//! Two have one worker at a time and jobs of different sizes, which gives undisturbed times, latencies and rates. In the
//! third, all work at once on yet another size. It shows what lines carry together, and checks the profile.

use super::{Seen, finish, fit};
use crate::app::deploy::{self, StartOptions};
use crate::app::{Context, Ending, session};
use hcddl_plan::footprint::step_flops;
use hcddl_plan::measure::evaluation::clients;
use hcddl_plan::plan::{Plan, Role};
use hcddl_replay::profile::Rounds;
use hcddl_replay::profile::scaled::has_fixed_pace;
use hcddl_runtime::record::rundir::file_name;
use hcddl_runtime::record::utc;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::SystemTime;

/// Rounds with one worker at a time, for each child of the server that has most.
const ROUNDS_ALONE: usize = 8;
/// Rounds in a row of one child there. After a pause its first messages show a window that grows, not the line.
const TURN: usize = 4;
/// Commits of the run of all at once, for each child of the server that has most.
const COMMITS_TOGETHER: usize = 32;
/// A job of this length is mostly work, not overhead.
const LONG_JOB_S: f64 = 0.1;
/// A larger step than this might not fit into a small device's memory.
const LARGE_STEP_FLOPS: f64 = 5e8;

pub fn measure(options: &StartOptions, cx: &Context<'_>) -> anyhow::Result<String> {
    let session = session::load(&options.scenario, &options.overrides, cx)?;
    session.refuse_app("profile", "time one training call, and set `step_time`")?;
    let plan = &session.plan;
    let name = format!("{}-profile-{}", utc::stamp(SystemTime::now()), file_name(&plan.name));
    let out = options.out.clone().unwrap_or(Path::new("runs").join(name));
    let run = |name: &str, policy: &str, rounds: usize, size: &[String]| {
        cx.note("measuring", format!("{rounds} rounds with `{policy}` {}", size.join(" ")).trim_end());
        let mut target = StartOptions { out: Some(out.join(name)), ..options.clone() };
        target.overrides.sets.extend(settings(plan, policy, rounds).chain(size.iter().cloned()));
        let is_done = deploy::start(cx, &target)?.ending == Ending::Done;
        anyhow::ensure!(is_done, "the run in `{}` did not finish; see its logs", out.join(name).display());
        Seen::read(&out.join(name), &options.overrides, cx)
    };
    let most = plan.nodes.iter().map(|node| node.children.len()).max().unwrap_or(0).max(1);
    let workers = plan.nodes.iter().filter(|node| node.role == Role::Worker).count();
    let rounds = (ROUNDS_ALONE * most).max(TURN * workers);
    let one_by_one = format!("policy: {{name: sync, clients: 1}}, select: round_robin({TURN})");
    let alone = run("alone", &one_by_one, rounds, &[])?;
    let [second, third] = other_sizes(&alone).unwrap_or_default();
    let resized = (!second.is_empty()).then(|| run("resized", &one_by_one, rounds, &second)).transpose()?;
    let profile = if resized.is_some() || most > 1 && plan.peers.is_none() {
        let together = run("together", "policy: async", COMMITS_TOGETHER * most, &third)?;
        let calm: Vec<&Seen<'_>> = [&alone].into_iter().chain(&resized).collect();
        let fitted = |rounds| fit(&calm, Rounds::All, Some(together.sample(rounds)), cx).0;
        let half = together.ends.len() / 2;
        let size = if resized.is_some() { ", whose job size was not fitted" } else { "" };
        let fitted_to = format!(
            "one worker at a time and to half of the run of all at once, checked on its second half{size}"
        );
        together.certified(fitted, (Rounds::Before(half), Rounds::From(half)), Some(&fitted_to), &out, cx)?
    } else {
        alone.profiled(&out, cx)?
    };
    cx.note("measured", &format!("by the runs in {}", out.display()));
    finish(cx, &profile, &out)
}

/// This policy on all tiers, for so many rounds.
fn settings(plan: &Plan, policy: &str, rounds: usize) -> impl Iterator<Item = String> {
    let tiers: BTreeSet<&str> =
        plan.nodes.iter().filter_map(|node| Some(plan.tiers[node.role.tier()?].name.as_str())).collect();
    let tiers = tiers.into_iter().map(move |tier| format!("tiers.{tier}={{{policy}}}"));
    tiers.chain(super::for_rounds(rounds)).chain(["evaluation.every=0".to_owned()])
}

/// The settings of a job size far from that of a run, and of one in between; `None` where the scenario does not decide it.
fn other_sizes(run: &Seen<'_>) -> Option<[Vec<String>; 2]> {
    let (plan, learning) = (&run.session.plan, &run.session.plan.learning);
    let flops = clients(plan).map(|node| step_flops(run.learner.as_ref(), node)).fold(0.0, f64::max);
    if flops == 0.0
        || has_fixed_pace(plan)
        || learning.learner.is_some()
        || learning.environment.is_some()
        || learning.overlap
        || learning.split.is_some()
    {
        return None;
    }
    let mut jobs: Vec<_> = run
        .observed
        .jobs
        .iter()
        .filter(|job| job.label == "train")
        .map(|job| (job.end.since(job.begin), job.count))
        .collect();
    jobs.sort_unstable();
    let (time, steps) =
        jobs.get(jobs.len() / 2).map(|(time, steps)| (time.seconds(), (*steps).max(1) as f64))?;
    let batch = learning.batch;
    // Larger jobs would spend more privacy than the user's own.
    let sizes = if time > LONG_JOB_S && steps >= 4.0 || learning.rule.privacy.is_some() {
        [(batch.div_ceil(2), steps / 8.0), (batch - batch / 4, steps / 2.0)]
    } else if flops > LARGE_STEP_FLOPS {
        [(batch, steps * (LONG_JOB_S / time).clamp(4.0, 64.0)), (batch.div_ceil(2), 2.0 * steps)]
    } else {
        [(4 * batch, steps * (LONG_JOB_S / 4.0 / time).clamp(4.0, 256.0)), (2 * batch, 2.0 * steps)]
    };
    Some(sizes.map(|(batch, steps)| {
        vec![format!("training.batch_size={batch}"), format!("training.local={{steps: {}}}", steps.ceil())]
    }))
}
