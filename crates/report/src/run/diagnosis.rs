//! The bottleneck of a run, among the candidates of its critical path. The terminal, the report and the viewer all show this one.

use super::path::{Cause, Piece, blame, typical};
use crate::read::commits::Commits;
use crate::read::csv::Extent;
use crate::read::timeline::{Kind as SpanKind, Timeline};
use hcddl_runtime::record::rundir::file;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;

pub const FILE: &str = "diagnosis.json";
/// A part stands for the whole if it has this share of its time.
const DOMINANT: f64 = 0.7;
/// Among equals one is always last, so a device or link is named only if it takes this many times as long as its peers.
const SLOWER: f64 = 1.4;
const NAMED_MAX: usize = 3;
/// A cause whose removal gains less is refuted.
pub const GAIN_MIN: f64 = 1.15;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    Compute,
    Link,
    Wait,
    /// The simulation refuted every candidate.
    None,
}

/// What makes a link slow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Limit {
    Latency,
    Bandwidth,
    Loss,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Diagnosis {
    pub kind: Kind,
    pub cause: String,
    /// Of the critical path.
    pub share: f64,
    #[serde(default)]
    pub measure: Measure,
    /// How many times as fast the run is simulated without the cause, by that measure.
    pub gain: Option<f64>,
    pub limit: Option<Limit>,
    /// The gain of removing each limit alone.
    #[serde(default)]
    pub gains: BTreeMap<Limit, f64>,
    /// The sender and receiver of each link. A device is both.
    #[serde(skip)]
    pub members: Vec<(String, String)>,
}

/// What a gain is about.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Measure {
    /// The time of the same commits.
    #[default]
    Commits,
    /// The time to the target, in a run that trains again. Without a gain, that was too costly.
    Target,
}

/// For the target, devices become so many times as fast. Free ones would compute without end.
pub const DEVICE_SPEED_UP: f64 = 10.0;

/// The timeline and the critical path of a run, also of one in progress.
#[must_use]
pub fn read_path(dir: &Path) -> Option<(Timeline, Vec<Piece>)> {
    let timeline = Timeline::read(&dir.join(file::TIMELINE)).ok()?;
    let commits = Commits::read_up_to(&dir.join(file::COMMITS), Extent::WholeLines, "").ok()?;
    let (path, _) = typical(&timeline, &commits)?;
    Some((timeline, path))
}

/// The kind of a cause, and its two nodes.
#[must_use]
pub fn parts(cause: Cause) -> (Kind, usize, usize) {
    match cause {
        Cause::Compute(node) => (Kind::Compute, node, node),
        Cause::Link(from, to) => (Kind::Link, from, to),
        Cause::Unexplained(node) => (Kind::Wait, node, node),
    }
}

/// The mean duration of each device's or link's spans with these labels.
fn mean_durations(timeline: &Timeline, labels: &BTreeSet<&str>) -> BTreeMap<Cause, f64> {
    let mut sums = BTreeMap::<Cause, (f64, f64)>::new();
    for span in timeline
        .spans
        .iter()
        .filter(|span| span.kind != SpanKind::Down && labels.contains(span.label.as_str()))
    {
        let sum = sums
            .entry(span.to.map_or(Cause::Compute(span.node), |to| Cause::Link(span.node, to)))
            .or_default();
        *sum = (sum.0 + span.end - span.start, sum.1 + 1.0);
    }
    sums.into_iter().map(|(cause, (sum, count))| (cause, sum / count)).collect()
}

impl Diagnosis {
    /// The first candidate.
    #[must_use]
    pub fn of(timeline: &Timeline, path: &[Piece]) -> Option<Self> {
        Self::candidate(timeline, path, 0, true)
    }

    /// The kind of device or link with this rank on the path. If it `narrows`, only the direction and the slow members that
    /// take most of its time.
    #[must_use]
    pub fn candidate(timeline: &Timeline, path: &[Piece], rank: usize, narrows: bool) -> Option<Self> {
        let class = |cause| {
            let (kind, from, to) = parts(cause);
            (kind, timeline.nodes[from].group.as_str(), timeline.nodes[to].group.as_str())
        };
        let undirected = |cause| {
            let (kind, from, to) = class(cause);
            (kind, from.min(to), from.max(to))
        };
        let time = |pieces: &[Piece]| pieces.iter().map(|piece| piece.end - piece.start).sum::<f64>();
        let (largest, _) = *blame(path, undirected).get(rank)?;
        let mut pieces: Vec<Piece> =
            path.iter().copied().filter(|piece| undirected(piece.cause) == largest).collect();
        let (direction, seconds) = *blame(&pieces, class).first()?;
        let is_one_way = narrows && seconds >= DOMINANT * time(&pieces);
        let belongs =
            |cause| if is_one_way { class(cause) == direction } else { undirected(cause) == largest };
        pieces.retain(|piece| belongs(piece.cause));
        let labels =
            pieces.iter().filter_map(|piece| Some(timeline.spans[piece.span?].label.as_str())).collect();
        let mut means = mean_durations(timeline, &labels);
        means.retain(|cause, _| belongs(*cause));
        let mut sorted: Vec<f64> = means.values().copied().collect();
        sorted.sort_by(f64::total_cmp);
        let usual = sorted.get(sorted.len().saturating_sub(1) / 2).copied().unwrap_or(0.0);
        let is_slow = |piece: &&Piece| means.get(&piece.cause).is_none_or(|mean| *mean > SLOWER * usual);
        let slow: Vec<Piece> = pieces.iter().filter(is_slow).copied().collect();
        let (members, seconds): (BTreeSet<Cause>, _) =
            match narrows && time(&slow) >= DOMINANT * time(&pieces) {
                true => (slow.iter().map(|piece| piece.cause).collect(), time(&slow)),
                false => (means.keys().copied().collect(), time(&pieces)),
            };
        let ends: Vec<(usize, usize)> =
            members.into_iter().map(parts).map(|(_, from, to)| (from, to)).collect();
        let name = |node: usize| timeline.nodes[node].name.clone();
        Some(Self {
            kind: largest.0,
            cause: describe(timeline, largest.0, &ends, is_one_way && direction.1 != direction.2),
            share: seconds / time(path),
            measure: Measure::Commits,
            gain: None,
            limit: None,
            gains: BTreeMap::new(),
            members: ends.iter().map(|(from, to)| (name(*from), name(*to))).collect(),
        })
    }

    /// The computing of all workers, however little of it is on the path.
    #[doc(hidden)]
    #[must_use]
    pub fn of_workers(timeline: &Timeline, path: &[Piece]) -> Option<Self> {
        let is_worker = |node: &usize| timeline.nodes[*node].group == "workers";
        let ends = Vec::from_iter((0..timeline.nodes.len()).filter(is_worker).map(|node| (node, node)));
        let length = |piece: &Piece| piece.end - piece.start;
        let own = path.iter().filter(|piece| matches!(&piece.cause, Cause::Compute(node) if is_worker(node)));
        let name = |node: usize| timeline.nodes[node].name.clone();
        Some(Self {
            kind: Kind::Compute,
            cause: describe(timeline, Kind::Compute, &ends, false),
            share: own.map(length).fold(0.0, |sum, seconds| sum + seconds)
                / path.iter().map(length).sum::<f64>(),
            members: ends.iter().map(|(from, to)| (name(*from), name(*to))).collect(),
            ..Self::of(timeline, path).filter(|_| !ends.is_empty())?
        })
    }

    /// Prefers what the run simulated when it ended. Readers cannot simulate, since they may lack its data.
    #[must_use]
    pub fn or_recorded(self, dir: &Path) -> Self {
        let recorded: Option<Self> =
            std::fs::read(dir.join(FILE)).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        // Up to 0.3.0 a run tried one cause, and stored it even if it was refuted.
        let holds = |it: &Self| it.kind == Kind::None || it.cause == self.cause || it.gain >= Some(GAIN_MIN);
        recorded.filter(holds).unwrap_or(self)
    }
}

fn describe(timeline: &Timeline, kind: Kind, ends: &[(usize, usize)], is_one_way: bool) -> String {
    let ordered =
        ends.iter().map(|&(from, to)| if is_one_way { (from, to) } else { (from.min(to), from.max(to)) });
    let (first, second): (BTreeSet<usize>, BTreeSet<usize>) = ordered.unzip();
    let links = if first.len().max(second.len()) == 1 { "link" } else { "links" };
    let (from, to) = (names(timeline, &first), names(timeline, &second));
    match kind {
        Kind::Compute => format!("computing on {from}"),
        Kind::Wait | Kind::None => format!("{from} waiting for a deadline or a lost node"),
        Kind::Link if is_one_way => format!("the {links} from {from} to {to}"),
        Kind::Link if !first.is_disjoint(&second) => {
            format!("the {links} between {}", names(timeline, &(&first | &second)))
        }
        Kind::Link => format!("the {links} between {from} and {to}"),
    }
}

fn names(timeline: &Timeline, nodes: &BTreeSet<usize>) -> String {
    let group = nodes.first().map_or("", |node| timeline.nodes[*node].group.as_str());
    let noun = group.strip_prefix("servers: ").map_or(group.to_owned(), |tier| format!("{tier} servers"));
    let all = timeline.nodes.iter().filter(|node| node.group == group).count();
    match nodes.len() {
        count @ 2.. if count == all => format!("the {noun}"),
        ..=NAMED_MAX => {
            nodes.iter().map(|node| timeline.nodes[*node].name.as_str()).collect::<Vec<_>>().join(", ")
        }
        count => format!("{count} of the {noun}"),
    }
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_target = self.measure == Measure::Target;
        if is_target && self.kind == Kind::None {
            return write!(
                f,
                "none found; the target came little sooner without any one cost that was tried"
            );
        }
        if let Some(gain) = self.gain.filter(|gain| *gain < GAIN_MIN) {
            if self.kind != Kind::None {
                return write!(f, "unknown, since the only cause that this run tried gained nothing");
            }
            return write!(
                f,
                "no single cause; without any one cost, commits come at most {:.1} times as fast",
                gain.max(1.0)
            );
        }
        write!(f, "{} ({:.0} % of the critical path)", self.cause, 100.0 * self.share)?;
        match self.gain {
            None if is_target => write!(f, "; that delays the commits, but not necessarily the target")?,
            Some(gain) if is_target && self.kind == Kind::Compute => write!(
                f,
                "; at {DEVICE_SPEED_UP} times that speed, the target comes {gain:.1} times as soon"
            )?,
            Some(gain) if is_target => {
                write!(f, "; without that cost, the target comes {gain:.1} times as soon")?
            }
            Some(gain) if gain >= 1000.0 => write!(f, "; without that cost, commits take almost no time")?,
            Some(gain) => write!(f, "; without that cost, commits come {gain:.1} times as fast")?,
            None => {}
        }
        let Some((limit, gain)) = self.limit.and_then(|limit| self.gains.get_key_value(&limit)) else {
            return Ok(());
        };
        let name = match limit {
            Limit::Latency => "latency",
            Limit::Bandwidth => "bandwidth",
            Limit::Loss => "packet loss",
        };
        write!(f, "; the limit is {name}")?;
        if *gain < 1000.0 { write!(f, " ({gain:.1} times without it)") } else { Ok(()) }
    }
}
