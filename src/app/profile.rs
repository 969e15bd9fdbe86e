//! Fits the simulator's device and network models to deployed runs.

use crate::app::deploy::StartOptions;
use crate::app::session::{self, Session};
use crate::app::{Context, Ending, Overrides, Usage};
use anyhow::Context as _;
use hcddl_deploy::deploy::trace::observed::Observed;
use hcddl_domain::Time;
use hcddl_files::atomic;
use hcddl_plan::measure::outcome::{RunnerKind, SimOptions};
use hcddl_plan::plan::{Plan, Role};
use hcddl_replay::profile::certificate::{Certificate, Course, Figures, Watch, can_hold_out, count};
use hcddl_replay::profile::{Profile, Rounds, Sample};
use hcddl_runtime::record::rundir::{file, file_name};
use hcddl_runtime::record::utc;
use hcddl_yaml::block;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::SystemTime;

/// A deployed run that is looked at.
struct Seen<'a> {
    dir: PathBuf,
    session: Session<'a>,
    /// Where data files are, if not where the run had them: sizes of shards decide the steps of an epoch.
    data_dir: Option<PathBuf>,
    observed: Observed,
    course: Course,
    /// The moments at which its rounds end.
    ends: Vec<Time>,
}

/// Returns the sections `devices` and `network` of a scenario that behaves like the hosts of a deployed run.
pub fn of_run(
    path: &Path,
    overrides: &Overrides,
    out: Option<&Path>,
    cx: &Context<'_>,
) -> anyhow::Result<String> {
    if !super::replay::is_deployed(path) {
        let dir = path.display();
        let text =
            format!("`{dir}` is not a deployed run: it has no deployment.json; see `hcddl deploy run`");
        return Err(Usage(text).into());
    }
    let (seen, out) = (Seen::read(path, overrides, cx)?, out.unwrap_or(path));
    finish(cx, &seen.profiled(out, cx)?, out)
}

/// Rounds of the run with one worker at a time, for each child of the server that has most.
const ROUNDS_ALONE: usize = 8;
/// Rounds in a row of one child there. After a pause its first messages show a window that grows, not the line.
const TURN: usize = 4;
/// Commits of the run of all at once, for each child of the server that has most.
const COMMITS_TOGETHER: usize = 32;
/// Name of the profile beside its certificate.
const PROFILE: &str = "profile.yml";

/// Two short runs: one worker at a time, for steps, latencies and rates that nobody disturbs; then all at once, each at its own pace,
/// which tells what lines carry together, and in its second half how well all that predicts.
pub fn measure(options: &StartOptions, cx: &Context<'_>) -> anyhow::Result<String> {
    let scenario = &options.overrides;
    let session = session::load(&options.scenario, scenario, cx)?;
    let plan = &session.plan;
    let name = format!("{}-profile-{}", utc::stamp(SystemTime::now()), file_name(&plan.name));
    let out = options.out.clone().unwrap_or(Path::new("runs").join(name));
    let most = plan.nodes.iter().map(|node| node.children.len()).max().unwrap_or(0).max(1);
    let alone = out.join("alone");
    let workers = plan.nodes.iter().filter(|node| node.role == Role::Worker).count();
    let rounds = (ROUNDS_ALONE * most).max(TURN * workers) as u64;
    let one_by_one = format!("policy: {{name: sync, clients: 1}}, select: round_robin({TURN})");
    deploy(options, plan, cx, &alone, &one_by_one, rounds)?;
    let alone = Seen::read(&alone, scenario, cx)?;
    let profile = if most > 1 && plan.peers.is_none() {
        let together = out.join("together");
        deploy(options, plan, cx, &together, "policy: async", (COMMITS_TOGETHER * most) as u64)?;
        let together = Seen::read(&together, scenario, cx)?;
        let fit = |rounds| Profile::fit(plan, alone.sample(Rounds::All), Some(together.sample(rounds)));
        let half = together.ends.len() / 2;
        let fitted_to =
            "one worker at a time and to half of the run of all at once, checked on its second half";
        together.certified(fit, (Rounds::Before(half), Rounds::From(half)), Some(fitted_to), &out, cx)?
    } else {
        alone.profiled(&out, cx)?
    };
    cx.note("measured", &format!("by the runs in {}", out.display()));
    finish(cx, &profile, &out)
}

/// Writes a profile and returns its text.
fn finish(cx: &Context<'_>, profile: &Profile, out: &Path) -> anyhow::Result<String> {
    for pause in &profile.pauses {
        let text = format!(
            "left out a single pause of {} at {}; if these devices pause often, profile a longer run: hcddl profile RUN_DIR",
            pause.span(),
            pause.begin
        );
        cx.warn(&text);
    }
    if let Some(text) = uncertain_rates(profile) {
        cx.warn(&text);
    }
    let text = block::block(&profile.sections());
    put(&out.join(PROFILE), &text)?;
    Ok(text)
}

/// Measurements show what connections did, and those that lose packets may never show what their line can do.
fn uncertain_rates(profile: &Profile) -> Option<String> {
    let lan = &profile.network["lan"];
    let loss = lan["loss"].as_f64().filter(|_| lan.get("rate").or(lan.get("down")).is_some())?;
    Some(format!(
        "{:.2} % of the packets were lost, so the links may not have been saturated and may be faster than measured; if you know their bandwidth, set it in `network.lan` of {PROFILE}",
        100.0 * loss
    ))
}

/// The relative error of the time per round above which a profile comes with a warning.
const ERROR_MAX: f64 = 0.1;
/// By how much the other bottleneck must reduce that error. Less is within the noise of one run.
const IMPROVEMENT_MIN: f64 = 0.01;

fn poor_prediction(error: f64) -> Option<String> {
    (error > ERROR_MAX).then(|| format!(
        "the profile's time per round is off by {:.1} % in its own check, so its predictions are rough; profile a longer run on \
         otherwise idle devices: hcddl profile RUN_DIR",
        100.0 * error
    ))
}

/// Simulates with queues at the NIC and on the access link; returns the better choice and its simulation. The bandwidth alone
/// cannot tell a shaper on the host from a slow link behind it, so the profile's guess only breaks ties.
fn choose_bottleneck<S>(
    profile: &Profile,
    simulate: impl Fn(&Profile) -> anyhow::Result<S>,
    error: impl Fn(&S) -> Option<f64>,
) -> anyhow::Result<(&'static str, S)> {
    let is_line = profile.network["contention"]["bottleneck"] == "line";
    let (guess, other) = if is_line { ("line", "nic") } else { ("nic", "line") };
    let (guessed, changed) = (simulate(profile)?, simulate(&with_bottleneck(profile.clone(), other))?);
    Ok(match (error(&guessed), error(&changed)) {
        (Some(before), Some(after)) if after + IMPROVEMENT_MIN < before => (other, changed),
        _ => (guess, guessed),
    })
}

fn with_bottleneck(mut profile: Profile, bottleneck: &str) -> Profile {
    if let Some(tcp) = profile.network.get_mut("contention").filter(|contention| contention["name"] == "tcp")
    {
        tcp["bottleneck"] = bottleneck.into();
    }
    profile
}

/// Every other round of a simulation is any of its rounds, but its beginning differs from the rest.
fn predicted_figures(course: &Course, rounds: Rounds) -> Option<Figures> {
    course.figures(if matches!(rounds, Rounds::Fitted | Rounds::HeldOut) { Rounds::All } else { rounds })
}

fn put(path: &Path, text: &str) -> anyhow::Result<()> {
    let parent = path.parent().unwrap_or(Path::new("."));
    std::fs::create_dir_all(parent)
        .and_then(|()| atomic::replace(path, text.as_bytes()))
        .with_context(|| format!("cannot write `{}`", path.display()))
}

/// Deploys the scenario with these settings on all tiers for so many rounds.
fn deploy(
    options: &StartOptions,
    plan: &Plan,
    cx: &Context<'_>,
    out: &Path,
    settings: &str,
    rounds: u64,
) -> anyhow::Result<()> {
    let mut target = StartOptions { out: Some(out.to_owned()), ..options.clone() };
    let servers = plan.nodes.iter().filter_map(|node| match node.role {
        Role::Server(tier) | Role::Part(tier) => Some(plan.tiers[usize::from(tier)].name.as_str()),
        Role::Worker | Role::Peer => None,
    });
    let tiers: BTreeSet<&str> = servers.collect();
    let sets = &mut target.overrides.sets;
    sets.extend(tiers.iter().map(|tier| format!("tiers.{tier}={{{settings}}}")));
    sets.push(format!("training.rounds={rounds}"));
    sets.push("training.target_accuracy=null".to_owned());
    sets.push("training.max_time=null".to_owned());
    sets.push("evaluation.every=0".to_owned());
    cx.note("measuring", &format!("{rounds} rounds with `{settings}`"));
    match super::deploy::start(cx, &target)?.ending {
        Ending::Done => Ok(()),
        _ => anyhow::bail!("the run in `{}` did not finish; see its logs", out.display()),
    }
}

impl<'a> Seen<'a> {
    /// A run that was gathered.
    fn read(dir: &Path, overrides: &Overrides, cx: &'a Context<'a>) -> anyhow::Result<Self> {
        let session = session::of_run(dir, &Overrides::default(), cx)?;
        let observed = Observed::read(dir, &session.plan);
        if observed.is_empty() {
            let text = format!(
                "`{}` has no traces of its nodes (nodes/<node>/life0/trace.csv); deploy it again with this version of \
                 hcddl, or fetch it again: hcddl deploy fetch",
                dir.display()
            );
            return Err(Usage(text).into());
        }
        let course = Course::deployed(dir, &session.plan, &observed)
            .with_context(|| format!("cannot read `{}`", dir.join(file::COMMITS).display()))?;
        let data_dir = overrides.data_dir.clone();
        Ok(Self { dir: dir.to_owned(), session, data_dir, observed, ends: course.ends(), course })
    }

    fn sample(&self, rounds: Rounds) -> Sample<'_> {
        Sample { observed: &self.observed, commits: &self.ends, rounds }
    }

    /// The profile of the run, with the certificate of one that was fitted to half of its rounds.
    fn profiled(&self, out: &Path, cx: &Context<'_>) -> anyhow::Result<Profile> {
        let fitted = |rounds| Profile::fit(&self.session.plan, self.sample(rounds), None);
        if can_hold_out(self.ends.len()) {
            let fitted_to = Some("half of the rounds, checked on the others");
            self.certified(fitted, (Rounds::Fitted, Rounds::HeldOut), fitted_to, out, cx)
        } else {
            self.certified(fitted, (Rounds::All, Rounds::All), None, out, cx)
        }
    }

    /// Fits a profile and chooses its bottleneck on some rounds, and checks it on others. Returns the fit to all rounds.
    fn certified(
        &self,
        fit: impl Fn(Rounds) -> Profile,
        (fitted, checked): (Rounds, Rounds),
        fitted_to: Option<&str>,
        out: &Path,
        cx: &Context<'_>,
    ) -> anyhow::Result<Profile> {
        let simulate = |profile: &Profile| self.simulated(&profile.sections(), self.ends.len(), cx);
        let error = |course: &Course| {
            Some(
                (predicted_figures(course, fitted)?.round_s / self.course.figures(fitted)?.round_s - 1.0)
                    .abs(),
            )
        };
        let (bottleneck, predicted) = choose_bottleneck(&fit(fitted), simulate, error)?;
        self.check(cx, &predicted, fitted_to, checked, out)?;
        Ok(with_bottleneck(fit(Rounds::All), bottleneck))
    }

    /// Sets a simulation of the run beside these rounds of it: reports and keeps the certificate.
    fn check(
        &self,
        cx: &Context<'_>,
        predicted: &Course,
        fitted_to: Option<&str>,
        rounds: Rounds,
        out: &Path,
    ) -> anyhow::Result<()> {
        let plan = &self.session.plan;
        let commits = self.ends.len();
        if !plan.injections.is_empty() {
            cx.warn(
                "the fitted times include the run's injections; remove `injections` when you use this profile",
            );
        }
        let predicted = predicted_figures(predicted, rounds);
        let (Some(measured), Some(predicted)) = (self.course.figures(rounds), predicted) else {
            let why = "none: the run, or its simulation, has fewer than two commits, so the profile cannot be validated";
            cx.note("certificate", why);
            return Ok(());
        };
        let certificate = Certificate::new(plan, (fitted_to, count(commits, rounds)), &predicted, &measured);
        let text = certificate.text();
        put(&out.join("certificate.json"), &hcddl_files::json(&certificate))?;
        put(&out.join("certificate.txt"), &text)?;
        text.lines().for_each(|line| cx.note("certificate", line));
        if let Some(text) = poor_prediction(certificate.round_error()) {
            cx.warn(&text);
        }
        Ok(())
    }

    /// The run's scenario, simulated with other devices and another network; gradients take time and are not computed.
    fn simulated(&self, sections: &Value, commits: usize, cx: &Context<'_>) -> anyhow::Result<Course> {
        let sets = vec![
            format!("devices={}", sections["devices"]),
            format!("network={}", sections["network"]),
            format!("training.rounds={commits}"),
            "training.target_accuracy=null".to_owned(),
            "training.max_time=null".to_owned(),
            "expect={}".to_owned(),
        ];
        let options =
            Overrides { sets, timing_only: true, data_dir: self.data_dir.clone(), ..Overrides::default() };
        let session = session::of_run(&self.dir, &options, cx)?;
        let engine = SimOptions { runner: RunnerKind::Direct, ..SimOptions::default() };
        let mut watch = Watch::default();
        let interrupt = Arc::new(AtomicBool::new(false));
        let learner = session.learner_without_samples()?.map_or_else(|| session.learner(), Ok)?;
        session.run(learner, &engine, &mut watch, interrupt, None)?;
        Ok(watch.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bottleneck_that_predicts_better_is_chosen() {
        let chosen = |guess: &str, nic: f64, line: f64| {
            let network = serde_json::json!({"contention": {"name": "tcp", "bottleneck": guess}});
            let profile = Profile { devices: Value::Null, network, pauses: vec![] };
            let simulate = |profile: &Profile| {
                Ok(if profile.network["contention"]["bottleneck"] == "line" { line } else { nic })
            };
            choose_bottleneck(&profile, simulate, |error| Some(*error)).unwrap()
        };
        assert_eq!(chosen("line", 0.09, 0.2), ("nic", 0.09));
        assert_eq!(chosen("nic", 0.2, 0.09), ("line", 0.09));
        assert_eq!(chosen("line", 0.03, 0.035), ("line", 0.035));
    }

    #[test]
    fn a_poor_check_comes_with_a_warning() {
        assert!(poor_prediction(0.2).is_some_and(|text| text.contains("off by 20.0 %")));
        assert_eq!(poor_prediction(0.09), None);
    }

    #[test]
    fn rates_of_lines_that_lose_packets_come_with_a_warning() {
        let warning = |lan| {
            let network = serde_json::json!({"lan": lan});
            uncertain_rates(&Profile { devices: serde_json::json!({}), network, pauses: vec![] })
        };
        let lossy = warning(serde_json::json!({"up": "8mbit", "down": "10mbit", "loss": 0.0049}));
        assert!(lossy.is_some_and(|text| text.starts_with("0.49 % of the packets")));
        assert_eq!(warning(serde_json::json!({"rate": "8mbit"})), None);
        assert_eq!(warning(serde_json::json!({"loss": 0.0049})), None);
    }
}
