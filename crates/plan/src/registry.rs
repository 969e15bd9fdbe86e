//! Every table in one place. A user's crate adds rows to its own [`Registry`].

use hcddl_cluster::device::BuildDevice;
use hcddl_cluster::device::slowdown::BuildSlowdown;
use hcddl_cluster::net::contention::BuildContention;
use hcddl_cluster::net::latency::BuildLatency;
use hcddl_cluster::net::profile::BuildLinkProfile;
use hcddl_cluster::trace::{BuildAvailability, BuildBandwidth, BuildLoss};
use hcddl_domain::{AnyTable, Choice, NodeId, OptionError, Table, Tables};
use hcddl_learn::optimizer::BuildLocalOptimizer;
use hcddl_learn::schedule::BuildSchedule;
use hcddl_protocol::attack::BuildAttack;
use hcddl_protocol::compress::BuildCodec;
use hcddl_protocol::node::Node;
use hcddl_protocol::node::split::BuildSplit;
use hcddl_protocol::node::uplink::BuildPush;
use hcddl_protocol::peer::BuildPeer;
use hcddl_protocol::policy::fold::BuildFold;
use hcddl_protocol::policy::optimizer::BuildOptimizer;
use hcddl_protocol::policy::select::BuildSelector;
use hcddl_protocol::policy::{BuildPolicy, FromOptions, Local, LocalMethod, Policy, register};
use hcddl_protocol::topology::BuildTopology;
use std::any::{Any, TypeId};
use std::sync::Arc;

/// Puts something around a node: itself a node that hands events on. A checkpoint or a restart builds the node anew
/// and calls this again.
pub type AroundNode = fn(NodeId, Box<dyn Node>) -> Box<dyn Node>;

/// All that a scenario can name.
#[derive(Clone)]
pub struct Registry {
    /// Server policies.
    pub policies: Table<BuildPolicy>,
    /// Folds.
    pub folds: Table<BuildFold>,
    /// Attacks.
    pub attacks: Table<BuildAttack>,
    /// Server optimisers.
    pub optimizers: Table<BuildOptimizer>,
    /// Ways to select the children of a round.
    pub selectors: Table<BuildSelector>,
    /// Local optimisers.
    pub local_optimizers: Table<BuildLocalOptimizer>,
    /// Learning-rate schedules.
    pub schedules: Table<BuildSchedule>,
    /// Peer algorithms.
    pub peers: Table<BuildPeer>,
    /// Codecs.
    pub codecs: Table<BuildCodec>,
    /// Distributions of latency.
    pub latencies: Table<BuildLatency>,
    /// Kinds of link.
    pub link_profiles: Table<BuildLinkProfile>,
    /// Ways to share rates.
    pub contentions: Table<BuildContention>,
    /// When local servers push.
    pub pushes: Table<BuildPush>,
    /// Ways to split a network between workers and their server.
    pub splits: Table<BuildSplit>,
    /// Devices.
    pub devices: Table<BuildDevice>,
    /// Differences between devices of a kind.
    pub heterogeneity: Table<BuildSlowdown>,
    /// Generators of rates over time.
    pub bandwidths: Table<BuildBandwidth>,
    /// Generators of nodes' presence.
    pub availabilities: Table<BuildAvailability>,
    /// Ways in which messages get lost.
    pub losses: Table<BuildLoss>,
    /// Topologies.
    pub topologies: Table<BuildTopology>,
    /// Metrics.
    pub metrics: Table<crate::measure::metrics::Metric>,
    /// Put around every node, for crates that watch nodes or change what they do.
    pub around: Option<AroundNode>,
    /// The program around this one, if there is one.
    pub host: Option<Arc<dyn Host>>,
    /// Models, data sets, partitioners, environments and learners.
    pub learn: hcddl_learn::tables::LearnTables,
}

/// A program that has runs carried and has put things of its own into the tables. Policies, folds, models and so on cannot
/// fail; what breaks in those of another language does.
pub trait Host: Send + Sync {
    /// Called first on each thread on which a study or a search begins runs.
    fn thread_begins(&self);
    /// What broke in a thing of its own; every run that goes on then ends as failed.
    fn problem(&self) -> Option<String>;
    /// As [`Host::problem`], but forgets it, so that a test can go on to its next run.
    #[doc(hidden)]
    fn take_problem(&self) -> Option<String> {
        self.problem()
    }
    /// Whether a learner of its own follows the scenario's partition and batch settings.
    fn learner_reads_data(&self, _name: &str) -> bool {
        false
    }
    /// What a learner of its own declares before it is built.
    #[doc(hidden)]
    fn learner_declares(&self, _name: &str, _what: Declared) -> bool {
        false
    }
    /// Whether a component of its own, from the table of learners or of models, cannot train by plain gradients.
    #[doc(hidden)]
    fn lacks_gradients(&self, _table: &str, _choice: &Choice) -> bool {
        false
    }
    /// Checks and loads the Flower app of a plan, if it can run one.
    #[doc(hidden)]
    fn flower_app(&self, _plan: &crate::plan::Plan) -> Option<Result<Arc<dyn hcddl_learn::Learner>, String>> {
        None
    }
    /// A digest of the code of its components that a scenario, given as JSON, names; `None` if it names none.
    #[doc(hidden)]
    fn code_fingerprint(&self, _scenario: &str) -> Option<String> {
        None
    }
    /// Imports the Python files that these scenarios, studies or folders of them name. Returns the tables after that.
    #[doc(hidden)]
    fn import_named(
        &self,
        _paths: &[std::path::PathBuf],
        _sets: &[String],
    ) -> Result<Option<Registry>, String> {
        Ok(None)
    }
    #[doc(hidden)]
    fn has_imported(&self, _file: &std::path::Path) -> bool {
        false
    }
    /// Does work with its components such that the user's program sees none of their effects; `None` if it cannot.
    #[doc(hidden)]
    fn isolated(&self, _work: &(dyn Fn() -> String + Sync)) -> Option<String> {
        None
    }
    /// Does work in a copy of this process, if the components of these scenarios gain by that. Dropping the result ends the copy.
    #[doc(hidden)]
    fn fork(&self, _scenarios: &[String], _work: ForkedWork<'_>) -> Option<Box<dyn Send>> {
        None
    }
    /// Whether it may interrupt a simulation when it observes an evaluation. The run then waits for each one, so that it
    /// ends with the evaluated model.
    fn stops_on_evaluations(&self) -> bool {
        false
    }
    /// Stores its Python components in `dir`, for a study on other machines. `words` are those of the study's scenarios.
    #[doc(hidden)]
    fn export(&self, _words: &[String], _dir: &std::path::Path) -> Result<Option<Exported>, String> {
        Ok(None)
    }
}

/// It is given a test of whether components have had effects that the user's program would miss.
#[doc(hidden)]
pub type ForkedWork<'a> = &'a (dyn Fn(&dyn Fn() -> bool) + Sync);

/// A property of a learner on which the meaning of a scenario depends.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub enum Declared {
    /// It reads each node's data from a subfolder of `sites`.
    ReadsSites,
    /// It sends the change of its model where a policy would take a gradient.
    SendsDeltas,
}

/// What another machine needs to load the components of [`Host::export`].
#[doc(hidden)]
#[derive(Debug)]
pub struct Exported {
    /// The Python that stored them.
    pub interpreter: std::path::PathBuf,
    /// The user's modules and other files that they depend on.
    pub files: Vec<std::path::PathBuf>,
}

impl Registry {
    /// Adds a policy under a name, such as `registry.policy::<Buffered<Damped>>("damped")`. It replaces one of the same name.
    pub fn policy<P: Policy + FromOptions + 'static>(&mut self, name: &'static str) {
        self.policies.add(register::row::<P>(name));
    }

    /// See [`Host::learner_reads_data`].
    #[doc(hidden)]
    #[must_use]
    pub fn learner_reads_data(&self, learner: Option<&Choice>) -> bool {
        self.host.as_ref().zip(learner).is_some_and(|(host, learner)| host.learner_reads_data(&learner.name))
    }

    pub(crate) fn learner_declares(&self, learner: Option<&Choice>, what: Declared) -> bool {
        self.host
            .as_ref()
            .zip(learner)
            .is_some_and(|(host, learner)| host.learner_declares(&learner.name, what))
    }

    /// What broke in a thing of the host's.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        self.host.as_ref().and_then(|host| host.problem())
    }

    /// See [`Host::take_problem`].
    #[doc(hidden)]
    #[must_use]
    pub fn take_problem(&self) -> Option<String> {
        self.host.as_ref()?.take_problem()
    }

    /// What children do around their training jobs under this policy.
    ///
    /// # Errors
    /// When it cannot be built (the policies of a checked plan always can).
    pub fn method(&self, policy: &Choice) -> Result<Option<Arc<dyn LocalMethod>>, OptionError> {
        Ok(self.local(policy)?.method)
    }

    /// The same for a tier: its [robust variant](LocalMethod::robust_variant) if the tier filters or clips updates.
    ///
    /// # Errors
    /// As [`Registry::method`].
    pub fn method_of_tier(
        &self,
        tier: &crate::plan::TierPlan,
    ) -> Result<Option<Arc<dyn LocalMethod>>, OptionError> {
        let Some(method) = self.method(&tier.policy)? else { return Ok(None) };
        let Some(variant) = method.robust_variant() else { return Ok(Some(method)) };
        let (row, choice) = self.folds.resolve(&tier.fold)?;
        let rule = (row.build)(&choice, self)?;
        // The variant's extra vector would bypass the noise of a private aggregator.
        let is_defended = (tier.max_norm.is_some() || rule.is_robust()) && rule.privacy().is_none();
        Ok(Some(if is_defended { variant } else { method }))
    }

    /// What this policy wants of its children beyond the usual.
    ///
    /// # Errors
    /// As [`Registry::method`].
    pub fn local(&self, policy: &Choice) -> Result<Local, OptionError> {
        let (row, choice) = self.policies.resolve(policy)?;
        Ok((row.build)(&choice, self)?.local)
    }
}

impl Default for Registry {
    fn default() -> Self {
        Self {
            policies: hcddl_protocol::policy::table(),
            folds: hcddl_protocol::policy::fold::table(),
            attacks: hcddl_protocol::attack::table(),
            optimizers: hcddl_protocol::policy::optimizer::table(),
            selectors: hcddl_protocol::policy::select::table(),
            local_optimizers: hcddl_learn::optimizer::table(),
            schedules: hcddl_learn::schedule::table(),
            peers: hcddl_protocol::peer::table(),
            codecs: hcddl_protocol::compress::table(),
            latencies: hcddl_cluster::net::latency::table(),
            link_profiles: hcddl_cluster::net::profile::table(),
            contentions: hcddl_cluster::net::contention::table(),
            pushes: hcddl_protocol::node::uplink::push_table(),
            splits: hcddl_protocol::node::split::table(),
            devices: hcddl_cluster::device::table(),
            heterogeneity: hcddl_cluster::device::slowdown::table(),
            bandwidths: hcddl_cluster::trace::bandwidth::table(),
            availabilities: hcddl_cluster::trace::availability::table(),
            losses: hcddl_cluster::trace::loss::table(),
            topologies: hcddl_protocol::topology::table(),
            metrics: crate::measure::metrics::table(),
            around: None,
            host: None,
            learn: hcddl_learn::tables::LearnTables::default(),
        }
    }
}

impl Registry {
    /// Every table, in the order of `hcddl list`.
    #[must_use]
    pub fn all(&self) -> Vec<&dyn AnyTable> {
        let [models, layers, inits, data, augmentations, partitions, environments, learners] =
            self.learn.all();
        vec![
            &self.topologies,
            models,
            layers,
            inits,
            data,
            augmentations,
            partitions,
            environments,
            learners,
            &self.policies,
            &self.folds,
            &self.optimizers,
            &self.selectors,
            &self.local_optimizers,
            &self.schedules,
            &self.peers,
            &self.codecs,
            &self.link_profiles,
            &self.latencies,
            &self.contentions,
            &self.pushes,
            &self.splits,
            &self.devices,
            &self.heterogeneity,
            &self.bandwidths,
            &self.availabilities,
            &self.losses,
            &self.attacks,
            &self.metrics,
        ]
    }

    /// What every table lists.
    #[must_use]
    pub fn outlines(&self) -> Vec<Table<()>> {
        self.all().into_iter().map(AnyTable::outline).collect()
    }
}

impl Tables for Registry {
    fn find(&self, table: TypeId) -> Option<&dyn Any> {
        self.all().into_iter().find_map(|one| one.find(table))
    }
}
