//! `hcddl replay RUN_DIR`

use super::{Ending, ScenarioArgs, Usage, output, session};
use anyhow::Context;
use clap::{Args, ValueEnum};
use hcddl_core::node::Reason;
use hcddl_deploy::replay::{Difference, Logs, Replayed, Until, replay, state_text};
use hcddl_plan::measure::outcome::{RunnerKind, Silent, SimOptions, Summary};
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use hcddl_sim::record::RunDir;
use hcddl_sim::record::rundir::file;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

#[derive(Debug, Args)]
pub struct ReplayArgs {
    /// The directory of a deployed or simulated run
    #[arg(value_name = "RUN_DIR")]
    pub(super) dir: PathBuf,
    /// Stop after N inputs of a node and show its state, such as `global:120`
    #[arg(long, value_name = "NODE:N")]
    until: Option<String>,
    /// Event order: as recorded, or determined by the durations [default: kept]
    #[arg(long, value_enum, conflicts_with = "until")]
    pub(super) order: Option<OrderArg>,
    /// Source of job and message durations [default: modelled, or recorded with `--order emergent`]
    #[arg(long, value_enum, conflicts_with = "until")]
    pub(super) clock: Option<ClockArg>,
    /// What-if analysis: replay N inputs of a node, then continue with the --set overrides
    #[arg(long, value_name = "NODE:N", conflicts_with_all = ["until", "order"])]
    pub(super) from: Option<String>,
    /// Override tiers, network, faults, evaluation or stopping criteria after --from
    #[arg(long = "set", value_name = "KEY=VALUE", requires = "from")]
    pub(super) sets: Vec<String>,
    /// Output directory, as for `hcddl sim`; must be empty or new [default: write nothing]
    #[arg(long, value_name = "DIR", conflicts_with = "until")]
    pub(super) out: Option<PathBuf>,
    /// Threads that compute gradients; 0 for all cores
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::value_parser!(u16).range(0..=1024))]
    pub(super) threads: u16,
    /// Dataset directory [default: that of the run]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum OrderArg {
    /// The recorded order
    Kept,
    /// The order that results from the durations
    Emergent,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ClockArg {
    /// Durations measured in the run
    Recorded,
    /// Durations modelled by the scenario
    Modelled,
}

pub fn execute(args: &ReplayArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let scenario = ScenarioArgs { data_dir: args.data_dir.clone(), ..ScenarioArgs::default() };
    if !is_deployed(&args.dir) {
        return simulated(args, &scenario, registry);
    }
    if args.order.is_some() || args.clock.is_some() || args.from.is_some() || args.out.is_some() {
        return super::again::execute(args, &scenario, registry);
    }
    let session = session::of_run(&args.dir, &scenario, registry)?;
    let plan = &session.plan;
    hcddl_deploy::replay::check_replayable(plan).map_err(|error| Usage(error.to_string()))?;
    let until = args.until.as_deref().map(|text| parse_event("--until", text, plan)).transpose()?;
    let logs = Logs::read(&args.dir, plan)?;
    let learner = session.learner()?;
    session.check_inputs(Some(learner.as_ref()))?;
    let started = Instant::now();
    let replayed = replay(plan, registry, learner, &logs, usize::from(args.threads), until)
        .inspect_err(|_| session.explain_difference())?;
    if let Some(state) = &replayed.state {
        output::result(&(state_text(state) + "\n"))?;
    }
    report(plan, &replayed, logs.end().seconds(), started.elapsed().as_secs_f64());
    Ok(ending(&session, replayed.divergence.is_none()))
}

fn ending(session: &session::Session<'_>, is_reproduced: bool) -> Ending {
    if is_reproduced {
        return Ending::Done;
    }
    session.explain_difference();
    Ending::Failed
}

/// Whether a directory is that of a deployed run.
pub(super) fn is_deployed(dir: &Path) -> bool {
    dir.join("deployment.json").is_file()
}

/// Reads `NODE:N`.
pub(super) fn parse_event(option: &str, text: &str, plan: &Plan) -> Result<Until, Usage> {
    let parsed = text.rsplit_once(':').and_then(|(name, inputs)| {
        let node = plan.nodes.iter().position(|node| node.name == name)?;
        Some(Until { node: hcddl_core::domain::NodeId(node as u32), inputs: inputs.parse().ok()? })
    });
    parsed.ok_or_else(|| {
        Usage(format!(
            "{option}: expected a node of the run and a number of inputs, as in `global:120`, found `{text}`"
        ))
    })
}

fn report(plan: &Plan, replayed: &Replayed, real: f64, took: f64) {
    let name = |node: hcddl_core::domain::NodeId| &plan.nodes[node.index()].name;
    let Replayed { events, commits, .. } = replayed;
    output::note("replayed", &format!("{events} inputs; {commits} commits have the digests of the run"));
    if let Some(digest) = replayed.digest {
        output::note("model", &digest.to_string());
    }
    output::note(
        "time",
        &format!("{took:.2} s for a run of {real:.2} s: {:.1} times faster", real / took.max(1e-9)),
    );
    for cut in &replayed.cut {
        let text = format!("{} entries of {} are left: it waits for {}", cut.left, name(cut.node), cut.why);
        output::note("not executed", &text);
    }
    if let Some(divergence) = &replayed.divergence {
        let what = match &divergence.what {
            Difference::Model { version, logged, computed } => {
                format!("version {} has the digest {computed}, the run had {logged}", version.0)
            }
            Difference::Commit(text) => text.clone(),
            Difference::Job(job) => format!("job {job} ended in the run and was not begun now"),
        };
        let (node, position) = (name(divergence.node), divergence.position);
        output::note("first divergence", &format!("{node}, entry {position} at {}: {what}", divergence.now));
    }
}

/// A simulated run is repeated by its scenario and seeds alone.
fn simulated(args: &ReplayArgs, scenario: &ScenarioArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let dir = RunDir::open(&args.dir)?;
    let led = args.order.is_some() || args.clock.is_some() || args.from.is_some() || args.out.is_some();
    if args.until.is_some() || led {
        let text = "--until, --order, --clock, --from and --out need the order logs of a deployed run; this one was \
                    simulated: `hcddl sim` with its plan.yml and --set tries something else";
        return Err(Usage(text.to_owned()).into());
    }
    let session = session::of_run(dir.path(), scenario, registry)?;
    let before = summary(&dir.join(file::SUMMARY))?;
    if before.reason == Reason::Interrupted {
        let text = format!(
            "the run was interrupted: `hcddl sim --resume {}` ends it, then it can be repeated",
            args.dir.display()
        );
        return Err(Usage(text).into());
    }
    let learner = session.learner()?;
    session.check_inputs(Some(learner.as_ref()))?;
    let options = SimOptions {
        threads: usize::from(args.threads),
        runner: RunnerKind::Direct,
        ..SimOptions::default()
    };
    let interrupt = Arc::new(AtomicBool::new(false));
    let again = session.run(learner, &options, &mut Silent, interrupt, None)?.summary;
    let mut equal = true;
    for (what, was, is) in [
        ("trace", &before.trace_digest, &again.trace_digest),
        ("weights", &before.weight_digest, &again.weight_digest),
    ] {
        equal &= was == is;
        let verdict =
            if was == is { "the digest of the run".to_owned() } else { format!("the run had {was}") };
        output::note(what, &format!("{is}: {verdict}"));
    }
    Ok(ending(&session, equal))
}

fn summary(path: &Path) -> anyhow::Result<Summary> {
    let text = std::fs::read_to_string(path)
        .with_context(|| format!("cannot read `{}`: the run has not ended", path.display()))?;
    serde_json::from_str(&text).with_context(|| format!("`{}` is damaged", path.display()))
}
