//! Where a run is deployed.

use super::Resolver;
use super::names::Names;
use crate::plan::DeployPlan;
use hcddl_domain::error::UserError;

pub(super) fn resolve(cx: &mut Resolver<'_>, names: &Names<'_>) -> Result<DeployPlan, UserError> {
    let file = &cx.file.deploy;
    let mut placement = Vec::new();
    for (node, host) in &file.placement {
        let path = format!("deploy.placement.{node}");
        placement.push((names.find(cx.source, &path, node)?, host.clone()));
    }
    placement.sort_unstable();
    let settings = file.settings(cx.source)?;
    Ok(DeployPlan { placement, port: file.port, settings })
}
