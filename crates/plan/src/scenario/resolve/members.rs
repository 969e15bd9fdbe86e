//! `deploy.members`: the devices that train, by name.

use super::Resolver;
use hcddl_domain::Pick;
use hcddl_domain::error::UserError;
use hcddl_domain::name::is_name;
use hcddl_protocol::topology::Topology;
use std::collections::BTreeSet;

const KEY: &str = "deploy.members";

pub(super) fn resolve(cx: &Resolver<'_>) -> Result<BTreeSet<String>, UserError> {
    let mut members = BTreeSet::new();
    let Some(written) = cx.source.added().deploy.members else { return Ok(members) };
    cx.check(!written.is_empty(), KEY, "[]", "one name or more")?;
    for name in written {
        cx.check(
            is_name(&name),
            KEY,
            name.escape_debug(),
            "device names of letters, digits, `.`, `_` and `-`",
        )?;
        if let Some(name) = members.replace(name) {
            return Err(cx.source.error(KEY, format!("`{name}` is listed twice"), "", "remove one"));
        }
    }
    Ok(members)
}

/// A flat topology that names no number of workers gets one for each member.
pub(super) fn topology(cx: &Resolver<'_>, written: Pick<Topology>) -> Result<Pick<Topology>, UserError> {
    let members = resolve(cx)?.len();
    match written.resolve(cx.registry) {
        Ok((row, mut choice)) if members > 0 && row.name == "flat" => {
            choice.options.entry("workers").or_insert(members.into());
            choice.options.insert("name".to_owned(), row.name.into());
            Ok(serde_json::Value::Object(choice.options).into())
        }
        _ => Ok(written),
    }
}
