//! `hcddl profile SCENARIO -i INVENTORY`, `hcddl profile RUN_DIR` and `hcddl profile --device`

use super::deploy::{TargetArgs, run_quietly};
use super::device;
use super::session::Session;
use super::{Ending, ScenarioArgs, Usage, output, session};
use anyhow::Context;
use clap::Args;
use hcddl_core::domain::Time;
use hcddl_core::yaml::block;
use hcddl_deploy::deploy::trace::observed::Observed;
use hcddl_deploy::profile::certificate::{Certificate, Course, Figures, Watch, can_hold_out, count};
use hcddl_deploy::profile::{Profile, Rounds, Sample};
use hcddl_files::atomic;
use hcddl_plan::measure::outcome::{RunnerKind, SimOptions};
use hcddl_plan::plan::{Plan, Role};
use hcddl_plan::registry::Registry;
use hcddl_sim::record::rundir::{file, file_name};
use hcddl_sim::record::utc;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::SystemTime;

#[derive(Debug, Args)]
pub struct ProfileArgs {
    #[command(flatten)]
    target: TargetArgs,
    /// Benchmark only this machine (about a minute) and write a device profile for scenarios
    #[arg(long, conflicts_with_all = ["file", "inventory", "inventory_json", "local", "join", "group", "limit"])]
    device: bool,
    /// With --device: number of repetitions, of which the fastest is kept; use more on a busy machine [default: 4]
    #[arg(long, value_name = "N", requires = "device", conflicts_with = "file", value_parser = clap::value_parser!(u16).range(1..=100))]
    passes: Option<u16>,
    /// Output directory for the two calibration runs, the profile and its certificate; must be empty or new [default:
    /// runs/<UTC>-profile-<name>, or the directory of a profiled run]. With --device: a new output file [default:
    /// device.json]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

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

/// Prints the sections `devices` and `network` of a scenario that behaves like some devices: those of a run, or those
/// of an inventory, where a scenario is trained for a moment.
pub fn execute(args: &ProfileArgs, registry: &Registry) -> anyhow::Result<Ending> {
    if args.device {
        return device::measure(args.out.as_deref(), args.passes);
    }
    let path = args.target.file()?;
    if !path.is_dir() {
        return measure(args, registry);
    }
    if !super::replay::is_deployed(path) {
        let dir = path.display();
        let text =
            format!("`{dir}` is not a deployed run: it has no deployment.json; see `hcddl deploy run`");
        return Err(Usage(text).into());
    }
    let (seen, out) = (Seen::read(path, args, registry)?, args.out.as_deref().unwrap_or(path));
    finish(&seen.profiled(out, registry)?, out)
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
fn measure(args: &ProfileArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let scenario = &args.target.scenario;
    let session = session::load(args.target.file()?, scenario, registry)?;
    let plan = &session.plan;
    let name = format!("{}-profile-{}", utc::stamp(SystemTime::now()), file_name(&plan.name));
    let out = args.out.clone().unwrap_or(Path::new("runs").join(name));
    let most = plan.nodes.iter().map(|node| node.children.len()).max().unwrap_or(0).max(1);
    let alone = out.join("alone");
    let workers = plan.nodes.iter().filter(|node| node.role == Role::Worker).count();
    let rounds = (ROUNDS_ALONE * most).max(TURN * workers) as u64;
    let one_by_one = format!("policy: {{name: sync, clients: 1}}, select: round_robin({TURN})");
    deploy(args, plan, registry, &alone, &one_by_one, rounds)?;
    let alone = Seen::read(&alone, args, registry)?;
    let profile = if most > 1 && plan.peers.is_none() {
        let together = out.join("together");
        deploy(args, plan, registry, &together, "policy: async", (COMMITS_TOGETHER * most) as u64)?;
        let together = Seen::read(&together, args, registry)?;
        let fit = |rounds| Profile::fit(plan, alone.sample(Rounds::All), Some(together.sample(rounds)));
        let half = together.ends.len() / 2;
        let fitted_to =
            "one worker at a time and to half of the run of all at once, checked on its second half";
        together.certified(
            fit,
            (Rounds::Before(half), Rounds::From(half)),
            Some(fitted_to),
            &out,
            registry,
        )?
    } else {
        alone.profiled(&out, registry)?
    };
    output::note("measured", &format!("by the runs in {}", out.display()));
    finish(&profile, &out)
}

/// Prints a profile and keeps it.
fn finish(profile: &Profile, out: &Path) -> anyhow::Result<Ending> {
    for pause in &profile.pauses {
        let text = format!(
            "left out a single pause of {} at {}; if these devices pause often, profile a longer run: hcddl profile RUN_DIR",
            pause.span(),
            pause.begin
        );
        output::note("warning", &text);
    }
    if let Some(text) = uncertain_rates(profile) {
        output::note("warning", &text);
    }
    let text = block::block(&profile.sections());
    put(&out.join(PROFILE), &text)?;
    output::result(&text)?;
    Ok(Ending::Done)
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
    args: &ProfileArgs,
    plan: &Plan,
    registry: &Registry,
    out: &Path,
    settings: &str,
    rounds: u64,
) -> anyhow::Result<()> {
    let mut target = args.target.clone();
    let servers = plan.nodes.iter().filter_map(|node| match node.role {
        Role::Server(tier) | Role::Part(tier) => Some(plan.tiers[usize::from(tier)].name.as_str()),
        Role::Worker | Role::Peer => None,
    });
    let tiers: BTreeSet<&str> = servers.collect();
    let sets = &mut target.scenario.sets;
    sets.extend(tiers.iter().map(|tier| format!("tiers.{tier}={{{settings}}}")));
    sets.push(format!("training.rounds={rounds}"));
    sets.push("training.target_accuracy=null".to_owned());
    sets.push("training.max_time=null".to_owned());
    sets.push("evaluation.every=0".to_owned());
    output::note("measuring", &format!("{rounds} rounds with `{settings}`"));
    match run_quietly(target, out, registry)? {
        Ending::Done => Ok(()),
        _ => anyhow::bail!("the run in `{}` did not finish; see its logs", out.display()),
    }
}

impl<'a> Seen<'a> {
    /// A run that was gathered.
    fn read(dir: &Path, args: &ProfileArgs, registry: &'a Registry) -> anyhow::Result<Self> {
        let session = session::of_run(dir, &ScenarioArgs::default(), registry)?;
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
        let data_dir = args.target.scenario.data_dir.clone();
        Ok(Self { dir: dir.to_owned(), session, data_dir, observed, ends: course.ends(), course })
    }

    fn sample(&self, rounds: Rounds) -> Sample<'_> {
        Sample { observed: &self.observed, commits: &self.ends, rounds }
    }

    /// The profile of the run, with the certificate of one that was fitted to half of its rounds.
    fn profiled(&self, out: &Path, registry: &Registry) -> anyhow::Result<Profile> {
        let fitted = |rounds| Profile::fit(&self.session.plan, self.sample(rounds), None);
        if can_hold_out(self.ends.len()) {
            let fitted_to = Some("half of the rounds, checked on the others");
            self.certified(fitted, (Rounds::Fitted, Rounds::HeldOut), fitted_to, out, registry)
        } else {
            self.certified(fitted, (Rounds::All, Rounds::All), None, out, registry)
        }
    }

    /// Fits a profile and chooses its bottleneck on some rounds, and checks it on others. Returns the fit to all rounds.
    fn certified(
        &self,
        fit: impl Fn(Rounds) -> Profile,
        (fitted, checked): (Rounds, Rounds),
        fitted_to: Option<&str>,
        out: &Path,
        registry: &Registry,
    ) -> anyhow::Result<Profile> {
        let simulate = |profile: &Profile| self.simulated(&profile.sections(), self.ends.len(), registry);
        let error = |course: &Course| {
            Some(
                (predicted_figures(course, fitted)?.round_s / self.course.figures(fitted)?.round_s - 1.0)
                    .abs(),
            )
        };
        let (bottleneck, predicted) = choose_bottleneck(&fit(fitted), simulate, error)?;
        self.check(&predicted, fitted_to, checked, out)?;
        Ok(with_bottleneck(fit(Rounds::All), bottleneck))
    }

    /// Sets a simulation of the run beside these rounds of it: prints and keeps the certificate.
    fn check(
        &self,
        predicted: &Course,
        fitted_to: Option<&str>,
        rounds: Rounds,
        out: &Path,
    ) -> anyhow::Result<()> {
        let plan = &self.session.plan;
        let commits = self.ends.len();
        if !plan.injections.is_empty() {
            output::note(
                "warning",
                "the fitted times include the run's injections; remove `injections` when you use this profile",
            );
        }
        let predicted = predicted_figures(predicted, rounds);
        let (Some(measured), Some(predicted)) = (self.course.figures(rounds), predicted) else {
            let why =
                "none: the run, or its simulation, has fewer than two commits, so no round to check with";
            output::note("certificate", why);
            return Ok(());
        };
        let certificate = Certificate::new(plan, (fitted_to, count(commits, rounds)), &predicted, &measured);
        let text = certificate.text();
        put(&out.join("certificate.json"), &hcddl_files::json(&certificate))?;
        put(&out.join("certificate.txt"), &text)?;
        text.lines().for_each(|line| output::note("certificate", line));
        if let Some(text) = poor_prediction(certificate.round_error()) {
            output::note("warning", &text);
        }
        Ok(())
    }

    /// The run's scenario, simulated with other devices and another network; gradients take time and are not computed.
    fn simulated(&self, sections: &Value, commits: usize, registry: &Registry) -> anyhow::Result<Course> {
        let sets = vec![
            format!("devices={}", sections["devices"]),
            format!("network={}", sections["network"]),
            format!("training.rounds={commits}"),
            "training.target_accuracy=null".to_owned(),
            "training.max_time=null".to_owned(),
            "expect={}".to_owned(),
        ];
        let args = ScenarioArgs {
            sets,
            timing_only: true,
            data_dir: self.data_dir.clone(),
            ..ScenarioArgs::default()
        };
        let session = session::of_run(&self.dir, &args, registry)?;
        let options = SimOptions { runner: RunnerKind::Direct, ..SimOptions::default() };
        let mut watch = Watch::default();
        let interrupt = Arc::new(AtomicBool::new(false));
        session.run(session.learner()?, &options, &mut watch, interrupt, None)?;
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
