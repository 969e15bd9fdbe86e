//! Keeps a restarted node on the defaults, samples and frozen weights that it began with.

use super::Place;
use crate::deploy::{node_file, survey};
use anyhow::Context;
use hcddl_domain::digest::Digest;
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;
use hcddl_plan::plan::Plan;
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::{Written, load};
use hcddl_runtime::record::provenance::{Provenance, fingerprints};
use std::io::ErrorKind;
use std::path::Path;

/// Resolves the scenario of a run on this host. A controller writes former defaults into the file when it upgrades a host,
/// but under systemd or Compose only the program is replaced.
pub(super) fn scenario(run: &Path, registry: &Registry) -> Result<(Written, Plan), UserError> {
    let mut written = load::load(&run.join("scenario.yml"), &[])?;
    // Runs of 0.2.0 pushed no initial model.
    let pushed = run.join("data").join(crate::deploy::bundle::INITIAL_MODEL);
    if pushed.symlink_metadata().is_ok() {
        written.file.training.init_from = Some(pushed);
    }
    let (mut plan, _) = Provenance::of_run(run)?.defaults(run, 0)?.resolve(&mut written, registry)?;
    if run.join(survey::SitesRecord::FILE).exists() {
        plan.evaluation.extension.has_late_sites =
            survey::SitesRecord::read(run, &plan)?.federation.has_late_sites();
    }
    Ok((written, plan))
}

/// Records the fingerprint of a node's samples at its first start, and refuses others later. The controller cannot do this
/// for data that is stored on the devices.
pub(super) fn check_data(place: &Place, plan: &Plan, learner: &dyn Learner) -> anyhow::Result<()> {
    let Some(data) = learner.capabilities().data else { return Ok(()) };
    // The controller fetches the node's directory, but not the run's.
    let path = match survey::withholds_fingerprints(plan) {
        true => place.run.join(format!("{}-{}", plan.nodes[place.me.index()].name, node_file::DATA)),
        false => place.own.join(node_file::DATA),
    };
    check_unchanged(&path, "data", data.fingerprint())
}

/// The digest of a node's frozen weights. They are neither sent nor checkpointed, so the node refuses a file that differs
/// from the controller's, and weights that differ from those of its first start.
pub(super) fn check_frozen(
    place: &Place,
    written: &Written,
    learner: &dyn Learner,
) -> anyhow::Result<Option<Digest>> {
    let Some(digest) = learner.capabilities().frozen.map(|frozen| frozen.digest()) else { return Ok(None) };
    Provenance::of_run(&place.run)?
        .check(&written.source.file, 0, &fingerprints(written, None))
        .context("this host's copy of the frozen weights differs from the controller's")?;
    check_unchanged(&place.own.join(node_file::FROZEN), "frozen model", digest)?;
    Ok(Some(digest))
}

fn check_unchanged(path: &Path, what: &str, today: Digest) -> anyhow::Result<()> {
    let today = today.to_string();
    match std::fs::read_to_string(path) {
        Ok(recorded) if recorded.trim() == today => Ok(()),
        Ok(recorded) => anyhow::bail!(
            "this node's {what} has changed since the run began: its fingerprint is {today}, and `{}` records {}; restore \
             the original {what}, or start a new run",
            path.display(),
            recorded.trim().escape_debug()
        ),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            hcddl_files::atomic::replace(path, today.as_bytes())
                .with_context(|| format!("cannot write `{}`", path.display()))
        }
        Err(error) => Err(error).with_context(|| format!("cannot read `{}`", path.display())),
    }
}
