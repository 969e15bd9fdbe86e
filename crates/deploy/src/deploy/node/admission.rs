//! A registered device decides whether it takes part in a run, and tells its owner.

use super::{Place, inputs, learner};
use crate::deploy::Deployment;
use crate::deploy::site::budget::Charge;
use crate::deploy::site::{Journal, Policy};
use hcddl_domain::{NodeId, Params};
use hcddl_learn::disclosure::Gate;
use hcddl_learn::limits::Refusal;
use hcddl_plan::factory::Factory;
use hcddl_plan::measure::privacy::Usage;
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use std::path::Path;

/// Every node passes here before it reads data, whether or not the controller has asked first.
pub(super) fn check(
    place: &Place,
    deployment: &Deployment,
    plan: &Plan,
    registry: &Registry,
) -> Result<(), Refusal> {
    Policy::of_process().map_or(Ok(()), |policy| policy.check(plan, &deployment.settings, place.me, registry))
}

/// That of a node which trains on its owner's data.
pub(super) fn gate(plan: &Plan, me: NodeId) -> Option<Gate> {
    let is_site =
        plan.reads_local_data() && plan.learning.learner.is_none() && plan.nodes[me.index()].shard.is_some();
    Policy::of_process().filter(|_| is_site).map(|policy| policy.limits().gate)
}

pub(super) fn announce(place: &Place, plan: &Plan) -> std::io::Result<()> {
    let Some(journal) = Journal::of_process() else { return Ok(()) };
    let node = &plan.nodes[place.me.index()];
    let tier = node.parent.and_then(|parent| plan.nodes[parent.index()].role.tier());
    let [masks, noise] =
        [tier.is_some_and(|tier| plan.tiers[tier].secure.is_some()), plan.learning.rule.privacy.is_some()]
            .map(|has| if has { "with" } else { "without" });
    let rounds = plan.stop.rounds.map_or(String::new(), |rounds| format!(" for {rounds} rounds"));
    journal.say(&format!(
        "run {}: {} trains `{}`{rounds}, {masks} secure aggregation and {noise} DP-SGD",
        place.run_name(),
        node.name,
        plan.learning.model.name
    ));
    journal.keep_scenario(&place.run)
}

/// Refuses a run that is installed in `dir` before any host starts it.
///
/// # Errors
/// It breaks a rule of this device.
pub fn admit(dir: &Path, host: &str, registry: &Registry) -> anyhow::Result<()> {
    let decide = || {
        let (deployment, (written, plan)) = (Deployment::read(dir)?, inputs::scenario(dir, registry)?);
        let own = (0..plan.nodes.len() as u32)
            .map(NodeId)
            .zip(&deployment.nodes)
            .filter(|(_, node)| node.host == host);
        for (me, node) in own {
            let place = Place { run: dir.to_owned(), own: dir.join("nodes").join(&node.name), me, life: 0 };
            check(&place, &deployment, &plan, registry)?;
            // A run that is resumed may only have its last evaluation left.
            if Policy::of_process().is_some_and(Policy::has_budget)
                && plan.nodes[me.index()].shard.is_some()
                && !place.own.exists()
            {
                let learner = learner(&place, &deployment, &written, &plan, registry)?;
                let steps =
                    Factory::new(&plan, registry, learner.as_ref(), Params::absent(learner.params_len()))
                        .steps(me);
                let usage = Usage::of(&plan, learner.as_ref(), me, steps, 0);
                let why = Charge { run: place.run_name(), plan: &plan, usage }.refusal(false)?;
                Refusal::unless(why.is_none(), "budget", &why.unwrap_or_default())?;
            }
        }
        anyhow::Ok(())
    };
    decide().inspect_err(|error| {
        Journal::of_process().iter().for_each(|journal| journal.say(&format!("{error:#}")))
    })
}
