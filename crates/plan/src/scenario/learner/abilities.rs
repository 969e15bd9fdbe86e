//! Matches what the algorithms of a plan need with what its learner can do, before anything is trained.

use crate::plan::Plan;
use crate::registry::Registry;
use crate::scenario::Written;
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;
use hcddl_protocol::policy::local::needs_single_steps;

const CHANGES_STEPS: &str = "changes or measures each local step";

impl Written {
    pub(super) fn check_policies(
        &self,
        plan: &Plan,
        registry: &Registry,
        learner: &dyn Learner,
    ) -> Result<(), UserError> {
        let can = learner.capabilities();
        let refuse = |path: &str, name: &str, need: &str| {
            let message = format!("`{name}` {need}, but the learner runs its own training loop");
            let allowed = "a learner with a method `gradient`, such as `hcddl.torch.learner` without `fit`";
            Err(self.source.error(
                path,
                message,
                allowed,
                "choose an algorithm that only combines models, such as `fedavg`",
            ))
        };
        for (index, tier) in plan.tiers.iter().enumerate() {
            let path = format!("tiers.{}.policy", tier.name);
            let located = |error| self.source.option_error(&path, error);
            if let Some(method) = registry.method_of_tier(tier).map_err(located)? {
                let fitted =
                    method.fitted_to_roles(&learner.tensors(), &learner.statistics()).map_err(located)?;
                if can.has_own_loop && needs_single_steps(&*fitted.unwrap_or(method), learner.params_len()) {
                    return refuse(&path, &tier.policy.name, CHANGES_STEPS);
                }
            }
            let algorithm = plan.extension().algorithms.get(index).copied().flatten();
            if can.has_own_loop && algorithm.is_some_and(|algorithm| algorithm.abilities.collects) {
                return refuse(&path, &tier.policy.name, "ends jobs between two steps");
            }
            // A client that reveals no size before it trains reveals no number of steps either.
            let rule = || {
                registry.folds.resolve(&tier.fold).and_then(|(row, choice)| (row.build)(&choice, registry))
            };
            if can.has_own_loop
                && can.reported_sizes.is_some()
                && rule().is_ok_and(|rule| rule.assumes().is_some_and(|steps| steps.counted))
            {
                return refuse(&path, &tier.policy.name, "needs each client's number of steps");
            }
        }
        if let Some(peers) = plan.peers.as_ref().filter(|_| can.has_own_loop) {
            let built = registry
                .peers
                .resolve(&peers.algorithm)
                .and_then(|(row, choice)| (row.build)(&choice, registry));
            if built.is_ok_and(|algorithm| algorithm.changes_steps()) {
                return refuse("peers.algorithm", &peers.algorithm.name, CHANGES_STEPS);
            }
        }
        Ok(())
    }
}
