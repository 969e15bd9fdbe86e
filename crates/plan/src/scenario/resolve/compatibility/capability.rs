//! The vocabulary of declarations.

/// A property of a run that a component or setting may depend on. [`Capability::description`] explains each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Capability {
    IndividualUpdates,
    Rounds,
    CompleteRounds,
    FixedCohorts,
    Broadcast,
    DirectUpdates,
    WorkerClients,
    UnshardedModel,
    UnfragmentedUpdates,
    WholeGradients,
    UnsplitModel,
    AccountedGradients,
    UpdatesOnly,
    PrivateLosses,
    SgdSteps,
    OwnAggregator,
    OwnUpdateKind,
    LocalTraining,
    Differences,
    Compression,
    StaticGraph,
    ParameterServer,
    Samples,
    Tensors,
    OwnRule,
    OwnPushes,
}

/// A capability in an error message.
pub(super) struct Description {
    /// Completes "X needs".
    pub name: &'static str,
    pub allowed: &'static str,
}

impl Capability {
    pub fn description(self) -> Description {
        let (name, allowed) = match self {
            Self::IndividualUpdates => (
                "individual updates",
                "policies such as `fedavg` and `sync` with the aggregator `mean`, `weighted` or `sum`, and without \
                 `max_norm`, `compression.up` and colluding attacks",
            ),
            Self::Rounds => ("rounds", "a policy with rounds, such as `fedavg`"),
            Self::CompleteRounds => (
                "rounds that wait for all selected clients",
                "`fedavg` or `sync` without `backup`, `wait_for` and `timeout`",
            ),
            Self::FixedCohorts => ("cohorts of a fixed size", "a selector such as `uniform`"),
            Self::Broadcast => ("clients that start together", "`traffic: broadcast`"),
            Self::DirectUpdates => {
                ("updates that go directly to the server", "`traffic: broadcast`, `pull` or `relay`")
            }
            Self::WorkerClients => (
                "workers as clients",
                "this setting for servers whose clients are all workers, and `fedavg` or `sync` above them",
            ),
            Self::UnshardedModel => (
                "the whole model on one server",
                "sharding only with policies such as `sync`, `fedavg` and `async`, and aggregators such as `mean`",
            ),
            Self::UnfragmentedUpdates => {
                ("updates of the whole model", "a policy without fragments, such as `diloco`")
            }
            Self::WholeGradients => (
                "the whole gradient",
                "overlap only with plain gradients, one step at a time: `sync`, `async` or an all-reduce",
            ),
            Self::UnsplitModel => ("the whole model on each worker", "a scenario without `training.split`"),
            Self::AccountedGradients => (
                "every gradient to be accounted for",
                "a policy without extra gradients, such as `fedavg`, or `scaffold` with `option: 2`",
            ),
            Self::UpdatesOnly => {
                ("clients that send only their update", "a policy such as `fedavg`, `fedprox` or `sync`")
            }
            Self::PrivateLosses => (
                "training that ignores clients' losses",
                "a policy such as `fedavg`, and a selector such as `uniform`",
            ),
            Self::SgdSteps => (
                "local SGD steps",
                "`sgd`, or a policy that measures gradients, such as `scaffold` with `option: 1`",
            ),
            Self::OwnAggregator => ("its own aggregator", "no `aggregator` with this policy"),
            Self::OwnUpdateKind => ("its own kind of update", "no `update` with this policy"),
            Self::LocalTraining => {
                ("model deltas", "`update: delta` here, or `uplink.send: delta` at the local servers below")
            }
            Self::Differences => {
                ("gradients or deltas", "`fp16` or `bf16` for models; other codecs are too lossy")
            }
            Self::Compression => {
                ("an algorithm that compresses", "`choco` with any codec, or `d_psgd` with `fp16` or `bf16`")
            }
            Self::StaticGraph => (
                "the same graph in every round",
                "an algorithm that mixes with its current neighbours, such as `d_psgd`",
            ),
            Self::ParameterServer => ("a server", "a topology with servers, such as `flat(4)`"),
            Self::Tensors => {
                ("the values of the model", "a run that trains, or a policy without `rule` and `client`")
            }
            Self::OwnRule => (
                "its rule to decide the next model",
                "no `aggregator`, `optimizer` or `schedule` at this tier",
            ),
            Self::OwnPushes => ("to decide its own pushes", "no `uplink.push` with this policy"),
            Self::Samples => ("a dataset", "a scenario with `model` and `dataset`"),
        };
        Description { name, allowed }
    }

    /// What an algorithm does that does not provide this; `None` if the runtime provides it.
    pub fn if_not_provided(self) -> Option<&'static str> {
        match self {
            Self::Rounds => Some("takes updates one by one"),
            Self::CompleteRounds => Some("lets the speed of clients decide"),
            Self::Compression => Some("exchanges plain f32"),
            _ => None,
        }
    }

    /// Whether an error points at the consumer, because that is the setting that users are likelier to change.
    pub fn is_reported_at_consumer(self) -> bool {
        matches!(
            self,
            Self::IndividualUpdates
                | Self::WholeGradients
                | Self::UnsplitModel
                | Self::AccountedGradients
                | Self::SgdSteps
                | Self::OwnAggregator
                | Self::OwnRule
                | Self::OwnPushes
        )
    }
}
