//! When the run ends, what is measured, and what is expected of it.

use super::Resolver;
use crate::plan::extension::Extension;
use crate::plan::{EvaluationPlan, Expect, StopPlan};
use crate::scenario::every::Every;
use hcddl_domain::error::UserError;
use hcddl_protocol::node::evaluation::Interval;
use hcddl_protocol::topology::Topology;

/// Rounds when a scenario says nothing about its end.
const ROUNDS_DEFAULT: u64 = 100;

pub(super) fn stop(cx: &mut Resolver<'_>) -> Result<StopPlan, UserError> {
    let training = &cx.file.training;
    let target = training.target_accuracy;
    if let Some(target) = target {
        cx.check((0.0..=1.0).contains(&target), "training.target_accuracy", target, "0 to 1, as in 0.9")?;
    }
    if training.rounds == Some(0) {
        return Err(cx.source.error("training.rounds", "0 rounds", "1 or more", ""));
    }
    let time = training.max_time.map(|duration| duration.0);
    if time.is_some_and(|span| span.0 == 0) {
        return Err(cx.source.error("training.max_time", "the duration is 0", "above 0, as in `10min`", ""));
    }
    let added = cx.source.added();
    let general = added.training.target.as_ref();
    let key = if general.is_some() { "training.target" } else { "training.target_accuracy" };
    if let Some(general) = general {
        general.check(cx.source, key)?;
        if target.is_some() {
            return Err(cx.source.error(
                key,
                "a run has one target",
                "",
                "remove `training.target_accuracy`",
            ));
        }
    }
    if cx.file.flower().is_some_and(|app| app.strategy.is_none()) {
        // A ServerApp evaluates and ends by itself.
        return Ok(StopPlan { rounds: None, time, target_accuracy: target });
    }
    if (target.is_some() || general.is_some()) && training.rounds.is_none() && time.is_none() {
        return Err(cx.source.error(
            key,
            "only the target ends this run, and it may never be reached",
            "",
            "add `training.rounds` or `training.max_time`",
        ));
    }
    if cx.file.timing_only {
        cx.without_effect(key, "a timing-only run has no accuracy");
    }
    let learns_by_acting = cx.file.environment.is_some();
    if learns_by_acting {
        cx.without_effect("training.target_accuracy", "an environment has rewards, no accuracy");
    }
    let rounds = match (training.rounds, time) {
        (None, None) => Some(ROUNDS_DEFAULT),
        (rounds, _) => rounds,
    };
    let target_accuracy = target.filter(|_| !cx.file.timing_only && !learns_by_acting);
    if (target_accuracy.is_some() || general.is_some() && !cx.file.timing_only)
        && cx.file.evaluation.every == 0
    {
        cx.warnings.push(format!(
            "`{key}` is checked at each evaluation, but `evaluation.every: 0` evaluates \
             only at the end; set `evaluation.every: 10`"
        ));
    }
    Ok(StopPlan { rounds, time, target_accuracy })
}

pub(super) fn evaluation(cx: &mut Resolver<'_>, topology: &Topology) -> Result<EvaluationPlan, UserError> {
    let file = &cx.file.evaluation;
    for (i, name) in file.metrics.iter().enumerate() {
        if let Err(error) = cx.registry.metrics.get(name) {
            return Err(cx.source.option_error(&format!("evaluation.metrics.{i}"), error));
        }
    }
    let learns_by_acting = cx.file.environment.is_some();
    let (other, why) = match learns_by_acting {
        true => ("accuracy", "an environment has rewards, no accuracy"),
        false => ("reward", "only an `environment` has rewards"),
    };
    let is_default = !cx.source.has("evaluation.metrics");
    if let Some(i) = file.metrics.iter().position(|name| name == other).filter(|_| !is_default) {
        cx.without_effect(&format!("evaluation.metrics.{i}"), why);
    }
    if cx.file.timing_only && cx.file.has_sites() && !topology.is_peer_graph() {
        // The other keys decide what the sites are asked for.
        for key in [
            "per_node",
            "keep_models",
            "fine_tune",
            "baselines",
            "objective",
            "best",
            "keep",
            "patience",
            "own_models",
        ] {
            cx.without_effect(&format!("evaluation.{key}"), "a timing-only run has nothing to evaluate");
        }
    } else if cx.file.timing_only {
        cx.without_effect("evaluation", "a timing-only run has nothing to evaluate");
    } else if !topology.is_peer_graph() {
        let why = "only peers have models of their own to compare";
        if file.per_node {
            cx.without_effect("evaluation.per_node", why);
        }
        let compares = |name: &String| name.starts_with("consensus") || name == "disagreement";
        if let Some(i) = file.metrics.iter().position(compares) {
            cx.without_effect(&format!("evaluation.metrics.{i}"), why);
        }
    }
    let clients = file.metrics.iter().any(|name| name == "clients") && !topology.is_peer_graph();
    if file.fine_tune > 0 && !clients && !cx.file.timing_only {
        let why = "it applies to the metric `clients` of a server's workers, which this run does not measure";
        cx.without_effect("evaluation.fine_tune", why);
    }
    let interval = cx.source.added().evaluation.every.map(|every| match every {
        Every::Duration(duration) => Interval::Time(duration.0),
        Every::Percent(percent) if topology.is_peer_graph() => Interval::RoundGrowth(percent / 100.0),
        Every::Percent(percent) => Interval::TimeGrowth(percent / 100.0),
    });
    Ok(EvaluationPlan {
        every: if interval.is_some() { 1 } else { file.every },
        at_start: file.at_start,
        metrics: match learns_by_acting && is_default {
            true => vec!["reward".to_owned(), "loss".to_owned()],
            false => file.metrics.clone(),
        },
        per_node: file.per_node && topology.is_peer_graph(),
        before_round: file.before_round,
        keep_models: file.keep_models && !cx.file.timing_only,
        fine_tune: file.fine_tune,
        detailed: Vec::new(),
        baselines: file.baselines && !cx.file.timing_only,
        best: file.best,
        on_validation: false,
        extension: Extension {
            target: cx.source.added().training.target.filter(|_| !cx.file.timing_only),
            evaluation_interval: interval,
            ..Extension::default()
        },
        privacy: Default::default(),
    })
}

pub(super) fn expect(cx: &mut Resolver<'_>) -> Result<Expect, UserError> {
    let expect = &cx.file.expect;
    if let Some(accuracy) = expect.accuracy_min {
        cx.check((0.0..=1.0).contains(&accuracy), "expect.accuracy_min", accuracy, "0 to 1, as in 0.9")?;
    }
    let (key, written, why) = match cx.file.environment {
        Some(_) => ("accuracy_min", expect.accuracy_min, "an environment has rewards, no accuracy"),
        None => ("reward_min", expect.reward_min, "this scenario has no environment, hence no rewards"),
    };
    if written.is_some() {
        let next = if key == "accuracy_min" { "use `reward_min`" } else { "use `accuracy_min`" };
        return Err(cx.source.error(&format!("expect.{key}"), why, "", next));
    }
    if expect.time_to_target_s_max.is_some()
        && cx.file.training.target_accuracy.is_none()
        && cx.source.added().training.target.is_none()
    {
        return Err(cx.source.error(
            "expect.time_to_target_s_max",
            "this scenario has no target",
            "",
            "add `training.target_accuracy`",
        ));
    }
    for (key, digest) in [("weight_digest", &expect.weight_digest), ("trace_digest", &expect.trace_digest)] {
        if let Some(digest) = digest
            && !(digest.len() == 32 && digest.chars().all(|c| c.is_ascii_hexdigit()))
        {
            let allowed = "32 hexadecimal digits, in quotes if they are all decimal";
            return Err(cx.source.error(
                &format!("expect.{key}"),
                format!("expected a digest, found `{digest}`"),
                allowed,
                "",
            ));
        }
    }
    let mut expect = expect.clone();
    if cx.file.timing_only {
        for key in ["accuracy_min", "reward_min", "loss_max", "time_to_target_s_max", "weight_digest"] {
            cx.without_effect(&format!("expect.{key}"), "a timing-only run computes no model");
        }
        expect.accuracy_min = None;
        expect.reward_min = None;
        expect.loss_max = None;
        expect.time_to_target_s_max = None;
        expect.weight_digest = None;
    }
    Ok(expect)
}
