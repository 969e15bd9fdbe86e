//! An [`Action`] as an [`Effect`].

use super::notice;
use crate::node::job::JobSpec;
use crate::node::{Action, Actions, Cx, Effect, Effects, Event, Metric, Node, Pause};
use hcddl_domain::NodeId;

/// [`Node::on`] of a built-in node.
pub fn on(node: &mut dyn Node, cx: &Cx, event: Event, out: &mut Effects) {
    let mut actions = Actions::default();
    node.act(cx, event, &mut actions);
    out.0.extend(actions.0.into_iter().filter_map(|action| effect(action, cx.me)));
}

/// What a user's code sees of an action of the node `me`.
#[must_use]
pub fn effect(action: Action, me: NodeId) -> Option<Effect> {
    Some(match action {
        Action::Run { job, work } => Effect::Run { job, work },
        Action::Evaluate { job, request } => Effect::Run { job, work: request.into() },
        Action::Cancel { job, keep_partial } => Effect::Cancel { job, keep_partial },
        Action::Send { to, message } => Effect::Send { to, message },
        Action::SetTimer { after, token } => Effect::SetTimer { after, token },
        Action::ClearTimer(token) => Effect::ClearTimer(token),
        Action::Commit(commit) => Effect::Commit(commit),
        Action::Dropped { from, why } => Effect::Dropped { from, why },
        Action::Noticed { from, what } => Effect::Noticed { from, what },
        Action::Record(metric) => Effect::Record(metric),
        Action::Notify(notice) => Effect::Send { to: me, message: notice::encode(notice) },
        Action::Pause(pause) => Effect::Record(pause.metric()),
        Action::Finish(end) => Effect::Finish(end.into()),
        Action::Warn(_) => return None,
    })
}

/// The reverse of [`effect`].
#[must_use]
pub fn action(effect: Effect, me: NodeId) -> Action {
    match effect {
        Effect::Run { job, work } => match JobSpec::from(work) {
            JobSpec::Work(work) => Action::Run { job, work },
            JobSpec::Evaluate(request) => Action::Evaluate { job, request },
        },
        Effect::Send { to, message } if to == me => {
            notice::decode(&message).map_or(Action::Send { to, message }, Action::Notify)
        }
        Effect::Record(Metric { name, .. }) if name == Pause::COUNT => Action::Pause(Pause::Begins),
        Effect::Record(Metric { name, value }) if name == Pause::SECONDS => {
            Action::Pause(Pause::Ends { seconds: value })
        }
        Effect::Cancel { job, keep_partial } => Action::Cancel { job, keep_partial },
        Effect::Send { to, message } => Action::Send { to, message },
        Effect::SetTimer { after, token } => Action::SetTimer { after, token },
        Effect::ClearTimer(token) => Action::ClearTimer(token),
        Effect::Commit(commit) => Action::Commit(commit),
        Effect::Dropped { from, why } => Action::Dropped { from, why },
        Effect::Noticed { from, what } => Action::Noticed { from, what },
        Effect::Record(metric) => Action::Record(metric),
        Effect::Finish(reason) => Action::Finish((&reason).into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::evaluation::{Notice, report};
    use crate::node::job::Evaluate;
    use crate::node::{End, Reason};
    use hcddl_domain::{Coded, JobId, Params, Version};

    #[test]
    fn newer_actions_survive_a_users_node() {
        let (version, model) = (Version(3), Params::new(vec![1.0]));
        let evaluate = |is_baseline, model| Action::Evaluate {
            job: JobId(1),
            request: Evaluate { version, is_baseline, model },
        };
        let reports = [(NodeId(2), Coded { len: 2, ..report(8, None) })];
        for own in [
            evaluate(false, Some(model.clone())),
            evaluate(true, None),
            Action::Notify(Notice::Asked(version, model.clone())),
            Action::Notify(Notice::Answered(version, model, reports.clone().into())),
            Action::Notify(Notice::Baselines(version, reports.into())),
            Action::Notify(Notice::TrainingEnded(Reason::Target)),
            Action::Pause(Pause::Begins),
            Action::Pause(Pause::Ends { seconds: 1.5 }),
            Action::Finish(End::PauseExpired { cause: "no workers".into(), is_relayed: false }),
        ] {
            assert_eq!(action(effect(own.clone(), NodeId(0)).unwrap(), NodeId(0)), own);
        }
    }
}
