//! Options of a device that its other options override.

use super::Resolver;
use crate::plan::{Plan, Role};
use hcddl_cluster::device::Profile;
use hcddl_domain::error::UserError;

/// The options from which the time of a job is computed.
const MODELLED: [&str; 7] = ["jitter", "speed", "gflops", "memory", "efficiency", "threads", "cache"];

pub(super) fn warn(cx: &mut Resolver<'_>, plan: &Plan) -> Result<(), UserError> {
    let file = cx.file;
    let workers_only_train = plan.peers.is_none()
        && plan.codecs.is_empty()
        && plan.learning.sites.is_none()
        && plan.tiers.iter().all(|tier| tier.secure.is_none() && !tier.traffic.is_between_children());
    let is_worker =
        |name: &str| plan.nodes.iter().all(|node| node.role == Role::Worker || node.name.as_str() != name);
    let mut devices = vec![("devices.default".to_owned(), &file.devices.default)];
    devices.extend(file.devices.workers.iter().map(|pick| ("devices.workers".to_owned(), pick)));
    devices.extend(file.devices.nodes.iter().map(|(name, pick)| (format!("devices.nodes.{name}"), pick)));
    devices.extend(
        file.hosts
            .iter()
            .filter_map(|(name, host)| Some((format!("hosts.{name}.device"), host.device.as_ref()?))),
    );
    for (path, pick) in devices {
        // `hcddl profile` writes `jitter: 0` beside a measured `step_time`.
        let is_set =
            |option: &&str| pick.value().get(option).is_some_and(|value| !value.is_null() && *value != 0.0);
        let options: Vec<&str> = MODELLED.into_iter().filter(is_set).collect();
        if options.is_empty() {
            continue;
        }
        let (device, _) = cx.build(pick, &path)?;
        let only_trains = workers_only_train
            && (path == "devices.workers" || path.strip_prefix("devices.nodes.").is_some_and(is_worker));
        for option in options {
            if let Some(why) = obstacle(&device, option, only_trains) {
                cx.without_effect(&format!("{path}.{option}"), why);
            }
        }
    }
    Ok(())
}

fn obstacle(device: &Profile, option: &str, only_trains: bool) -> Option<&'static str> {
    let is_timed = device.step_time.is_some();
    let is_ideal = device.flops_per_second.is_infinite();
    match option {
        "jitter" if is_timed => Some(
            "`step_time` alone sets the time of training; to vary it, write for example `lognormal(20ms, 0.3)`",
        ),
        _ if is_timed && (only_trains || option == "speed") => {
            Some("`step_time` alone sets the time of training")
        }
        "jitter" | "speed" if is_ideal && device.memory_bytes_per_second.is_infinite() => {
            Some("this device computes in no time")
        }
        "efficiency" if is_ideal => Some("this device has no `gflops`"),
        "cache" | "threads" if device.efficiency.is_none() && only_trains => {
            Some("it needs a table as `efficiency`")
        }
        _ => None,
    }
}
