//! A deployment of a synchronous scenario sends what its simulation counts, and ends with the same weights.

use super::Case;
use anyhow::{Result, ensure};
use hcddl::app::SimulatedRun;
use hcddl::measure::outcome::Summary;
use hcddl::node::Reason;
use hcddl::plan::Plan;

/// Of six workers, with a threshold above one half.
const SURPLUS_SHARES_MAX: u64 = 2;

/// Whether no decision of any node depends on what arrives first.
fn is_synchronous(plan: &Plan) -> bool {
    let follows_speed = |tier: &hcddl::plan::TierPlan| {
        tier.traffic.is_between_children()
            || tier.select.as_ref().is_some_and(|select| ["oort", "tifl"].contains(&select.name.as_str()))
    };
    let gossips = plan
        .peers
        .as_ref()
        .is_some_and(|peers| ["ad_psgd", "gossip"].contains(&peers.algorithm.name.as_str()));
    let may_lose =
        plan.network.reliable || plan.loses_somebody() || plan.codecs.iter().any(|codec| codec.name == "dgt");
    plan.extension().is_synchronous
        && !plan.tiers.iter().any(follows_speed)
        && !gossips
        && !may_lose
        && plan.stop.time.is_none()
}

pub fn check(case: &Case<'_>, simulated: &SimulatedRun) -> Result<bool> {
    let Ok(text) = std::fs::read_to_string(case.path("deployed/summary.json")) else { return Ok(false) };
    let written = hcddl::scenario::load::load(&simulated.dir.join("plan.yml"), &[])?;
    let plan = hcddl::scenario::resolve(&written, &hcddl::Registry::default())?;
    let (deployed, simulated): (Summary, _) = (serde_json::from_str(&text)?, &simulated.summary);
    let ends_early = [&deployed, simulated]
        .iter()
        .any(|run| run.reason != Reason::Rounds || run.metrics.contains_key("stopped_early"));
    if !is_synchronous(&plan) || ends_early && (plan.is_private() || plan.peers.is_some()) {
        return Ok(false);
    }
    // Deployed privacy noise is secret.
    ensure!(plan.is_private() || deployed.weight_digest == simulated.weight_digest, "the weights differ");
    // Training goes on until a target's score is known, so what is sent meanwhile depends on timing.
    // Under client privacy the sample of clients is secret too, and Poisson sampling decides their number.
    let samples_secretly = |tier: &hcddl::plan::TierPlan| {
        tier.private.is_some() && tier.select.as_ref().is_some_and(|select| select.name == "poisson")
    };
    if ends_early || plan.tiers.iter().any(samples_secretly) {
        return Ok(false);
    }
    let traffic = |run: &Summary| (run.messages, run.bytes_up, run.bytes_down, run.bytes_by_tier.clone());
    // Secure aggregation needs only the first shares to unmask, so the run may end before the others are sent.
    let lacks_last_shares = plan.tiers.iter().any(|tier| tier.secure.is_some())
        && deployed.bytes_down == simulated.bytes_down
        && (1..=SURPLUS_SHARES_MAX).contains(&deployed.messages.abs_diff(simulated.messages));
    ensure!(
        traffic(&deployed) == traffic(simulated) || lacks_last_shares,
        "deployed {:?}, simulated {:?}",
        traffic(&deployed),
        traffic(simulated)
    );
    Ok(true)
}
