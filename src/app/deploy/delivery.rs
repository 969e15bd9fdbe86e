//! Gives each registered site the final model and its own scores, and each host with a log the model that follows it.

use crate::app::Context;
use hcddl_deploy::deploy::controller::action::Action;
use hcddl_deploy::deploy::controller::{Fleet, Record};
use hcddl_deploy::deploy::remote::quote;
use hcddl_deploy::deploy::survey::SitesRecord;
use hcddl_learn::safetensors::{SITE, with_metadata};
use hcddl_plan::measure::record::RunRecord;
use hcddl_runtime::record::rundir::file;
use serde_json::json;
use std::path::Path;
use std::sync::Arc;

/// In the run directory, while a site lacks the model.
pub(super) const PENDING: &str = ".undelivered";

/// Below a host's home. It outlasts the run's own folder there.
const MODELS: &str = ".hcddl/models";

fn keep_script(run: &str, bytes: usize) -> String {
    let dir = format!("\"$HOME\"/{MODELS}/{}", quote(run));
    format!(
        "umask 077 && mkdir -p {dir} && cd {dir} && head -c {bytes} >.part && [ $(wc -c <.part) -eq {bytes} ] && sync .part && mv .part {} && sync . ..",
        file::MODEL
    )
}

pub(super) async fn to_sites(
    cx: &Context<'_>,
    fleet: &Fleet,
    record: &Record,
    dir: &Path,
    result: &RunRecord,
) {
    if !result.end.is_complete() || !dir.join(SitesRecord::FILE).exists() {
        return;
    }
    let Ok(model) = std::fs::read(dir.join(file::MODEL)).map(Arc::new) else { return };
    let roster = hcddl_deploy::deploy::controller::roster::Roster::read(dir).unwrap_or_default();
    let description = hcddl_learn::saved::description(&model).ok().flatten();
    let log = description.as_ref().and_then(|it| it.signature.log()).map(|(_, how)| how);
    let delivered = fleet.each(|index, remote| {
        let (host, run, model) = (record.hosts[index].clone(), record.run.clone(), Arc::clone(&model));
        let details = result.evaluation.as_ref();
        let own: Vec<_> = details
            .iter()
            .flat_map(|all| &all.sites)
            .filter(|site| host.nodes.contains(&site.node))
            .collect();
        let scores = hcddl_files::json(&json!({
            "version": details.map(|all| all.version), "classes": details.map(|all| &all.classes),
            "are_own_models": details.map(|all| all.are_own_models), "sites": own,
        }));
        let is_entitled = remote.is_joined() && !roster.is_revoked(&host.host);
        let wants_copy = log.is_some() && !remote.is_joined() && !host.host.local;
        let model = match own[..] {
            [site] if log.is_some_and(|how| how.scales.iter().any(|scale| scale.site == site.name)) => {
                with_metadata(&model, SITE, &site.name).map_or(model, Arc::new)
            }
            _ => model,
        };
        async move {
            if wants_copy {
                remote.must("keep the model", &keep_script(&run, model.len()), &model).await?;
            }
            let files = [
                (Action::KeepModel { bytes: model.len() as u64 }, &model[..]),
                (Action::KeepScores { bytes: scores.len() as u64 }, scores.as_bytes()),
            ];
            for (action, bytes) in files.into_iter().filter(|_| is_entitled) {
                remote.must("keep the results", &action.command(&remote, &host, &run), bytes).await?;
            }
            Ok(wants_copy)
        }
    });
    let delivered = delivered.await;
    let mut is_pending = false;
    if delivered.iter().any(|copied| matches!(copied, Ok(true))) {
        cx.note("model on the hosts", &format!("~/{MODELS}/{}/{}", record.run, file::MODEL));
    }
    for (delivered, host) in delivered.iter().zip(&record.hosts) {
        if let Err(error) = delivered
            && !host.is_vacant()
            && (roster.endpoint.is_some() || log.is_some())
            && !roster.is_revoked(&host.host)
        {
            cx.warn(&format!("{error}; `hcddl deploy fetch {}` sends it the model later", dir.display()));
            is_pending = true;
        }
    }
    let marker = dir.join(PENDING);
    let _ =
        if is_pending { hcddl_files::atomic::replace(&marker, b"") } else { std::fs::remove_file(marker) };
}
