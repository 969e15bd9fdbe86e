//! On a host: turns the growth of its files into lines for the controller. This runs in the process that relays the
//! supervisor's status, so a slow connection holds up neither the nodes nor the supervisor.

use crate::deploy::agent::{AgentStatus, LOG, sample};
use crate::deploy::node_file;
use hcddl_domain::text::in_cell;
use hcddl_files::volatile;
use hcddl_plan::measure::snapshot::Activity;
use hcddl_runtime::record::live::{CsvTail, Tail};
use hcddl_runtime::record::rundir::file;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

/// Keeps a line from being read as a status.
const PREFIX: &str = "live ";
pub(super) const SUPERVISOR: &str = "supervisor";
pub(super) const LINE_CHARS_MAX: usize = 400;
/// A log that grows faster than this per status is thinned, since training needs the bandwidth.
const LOG_BYTES_MAX: u64 = 4 << 10;

/// What a node adds to its `progress.json`.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Usage {
    pub activity: Activity,
    pub compute_s: f64,
    pub client_fits: u64,
    /// The current step of a long job, and the number of all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<(u64, u64)>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Item {
    /// The feed starts, and repeats what an earlier connection has sent.
    Start,
    Usage {
        node: String,
        usage: Usage,
    },
    Log {
        source: String,
        text: String,
    },
    Evaluations {
        node: String,
        incarnation: u32,
        csv: String,
    },
    /// CPU percent, memory bytes, degrees Celsius and joules.
    Load([Option<f64>; 4]),
}

impl Item {
    pub fn parse(line: &str) -> Option<Self> {
        serde_json::from_str(line.strip_prefix(PREFIX)?).ok()
    }
}

/// Positions in the files of the run in the current directory.
#[derive(Default)]
pub struct Feed {
    /// The last sample of the host that was sent.
    load: String,
    log: Tail,
    nodes: BTreeMap<String, NodeFeed>,
}

#[derive(Default)]
struct NodeFeed {
    log: Tail,
    metrics: CsvTail,
    incarnation: u32,
}

impl Feed {
    /// The lines that go before a status line.
    pub fn before(&mut self, status: &str) -> String {
        let nodes = serde_json::from_str::<AgentStatus>(status).unwrap_or_default().nodes;
        if nodes.is_empty() {
            return String::new();
        }
        let mut items = Vec::from_iter(self.nodes.is_empty().then_some(Item::Start));
        items.extend(self.load());
        log(&mut self.log, Path::new(LOG), SUPERVISOR, &mut items);
        for node in nodes {
            let incarnation = node.progress.map_or(0, |progress| progress.life);
            self.nodes.entry(node.name.clone()).or_default().read(&node.name, incarnation, &mut items);
        }
        items
            .iter()
            .map(|item| [PREFIX, &serde_json::to_string(item).expect("plain data"), "\n"].concat())
            .collect()
    }

    fn load(&mut self) -> Option<Item> {
        let latest = String::from_utf8(volatile::read(Path::new(sample::LATEST)).ok()?).ok();
        self.load = latest.filter(|latest| *latest != self.load)?;
        let text = sample::HEADER.to_owned() + &self.load;
        let rows = hcddl_files::columns::read(
            &text,
            ["what", "cpu_percent", "memory_bytes", "temperature_c", "energy_j"],
        );
        let [_, figures @ ..] = rows.filter(|row| row[0] == "host").last()?;
        Some(Item::Load(figures.map(|field| field.parse().ok())))
    }
}

impl NodeFeed {
    fn read(&mut self, node: &str, latest_incarnation: u32, items: &mut Vec<Item>) {
        let dir = Path::new("nodes").join(node);
        let progress = volatile::read(&dir.join(node_file::PROGRESS)).unwrap_or_default();
        items.extend(
            serde_json::from_slice(&progress).ok().map(|usage| Item::Usage { node: node.to_owned(), usage }),
        );
        log(&mut self.log, &dir.join(node_file::LOG), node, items);
        let incarnation = self.incarnation;
        match self.metrics.read(&dir.join(format!("life{incarnation}")).join(file::METRICS)) {
            Some((csv, _)) => items.push(Item::Evaluations { node: node.to_owned(), incarnation, csv }),
            None if incarnation < latest_incarnation => {
                (self.metrics, self.incarnation) = (CsvTail::default(), incarnation + 1)
            }
            None => {}
        }
    }
}

fn log(tail: &mut Tail, path: &Path, source: &str, items: &mut Vec<Item>) {
    let item = |line: &str| Item::Log { source: source.to_owned(), text: in_cell(line, LINE_CHARS_MAX) };
    items.extend(tail.read_latest(path, LOG_BYTES_MAX).lines().map(item));
}
