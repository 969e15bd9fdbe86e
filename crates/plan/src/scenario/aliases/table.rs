//! Every alias, and the keys that lead to one. A test compares these tables with the schema.

use Shape::{Bandwidth, Component, Each, Interface, Plain, Section};

/// The spellings of one name.
#[derive(Clone, Copy, Debug)]
pub(in crate::scenario) struct Names {
    /// The spelling in types, digests and stored files.
    pub stored: &'static str,
    /// The spelling in the documentation.
    pub standard: &'static str,
    others: &'static [&'static str],
}

impl Names {
    /// All spellings but the standard one.
    pub fn aliases(self) -> impl Iterator<Item = &'static str> {
        self.others.iter().copied().chain([self.stored]).filter(move |name| *name != self.standard)
    }

    pub fn contains(self, name: &str) -> bool {
        name == self.standard || self.aliases().any(|alias| alias == name)
    }
}

/// What a value holds, as far as aliases are concerned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::scenario) enum Shape {
    /// Nothing that has an alias.
    Plain,
    /// Fixed keys, named after their definition in the schema.
    Section(&'static str),
    /// A component of this kind.
    Component(&'static str),
    /// A list, or a map whose keys the user chooses.
    Each(&'static Shape),
    /// A bandwidth that enters digests as text, so that its unit needs one spelling.
    Bandwidth,
    /// A word that may be [`NIC`].
    Interface,
}

/// A key of a section, or an option of the built-in components of a kind.
#[derive(Clone, Copy, Debug)]
pub(in crate::scenario) struct Key {
    /// The section, or the kind of component.
    pub scope: &'static str,
    pub names: Names,
    pub shape: Shape,
}

/// The first of `spellings` is the standard one.
const fn names(stored: &'static str, spellings: &'static [&'static str]) -> Names {
    match spellings {
        [] => Names { stored, standard: stored, others: &[] },
        [standard, others @ ..] => Names { stored, standard, others },
    }
}

const fn key(
    scope: &'static str,
    stored: &'static str,
    spellings: &'static [&'static str],
    shape: Shape,
) -> Key {
    Key { scope, names: names(stored, spellings), shape }
}

pub(in crate::scenario) const ROOT: &str = "ScenarioFile";
pub(in crate::scenario) const NIC: Names = names("card", &["nic"]);
/// The one alias that changes a default: Krum that averages n - f updates.
pub(in crate::scenario) const MULTI_KRUM: &str = "multi_krum";

pub(in crate::scenario) const KEYS: &[Key] = &[
    key(ROOT, "data", &["dataset"], Component("data")),
    key(ROOT, "training", &[], Section("TrainingFile")),
    key(ROOT, "tiers", &[], Each(&Section("TierFile"))),
    key(ROOT, "peers", &[], Section("PeersFile")),
    key(ROOT, "network", &[], Section("NetworkFile")),
    key(ROOT, "devices", &[], Section("DevicesFile")),
    key(ROOT, "traces", &[], Each(&Section("TraceFile"))),
    key("TrainingFile", "rounds", &["rounds", "num_rounds"], Plain),
    key("TrainingFile", "batch", &["batch_size"], Plain),
    key("TrainingFile", "proximal", &["proximal_mu"], Plain),
    key("TrainingFile", "nodes", &[], Each(&Section("OwnWorkFile"))),
    key("TrainingFile", "optimizer", &[], Component("local-optimizers")),
    key("TrainingFile", "privacy", &[], Section("Privacy")),
    key("TrainingFile", "split", &[], Component("splits")),
    key("OwnWorkFile", "batch", &["batch_size"], Plain),
    key("OwnWorkFile", "optimizer", &[], Component("local-optimizers")),
    key("Privacy", "noise", &["noise_multiplier"], Plain),
    key("Privacy", "clip", &["max_grad_norm"], Plain),
    key("TierFile", "policy", &["policy", "strategy"], Component("policies")),
    key("TierFile", "select", &["selector"], Plain),
    key("TierFile", "fold", &["aggregator"], Component("folds")),
    key("TierFile", "optimizer", &[], Component("optimizers")),
    key("TierFile", "compression", &[], Section("CompressionFile")),
    key("CompressionFile", "up", &[], Component("codecs")),
    key("CompressionFile", "down", &[], Component("codecs")),
    key("PeersFile", "algorithm", &[], Component("peers")),
    key("PeersFile", "compression", &[], Component("codecs")),
    key("NetworkFile", "contention", &[], Component("contentions")),
    key("NetworkFile", "lan", &[], Section("LinkFile")),
    key("NetworkFile", "wan", &[], Section("LinkFile")),
    key("NetworkFile", "lines", &["access_links"], Each(&Section("LineFile"))),
    key("NetworkFile", "rates", &["bandwidths"], Section("MatrixFile")),
    key("MatrixFile", "unit", &[], Bandwidth),
    key("MatrixFile", "rows", &[], Each(&Each(&Bandwidth))),
    key("NetworkFile", "links", &[], Each(&Section("LinkOverrideFile"))),
    key("LinkFile", "profile", &[], Component("links")),
    key("LinkFile", "rate", &["bandwidth"], Plain),
    key("LineFile", "rate", &["bandwidth"], Plain),
    key("LinkOverrideFile", "rate", &["bandwidth"], Plain),
    key("DevicesFile", "list", &[], Section("DeviceListFile")),
    key("DeviceListFile", "devices", &[], Each(&Section("ListedDeviceFile"))),
    key("ListedDeviceFile", "rate", &["bandwidth"], Plain),
    key("TraceFile", "line", &["link"], Interface),
    key("TraceFile", "rate", &["bandwidth"], Component("bandwidths")),
    key("TraceFile", "up", &[], Component("bandwidths")),
    key("TraceFile", "down", &[], Component("bandwidths")),
    key("TraceFile", "records", &[], Each(&Section("TraceRecordFile"))),
    key("TraceRecordFile", "rate", &["bandwidth"], Plain),
    key("data", "normalise", &["normalise", "normalize"], Plain),
    key("data", "standardise", &["standardise", "standardize"], Plain),
    key("data", "grey", &["grey", "grayscale"], Plain),
    key("local-optimizers", "lr", &["learning_rate"], Plain),
    key("optimizers", "lr", &["learning_rate"], Plain),
    key("policies", "lr", &["learning_rate"], Plain),
    key("policies", "own", &["personal_layers"], Plain),
    key("policies", "clients", &["clients", "clients_per_round"], Plain),
    key("policies", "fraction", &["fraction", "fraction_fit"], Plain),
    key("policies", "mu", &["mu", "proximal_mu"], Plain),
    key("folds", "lr", &["learning_rate"], Plain),
    key("folds", "liars", &["num_byzantine", "f"], Plain),
    key("folds", "chosen", &["num_selected", "m"], Plain),
    key("folds", "noise", &["noise_multiplier"], Plain),
    key("folds", "then", &[], Component("folds")),
    key("peers", "lr", &["learning_rate"], Plain),
    key("peers", "fold", &["aggregator"], Component("folds")),
    key("peers", "optimizer", &[], Component("optimizers")),
    key("codecs", "small", &[], Component("codecs")),
    key("codecs", "large", &[], Component("codecs")),
    key("codecs", "first", &[], Component("codecs")),
    key("codecs", "then", &[], Component("codecs")),
    key("contentions", "bottleneck", &[], Interface),
    key("links", "up", &[], Bandwidth),
    key("links", "down", &[], Bandwidth),
    key("bandwidths", "min", &[], Bandwidth),
    key("bandwidths", "max", &[], Bandwidth),
    key("bandwidths", "start", &[], Bandwidth),
];

/// Built-in components, by kind.
pub(super) const COMPONENTS: &[(&str, Names)] = &[
    ("splits", names("columns", &["vertical"])),
    ("folds", names("krum", &["krum", MULTI_KRUM])),
    ("folds", names("private", &["dp_fedavg"])),
    ("folds", names("fools_gold", &["foolsgold"])),
    ("folds", names("centred_clipping", &["centred_clipping", "centered_clipping"])),
    ("codecs", names("top_k", &["top_k", "topk"])),
    ("codecs", names("random_k", &["random_k", "randk"])),
    ("codecs", names("power_sgd", &["power_sgd", "powersgd"])),
    ("codecs", names("sign", &["sign", "signsgd"])),
];

/// Kinds of component, as `hcddl list` takes them.
pub(super) const KINDS: &[Names] = &[names("folds", &["aggregators"]), names("data", &["datasets"])];
