//! Reconstructs a worker's training samples from its update.

use crate::app::replay::is_deployed;
use crate::app::session::{self, Session};
use crate::app::{Context, Overrides, Usage};
use anyhow::Context as _;
use hcddl_domain::NodeId;
use hcddl_learn::invert::{Effort, Inversion, Seen};
use hcddl_plan::measure::outcome::{RunnerKind, SimOptions};
use hcddl_plan::plan::{Plan, Role};
use hcddl_replay::replay::Logs;
use hcddl_replay::replay::again::{Keep, again};
use hcddl_report::read::run::INVERSION;
use hcddl_runtime::record::RunDir;
use hcddl_runtime::run::execute::Tools;
use hcddl_sim::eavesdrop::Eavesdropper;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// Named like the flags of `hcddl attack dlg`.
pub struct InvertOptions {
    pub dir: PathBuf,
    pub node: Option<String>,
    pub commit: Option<u64>,
    pub effort: Effort,
    pub data_dir: Option<PathBuf>,
}

/// Returns the reconstruction and the path of its image.
pub fn invert(cx: &Context<'_>, options: &InvertOptions) -> anyhow::Result<(Inversion, PathBuf)> {
    let scenario = Overrides { data_dir: options.data_dir.clone(), ..Overrides::default() };
    let dir = RunDir::open(&options.dir)?;
    let session = session::of_run(dir.path(), &scenario, cx)?;
    let (worker, server) = ends(&session.plan, options.node.as_deref())?;
    let name = |node: NodeId| session.plan.nodes[node.index()].name.as_str();
    let Some((version, seen)) = listen(options, &session, cx, (worker, server))? else {
        let which = options.commit.map_or("any version".to_owned(), |version| format!("version {version}"));
        let text = format!(
            "{} has no update in {which} of {}; see commits.csv for the contributors",
            name(worker),
            name(server)
        );
        return Err(Usage(format!("--commit: {text}")).into());
    };

    let found = seen.and_then(|seen| {
        session.learner().map_err(|e| e.to_string())?.invert(worker, &seen, &options.effort)
    });
    let found = found.map_err(|why| Usage(format!("{}, version {version}: {why}", name(worker))))?;
    let stem = format!("{INVERSION}{}-{version}", name(worker));
    dir.write(&format!("{stem}.json"), &hcddl_files::json(&found))?;
    let picture = dir.join(&format!("{stem}.png"));
    std::fs::write(&picture, hcddl_report::run::inverted::tiles(&stem, &found).png().0)
        .with_context(|| format!("cannot write `{}`", picture.display()))?;
    Ok((found, picture))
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
    options: &InvertOptions,
    session: &Session<'_>,
    cx: &Context<'_>,
    ends: (NodeId, NodeId),
) -> anyhow::Result<Option<(u64, Result<Seen, String>)>> {
    let (plan, learner) = (&session.plan, session.learner()?);
    let enough = Arc::new(AtomicBool::new(false));
    let tools = Tools::new(plan, cx.registry, Arc::clone(&learner))
        .map_err(|error| session.option_error("", error))?;
    let mut ear = Eavesdropper::new(ends, options.commit, tools, Arc::clone(&enough));
    let engine = SimOptions { runner: RunnerKind::Direct, ..SimOptions::default() };
    if is_deployed(&options.dir) {
        let logs = Logs::read(&options.dir, plan)?;
        let keep = Keep { order: true, ..Keep::default() };
        let ran = again(plan, None, cx.registry, &learner, &logs, &keep, &engine, &mut ear, &enough);
        let caught = ear.caught();
        // Whoever has heard enough does not wait for the end.
        return if caught.is_some() { Ok(caught) } else { Ok(ran.map(|_| None)?) };
    }
    session.run(learner, &engine, &mut ear, enough, None)?;
    Ok(ear.caught())
}
