//! A device's part in a deployment.

use crate::app::{Context, Ending, Usage};
use anyhow::Context as _;
use hcddl_deploy::deploy;
use hcddl_deploy::deploy::inventory::is_host_name;
use hcddl_deploy::deploy::join::{Terms, Token, serve_on};
use std::path::Path;

/// Runs one node of a deployment.
pub fn run(cx: &Context<'_>, dir: &Path, node: &str) -> anyhow::Result<Ending> {
    let ended_well = deploy::node::run(dir, node, cx.registry, cx.interrupt())?;
    Ok(if ended_well { Ending::Done } else { Ending::Failed })
}

/// Registers with a controller and serves its runs until the call is cancelled.
pub fn join(
    cx: &Context<'_>,
    address: &str,
    token: &Path,
    name: Option<&str>,
    mut terms: Terms,
) -> anyhow::Result<()> {
    let token = Token::read(token, "device")?;
    if let Some((given, own)) = name.zip(token.name()).filter(|(given, own)| given != own) {
        return Err(
            Usage(format!("--name {given}: the token was issued for `{own}`; leave --name out")).into()
        );
    }
    if let Some(dir) = &mut terms.data_dir {
        if !dir.is_dir() {
            return Err(Usage(format!("--data-dir: there is no directory `{}`", dir.display())).into());
        }
        *dir = std::path::absolute(&dir)?;
    }
    let name = match name.or(token.name()) {
        Some(name) => name.to_owned(),
        None => host_name().context("cannot determine this device's host name; set --name")?,
    };
    if address
        .rsplit_once(':')
        .is_none_or(|(host, port)| host.is_empty() || !port.parse::<u16>().is_ok_and(|port| port > 0))
    {
        return Err(Usage(format!("--join: expected HOST:PORT, found `{address}`")).into());
    }
    if !is_host_name(&name) {
        let text =
            format!("--name: a device name may contain letters, digits, `.`, `_` and `-`, found `{name}`");
        return Err(Usage(text).into());
    }
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    runtime.block_on(serve_on(&terms, address, &token.identity(), &name, cx.interrupt()));
    runtime.shutdown_background();
    Ok(())
}

fn host_name() -> Option<String> {
    let system = rustix::system::uname();
    Some(system.nodename().to_str().ok()?.to_owned()).filter(|name| !name.is_empty())
}
