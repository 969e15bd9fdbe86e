//! A deployment of a synchronous scenario sends what its simulation counts, and ends with the same weights.

use super::Case;
use anyhow::{Result, ensure};
use hcddl::app::SimulatedRun;
use hcddl::measure::outcome::Summary;
use hcddl::node::Reason;
use hcddl::plan::Plan;
use hcddl::report::read::timeline::Timeline;

/// Whether no decision of any node depends on what arrives first.
pub fn is_synchronous(plan: &Plan) -> bool {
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
    let plan = case.plan()?;
    let (deployed, simulated): (Summary, _) = (serde_json::from_str(&text)?, &simulated.summary);
    let ends_early = [&deployed, simulated]
        .iter()
        .any(|run| run.reason != Reason::Rounds || plan.stop.rounds > Some(run.commits));
    if !is_synchronous(&plan)
        || !simulated.reason.is_complete()
        || ends_early && (plan.is_private() || plan.peers.is_some())
    {
        return Ok(false);
    }
    // Deployed privacy noise is secret.
    ensure!(plan.is_private() || deployed.weight_digest == simulated.weight_digest, "the weights differ");
    // Training goes on until a target's score is known, so what is sent meanwhile depends on timing.
    // Under client privacy the sample of clients is secret too, and Poisson sampling decides their number.
    let samples_secretly = |tier: &hcddl::plan::TierPlan| {
        tier.private.is_some() && tier.select.as_ref().is_some_and(|select| select.name == "poisson")
    };
    // Sites that evaluate by the clock do so more often in a slower run.
    let evaluates_by_clock = plan.learning.sites.is_some()
        && plan.peers.is_none()
        && plan.extension().evaluation_interval.is_some();
    if ends_early || evaluates_by_clock || plan.tiers.iter().any(samples_secretly) {
        return Ok(false);
    }
    let mut expected = simulated.clone();
    // A round is unmasked with the first shares, and a slower client gives up its own when that round is over.
    // The difference must then be a whole number of exactly these messages.
    let timeline = Timeline::read(&case.path("run/timeline.json"))?;
    if let Some(share) = timeline.spans.iter().rfind(|span| span.label == "secure_open") {
        let count = deployed.messages as i64 - simulated.messages as i64;
        let surplus =
            plan.tiers.iter().find_map(|tier| tier.secure).map_or(0.0, |secure| 1.0 - secure.threshold);
        ensure!(count.abs() as f64 <= surplus * simulated.client_fits as f64, "{count} more messages");
        expected.messages = deployed.messages;
        let lowest = expected.bytes_by_tier.values_mut().next_back().unwrap();
        for bytes in [&mut expected.bytes_up, lowest] {
            *bytes = bytes.saturating_add_signed(count * share.bytes as i64);
        }
    }
    let traffic = |run: &Summary| (run.messages, run.bytes_up, run.bytes_down, run.bytes_by_tier.clone());
    ensure!(
        traffic(&deployed) == traffic(&expected),
        "deployed {:?}, simulated {:?}",
        traffic(&deployed),
        traffic(simulated)
    );
    Ok(true)
}
