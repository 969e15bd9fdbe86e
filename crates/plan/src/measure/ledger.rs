//! The privacy ledger of a server: every noisy aggregate that it has begun to compute, in all its incarnations.
//!
//! An aggregate is entered where it gets its source of noise. Client-level epsilons come from here and never from the plan.

use crate::plan::Plan;
use hcddl_domain::NodeId;
use hcddl_protocol::policy::fold::ClientPrivacy;
use hcddl_stats::privacy::{epsilon, gaussian_epsilon, tree_sensitivity_squared};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// What an observer of the models is assumed to know about who took part.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Cohorts {
    /// Everything.
    #[default]
    Known,
    /// Only the size of each cohort, which is sampled uniformly without replacement.
    Fixed,
    /// Only the mean size.
    Poisson { expected: usize },
}

/// One noisy aggregate.
#[derive(Clone, Copy)]
pub struct Release<'a> {
    pub privacy: ClientPrivacy,
    pub cohorts: Cohorts,
    pub incarnation: u32,
    pub is_secret: bool,
    /// The sender of each update in it, ascending.
    pub senders: &'a [NodeId],
}

/// See the module.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Ledger {
    /// The weakest noise that was added; `None` before the first release.
    privacy: Option<ClientPrivacy>,
    cohorts: Cohorts,
    /// Whether any noise was not secret.
    seeded: bool,
    /// The largest probability of being in a cohort.
    sampling_rate: f64,
    /// The most clipping norms by which one client could move a sum.
    sensitivity: u64,
    /// By incarnation, since each has its own DP-FTRL tree.
    periods: Vec<Period>,
    /// Clients that the server has lost, and the most of them at once since the last release.
    absent: BTreeSet<NodeId>,
    absent_max: usize,
    /// A digest of the model that named the last seeded noise, and how many releases before it had the same.
    last_model: Option<(u64, u64)>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Period {
    incarnation: u32,
    releases: u64,
    /// The number of releases that each client took part in.
    participations: BTreeMap<NodeId, u64>,
}

impl Ledger {
    /// The server starts, without these clients.
    pub fn start(&mut self, absent: BTreeSet<NodeId>) {
        (self.absent_max, self.last_model) = (absent.len(), None);
        self.absent = absent;
    }

    /// The server has lost a client, or has it back. The fewer there are, the more often each is sampled.
    pub fn set_absent(&mut self, client: NodeId, is_absent: bool) {
        if is_absent {
            self.absent.insert(client);
        } else {
            self.absent.remove(&client);
        }
        self.absent_max = self.absent_max.max(self.absent.len());
    }

    /// Counts consecutive releases on one model, such as those of a server that only forwards gradients.
    pub fn repetition(&mut self, model: u64) -> u64 {
        let repetition = self.last_model.filter(|last| last.0 == model).map_or(0, |last| last.1 + 1);
        self.last_model = Some((model, repetition));
        repetition
    }

    /// Enters a release of this server.
    pub fn record(&mut self, plan: &Plan, server: NodeId, release: Release<'_>) {
        let Release { privacy, cohorts, incarnation, is_secret, senders } = release;
        // A what-if replay can change the settings in the middle of a run.
        self.cohorts =
            if self.privacy.is_none() || self.cohorts == cohorts { cohorts } else { Cohorts::Known };
        let before = self.privacy.unwrap_or(privacy);
        let (noise, is_tree) = (before.noise.min(privacy.noise), before.is_tree || privacy.is_tree);
        self.privacy = Some(ClientPrivacy { noise, is_tree, ..privacy });
        self.seeded |= !is_secret;

        let population = plan.nodes[server.index()].children.len();
        let available = population.saturating_sub(std::mem::replace(&mut self.absent_max, self.absent.len()));
        let rate = match cohorts {
            Cohorts::Poisson { expected } => expected as f64 / population.max(1) as f64,
            Cohorts::Known | Cohorts::Fixed => senders.len() as f64 / available.max(1) as f64,
        };
        self.sampling_rate = self.sampling_rate.max(rate.min(1.0));

        let current = self.periods.pop_if(|period| period.incarnation == incarnation);
        let mut period = current.unwrap_or(Period { incarnation, ..Period::default() });
        period.releases += 1;
        for updates in senders.chunk_by(|a, b| a == b) {
            *period.participations.entry(updates[0]).or_default() += 1;
            self.sensitivity = self.sensitivity.max(updates.len() as u64 * reach(plan, updates[0]));
        }
        self.periods.push(period);
    }

    /// The ledger of a server that ran under 0.1.0, which kept none, from what its checkpoint has counted.
    #[must_use]
    pub fn reconstructed(plan: &Plan, server: NodeId, cohorts: Cohorts, counts: Counts<'_>) -> Option<Self> {
        let node = &plan.nodes[server.index()];
        let privacy = plan.tiers[node.role.tier()?].private.filter(|_| plan.learning.split.is_none())?;
        let Counts { commits, uncounted, updates, most_at_once, sampling_rate } = counts;
        let participations = node.children.iter().map(|child| {
            let is_worker = plan.nodes[child.index()].children.is_empty();
            (*child, uncounted + if is_worker { updates[child.index()].min(commits) } else { commits })
        });
        let period = Period {
            incarnation: 0,
            releases: commits + uncounted,
            participations: participations.collect(),
        };
        Some(Self {
            privacy: (period.releases > 0).then_some(privacy),
            cohorts,
            seeded: true,
            sampling_rate,
            sensitivity: most_at_once.max(1) * node.children.iter().map(|child| reach(plan, *child)).max()?,
            periods: vec![period],
            ..Self::default()
        })
    }

    /// The ledger of a server that cannot be asked, had each client's `jobs` gone into releases of their own. Without that
    /// number, or if one release can hold several updates of a client, nothing bounds its epsilon.
    #[must_use]
    pub fn worst_case(
        plan: &Plan,
        server: NodeId,
        jobs: impl Fn(NodeId) -> Option<u64>,
        is_secret: bool,
    ) -> Option<Self> {
        let node = &plan.nodes[server.index()];
        let tier = &plan.tiers[node.role.tier()?];
        let known = node.children.iter().map(|child| Some((*child, jobs(*child).filter(|_| tier.sampled)?)));
        let (privacy, participations) = match known.collect::<Option<BTreeMap<_, _>>>() {
            Some(participations) => (tier.private?, participations),
            None => (ClientPrivacy { noise: 0.0, ..tier.private? }, [(server, 1)].into()),
        };
        Some(Self {
            privacy: Some(privacy),
            seeded: !is_secret,
            sensitivity: node.children.iter().map(|child| reach(plan, *child)).max()?,
            periods: vec![Period { incarnation: 0, releases: participations.values().sum(), participations }],
            ..Self::default()
        })
    }

    /// What has been spent; `None` if no noise was added.
    #[must_use]
    pub fn spent(&self) -> Option<Spent> {
        let ClientPrivacy { noise, delta, is_tree } = self.privacy?;
        let noise = noise / self.sensitivity.max(1) as f64;
        let releases = self.periods.iter().fold(0u64, |sum, period| sum.saturating_add(period.releases));
        let rate = self.sampling_rate;
        let (epsilon, relation) = match self.cohorts {
            _ if is_tree => {
                (gaussian_epsilon(noise, self.worst_client(tree_sensitivity_squared), delta), ZERO_OUT)
            }
            Cohorts::Poisson { .. } => {
                (epsilon(rate, noise, releases, delta), "add or remove one client (Poisson cohorts)")
            }
            // An added client is in a cohort with probability `rate`, and then displaces another one. That moves the sum
            // by up to two clipping norms, which is Poisson sampling at half the noise.
            Cohorts::Fixed if rate < 1.0 => {
                (epsilon(rate, noise / 2.0, releases, delta), "add or remove one client (fixed-size cohorts)")
            }
            Cohorts::Fixed | Cohorts::Known => {
                (epsilon(1.0, noise, self.worst_client(|_, taken| taken as f64) as u64, delta), ZERO_OUT)
            }
        };
        Some(Spent { epsilon, delta, relation, is_secret: !self.seeded })
    }

    /// The largest total of any client, given its cost in a period of so many releases and participations.
    fn worst_client(&self, cost: impl Fn(u64, u64) -> f64) -> f64 {
        let mut totals: BTreeMap<NodeId, f64> = BTreeMap::new();
        for period in &self.periods {
            for (client, taken) in &period.participations {
                *totals.entry(*client).or_default() += cost(period.releases, *taken);
            }
        }
        totals.into_values().fold(0.0, f64::max)
    }
}

const ZERO_OUT: &str = "zero out one client's updates";

/// The clipping norms by which one client can change a sender's update. It can reverse that of its local server.
fn reach(plan: &Plan, sender: NodeId) -> u64 {
    if plan.nodes[sender.index()].children.is_empty() { 1 } else { 2 }
}

/// What 0.1.0 counted of a server's commits.
#[derive(Clone, Copy)]
pub struct Counts<'a> {
    pub commits: u64,
    /// Further releases, in which every client is assumed to have taken part.
    pub uncounted: u64,
    /// Committed updates, by node.
    pub updates: &'a [u64],
    pub most_at_once: u64,
    pub sampling_rate: f64,
}

/// An epsilon with its conditions.
#[derive(Clone, Copy, Debug)]
pub struct Spent {
    pub epsilon: f64,
    pub delta: f64,
    /// The neighbouring relation.
    pub relation: &'static str,
    pub is_secret: bool,
}

impl Spent {
    /// The weaker of two guarantees.
    #[must_use]
    pub fn weaker(self, other: Self) -> Self {
        let larger = if other.epsilon > self.epsilon { other } else { self };
        Self { delta: self.delta.max(other.delta), is_secret: self.is_secret && other.is_secret, ..larger }
    }
}
