//! `hcddl attack`: what somebody who reads a run's messages can make of them.

use super::replay::is_deployed;
use super::{Ending, ScenarioArgs, Usage, output, session};
use anyhow::Context;
use clap::{Args, Subcommand};
use hcddl_core::domain::NodeId;
use hcddl_deploy::replay::Logs;
use hcddl_deploy::replay::again::{Keep, again};
use hcddl_learn::invert::{Effort, Inversion, Seen};
use hcddl_plan::measure::outcome::{RunnerKind, SimOptions};
use hcddl_plan::plan::{Plan, Role};
use hcddl_plan::registry::Registry;
use hcddl_report::read::run::INVERSION;
use hcddl_sim::eavesdrop::Eavesdropper;
use hcddl_sim::record::RunDir;
use hcddl_sim::run::execute::Tools;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

#[derive(Debug, Args)]
pub struct AttackArgs {
    #[command(subcommand)]
    attack: Attack,
}

#[derive(Debug, Subcommand)]
enum Attack {
    /// Reconstruct a worker's training samples from its update (deep leakage from gradients)
    ///
    /// The run is replayed until the server aggregates that update. The run's report shows the reconstruction.
    Dlg(DlgArgs),
}

#[derive(Debug, Args)]
struct DlgArgs {
    /// The directory of a run
    #[arg(value_name = "RUN_DIR")]
    dir: PathBuf,
    /// The worker to attack [default: the first]
    #[arg(long, value_name = "WORKER")]
    node: Option<String>,
    /// The server's model version that includes the update [default: the first with an update from this worker]
    #[arg(long, value_name = "VERSION")]
    commit: Option<u64>,
    /// Number of optimisation steps
    #[arg(long, value_name = "N", default_value_t = Effort::default().steps, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    steps: u32,
    /// Number of random restarts; the best result is kept
    #[arg(long, value_name = "N", default_value_t = Effort::default().trials, value_parser = clap::value_parser!(u32).range(1..=1000))]
    trials: u32,
    /// Weight of the smoothness prior on neighbouring pixels
    #[arg(long, value_name = "WEIGHT", default_value_t = Effort::default().smoothness)]
    smoothness: f64,
    /// Dataset directory [default: that of the run]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
}

pub fn execute(args: &AttackArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let Attack::Dlg(args) = &args.attack;
    if !(args.smoothness.is_finite() && args.smoothness >= 0.0) {
        return Err(Usage(format!("--smoothness: expected 0 or more, found {}", args.smoothness)).into());
    }
    let scenario = ScenarioArgs { data_dir: args.data_dir.clone(), ..ScenarioArgs::default() };
    let dir = RunDir::open(&args.dir)?;
    let session = session::of_run(dir.path(), &scenario, registry)?;
    let (worker, server) = ends(&session.plan, args.node.as_deref())?;
    let name = |node: NodeId| session.plan.nodes[node.index()].name.as_str();
    let Some((version, seen)) = listen(args, &session, registry, (worker, server))? else {
        let which = args.commit.map_or("any version".to_owned(), |version| format!("version {version}"));
        let text = format!(
            "{} has no update in {which} of {}; see commits.csv for the contributors",
            name(worker),
            name(server)
        );
        return Err(Usage(format!("--commit: {text}")).into());
    };
    let effort =
        Effort { steps: args.steps, trials: args.trials, smoothness: args.smoothness, ..Effort::default() };
    let found =
        seen.and_then(|seen| session.learner().map_err(|e| e.to_string())?.invert(worker, &seen, &effort));
    let found = found.map_err(|why| Usage(format!("{}, version {version}: {why}", name(worker))))?;
    let stem = format!("{INVERSION}{}-{version}", name(worker));
    dir.write(&format!("{stem}.json"), &hcddl_files::json(&found))?;
    let picture = dir.join(&format!("{stem}.png"));
    std::fs::write(&picture, hcddl_report::run::inverted::tiles(&stem, &found).png().0)
        .with_context(|| format!("cannot write `{}`", picture.display()))?;
    output::note("image", &format!("{}: originals above, reconstructions below", picture.display()));
    output::result(&table(&found))?;
    Ok(Ending::Done)
}

/// The worker and its server.
fn ends(plan: &Plan, name: Option<&str>) -> Result<(NodeId, NodeId), Usage> {
    let mut workers = plan.nodes.iter().enumerate().filter(|(_, node)| node.role == Role::Worker);
    let found = match name {
        Some(name) => workers.find(|(_, node)| node.name == name),
        None => workers.next(),
    };
    let Some((index, node)) = found else {
        return Err(Usage(match name {
            Some(name) => format!("--node: expected a worker of the run, found `{name}`"),
            None => "this run has no workers that send updates to a server".to_owned(),
        }));
    };
    match node.parent {
        Some(server) if plan.holders().count() < 2 => Ok((NodeId(index as u32), server)),
        _ => Err(Usage(
            "this attack needs a single server, but the run shards its updates across several servers"
                .to_owned(),
        )),
    }
}

/// What the server read, once more.
fn listen(
    args: &DlgArgs,
    session: &session::Session<'_>,
    registry: &Registry,
    ends: (NodeId, NodeId),
) -> anyhow::Result<Option<(u64, Result<Seen, String>)>> {
    let (plan, learner) = (&session.plan, session.learner()?);
    let enough = Arc::new(AtomicBool::new(false));
    let tools =
        Tools::new(plan, registry, Arc::clone(&learner)).map_err(|error| session.option_error("", error))?;
    let mut ear = Eavesdropper::new(ends, args.commit, tools, Arc::clone(&enough));
    let options = SimOptions { runner: RunnerKind::Direct, ..SimOptions::default() };
    if is_deployed(&args.dir) {
        let logs = Logs::read(&args.dir, plan)?;
        let keep = Keep { order: true, ..Keep::default() };
        let ran = again(plan, None, registry, &learner, &logs, &keep, &options, &mut ear, &enough);
        let caught = ear.caught();
        // Whoever has heard enough does not wait for the end.
        return if caught.is_some() { Ok(caught) } else { Ok(ran.map(|_| None)?) };
    }
    session.run(learner, &options, &mut ear, enough, None)?;
    Ok(ear.caught())
}

fn table(found: &Inversion) -> String {
    let mut text = "class  found  PSNR in dB\n".to_owned();
    for pair in &found.pairs {
        text += &format!("{:>5}  {:>5}  {:>10.1}\n", pair.class, pair.found_class, pair.psnr);
    }
    text + &format!("1 - cosine of the gradients: {:.3e}\n", found.distance)
}
