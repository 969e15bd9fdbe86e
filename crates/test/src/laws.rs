//! Tests a policy without a scenario of the user's: in every role, with clients and servers that come and go.

use crate::explore::Budget;
use crate::policy::{Policy, Span};
use crate::sim::{OWN_POLICY, Scenario};
use crate::{Error, Failure, Registry, Sim, UserError};
use hcddl_domain::units::Duration;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex};

/// A client's job, unless the policy's timer implies another scale of time.
const JOB: Span = Span(20_000_000);

#[derive(Clone, Copy)]
enum Role {
    Root,
    AboveServers,
    /// Below a root with this policy.
    Local(&'static str),
    /// In the place of both, for a policy that decides its pushes.
    EveryTier,
}

struct Situation {
    name: &'static str,
    role: Role,
    /// The probability that a job fails.
    dropout: f64,
    /// The time as a share of an undisturbed run, the fault, and its node. `*` is every worker.
    faults: &'static [(f64, &'static str, &'static str)],
}

/// The simplest first, so that a failure needs no more than it shows.
const SITUATIONS: [Situation; 10] = [
    Situation { name: "as a root", role: Role::Root, dropout: 0.0, faults: &[] },
    Situation {
        name: "with a crash and a return",
        role: Role::Root,
        dropout: 0.0,
        faults: &[(0.1, "crash", "worker1"), (0.3, "restart", "worker1")],
    },
    Situation {
        name: "with a late join",
        role: Role::Root,
        dropout: 0.0,
        faults: &[(0.2, "join", "worker2")],
    },
    Situation {
        name: "with a client lost for good",
        role: Role::Root,
        dropout: 0.0,
        faults: &[(0.2, "crash", "worker2")],
    },
    Situation {
        name: "with all clients away",
        role: Role::Root,
        dropout: 0.0,
        faults: &[(0.1, "crash", "*"), (0.4, "restart", "*")],
    },
    Situation {
        name: "with a restart of the server",
        role: Role::Root,
        dropout: 0.0,
        faults: &[(0.2, "crash", "global"), (0.4, "restart", "global")],
    },
    Situation { name: "with dropout", role: Role::Root, dropout: 0.2, faults: &[] },
    Situation { name: "above local servers", role: Role::AboveServers, dropout: 0.0, faults: &[] },
    Situation { name: "below a synchronous root", role: Role::Local("sync"), dropout: 0.0, faults: &[] },
    Situation {
        name: "below an asynchronous root, with faults",
        role: Role::Local("async"),
        dropout: 0.0,
        faults: &[
            (0.05, "crash", "worker1"),
            (0.1, "join", "worker2"),
            (0.1, "crash", "local2"),
            (0.2, "restart", "worker1"),
            (0.25, "restart", "local2"),
        ],
    },
];

/// The search of [`Sim::explore`], on scenarios that every policy should survive.
///
/// ```
/// println!("{}", hcddl_test::Laws::named("fedbuff(3)").schedules(9).check()?);
/// # Ok::<(), hcddl_test::Error>(())
/// ```
#[derive(Clone)]
#[must_use = "nothing is tested before `check`"]
pub struct Laws {
    sim: Sim,
    policy: String,
    workers: usize,
    schedules: usize,
}

/// What a policy has passed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Coverage {
    /// The orders of arrival that were enumerated.
    pub orders: usize,
    /// They are all orders of so many first updates.
    pub arrivals: usize,
    /// The drawn schedules of all situations.
    pub schedules: usize,
    /// The roles and faults that were tried.
    pub situations: Vec<&'static str>,
    /// Those in which a scenario refuses this policy, each with the reason.
    pub left_out: Vec<String>,
}

impl Laws {
    /// Tests `P`, with the defaults of [`Sim::policy`].
    pub fn of<P: Policy + Default + 'static>() -> Self {
        Self::on(Sim::yaml("").with_policy::<P>(OWN_POLICY), OWN_POLICY)
    }

    /// Tests a policy as a scenario names it, such as `fedbuff(3)`.
    pub fn named(policy: &str) -> Self {
        Self::on(Sim::yaml(""), policy)
    }

    /// For the Python package: with the registry, seed and warnings of a test.
    #[doc(hidden)]
    pub fn on(sim: Sim, policy: &str) -> Self {
        // Within braces, the commas of `name(a, b)` need quotes.
        let policy = if policy.starts_with(['{', '"']) { policy.to_owned() } else { format!("'{policy}'") };
        Self { sim, policy, workers: 4, schedules: 200 }
    }

    /// As [`Sim::register`].
    pub fn register(self, add: impl FnOnce(&mut Registry)) -> Self {
        Self { sim: self.sim.register(add), ..self }
    }

    /// Sets the number of the policy's clients. Default: 4.
    pub fn workers(self, workers: usize) -> Self {
        Self { workers, ..self }
    }

    /// Sets the number of drawn schedules, and the most enumerated orders. Default: 200.
    pub fn schedules(self, schedules: usize) -> Self {
        Self { schedules, ..self }
    }

    /// Sets the seed of the search.
    pub fn seed(self, seed: u64) -> Self {
        Self { sim: self.sim.seed(seed), ..self }
    }

    /// Runs the search.
    ///
    /// # Errors
    /// The first violation, with its events and its scenario. Also if the policy cannot be built.
    pub fn check(&self) -> Result<Coverage, Error> {
        if self.schedules == 0 {
            return Err(UserError::in_file(
                "schedules",
                "there are none, so no order would be tested",
                "pass at least one",
            )
            .into());
        }
        let mut laws = self.clone();
        let warn = Arc::clone(&self.sim.warn);
        let warned = Mutex::new(BTreeSet::new());
        laws.sim.warn = Arc::new(move |text| {
            if warned.lock().is_ok_and(|mut warned| warned.insert(text.to_owned())) {
                warn(text);
            }
        });
        laws.check_situations()
    }

    fn check_situations(&self) -> Result<Coverage, Error> {
        let plain = &SITUATIONS[0];
        let timer = self.first_timer()?.filter(|timer| timer.0 >= 1_000);
        // Enumerated updates all come before the timer. Of the drawn ones, a sixth come after it.
        let short = timer.map_or(JOB, |timer| JOB.min(timer.scale(0.01)));
        let job = timer.map_or(JOB, |timer| timer.scale(0.5));
        let length = self.search(self.scenario(plain, job, true, Span::ZERO), 0, 0)?.virtual_time_s_max;
        let mut coverage = Coverage::default();
        let mut scenarios = Vec::new();
        // Most bugs show in the first run of some situation.
        let spans_tiers = self.spans_tiers()?;
        for situation in &SITUATIONS {
            let situation = &match situation.role {
                Role::AboveServers if spans_tiers => continue,
                Role::Local(_) if spans_tiers => {
                    let name = if situation.faults.is_empty() {
                        "at both tiers"
                    } else {
                        "at both tiers, with faults"
                    };
                    Situation { name, role: Role::EveryTier, ..*situation }
                }
                _ => Situation { ..*situation },
            };
            let scenario = self.scenario(situation, job, true, Span::from_seconds(length));
            match self.search(scenario.clone(), 0, 0) {
                Err(Error::Invalid(error)) => {
                    coverage.left_out.push(format!("{}: {}", situation.name, error.message))
                }
                Err(error) => return Err(error),
                Ok(_) => {
                    scenarios.push(scenario);
                    coverage.situations.push(situation.name);
                }
            }
        }
        let ordered = self.search(self.scenario(plain, short, false, Span::ZERO), 0, self.schedules)?;
        coverage.orders = ordered.orders;
        coverage.arrivals = ordered.arrivals;
        for (index, scenario) in scenarios.into_iter().enumerate() {
            let schedules = self.schedules.saturating_add(index) / coverage.situations.len();
            coverage.schedules += self.search(scenario, schedules, 0)?.schedules;
        }
        Ok(coverage)
    }

    fn as_a_root(&self) -> Sim {
        Sim {
            scenario: Scenario::Yaml(self.scenario(&SITUATIONS[0], JOB, false, Span::ZERO)),
            ..self.sim.clone()
        }
    }

    fn spans_tiers(&self) -> Result<bool, Error> {
        Ok(self
            .as_a_root()
            .load(self.sim.seed, None)?
            .plan
            .algorithms()
            .any(|own| own.abilities.decides_pushes))
    }

    fn first_timer(&self) -> Result<Option<Span>, Error> {
        let sim = self.as_a_root();
        let mut loaded = sim.load(sim.seed, None)?;
        loaded.warnings.clear();
        sim.checked(&loaded, self.budget(0, 0), |runs| {
            runs.clone().replay(&Default::default(), true)?;
            Ok(runs.remarks().first_timer)
        })
    }

    fn budget(&self, schedules: usize, orders: usize) -> Budget {
        Budget {
            schedules,
            orders,
            shrinks: 150,
            events: 25_000 * self.workers as u64,
            decisions: 250 * self.workers,
        }
    }

    fn search(&self, scenario: String, schedules: usize, orders: usize) -> Result<crate::Exploration, Error> {
        let sim = Sim { scenario: Scenario::Yaml(scenario.clone()), ..self.sim.clone() };
        let mut loaded = sim.load(sim.seed, None)?;
        // They are about a scenario that the user did not write.
        loaded.warnings.clear();
        loaded.is_users = false;
        match sim.search(&loaded, self.budget(schedules, orders)) {
            Err(Error::Failed(failure)) => Err(Failure { setup: Some(scenario), ..failure }.into()),
            result => Ok(result?.0),
        }
    }

    fn scenario(&self, situation: &Situation, job: Span, is_random: bool, length: Span) -> String {
        let Self { policy, workers, .. } = self;
        let (topology, tiers) = match situation.role {
            Role::Root => (format!("flat({workers})"), format!("global: {{policy: {policy}}}")),
            Role::AboveServers => {
                (format!("{{name: tree, fanout: [{workers}, 1]}}"), format!("global: {{policy: {policy}}}"))
            }
            Role::EveryTier => (
                format!("{{name: tree, fanout: [2, {workers}]}}"),
                format!("global: {{policy: {policy}}}, local: {{policy: {policy}}}"),
            ),
            Role::Local(root) => (
                format!("{{name: tree, fanout: [2, {workers}]}}"),
                format!("global: {{policy: {root}}}, local: {{policy: {policy}}}"),
            ),
        };
        let time = |share: f64| match Duration(job.scale(share)) {
            median if is_random => format!("'lognormal({median}, 0.7)'"),
            constant => constant.to_string(),
        };
        let events = situation.faults.iter().flat_map(|(share, fault, node)| {
            let at = Duration(Span(length.scale(*share).0.next_multiple_of(1_000)));
            let nodes = if *node == "*" {
                (1..=*workers).map(|i| format!("worker{i}")).collect()
            } else {
                vec![(*node).to_owned()]
            };
            nodes.into_iter().map(move |node| format!("{{at: {at}, {fault}: {node}}}"))
        });
        let faults = match Vec::from_iter(events).join(", ") {
            _ if situation.dropout > 0.0 => format!(", faults: {{dropout: {}}}", situation.dropout),
            events if events.is_empty() => events,
            events => format!(", faults: {{detection: {}, events: [{events}]}}", Duration(job.scale(0.5))),
        };
        format!(
            "{{name: '{}', topology: {topology}, tiers: {{{tiers}}}, learner: {{name: quadratic, dimensions: 4}}, \
             training: {{rounds: {}, local: {{steps: 1}}}}, devices: {{default: {{name: fixed, step_time: {}}}}}, \
             network: {{contention: none, lan: {{profile: ideal, latency: {}}}}}{faults}}}",
            situation.name,
            workers.saturating_mul(6).max(30),
            time(1.0),
            time(0.05),
        )
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.arrivals > 0 {
            writeln!(f, "passed all {} orders of the first {} updates", self.orders, self.arrivals)?;
        }
        write!(f, "passed {} drawn schedules: {}", self.schedules, self.situations.join("; "))?;
        self.left_out.iter().try_for_each(|situation| write!(f, "\nnot tried {situation}"))
    }
}
