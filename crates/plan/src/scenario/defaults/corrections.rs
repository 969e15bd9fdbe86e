//! Wrong results that a release has corrected. Runs from before a correction no longer reach their digests.

use super::Revision;
use crate::plan::{Plan, TierPlan};
use hcddl_cluster::inject::{Amount, Change};
use hcddl_domain::work::UpdateKind;

struct Correction {
    /// The last revision with the wrong result.
    until: Revision,
    /// Whether the correction can change a plan's result.
    affects: fn(&Plan) -> bool,
    text: &'static str,
}

const CORRECTIONS: &[Correction] = &[
    Correction {
        until: Revision::SIXTH,
        affects: |plan| plan.extension().updates_min.iter().any(|least| *least > 1),
        text: "a round keeps the minimum of its robust aggregator after a timeout or a failure",
    },
    Correction {
        until: Revision::SIXTH,
        affects: |plan| plan.learning.sites.is_some(),
        text: "a score that lacks some sites reaches no target and chooses no best model, and a simulation scores those sites itself",
    },
    Correction {
        until: Revision::SIXTH,
        affects: |plan| plan.loses_somebody() && !plan.network.reliable,
        text: "acknowledgements count as traffic only with `network.reliable`",
    },
    Correction {
        until: Revision::SIXTH,
        affects: |plan| {
            plan.algorithms().any(|own| !own.is_declared && (own.abilities.rule || plan.tiers.len() > 1))
        },
        text: "a Rust policy's rule, and the work that it assigns to local servers, take effect without `abilities`",
    },
    Correction {
        until: Revision::FIFTH,
        affects: |plan| plan.tiers.iter().any(|tier| tier.policy.name == "afl"),
        text: "the order of arrival no longer changes the last bits of the weights of `afl`",
    },
    Correction {
        until: Revision::FOURTH,
        affects: |plan| plan.privacy().site_scores.multiplier().is_some() && plan.target().is_some(),
        text: "the privacy noise on a score reaches no target",
    },
    Correction {
        until: Revision::FOURTH,
        affects: |plan| {
            plan.learning.rule.privacy.is_some() && plan.learning.data.options.contains_key("class_weights")
        },
        text: "class weights survive the clipping of DP-SGD",
    },
    Correction {
        until: Revision::THIRD,
        affects: |plan| plan.learning.learner.as_ref().is_some_and(|learner| learner.name != "quadratic"),
        text: "a Python learner's `flops` run at the device's measured rate, not its peak, and a `fit` with a loader \
               of its own is not charged a whole job for each batch",
    },
    Correction {
        until: Revision::THIRD,
        affects: |plan| {
            plan.injections.iter().any(|injection| match &injection.change {
                Change::Add(amount) | Change::Replace(amount) => {
                    matches!(amount, Amount::Drawn { correlation, .. } if *correlation > 0.0)
                }
                _ => false,
            })
        },
        text: "correlated latencies keep their distribution",
    },
    Correction {
        until: Revision::THIRD,
        affects: |plan| {
            plan.tiers.iter().any(|tier| tier.private.is_some() && tier.fold.options.contains_key("quantile"))
        },
        text: "adaptive clipping counts an update of zero as one half",
    },
    Correction {
        until: Revision::THIRD,
        affects: |plan| {
            plan.learning.rule.privacy.is_some()
                && (plan.data_abilities().is_tokenised
                    || ["conllu", "ud_english_ewt"].contains(&plan.learning.data.name.as_str()))
        },
        text: "DP-SGD takes the gradient of a sequence without the padding of its batch",
    },
    Correction {
        until: Revision::THIRD,
        affects: |plan| plan.peers.is_some() && plan.target().is_some_and(|target| target.stop),
        text: "simulated peers end with the models that reached the target, not with those of later rounds",
    },
    Correction {
        until: Revision::SECOND,
        affects: crate::measure::privacy::adds_noise,
        text: "privacy noise is fresh after a restart and when a server aggregates twice on one model, and \
               is added even if every update is rejected",
    },
    Correction {
        until: Revision::FIRST,
        affects: |plan| plan.tiers.iter().any(|tier| tier.update != UpdateKind::Gradient),
        text: "deltas and models are weighted by the sender's shard size, not by the samples of its steps",
    },
    Correction {
        until: Revision::FIRST,
        affects: |plan| plan.loses_somebody() || !plan.faults.rules.is_empty(),
        text: "failures void messages in flight, transfers pause on a cut link, and resends wait for the transfer",
    },
    Correction {
        until: Revision::FIRST,
        affects: |plan| !plan.codecs.is_empty(),
        text: "decompression time follows the size of the decoded tensor",
    },
    Correction {
        until: Revision::FIRST,
        affects: |plan| plan.timing_only,
        text: "a timing-only run charges each worker for its own shard, not for the whole data set",
    },
    Correction {
        until: Revision::FIRST,
        affects: |plan| plan.tiers.iter().any(|tier| tier.policy.name == "fedbuff"),
        text: "`fedbuff` leaves the averaging to its aggregator, which is now `mean`",
    },
    Correction {
        until: Revision::FIRST,
        affects: |plan| {
            plan.tiers
                .iter()
                .any(|tier| tier.fold.name == "delay_compensated" && tier.update != UpdateKind::Gradient)
        },
        text: "delay compensation of deltas has the right sign",
    },
    Correction {
        until: Revision::FIRST,
        affects: |plan| plan.tiers.iter().any(|tier| tier.policy.options.get("cancel") == Some(&true.into())),
        text: "stragglers are cancelled before the aggregation, not after it",
    },
    Correction {
        until: Revision::FIRST,
        affects: |plan| {
            plan.tiers
                .iter()
                .filter_map(|tier| tier.uplink)
                .any(|uplink| !uplink.wait && uplink.send != UpdateKind::Gradient)
        },
        text: "what a local server commits during an exchange with its parent counts exactly once",
    },
    Correction {
        until: Revision::FIRST,
        affects: |plan| plan.hosts.len() < plan.nodes.len(),
        text: "nodes on one host share its memory bandwidth",
    },
    Correction {
        until: Revision::FIRST,
        affects: |plan| plan.hosts.iter().any(|host| host.device.slow_phase.is_some()),
        text: "the slow phases of a device do not depend on how often it computes",
    },
    Correction {
        until: Revision::FIRST,
        affects: |plan| plan.tiers.len() > 1 && plan.tiers.iter().any(|tier| tier.policy.name == "deadline"),
        text: "`deadline` keeps a local server's timely push even if it holds older updates",
    },
    Correction {
        until: Revision::SECOND,
        affects: |plan| {
            plan.learning.rule.optimizer.persistent()
                && plan.peers.as_ref().is_some_and(|peers| peers.algorithm.name == "next")
        },
        text: "`next` keeps the state of a persistent local optimiser",
    },
    Correction {
        until: Revision::SECOND,
        affects: |plan| plan.learning.learner.is_some(),
        text: "Flower clients are weighted by the number of examples that they report, and are seeded",
    },
    Correction {
        until: Revision::SECOND,
        affects: |plan| plan.learning.sends_fixed_tensors,
        text: "PyTorch modules apply the options of their loss, seed every random draw, and are costed over a whole step",
    },
    Correction {
        until: Revision::SECOND,
        affects: |plan| plan.hosts.iter().any(|host| host.airtime > 0.0),
        text: "WiFi airtime is charged only in the station's cell, not on other links of the way",
    },
    Correction {
        until: Revision::SECOND,
        affects: |plan| {
            plan.tiers.iter().any(|tier| tier.policy.name == "streaming_diloco" && tier.schedule.is_some())
        },
        text: "a server's schedule under `streaming_diloco` advances with every commit",
    },
    Correction {
        until: Revision::SECOND,
        affects: |plan| {
            let mut peers = plan.peers.iter();
            plan.tiers.iter().any(is_defended) || peers.any(|peers| peers.algorithm.name == "robust")
        },
        text: "robust aggregators and `max_norm` also cover extra vectors, batch-norm statistics and reported counts",
    },
    Correction {
        until: Revision::SECOND,
        affects: |plan| plan.data_abilities().has_image_folders,
        text: "images follow their EXIF orientation, transparent pixels are white, and a `val` folder is read",
    },
];

fn is_defended(tier: &TierPlan) -> bool {
    let table = hcddl_protocol::policy::fold::table();
    let rule = table.resolve(&tier.fold).and_then(|(row, choice)| (row.build)(&choice, &table));
    tier.max_norm.is_some() || rule.is_ok_and(|rule| rule.is_robust())
}

/// The corrections since a revision that can change the result of this plan, each as a sentence.
#[must_use]
pub fn corrections(since: Revision, plan: &Plan) -> Vec<&'static str> {
    let later = CORRECTIONS.iter().filter(|correction| since <= correction.until);
    later.filter(|correction| (correction.affects)(plan)).map(|correction| correction.text).collect()
}
