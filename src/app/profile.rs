//! Fits the simulator's device and network models to deployed runs.

mod measure;

pub use measure::measure;

use crate::app::session::{self, Session};
use crate::app::{Context, Overrides, Usage};
use anyhow::Context as _;
use hcddl_deploy::deploy::trace::observed::Observed;
use hcddl_domain::Time;
use hcddl_files::atomic;
use hcddl_learn::Learner;
use hcddl_plan::measure::outcome::{RunnerKind, SimOptions};
use hcddl_replay::profile::certificate::{Certificate, Course, Figures, Watch, can_hold_out, count};
use hcddl_replay::profile::scaled::{self, Workload};
use hcddl_replay::profile::{Profile, Rounds, Sample};
use hcddl_runtime::record::rundir::file;
use hcddl_yaml::block;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// A deployed run that is looked at.
struct Seen<'a> {
    dir: PathBuf,
    session: Session<'a>,
    /// Where data files are, if not where the run had them: sizes of shards decide the steps of an epoch.
    data_dir: Option<PathBuf>,
    learner: Arc<dyn Learner>,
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

/// Name of the profile beside its certificate.
const PROFILE: &str = "profile.yml";

/// Settings that end a run after so many rounds and no earlier.
fn for_rounds(rounds: usize) -> impl Iterator<Item = String> {
    let unset = ["target_accuracy", "target", "max_time"].map(|key| format!("training.{key}=null"));
    unset.into_iter().chain([format!("training.rounds={rounds}")])
}

/// Fits links to the first run and devices to all. Also returns whether their jobs had only one size.
fn fit(runs: &[&Seen<'_>], rounds: Rounds, crowded: Option<Sample<'_>>, cx: &Context<'_>) -> (Profile, bool) {
    let profile = Profile::fit(&runs[0].session.plan, runs[0].sample(rounds), crowded);
    let workloads = runs.iter().map(|run| Workload {
        dir: &run.dir,
        plan: &run.session.plan,
        learner: run.learner.as_ref(),
        sample: run.sample(rounds),
    });
    match scaled::fit(&workloads.collect::<Vec<_>>(), cx.registry) {
        Some(scaled) => (Profile { devices: scaled.devices, ..profile }, scaled.has_one_size),
        None => (profile, false),
    }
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
    if profile.devices["workers"].get("step_time").is_some() {
        cx.warn("the learner states no cost, so the profile's `step_time` holds only for this model and batch size");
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
/// The same for the time of a training job.
const JOB_ERROR_MAX: f64 = 0.33;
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
        let timed = session::of_run(
            dir,
            &Overrides { timing_only: true, data_dir: data_dir.clone(), ..Overrides::default() },
            cx,
        )?;
        let learner = timed.learner_without_samples()?.map_or_else(|| timed.learner(), Ok)?;
        Ok(Self { dir: dir.to_owned(), session, data_dir, learner, observed, ends: course.ends(), course })
    }

    fn sample(&self, rounds: Rounds) -> Sample<'_> {
        Sample { observed: &self.observed, commits: &self.ends, rounds }
    }

    /// The profile of the run, with the certificate of one that was fitted to half of its rounds.
    fn profiled(&self, out: &Path, cx: &Context<'_>) -> anyhow::Result<Profile> {
        let fitted = |rounds| fit(&[self], rounds, None, cx).0;
        if fit(&[self], Rounds::All, None, cx).1 {
            cx.note("devices", "all jobs had one size, so their overhead is an estimate; `hcddl profile SCENARIO` measures two sizes");
        }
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
        simulated: &Course,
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
        let predicted = predicted_figures(simulated, rounds);
        let (Some(measured), Some(predicted)) = (self.course.figures(rounds), predicted) else {
            let why = "none: the run, or its simulation, has fewer than two commits, so the profile cannot be validated";
            cx.note("certificate", why);
            return Ok(());
        };
        let mut certificate =
            Certificate::new(plan, (fitted_to, count(commits, rounds)), &predicted, &measured);
        if let Some(error) =
            certificate.compare_jobs(simulated, &self.course).filter(|error| *error > JOB_ERROR_MAX)
        {
            cx.warn(&format!("the profile's time per training job is off by {:.0} % in its own check; do the nodes share processors?", 100.0 * error));
        }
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
        let own = [
            format!("devices={}", sections["devices"]),
            format!("network={}", sections["network"]),
            "expect={}".to_owned(),
        ];
        // The fitted times hold the injections already.
        let sets = own.into_iter().chain(for_rounds(commits)).chain(["injections=[]".to_owned()]).collect();
        let options =
            Overrides { sets, timing_only: true, data_dir: self.data_dir.clone(), ..Overrides::default() };
        let session = session::of_run(&self.dir, &options, cx)?;
        let engine = SimOptions { runner: RunnerKind::Direct, ..SimOptions::default() };
        let mut watch = Watch::default();
        let interrupt = Arc::new(AtomicBool::new(false));
        session.run(Arc::clone(&self.learner), &engine, &mut watch, interrupt, None)?;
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
