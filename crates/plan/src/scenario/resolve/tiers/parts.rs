//! Several servers for the root's model: none of them sees a whole update.

use super::{Resolver, Written};
use hcddl_core::error::UserError;
use hcddl_core::topology::{NodeKind, Topology};

/// Checks the settings of the root.
///
/// # Errors
/// Settings that need whole updates.
pub(super) fn check(cx: &mut Resolver<'_>, own: &Written, topology: &Topology) -> Result<(), UserError> {
    let others = topology.nodes.iter().filter(|node| node.kind == NodeKind::Part).count();
    if others == 0 {
        if let Some((_, path)) = &own.whole_below {
            cx.without_effect(path, "one server holds the whole model");
        }
        return Ok(());
    }
    let (composition, policy) = (&own.composition, &own.policy.name);
    let fold = own.fold.as_ref().map_or(&composition.fold, |(choice, ..)| choice);
    let local = &composition.local;
    let rule = cx.registry.folds.resolve(fold).and_then(|(row, choice)| (row.build)(&choice, cx.registry));
    let is_by_value = rule.is_ok_and(|rule| rule.is_by_value() && !rule.knows_children());
    let found = if local.method.is_some() {
        Some(("policy", format!("`{policy}` changes local training and needs whole models")))
    } else if !is_by_value {
        Some(("fold", format!("`{}` needs whole updates", fold.name)))
    } else if own.max_norm.is_some() {
        Some(("max_norm", "clipping needs the norm of the whole update".to_owned()))
    } else if own.traffic.is_between_children() {
        Some(("traffic", "clients cannot relay shards".to_owned()))
    } else if own.secure.is_some() {
        Some(("secure", "secure aggregation needs one server".to_owned()))
    } else {
        None
    };
    let Some((key, problem)) = found else { return Ok(()) };
    let message = format!("this tier's model is sharded across {} servers: {problem}", others + 1);
    let next = "or use a single server (`hcddl topo` shows the servers)";
    let allowed = "policies with standard local training, such as `sync`, `fedavg` and `async`, and aggregators such as `mean`";
    Err(cx.source.error(&own.path(key), message, allowed, next))
}
