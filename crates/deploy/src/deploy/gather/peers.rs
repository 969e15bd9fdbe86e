//! Deployed peers each evaluate their own model; a run tells of them together, as a simulation does.

use super::tables::Table;
use hcddl_files::columns::Splitter;
use hcddl_plan::measure::metrics::Values;
use hcddl_runtime::record::table::FIXED;
use hcddl_runtime::run::probe::{OF_EACH_NODE, spread};
use std::collections::{BTreeMap, BTreeSet};

/// Metrics that are read of one peer: each name that a device makes up would be a field in every row.
const METRICS_MAX: usize = 256;

/// The mean of each metric over the nodes that have it, and the largest `epsilon`. With `per_node` also the scores of each.
pub(crate) fn together(nodes: &BTreeMap<&str, Values>, per_node: bool) -> Values {
    let (mut all, mut by_name) = (Values::new(), BTreeMap::<&str, Vec<f64>>::new());
    for (node, values) in nodes {
        for (name, value) in values {
            by_name.entry(name).or_default().push(*value);
            if per_node && OF_EACH_NODE.contains(&name.as_str()) {
                all.insert(format!("{name}[{node}]"), *value);
            }
        }
    }
    spread(&mut all);
    for (name, each) in by_name {
        let value = match name {
            "epsilon" => each.into_iter().fold(0.0, f64::max),
            _ => each.iter().sum::<f64>() / each.len() as f64,
        };
        all.entry(name.to_owned()).or_insert(value);
    }
    all
}

/// One row for each round, of the peers that finished it, at the time when the last of them did. `combined` replaces the
/// means where the peers are sites.
pub(super) fn by_round<'a>(
    peers: impl Iterator<Item = (&'a str, Table)>,
    per_node: bool,
    combined: &BTreeMap<u64, Values>,
) -> Table {
    let mut rounds: BTreeMap<u64, (f64, BTreeMap<&str, Values>)> = BTreeMap::new();
    let mut csv = Splitter::new(b',');
    for (peer, table) in peers {
        let names: Vec<&str> = csv.fields(&table.header).collect();
        for (seconds, line) in &table.rows {
            let Some(Ok(round)) = csv.fields(line).next().map(str::parse) else { continue };
            let fields = names.iter().copied().zip(csv.fields(line));
            let metrics = fields.skip(FIXED.len()).take(METRICS_MAX);
            let values = metrics.filter_map(|(name, field)| Some((name.to_owned(), field.parse().ok()?)));
            let (at, said) = rounds.entry(round).or_default();
            *at = at.max(*seconds);
            said.insert(peer, values.collect());
        }
    }
    let mut rounds: Vec<_> =
        rounds.into_iter().map(|(round, (at, said))| (round, at, together(&said, per_node))).collect();
    for (round, _, values) in &mut rounds {
        values.extend(combined.get(round).cloned().unwrap_or_default());
    }
    let first = ["accuracy", "loss"];
    let names: BTreeSet<&str> = rounds.iter().flat_map(|round| round.2.keys()).map(String::as_str).collect();
    let others = names.into_iter().filter(|name| !first.contains(name) && !FIXED.contains(name));
    let names: Vec<&str> = first.into_iter().chain(others).collect();
    let mut seconds = 0.0f64;
    let rows = rounds.iter().map(|(round, at, values)| {
        // Fast peers may have finished rounds that slow ones never reach, and time does not go back.
        seconds = seconds.max(*at);
        let field = |name: &&str| values.get(*name).map_or(String::new(), f64::to_string);
        let fields: Vec<String> = FIXED[2..].iter().chain(&names).map(field).collect();
        (seconds, format!("{round},{seconds},{}\n", fields.join(",")))
    });
    Table { header: [&FIXED[..], &names].concat().join(",") + "\n", rows: rows.collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_is_one_row_of_those_who_finished_it() {
        let header = FIXED.join(",") + ",accuracy,loss,epsilon\n";
        let table = |rows: &[(f64, &str)]| Table {
            header: header.clone(),
            rows: rows.iter().map(|(seconds, line)| (*seconds, format!("{line}\n"))).collect(),
        };
        let fast = table(&[(1.0, "1,1,,,,0.25,4,1"), (2.0, "2,2,,,,1,1,2")]);
        let slow = table(&[(3.0, "1,3,,,,0.75,=cmd,3"), (4.0, "x,4,,,,0,0,0")]);
        let both = by_round([("a", fast), ("b", slow)].into_iter(), false, &BTreeMap::new());
        let text: String = both.rows.into_iter().map(|(_, line)| line).collect();
        assert_eq!((both.header, text.as_str()), (header, "1,3,,,,0.5,4,3\n2,3,,,,1,1,2\n"));
    }
}
