//! What the hosts are given: who is where, the scenario, identities and samples.

use crate::app::session::Session;
use hcddl_core::domain::NodeId;
use hcddl_deploy::deploy::bundle::{self, BundleFile, Keys};
use hcddl_deploy::deploy::controller::{NodeParcel, Parcel, RunFile};
use hcddl_deploy::deploy::deployment::Deployment;
use std::path::PathBuf;

/// Puts together what a run needs on its hosts.
pub fn parcel(
    session: &Session<'_>,
    deployment: Deployment,
    attached: bool,
    node_program: Option<PathBuf>,
) -> anyhow::Result<Parcel> {
    let (plan, keys) = (&session.plan, Keys::new(&deployment.run)?);
    let scenario = session.effective()?;
    let common =
        bundle::common(&deployment, &scenario).into_iter().chain(keys.common()).chain([provenance(session)]);
    let holdings = plan.pushes_samples().then(|| session.holdings()).transpose()?;
    let mut nodes = Vec::new();
    for (i, node) in deployment.nodes.iter().enumerate() {
        let identity = keys.of(&node.name)?.into_iter().map(named).collect();
        let data = holdings.as_ref().map(|holdings| bundle::data(plan, holdings, NodeId(i as u32)));
        nodes.push(NodeParcel::new(identity, data.transpose()?.map(|file| file.bytes)));
    }
    let common = common.map(named).chain(session.surveyed.get().cloned()).collect();
    Ok(Parcel { deployment, common, nodes, attached, node_program })
}

/// The defaults of the run, for nodes that a later release restarts. Each node keeps the fingerprint of its own data.
pub fn provenance(session: &Session<'_>) -> BundleFile {
    let path = hcddl_runtime::record::provenance::FILE.to_owned();
    BundleFile { path, bytes: session.provenance_json().into_bytes(), secret: false }
}

/// On the hosts all files are readable by their owner alone.
fn named(file: BundleFile) -> RunFile {
    (file.path, file.bytes)
}
