//! What a stored run does as its own release did, where no setting can express that.

use serde::{Deserialize, Serialize};

/// Counts the releases whose defaults or results differ from those of the release before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Revision(u32);

impl Revision {
    /// Version 0.1.0 at commit ee39709.
    pub const FIRST: Self = Self(1);
    /// Version 0.1.0 at commit 8a7e745.
    pub const SECOND: Self = Self(2);
    /// Version 0.2.0.
    pub const THIRD: Self = Self(3);
    /// Version 0.3.0.
    pub const FOURTH: Self = Self(4);
    /// Version 0.4.0.
    pub const FIFTH: Self = Self(5);
    /// Version 0.5.0.
    pub const SIXTH: Self = Self(6);
    /// This release. Raise it with the first former default or correction that a release adds.
    pub const CURRENT: Self = Self(7);
}

/// A behaviour that a release has replaced. Code asks for these by name, and never for a release.
#[derive(Clone, Copy, Debug)]
pub enum Legacy {
    /// A long chat continues in further rows, of the length of plain text.
    ChatsCutIntoRows,
    /// A record's text is never read as a chat, gets no context, and keeps the space after a separator.
    VerbatimRecords,
    /// A folder's files are chosen without regard to rotations, descriptions and validation files.
    PlainFolders,
    /// Long integers are rounded, durations are ticks, and a schema records neither notations nor identifiers.
    InexactCells,
    /// Every date is also encoded as a number.
    DatesWithTrend,
    /// `training.init_from` gives weights, but no schema.
    InitialWeightsOnly,
    /// The root holds all validation samples, and a simulation computes the sites' scores in no time.
    FreeSiteEvaluation,
    /// Drawing privacy noise takes no time.
    FreeNoise,
    /// A user's training code is charged its declared cost, not its counted one.
    DeclaredCosts,
    /// A policy chooses personal layers without knowing which tensors are running statistics.
    PersonalLayersByName,
    /// Private records are split by position, so that the epsilon may be too low.
    SplitsByPosition,
    /// Seeded noise depends on the model alone, not on the seeds.
    UnsaltedNoise,
    /// A search has no stage for plain FedAvg, and counts every run that touches the target.
    UncheckedSearch,
    /// Injected and traced latency delays a message, but TCP keeps the link's own round trip.
    OwnRoundTrips,
    /// A policy's `sgd` without a rate takes 0.1 of deltas and models too.
    OneDefaultRate,
    /// Workers take the rows of a matrix in order, wherever their server is assigned.
    ScatteredWorkers,
    /// The runs of a study evaluate every ten commits by default.
    StudiesCountCommits,
    /// `dataset.min_count` counts rows and windows, not people and readings. A site's own rules never do.
    FloorsCountRows,
    /// Private sites count no classes unless a metric needs them.
    NoisyScoresWithoutClasses,
    /// A privacy budget leaves the noise multiplier at 1, and may allow no job.
    UncalibratedNoise,
    /// Personal layers travel in every message.
    PersonalLayersSent,
    /// A user's training loop gets the same batches in every pass, and counts as the steps that it was asked for.
    ImitatedLoaders,
    /// Readers merge tagged series, keep non-breaking spaces, and drop short rows, slow periods, xz files, the ends of plain texts
    /// and messages that a template omits.
    LossyReaders,
    /// A baseline is its last model, also where the run keeps its best.
    UnselectedBaselines,
    /// Forecasts and detectors do not adapt by default.
    FrozenLogModels,
    /// A category gets an embedding however few rows it has.
    RareEmbeddings,
    /// A model from the parent counts as a version of a local server, and its policy's clock stands still while the clients wait
    /// for one. An update arrives when the policy hears of it.
    AdoptionsAreVersions,
    /// A push is as stale as the oldest work in it by default.
    StalenessOfOldestWork,
    /// A server waits for ever for an update that the network has lost.
    UnnoticedLosses,
    /// A run in which nothing more can happen lasts until its time limit.
    StallsReachTheLimit,
    /// The clients of `deadline` send gradients, whatever local training the scenario describes.
    DeadlineTakesGradients,
    /// A run with a target evaluates every ten commits by default, and takes its time to the target for exact.
    TargetsCountCommits,
    /// Zeros in a table of latencies are measurements, lost pings of Windows take no time, and any `up` in a name is a direction.
    UncheckedMeasurements,
    /// `max_norm` also bounds the vectors beside an update, whatever their unit.
    OneBoundForAllVectors,
    /// A local server ignores the steps that a user's policy assigns to it, and loses the state of a server rule when it restarts.
    /// Its rule may see one number for two clients.
    PartialAlgorithmsInTrees,
    /// Sites get no federated model to compare their baselines with, and built-in personal models are scored only on request.
    SeparateHeadlines,
    /// A worker's drawn speed and traces depend on how many servers come before it.
    DrawsByNode,
    /// A PyTorch learner reports a summed training loss per batch, and cuts the dataset of a random sampler down to its first draw.
    LossesPerBatch,
    /// Sites agree on exact counts, from which a withheld one follows. A site's own rules never allow that.
    ExactCounts,
    /// The probabilities of a saved model include its class weights.
    WeightedProbabilities,
    /// A random split may take an owner's only row.
    OwnersWithoutRows,
    /// Any label of a text is a class, lists are classes, and answers that are marked as bad are learned.
    UncheckedLabels,
    /// A pretrained model's new class starts as far below the known ones as that of a built-in model.
    DistantNewClasses,
    /// A log has neither held states nor attributes, a counter's zeros are readings, InfluxDB's tables have the first header, and a
    /// detector knows no routines and no lasting changes.
    PlainLogs,
}

impl Legacy {
    fn last_revision(self) -> Revision {
        match self {
            Self::ChatsCutIntoRows
            | Self::VerbatimRecords
            | Self::PlainFolders
            | Self::InexactCells
            | Self::DatesWithTrend
            | Self::InitialWeightsOnly
            | Self::FreeSiteEvaluation
            | Self::FreeNoise
            | Self::DeclaredCosts
            | Self::PersonalLayersByName
            | Self::SplitsByPosition
            | Self::UnsaltedNoise
            | Self::UncheckedSearch => Revision::THIRD,
            Self::OwnRoundTrips
            | Self::OneDefaultRate
            | Self::ScatteredWorkers
            | Self::FloorsCountRows
            | Self::NoisyScoresWithoutClasses
            | Self::UncalibratedNoise
            | Self::PersonalLayersSent
            | Self::ImitatedLoaders
            | Self::LossyReaders
            | Self::UnselectedBaselines
            | Self::FrozenLogModels
            | Self::RareEmbeddings
            | Self::StudiesCountCommits => Revision::FOURTH,
            Self::AdoptionsAreVersions
            | Self::StalenessOfOldestWork
            | Self::UnnoticedLosses
            | Self::StallsReachTheLimit
            | Self::UncheckedMeasurements
            | Self::OneBoundForAllVectors
            | Self::PartialAlgorithmsInTrees
            | Self::SeparateHeadlines
            | Self::DrawsByNode
            | Self::LossesPerBatch
            | Self::ExactCounts
            | Self::WeightedProbabilities
            | Self::OwnersWithoutRows
            | Self::UncheckedLabels
            | Self::DistantNewClasses
            | Self::PlainLogs
            | Self::DeadlineTakesGradients
            | Self::TargetsCountCommits => Revision::FIFTH,
        }
    }
}

/// The legacy behaviours of a run. By default it has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct Behaviour(Revision);

impl Behaviour {
    #[must_use]
    pub fn of(revision: Revision) -> Self {
        Self(revision)
    }

    #[inline]
    #[must_use]
    pub fn has(self, legacy: Legacy) -> bool {
        self.0 <= legacy.last_revision()
    }
}

impl Default for Behaviour {
    fn default() -> Self {
        Self(Revision::CURRENT)
    }
}

/// Files of 0.3.0 and 0.4.0 say only whether a run began before 0.3.0.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Stored {
    Flag(bool),
    Revision(Revision),
}

impl From<Stored> for Behaviour {
    fn from(stored: Stored) -> Self {
        Self(match stored {
            Stored::Flag(true) => Revision::THIRD,
            Stored::Flag(false) => Revision::FIFTH,
            Stored::Revision(revision) => revision,
        })
    }
}

impl From<Behaviour> for Stored {
    fn from(Behaviour(revision): Behaviour) -> Self {
        match revision {
            Revision::FIFTH => Self::Flag(false),
            _ if revision <= Revision::THIRD => Self::Flag(true),
            _ => Self::Revision(revision),
        }
    }
}
