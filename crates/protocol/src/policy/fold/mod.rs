//! Folds: how a server combines updates. The only place, with the server optimisers, that sees values.

mod bucketing;
mod bulyan;
mod by_child;
mod by_tensor;
mod by_work;
mod centred_clipping;
mod collude;
mod counting;
pub(crate) mod delay_compensated;
mod dp_ftrl;
mod fools_gold;
mod geometric_median;
mod judge;
mod kardam;
mod krum;
#[cfg(test)]
mod laws;
mod linear;
mod majority;
mod mean;
mod median;
mod normalized;
pub(crate) mod nova;
mod private;
mod q_fair;
mod robust;
mod run;
mod screen;
mod side;
mod statistics;
mod sum;
#[cfg(test)]
mod tests;
mod three_sigma;
mod trimmed_mean;
mod weighted;
mod zeno;

use crate::policy::local::LocalMethod;
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::work::{FoldInput, Folded, OptState, UpdateKind};
use hcddl_domain::{Build, NodeId, Params, Pluggable, Row, Table};
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::sync::Arc;

pub use by_tensor::fitted;
pub use collude::Liars;
pub use counting::Counting;
pub use judge::Demands;
pub use linear::linear;
pub use run::run;
#[doc(hidden)]
pub use run::{Admission, run_with};
pub(crate) use screen::Screen;
#[doc(hidden)]
pub use screen::ServerRule;
pub use sum::Sum;
pub use weighted::Weighted;

/// Steps of SGD at children as a formula takes them to be.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Assumed {
    /// Their learning rate, if it matters.
    pub lr: Option<f64>,
    /// Their momentum, if it matters.
    pub momentum: Option<f64>,
    /// Whether it counts the steps, which local servers do not make.
    pub counted: bool,
}

/// Combines tensors of equal length. Pure; the order of the inputs is part of the result, so the server sorts
/// them by sender.
pub trait FoldRule: Send + Sync + std::fmt::Debug {
    /// Its name in the table.
    fn name(&self) -> &'static str;
    /// Weights as the rule uses them, one for each input, in their order.
    fn weights(&self, inputs: &[FoldInput]) -> Vec<f32>;
    /// Combines the inputs into `out`; `base` is the server's current model, `state` the rule's own vectors.
    fn fold(&self, inputs: &[Slice<'_>], base: &[f32], state: &mut [Vec<f32>], out: &mut [f32]) {
        let _ = (base, state);
        linear(inputs, out);
    }
    /// The same for a rule that wants to know whose work it is: one that [tells children apart](Self::knows_children), or has
    /// noise of its own.
    fn fold_from(
        &self,
        origin: &Origin<'_>,
        inputs: &[Slice<'_>],
        base: &[f32],
        state: &mut [Vec<f32>],
        out: &mut [f32],
    ) {
        let _ = origin;
        self.fold(inputs, base, state, out);
    }
    /// As [`FoldRule::fold_from`], and returns the indices of the inputs that it has rejected one by one.
    #[doc(hidden)]
    fn fold_judging(
        &self,
        origin: &Origin<'_>,
        inputs: &[Slice<'_>],
        base: &[f32],
        state: &mut [Vec<f32>],
        out: &mut [f32],
    ) -> Vec<usize> {
        self.fold_from(origin, inputs, base, state, out);
        Vec::new()
    }
    /// Whether it defends against faulty clients. Running statistics and the vectors beside the updates are then aggregated by
    /// their coordinate-wise median instead of their mean.
    fn is_robust(&self) -> bool {
        false
    }
    /// If it relies on its first clients and not on a majority: their number. Only they count in those medians.
    fn trusted_clients(&self) -> Option<usize> {
        None
    }
    /// Whether it matters who has sent what.
    fn knows_children(&self) -> bool {
        false
    }
    /// Whether an update counts by the samples behind it, and not all alike.
    fn counts_samples(&self) -> bool {
        false
    }
    /// Whether it is a plain sum or mean, at most weighted by sample counts, so that updates may be summed before it sees them.
    /// Secure aggregation and `traffic: overlay` need this.
    fn accepts_sums(&self) -> bool {
        false
    }
    /// The options that its other options leave without effect, each with the reason. Setting one draws a warning.
    fn unused_options(&self) -> Vec<(&'static str, &'static str)> {
        Vec::new()
    }
    /// Whether inputs need the parameters that they were computed at.
    fn needs_snapshots(&self) -> bool {
        false
    }
    /// Whether its formula is about gradients, so that changes of a model have to be turned round for it.
    fn is_about_gradients(&self) -> bool {
        false
    }
    /// Number of state vectors.
    fn slots(&self) -> usize {
        0
    }
    /// Whether it judges each update by what children have sent before, so that there need not be several in a commit.
    fn judges_alone(&self) -> bool {
        false
    }
    /// Whether what it keeps from commit to commit is about updates of the whole model.
    fn keeps_wholes(&self) -> bool {
        false
    }
    /// Whether each value of the result depends on the inputs' values at that place alone, so that a model can be folded in
    /// parts.
    fn is_by_value(&self) -> bool {
        true
    }
    /// Whether it folds each tensor of a model by itself, and keeps no state.
    fn is_by_tensor(&self) -> bool {
        false
    }
    /// What its formula takes the steps of its children to be, if that matters to it.
    fn assumes(&self) -> Option<Assumed> {
        None
    }
    /// Whether its result grows with the number of its inputs.
    fn adds_up(&self) -> bool {
        false
    }
    /// How many updates it needs to keep what it promises; with fewer it does what it can.
    fn least(&self) -> usize {
        1
    }
    /// How much longer it takes than a weighted sum of so many inputs.
    fn passes(&self, _inputs: usize) -> f64 {
        1.0
    }
    /// What a rule promises that keeps clients private.
    fn privacy(&self) -> Option<ClientPrivacy> {
        None
    }
    /// A private rule for one aggregation, with its source of noise. `expected` is the mean size of a Poisson cohort, whose
    /// actual size must not show in the result.
    #[doc(hidden)]
    fn with_noise(&self, _source: NoiseSource, _expected: Option<usize>) -> Option<Arc<dyn FoldRule>> {
        None
    }
    #[doc(hidden)]
    fn as_server_rule(&self) -> Option<&dyn ServerRule> {
        None
    }
    /// Does a job. A rule in another language overrides it, to keep its own kind of state around [`run`].
    #[doc(hidden)]
    fn run_job(&self, job: Fold, statistics: &[Range<usize>], names: &Names) -> Folded {
        run_with(job, statistics, Admission::Due(names.behaviour))
    }
    /// What a state vector holds before the first fold, on this model. Of a rule that [keeps wholes](Self::keeps_wholes) it may
    /// have any length.
    fn first(&self, slot: usize, base: &[f32]) -> Vec<f32> {
        let _ = slot;
        vec![0.0; base.len()]
    }
}

/// What a user's rule may know of the run.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Names {
    pub behaviour: hcddl_domain::behaviour::Behaviour,
    /// The numbers by which a server rule knew its clients before it saw their IDs.
    pub clients: std::collections::BTreeMap<NodeId, usize>,
    /// Losses carry no noise, so private training must not depend on them.
    pub hides_losses: bool,
    /// For the rule's random draws; `None` where they must be secret, since they may be privacy noise.
    pub seed: Option<u64>,
}

/// Whose work is combined.
#[derive(Clone, Copy, Debug)]
pub struct Origin<'a> {
    /// The place of each input's sender among the children of who combines them.
    pub places: &'a [usize],
    /// Who combines them: names its draws, since servers that have the same model must not have the same noise.
    pub by: NodeId,
}

impl Origin<'_> {
    /// For rules that do not look at it.
    const UNKNOWN: Self = Self { places: &[], by: hcddl_domain::NodeId(0) };
}

/// How little a model tells about whether one client took part.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClientPrivacy {
    /// Standard deviation of the noise, in units of the longest update.
    pub noise: f64,
    /// How often the promise may fail.
    pub delta: f64,
    /// Whether the noise is on partial sums of commits, and not on each commit.
    pub is_tree: bool,
}

/// A server's arithmetic: combine inputs by a rule, then perhaps let an optimiser apply the result.
#[derive(Clone, Debug)]
pub struct Fold {
    /// How to combine.
    pub rule: Arc<dyn FoldRule>,
    /// What to combine, in a fixed order.
    pub inputs: Vec<FoldInput>,
    /// The server's model before.
    pub base: Params,
    /// How to apply the aggregate to `base`; `None` leaves the model alone.
    pub apply: Option<Arc<dyn crate::policy::optimizer::ServerOptimizer>>,
    /// State of that optimiser.
    pub opt: OptState,
    /// Whether the aggregate points downhill already (a delta) or uphill (a gradient).
    pub kind: UpdateKind,
    /// Whether the aggregate itself is wanted (an uplink sends it on).
    pub keep_aggregate: bool,
    /// What is demanded of inputs that come from others; `None` for arithmetic over tensors that were looked at.
    pub demands: Option<Demands>,
    /// The server's part of what its children do around their training jobs.
    pub local: Option<Served>,
    /// The part of the model that the inputs are about, if not all of it.
    pub fragment: Option<Range<usize>>,
    /// Who of the senders lies; usually nobody.
    pub liars: Vec<Liars>,
    /// Who has sent each input; empty where nobody has.
    pub senders: Vec<Sender>,
    /// Who does it; whoever carries the nodes says so.
    pub by: NodeId,
    /// The place of each of them among the server's children, if the rule wants to know.
    pub places: Vec<usize>,
}

/// Where an input of a fold comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sender {
    /// Who has sent it.
    pub node: NodeId,
    /// The version that it is based on.
    pub base: u64,
    /// Names it among the updates of its sender, in the order of sending: see [`crate::node::parts`].
    pub update: (u32, u64),
}

/// A server's part of a method.
#[derive(Clone, Debug)]
pub struct Served {
    /// Which.
    pub method: Arc<dyn LocalMethod>,
    /// What the server keeps beside its model.
    pub vectors: Vec<Params>,
    /// All its children.
    pub children: usize,
}

impl Fold {
    /// Combines these inputs by a rule and returns the aggregate; no model is changed.
    #[must_use]
    pub fn combination(rule: Arc<dyn FoldRule>, inputs: Vec<FoldInput>, base: Params) -> Self {
        let (opt, kind) = (OptState::default(), UpdateKind::Gradient);
        Self {
            rule,
            inputs,
            base,
            apply: None,
            opt,
            kind,
            keep_aggregate: true,
            demands: None,
            local: None,
            fragment: None,
            liars: Vec::new(),
            senders: Vec::new(),
            by: NodeId(0),
            places: Vec::new(),
        }
    }
}

impl PartialEq for Fold {
    fn eq(&self, other: &Self) -> bool {
        self.rule.name() == other.rule.name()
            && self.inputs == other.inputs
            && self.base == other.base
            && self.apply.as_ref().map(|a| a.name()) == other.apply.as_ref().map(|a| a.name())
            && self.opt == other.opt
            && self.kind == other.kind
            && self.keep_aggregate == other.keep_aggregate
            && self.demands == other.demands
            && self.local.as_ref().map(|l| &l.vectors) == other.local.as_ref().map(|l| &l.vectors)
    }
}

/// One input with its final weight.
#[derive(Clone, Copy, Debug)]
pub struct Slice<'a> {
    /// A gradient or a delta.
    pub values: &'a [f32],
    /// As [`FoldRule::weights`] decided.
    pub weight: f32,
    /// The parameters that it was computed at, if the rule asked for them.
    pub snapshot: Option<&'a [f32]>,
}

/// Makes a fold from its options.
pub type BuildFold = Build<Arc<dyn FoldRule>>;

impl Pluggable for dyn FoldRule {
    type Build = BuildFold;
    const KIND: &'static str = "aggregator";
    const LIST: &'static str = "folds";
}

/// All folds.
#[must_use]
pub fn table() -> Table<BuildFold> {
    Table::new::<dyn FoldRule>(vec![
        mean::ROW,
        weighted::ROW,
        sum::ROW,
        delay_compensated::ROW,
        nova::ROW,
        by_work::ROW,
        majority::ROW,
        median::ROW,
        trimmed_mean::ROW,
        krum::ROW,
        geometric_median::ROW,
        centred_clipping::ROW,
        bulyan::ROW,
        three_sigma::ROW,
        fools_gold::ROW,
        bucketing::ROW,
        by_child::ROW,
        kardam::ROW,
        zeno::ROW,
        private::ROW,
        dp_ftrl::ROW,
        q_fair::ROW,
        normalized::ROW,
    ])
}

type FoldRow = Row<BuildFold>;
