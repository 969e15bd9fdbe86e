//! Workers and peers with datasets of their own: `sites` and `deploy.data: local`.

use super::Resolver;
use crate::plan::Plan;
use crate::registry::Declared;
use hcddl_domain::error::UserError;
use hcddl_learn::data::Request;
use hcddl_learn::sites::{SiteReader, Sites};
use hcddl_protocol::node::split::Split;

pub(super) fn resolve(cx: &mut Resolver<'_>, plan: &Plan) -> Result<Option<Sites>, UserError> {
    let learning = &plan.learning;
    if cx.registry.learner_declares(learning.learner.as_ref(), Declared::ReadsSites) {
        return of_learner(cx, plan).map(Some);
    }
    if learning.learner.is_some() || learning.environment.is_some() {
        let why = "the nodes of this scenario read no `dataset`";
        cx.without_effect("sites", why);
        if plan.deploy.settings.data_local {
            cx.without_effect("deploy.data", why);
        }
        return Ok(None);
    }
    if !cx.file.has_sites() {
        return Ok(None);
    }
    SiteReader::new(&Request::new(&learning.data), plan.seeds.data, None, cx.registry)
        .map_err(|error| cx.source.option_error("data", error))?;
    check_combinations(cx, plan)?;
    cx.without_effect("partition", "each site trains on all of its own samples");
    // In a log, it also keeps the windows of two devices apart.
    if !plan.data_abilities().has_windows {
        cx.without_effect("data.owner", "each site is one owner");
    }
    if learning.split.is_some() && plan.deploy.settings.data_local {
        let text = "`training.split` sends each sample's activations to the server, and its label unless the split \
                    is U-shaped, also with `deploy.data: local`";
        cx.warnings.push(text.to_owned());
    }
    Ok(Some(sites(cx, plan)))
}

fn sites(cx: &Resolver<'_>, plan: &Plan) -> Sites {
    let trainers = plan.nodes.iter().filter(|node| node.shard.is_some());
    Sites::new(cx.file.sites.clone(), trainers.map(|node| node.name.to_string()).collect())
}

fn of_learner(cx: &Resolver<'_>, plan: &Plan) -> Result<Sites, UserError> {
    let settings = &plan.deploy.settings;
    if settings.data_local || settings.data_on_device.is_some() {
        let message = "every process of a Python learner opens the folders of all sites";
        let next = "to keep data on its hosts, use `dataset: table` or `folders` with `hcddl.torch.model`";
        return Err(cx.source.error("deploy.data", message, "", next));
    }
    if cx.file.sites.is_none() {
        let message = "the learner reads sites, and the scenario names none";
        return Err(cx.source.error("sites", message, "", "name a folder with one subfolder per site"));
    }
    Ok(sites(cx, plan))
}

fn check_combinations(cx: &Resolver<'_>, plan: &Plan) -> Result<(), UserError> {
    let refuse = |path: &str, message: &str, next: &str| Err(cx.source.error(path, message, "", next));
    if plan.deploy.settings.data_on_device.is_some() {
        let message = "a directory holds the same data on every host, but `sites` hold different data";
        return refuse("deploy.data", message, "use `local`, and set `hcddl_data` in the inventory");
    }
    if plan.learning.split == Some(Split::Columns) {
        let message =
            "vertical federated learning needs the same samples everywhere, but each site has its own";
        return refuse("training.split", message, "use another split, or one dataset without sites");
    }
    if !plan.learning.drawn.is_empty() {
        return refuse("attacks", "an attacker cannot draw samples from other sites", "use `samples: dealt`");
    }
    if plan.is_private() && plan.data_abilities().has_windows {
        return Err(cx.source.option_error("data", hcddl_learn::protection::overlapping_windows()));
    }
    if let Some(key) = plan.data_abilities().missing_schema.filter(|_| plan.is_private()) {
        let message = "private training needs a written schema: the sites would otherwise reveal aggregates without noise";
        return refuse("data", message, &format!("write `{key}` from public knowledge of the data"));
    }
    Ok(())
}
