//! Keeps a node's privacy ledger on its disk.

use super::{Place, read_count};
use crate::deploy::ledger::{NodeLedger, is_kept_by};
use crate::deploy::node_file;
use crate::deploy::site::Journal;
use crate::deploy::site::budget::Charge;
use hcddl_learn::limits::Refusal;
use hcddl_plan::measure::privacy::Usage;
use hcddl_plan::plan::Plan;
use hcddl_protocol::node::Work;
use hcddl_protocol::node::job::JobSpec;
use hcddl_runtime::record::order::{self, What};
use hcddl_runtime::run::carrier::{Core, Runner};

/// Takes over what earlier incarnations have spent, in place of what the checkpoint says.
pub(super) fn restore<R: Runner>(place: &Place, core: &mut Core<'_, R>) -> anyhow::Result<()> {
    let (me, is_secret) = (place.me, core.factory.noise().is_secret());
    match NodeLedger::read(&place.own)? {
        Some(NodeLedger::DpSgd { usage, seeded }) => {
            anyhow::ensure!(
                !(seeded && is_secret),
                "this run began with seeded noise; start a new run for `deploy.noise: secret`"
            );
            core.account.batches[me.index()] = usage.steps;
            core.account.evaluations.extend((usage.evaluations > 0).then_some((me, usage.evaluations)));
        }
        Some(NodeLedger::Aggregator(ledger)) => _ = core.account.ledgers.insert(me, ledger),
        None if is_kept_by(core.plan, core.node(me)) => {
            if place.life > 0 {
                reconstruct(place, core)?;
            }
            write(place, core, 0)?;
        }
        None => {}
    }
    Ok(())
}

/// Counts what a node has spent under 0.1.0, which kept no ledger.
fn reconstruct<R: Runner>(place: &Place, core: &mut Core<'_, R>) -> anyhow::Result<()> {
    let (_, log) = order::read(&place.own.join(node_file::ORDER))?;
    let has_computed = log.iter().any(|entry| matches!(entry.what, What::Done { .. }));
    anyhow::ensure!(
        !(has_computed && core.factory.noise().is_secret()),
        "the privacy ledger `{}` is missing; restore it, or start a new run",
        place.own.join(node_file::LEDGER).display()
    );
    if has_computed {
        let logged = log.iter().filter(|entry| matches!(entry.what, What::Commit { .. })).count() as u64;
        let commits = core.account.commits;
        core.reconstruct_ledger(place.me, commits, logged.saturating_sub(commits));
    }
    let steps = &mut core.account.batches[place.me.index()];
    *steps = read_count::<u64>(&place.own.join(node_file::SPENT))?.max(*steps);
    Ok(())
}

/// Makes the cost of a job durable. The job must not begin if this fails, or if the site's budget makes it return false.
pub(super) fn record<R: Runner>(place: &Place, core: &Core<'_, R>, work: &JobSpec) -> anyhow::Result<bool> {
    let written = match work {
        JobSpec::Work(Work::Train(train)) if core.plan.learning.rule.privacy.is_some() => {
            let usage = Usage::of(core.plan, core.tools.learner.as_ref(), place.me, train.steps, 0);
            if let Some(why) = (Charge { run: place.run_name(), plan: core.plan, usage }).refusal(true)? {
                let text = format!("the site's rule `budget` ends the run: {why}");
                tracing::warn!("{text}");
                Journal::of_process().inspect(|journal| journal.say(&text));
                return Ok(false);
            }
            write(place, core, train.steps)
        }
        JobSpec::Work(Work::Fold(fold)) if fold.rule.privacy().is_some() => write(place, core, 0),
        JobSpec::Evaluate(job)
            if core.plan.privacy().site_scores.multiplier().is_some()
                && job.model.as_ref().is_some_and(|model| !model.is_empty()) =>
        {
            record_evaluation(place, core.plan)
        }
        _ => Ok(()),
    };
    written.map(|()| true)
}

/// Makes the cost of an evaluation durable. The file keeps its steps, which include those of a job that is still running.
pub(super) fn record_evaluation(place: &Place, plan: &Plan) -> anyhow::Result<()> {
    let Some(NodeLedger::DpSgd { usage, seeded }) = NodeLedger::read(&place.own)? else {
        anyhow::bail!("the privacy ledger `{}` is missing", place.own.join(node_file::LEDGER).display());
    };
    let one = Usage { steps: 0, evaluations: 1, ..usage };
    let why = Charge { run: place.run_name(), plan, usage: one }.refusal(true)?;
    Refusal::unless(why.is_none(), "budget", &why.unwrap_or_default())?;
    NodeLedger::DpSgd { usage: Usage { evaluations: usage.evaluations + 1, ..usage }, seeded }
        .write(&place.own)
}

fn write<R: Runner>(place: &Place, core: &Core<'_, R>, next_steps: u64) -> anyhow::Result<()> {
    let (me, learner) = (place.me, &core.tools.learner);
    let ledger = match core.node(me).role.tier() {
        Some(_) => NodeLedger::Aggregator(core.account.ledgers.get(&me).cloned().unwrap_or_default()),
        None => {
            let mut usage = Usage::counted(core.plan, learner.as_ref(), me, &core.account);
            usage.steps = usage.steps.saturating_add(next_steps);
            NodeLedger::DpSgd { usage, seeded: !core.factory.noise().is_secret() }
        }
    };
    ledger.write(&place.own)
}
