//! The builder of a test.

use crate::policy::{NoOptions, Policy, Row, options};
use crate::{Registry, Summary};
use hcddl_protocol::policy::register::compose;
use serde_json::json;
use std::fmt::Display;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// The name that [`Sim::policy`] registers.
pub(crate) const OWN_POLICY: &str = "under_test";
const OWN_LOCAL_POLICY: &str = "local_under_test";

#[derive(Clone)]
pub(crate) enum Scenario {
    File(PathBuf),
    Yaml(String),
}

/// A key and a value in YAML.
#[derive(Clone)]
pub(crate) enum Change {
    Set(String, String),
    Append(&'static str, String),
}

type Condition = Arc<dyn Fn(&Summary) -> bool + Send + Sync>;
type Warn = Arc<dyn Fn(&str) + Send + Sync>;

/// A scenario with changes. Mistakes in either are reported when it runs.
#[derive(Clone)]
#[must_use = "nothing is tested before `run`, `seeds`, `explore` or `replay`"]
pub struct Sim {
    pub(crate) scenario: Scenario,
    pub(crate) changes: Vec<Change>,
    pub(crate) seed: Option<u64>,
    pub(crate) max_delay: Option<String>,
    pub(crate) conditions: Vec<(String, Condition)>,
    pub(crate) registry: Registry,
    pub(crate) interrupt: Arc<AtomicBool>,
    pub(crate) warn: Warn,
}

impl Sim {
    /// A scenario file. Paths in it start from its folder.
    pub fn file(path: impl AsRef<Path>) -> Self {
        Self::new(Scenario::File(path.as_ref().to_owned()))
    }

    /// A scenario's text. Paths in it start from the working directory.
    pub fn yaml(text: impl Into<String>) -> Self {
        Self::new(Scenario::Yaml(text.into()))
    }

    fn new(scenario: Scenario) -> Self {
        Self {
            scenario,
            changes: Vec::new(),
            seed: None,
            max_delay: None,
            conditions: Vec::new(),
            registry: Registry::default(),
            interrupt: Arc::default(),
            // Not `eprintln!`, whose output the test harness hides when a test passes.
            warn: Arc::new(|text| drop(writeln!(std::io::stderr(), "warning: {text}"))),
        }
    }

    /// Sets a scenario key to a YAML value, as `--set` does: `set("training.rounds", 5)`.
    pub fn set(mut self, key: &str, value: impl Display) -> Self {
        self.changes.push(Change::Set(key.to_owned(), value.to_string()));
        self
    }

    fn append(mut self, list: &'static str, item: impl Display) -> Self {
        self.changes.push(Change::Append(list, item.to_string()));
        self
    }

    /// Sets the seeds of data, initial weights and interleaving, except those that [`Sim::set`] fixes under `seeds`.
    pub fn seed(self, seed: u64) -> Self {
        Self { seed: Some(seed), ..self }
    }

    /// Sets the one-way latency of the `lan` or `wan` links to a duration or a distribution, such as `uniform(1ms, 9ms)`.
    pub fn latency(self, links: &str, latency: &str) -> Self {
        self.set(&format!("network.{links}.latency"), latency)
    }

    /// Adds an entry of `injections`, such as `{where: worker1, add: 200ms, from: 1s}`.
    pub fn inject(self, injection: &str) -> Self {
        self.append("injections", injection)
    }

    /// Adds an entry of `faults.events`, such as `{at: 1s, partition: [[global], [worker1]]}`.
    pub fn fault(self, event: &str) -> Self {
        self.append("faults.events", event)
    }

    /// Crashes a node at a virtual time, such as `2s`.
    pub fn crash(self, node: &str, at: &str) -> Self {
        self.fault(&json!({"at": at, "crash": node}).to_string())
    }

    /// Restarts a crashed node at a virtual time.
    pub fn restart(self, node: &str, at: &str) -> Self {
        self.fault(&json!({"at": at, "restart": node}).to_string())
    }

    /// Loses each message with this probability.
    pub fn message_loss(self, probability: f64) -> Self {
        self.append("faults.messages", format_args!("{{loss: {probability}}}"))
    }

    /// Makes `P` the root server's policy, with the defaults of [`Policy::into_composition`].
    ///
    /// To set its options, call [`Registry::policy`] in [`Sim::register`].
    pub fn policy<P: Policy + Default + 'static>(self) -> Self {
        self.with_policy::<P>(OWN_POLICY).set("tiers.global.policy", OWN_POLICY)
    }

    /// As [`Sim::policy`], for every local server of a tree.
    pub fn local_policy<P: Policy + Default + 'static>(self) -> Self {
        self.with_policy::<P>(OWN_LOCAL_POLICY).set("tiers.local.policy", OWN_LOCAL_POLICY)
    }

    pub(crate) fn with_policy<P: Policy + Default + 'static>(mut self, name: &'static str) -> Self {
        self.registry.policies.add(Row {
            name,
            summary: "the policy under test",
            example: name,
            positional: &[],
            options: options::<NoOptions>,
            build: |choice, _| {
                let NoOptions {} = choice.options()?;
                Ok(compose(P::default(), P::default()))
            },
        });
        self
    }

    /// Adds components, which the scenario can then name.
    pub fn register(mut self, add: impl FnOnce(&mut Registry)) -> Self {
        add(&mut self.registry);
        self
    }

    /// Adds a condition that every run must meet, besides the scenario's `expect` section.
    pub fn expect(
        mut self,
        description: &str,
        holds: impl Fn(&Summary) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.conditions.push((description.to_owned(), Arc::new(holds)));
        self
    }

    /// Limits the delays of [`Sim::explore`] to a quantile of their distribution, or to a multiple of their mean such as
    /// `x3`. Default: `p99.9`, or `x3` if every time is constant.
    pub fn max_delay(self, limit: &str) -> Self {
        Self { max_delay: Some(limit.to_owned()), ..self }
    }

    /// For the Python package: a flag that ends the test, and a receiver of its warnings.
    #[doc(hidden)]
    pub fn hosted(self, interrupt: Arc<AtomicBool>, warn: Warn) -> Self {
        Self { interrupt, warn, ..self }
    }
}
