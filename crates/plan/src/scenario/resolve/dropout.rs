//! Which workers' jobs fail, and how often.

use super::names::Names;
use super::{Resolver, injections};
use crate::plan::NodePlan;
use crate::scenario::added::DropoutFile;
use hcddl_domain::error::UserError;

pub(super) const KEY: &str = "faults.dropout";
const RANDOM: &str = "random(";

pub(super) fn draws_workers(cx: &Resolver<'_>) -> bool {
    matches!(cx.source.added().faults.dropout, Some(DropoutFile::Some(values)) if values.keys().any(|key| key.starts_with(RANDOM)))
}

/// The probability for each node; empty if all are 0.
pub(super) fn resolve(
    cx: &Resolver<'_>,
    names: &Names<'_>,
    nodes: &[NodePlan],
) -> Result<Vec<f64>, UserError> {
    let checked = |path: &str, value: f64| {
        cx.check((0.0..1.0).contains(&value), path, value, "a probability from 0 to below 1, as in 0.2")
            .map(|()| value)
    };
    let all = match cx.source.added().faults.dropout {
        None => Vec::new(),
        Some(DropoutFile::All(value)) => vec![checked(KEY, value)?; nodes.len()],
        Some(DropoutFile::Some(values)) => {
            let (mut named, mut drawn) = (vec![None; nodes.len()], vec![None; nodes.len()]);
            for (index, (name, value)) in values.iter().enumerate() {
                let path = format!("{KEY}.{name}");
                let value = Some(checked(&path, *value)?);
                if name.starts_with(RANDOM) {
                    let workers = injections::random(cx, nodes, name, ("dropout", index), &path)?;
                    workers.into_iter().for_each(|worker| drawn[worker.index()] = value);
                } else {
                    named[names.find(cx.source, &path, name)?.index()] = value;
                }
            }
            // Parents come before their children, so the nearest named server counts.
            let mut all: Vec<f64> = Vec::with_capacity(nodes.len());
            for (index, node) in nodes.iter().enumerate() {
                let inherited = node.parent.map(|parent| all[parent.index()]);
                all.push(named[index].or(drawn[index]).or(inherited).unwrap_or(0.0));
            }
            all
        }
    };
    Ok(if all.iter().any(|probability| *probability > 0.0) { all } else { Vec::new() })
}
