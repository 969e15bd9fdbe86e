//! Simulates a variant of a deployed run, with another order, other durations or other settings.

use crate::app::replay::{Replay, ReplayClock, ReplayOptions, ReplayOrder, parse_event};
use crate::app::{Context, Ending, Overrides, session, simulate};
use hcddl_deploy::deploy::remote::quote;
use hcddl_plan::measure::outcome::{Observer, RunnerKind, Silent, SimOptions};
use hcddl_plan::plan::Plan;
use hcddl_replay::replay::again::{self, Keep};
use hcddl_replay::replay::{Logs, ReplayError};
use hcddl_runtime::record::repeat::Repeat;
use hcddl_runtime::record::rundir::file;
use hcddl_runtime::record::{Recorder, RecorderOptions, RunDir};
use hcddl_sim::sim::Simulated;
use hcddl_sim::sim::order_gate::Kept;

pub(super) fn execute(
    options: &ReplayOptions,
    scenario: &Overrides,
    cx: &Context<'_>,
) -> anyhow::Result<Replay> {
    let session = session::of_run(&options.dir, scenario, cx)?;
    let other = Overrides { sets: options.sets.clone(), ..scenario.clone() };
    let changed =
        (!options.sets.is_empty()).then(|| session::of_run(&options.dir, &other, cx)).transpose()?;
    let plan = &session.plan;
    super::replay::check_replayable(&options.dir, plan)?;
    let until = options.from.as_deref().map(|text| parse_event("--from", text, plan)).transpose()?;
    let order = options.order.unwrap_or(ReplayOrder::Kept) == ReplayOrder::Kept;
    let clock = options.clock.unwrap_or(if order { ReplayClock::Modelled } else { ReplayClock::Recorded });
    let keep = Keep { order, durations: clock == ReplayClock::Recorded, until };
    let logs = Logs::read(&options.dir, plan)?;
    let learner = session.learner()?;
    session.check_inputs(Some(learner.as_ref()))?;
    let engine = SimOptions { threads: options.threads, runner: RunnerKind::Direct, ..SimOptions::default() };
    let flag = cx.interrupt();
    let new_plan = changed.as_ref().map(|changed| &changed.plan);
    let run = |observer: &mut dyn Observer| -> Result<(Simulated, Kept), ReplayError> {
        again::simulate(plan, new_plan, cx.registry, &learner, &logs, &keep, &engine, observer, &flag)
            .inspect_err(|_| session.explain_difference())
    };
    let done = match &options.out {
        None => run(&mut Silent)?,
        Some(out) => {
            let dir = RunDir::create(Some(out), &plan.name)?;
            let variant = changed.as_ref().unwrap_or(&session);
            variant.record_variant(&dir, learner.as_ref())?;
            let text = variant.effective()?;
            dir.write(file::PLAN, &text)?;
            let mut recorder = Recorder::create(&dir, plan, RecorderOptions::default())?.with_monitor(plan);
            let command: Vec<String> =
                std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
            let again: Vec<String> = command.iter().map(|word| quote(word)).collect();
            let seeds = [plan.seeds.data, plan.seeds.init, plan.seeds.interleaving];
            let mut repeat = Repeat::new(command, dir.path(), &text, seeds);
            repeat.repeat = again.join(" ");
            let mut done = run(&mut recorder)?;
            simulate::finish(&dir, &variant.plan, recorder, &mut repeat, learner.as_ref(), &mut done.0)?;
            done.0.record.new_warnings().for_each(|warning| cx.warn(warning));
            cx.note("run directory", &dir.path().display().to_string());
            done
        }
    };
    let mut result = Replay::new(Ending::of(&done.0.record.end));
    describe(&mut result, plan, &keep, &done, logs.end().seconds());
    result.summary = Some(done.0.record.summary());
    Ok(result)
}

fn describe(result: &mut Replay, plan: &Plan, keep: &Keep, (done, kept): &(Simulated, Kept), real: f64) {
    if keep.order {
        let until = keep.until.map_or(String::new(), |until| {
            format!(", until input {} of {}", until.inputs, plan.nodes[until.node.index()].name)
        });
        let text = format!(
            "{} inputs in the order of the run{until}; {} commits have its digests",
            kept.inputs, kept.commits
        );
        result.note("order", text);
    }
    let virtual_time = done.record.time_s.unwrap_or(0.0);
    let text = if keep.durations {
        "jobs and messages took as long as in the run"
    } else {
        "jobs and messages took as long as modelled"
    };
    result.note("clock", format!("{text}: {virtual_time:.3} s; the run took {real:.3} s"));
}
