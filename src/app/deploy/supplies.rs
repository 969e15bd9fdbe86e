//! What the hosts are given: who is where, the scenario, identities, samples, and a pretrained or an initial model.

use crate::app::session::Session;
use anyhow::Context as _;
use hcddl_deploy::deploy::bundle::{self, BundleFile, Keys};
use hcddl_deploy::deploy::controller::{NodeParcel, Parcel, RunFile};
use hcddl_deploy::deploy::deployment::Deployment;
use hcddl_domain::NodeId;
use hcddl_finetune::{Deployed, deployed_files};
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
    let mut parcel = Parcel { deployment, common, nodes, attached, node_program };
    add_pretrained_model(session, &mut parcel)?;
    if let Some(path) = &plan.learning.init_from {
        parcel
            .share(bundle::INITIAL_MODEL, path, |_| true)
            .with_context(|| format!("cannot read `{}`", path.display()))?;
    }
    Ok(parcel)
}

fn add_pretrained_model(session: &Session<'_>, parcel: &mut Parcel) -> anyhow::Result<()> {
    let plan = &session.plan;
    let files = deployed_files(&plan.learning.model, !plan.pushes_samples());
    for Deployed { path, is_for_all } in files.map_err(|error| session.option_error("model", error))? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        parcel
            .share(&name, &path, |node| is_for_all || bundle::runs_model(plan, NodeId(node as u32)))
            .with_context(|| format!("cannot read `{}`", path.display()))?;
    }
    Ok(())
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
