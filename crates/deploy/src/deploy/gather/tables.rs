//! commits.csv and metrics.csv of a run, from those of its nodes.

use super::{is_column, peers, read_bounded};
use crate::deploy::trace::observed::Observed;
use crate::deploy::trace::{clocks, merge as traces};
use crate::deploy::undone;
use anyhow::Context;
use hcddl_domain::Time;
use hcddl_files::columns::Splitter;
use hcddl_plan::measure::metrics::Values;
use hcddl_plan::plan::Plan;
use hcddl_runtime::record::rundir::file;
use hcddl_runtime::record::table::{COMMIT_COLUMNS, FIXED};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Columns of a table of a device at most.
const COLUMNS_MAX: usize = 4096;

/// Lines with their ends; rows with their seconds, in order of these.
pub(super) struct Table {
    pub header: String,
    pub rows: Vec<(f64, String)>,
}

impl Table {
    fn write(self, path: &Path) -> anyhow::Result<()> {
        let text: String =
            std::iter::once(self.header).chain(self.rows.into_iter().map(|(_, line)| line)).collect();
        hcddl_files::atomic::replace(path, text.as_bytes())
            .with_context(|| format!("cannot write `{}`", path.display()))
    }

    /// Puts the sum of the amounts so far into a column, in the rows up to `until` seconds.
    fn count(&mut self, name: &str, mut amounts: Vec<(Time, u64)>, until: f64) {
        let mut csv = Splitter::new(b',');
        let Some(column) = csv.fields(&self.header).position(|column| column == name) else { return };
        amounts.sort_unstable();
        let (mut amounts, mut sum) = (amounts.into_iter().peekable(), 0u64);
        for (seconds, line) in self.rows.iter_mut().filter(|(seconds, _)| *seconds <= until) {
            while let Some((_, amount)) = amounts.next_if(|(at, _)| at.seconds() <= *seconds) {
                sum = sum.saturating_add(amount);
            }
            *line = with_field(&mut csv, line, column, &sum.to_string());
        }
    }

    /// Training jobs and bytes of all nodes, which no single one knows while it runs; as far as all traces reach.
    fn count_work(&mut self, observed: &Observed) {
        if observed.is_empty() {
            return;
        }
        let until = observed.cut_off.iter().map(|(_, at)| at.seconds()).fold(f64::INFINITY, f64::min);
        let fits = observed.jobs.iter().filter(|job| job.label == "train");
        self.count("updates", fits.map(|job| (job.end, 1)).collect(), until);
        self.count("bytes", observed.messages.iter().map(|sent| (sent.at, sent.bytes)).collect(), until);
    }
}

/// commits.csv of all nodes by time; metrics.csv of the root, of all its lives, or of all peers together.
pub(super) fn write(
    run: &Path,
    plan: &Plan,
    lives: &[Vec<PathBuf>],
    tops: &[usize],
    observed: &Observed,
    combined: &BTreeMap<u64, Values>,
    warnings: &mut Vec<String>,
) -> anyhow::Result<()> {
    let kept: Vec<Vec<u64>> = plan
        .nodes
        .iter()
        .zip(lives)
        .map(|(node, lives)| undone::last_versions(run, &node.name, lives.len()))
        .collect();
    let of = |node: usize| {
        let lives = lives[node].iter().zip(&kept[node]).enumerate();
        lives.map(move |(life, (dir, last))| ((node as u32, life as u32), dir, *last))
    };
    let all = (0..lives.len()).flat_map(of);
    merge(file::COMMITS, COMMIT_COLUMNS, all, observed, warnings).write(&run.join(file::COMMITS))?;
    let mut read = |nodes: &[usize]| {
        merge(file::METRICS, &FIXED.join(","), nodes.iter().flat_map(|node| of(*node)), observed, warnings)
    };
    let mut metrics = if plan.peers.is_some() {
        let each = tops.iter().map(|peer| (plan.nodes[*peer].name.as_str(), read(&[*peer])));
        peers::by_round(each, plan.evaluation.per_node, combined)
    } else {
        read(tops)
    };
    metrics.count_work(observed);
    metrics.write(&run.join(file::METRICS))
}

/// Rows of several CSV files of the same columns, ordered by their column `virtual_time_s`, which becomes that of the
/// run's clock; of each life up to its last version that still counts.
fn merge<'a>(
    name: &str,
    expected: &str,
    dirs: impl Iterator<Item = (clocks::Life, &'a PathBuf, u64)>,
    observed: &Observed,
    warnings: &mut Vec<String>,
) -> Table {
    let (mut header, mut rows) = (Vec::new(), Vec::new());
    let mut evaluated = BTreeSet::new();
    let mut csv = Splitter::new(b',');
    for (life, dir, last) in dirs {
        let Ok(text) = read_bounded(&dir.join(name)) else { continue };
        let mut lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        let Some(first) = lines.next() else { continue };
        let names: Vec<&str> = csv.fields(first).take(COLUMNS_MAX + 1).collect();
        if !first.starts_with(expected) || !names.iter().copied().all(is_column) || names.len() > COLUMNS_MAX
        {
            warnings.push(format!("`{}` has different columns and is skipped", dir.join(name).display()));
            continue;
        }
        // commits.csv has fixed columns, and one device must not widen the rows of all others.
        let width = if name == file::METRICS { names.len() } else { expected.split(',').count() };
        let places = places(&mut header, &names[..width]);
        let column = names.iter().position(|name| *name == "virtual_time_s").unwrap_or(0);
        let version = names.iter().position(|name| *name == "version");
        for line in lines {
            let fields: Vec<&str> = csv.fields(line).take(names.len() + 1).collect();
            let version = version.and_then(|column| fields.get(column)?.parse::<u64>().ok());
            let counts = fields.len() == names.len() && version.is_none_or(|version| version <= last)
                // A resumed node evaluates the version of its checkpoint again.
                && (name != file::METRICS || version.is_none_or(|version| evaluated.insert(version)));
            if !counts {
                continue;
            }
            let own: f64 = fields[column].parse().unwrap_or(0.0);
            // Times of the root are the run's already, to the last digit.
            let time = traces::on_one_clock(observed, life, own).filter(|_| life != (0, 0));
            let moved = time.map(|time| time.to_string());
            let field = |place: &Option<usize>| match (place, &moved) {
                (Some(place), Some(time)) if *place == column => time.as_str(),
                _ => place.map_or("", |place| fields[place]),
            };
            rows.push((
                time.unwrap_or(own),
                places.len(),
                places.iter().map(field).collect::<Vec<_>>().join(","),
            ));
        }
    }
    rows.sort_by(|a, b| a.0.total_cmp(&b.0));
    let rows = rows
        .into_iter()
        .map(|(time, width, line)| (time, line + &",".repeat(header.len() - width) + "\n"))
        .collect();
    Table { header: if header.is_empty() { String::new() } else { header.join(",") + "\n" }, rows }
}

/// Adds a file's new columns to the header, and returns where the file has each column of the header. A metric gets its
/// column when it first has a value, so the order differs between incarnations.
fn places(header: &mut Vec<String>, names: &[&str]) -> Vec<Option<usize>> {
    for name in names {
        if header.len() < COLUMNS_MAX && !header.iter().any(|known| known == name) {
            header.push((*name).to_owned());
        }
    }
    header.iter().map(|column| names.iter().position(|name| name == column)).collect()
}

/// A line of CSV with another value in a column.
fn with_field(csv: &mut Splitter, line: &str, column: usize, value: &str) -> String {
    let fields = csv.fields(line).enumerate();
    fields.map(|(i, field)| if i == column { value } else { field }).collect::<Vec<_>>().join(",") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deploy::trace::observed::{Job, Sent};
    use hcddl_domain::NodeId;

    #[test]
    fn columns_of_incarnations_are_matched_by_name() {
        let folder = tempfile::tempdir().unwrap();
        let dirs = ["0", "1"].map(|name| folder.path().join(name));
        for (dir, text) in dirs.iter().zip(["b\n1,1,7\n", "a,b\n2,2,5,8\n"]) {
            std::fs::create_dir(dir).unwrap();
            std::fs::write(dir.join(file::METRICS), format!("version,virtual_time_s,{text}")).unwrap();
        }
        let dirs = dirs.iter().map(|dir| ((0, 0), dir, u64::MAX));
        let table = merge(file::METRICS, "version", dirs, &Observed::default(), &mut Vec::new());
        assert_eq!(table.header, "version,virtual_time_s,b,a\n");
        assert_eq!(table.rows, [(1.0, "1,1,7,\n".to_owned()), (2.0, "2,2,8,5\n".to_owned())]);
    }

    #[test]
    fn evaluations_tell_the_work_so_far_until_a_trace_is_full() {
        let (node, at) = (NodeId(1), |ms: u64| Time(ms * 1_000_000));
        let job = |(label, end): (&str, u64)| Job {
            node,
            begin: at(0),
            end: at(end),
            label: label.to_owned(),
            count: 4,
            bytes: 0,
        };
        let sent =
            |ms| Sent { from: node, to: NodeId(0), at: at(ms), heard: None, bytes: 100, kind: String::new() };
        let observed = Observed {
            jobs: [("train", 1_500), ("train", 500), ("fold", 900)].map(job).into(),
            messages: [100, 600, 1_600].map(sent).into(),
            cut_off: [(node, at(2_500))].into(),
            ..Observed::default()
        };
        let rows = (0..4).map(|i| (f64::from(i), format!("{i},{i},,,\n"))).collect();
        let mut table = Table { header: FIXED.join(","), rows };
        table.count_work(&observed);
        let text: String = table.rows.into_iter().map(|(_, line)| line).collect();
        assert_eq!(text, "0,0,0,0,\n1,1,1,200,\n2,2,2,300,\n3,3,,,\n");
    }
}
