//! The topology, inline or from a file of its own.

use super::{Resolver, members};
use crate::scenario::Source;
use hcddl_domain::Pick;
use hcddl_domain::error::UserError;
use hcddl_protocol::topology::Topology;
use serde_json::Value;

pub(super) fn build(cx: &Resolver<'_>, file: Option<&(Value, Source)>) -> Result<Topology, UserError> {
    let Some((value, source)) = file else {
        return cx.build(&members::topology(cx, cx.file.topology.clone())?, "topology").map(|built| built.0);
    };
    let inside = Resolver { source, file: cx.file, registry: cx.registry, warnings: vec![], codecs: vec![] };
    inside.build(&members::topology(cx, Pick::from(value.clone()))?, "").map(|built| built.0)
}
