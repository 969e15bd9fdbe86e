//! A device's part in a deployment.

use crate::app::{Context, Ending, Overrides, Scenario, Usage, session};
use anyhow::Context as _;
use hcddl_deploy::deploy;
use hcddl_deploy::deploy::inventory::is_host_name;
use hcddl_deploy::deploy::join::{Terms, Token, serve_on};
use hcddl_deploy::deploy::site::{Journal, Policy};
use hcddl_runtime::record::live::Tail;
use std::path::Path;
use std::time::Duration;

/// Runs one node of a deployment.
pub fn run(cx: &Context<'_>, dir: &Path, node: &str) -> anyhow::Result<Ending> {
    let ended_well = deploy::node::run(dir, node, cx.registry, cx.interrupt())?;
    Ok(if ended_well { Ending::Done } else { Ending::Failed })
}

/// Checks how a device wants to register. Returns its token and its name.
pub fn identify(
    address: &str,
    token: &Path,
    name: Option<&str>,
    terms: &mut Terms,
) -> anyhow::Result<(Token, String)> {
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
    Ok((token, name))
}

/// Registers with a controller and serves its runs until the call is cancelled.
pub fn join(
    cx: &Context<'_>,
    address: &str,
    token: &Path,
    name: Option<&str>,
    mut terms: Terms,
) -> anyhow::Result<()> {
    let (token, name) = identify(address, token, name, &mut terms)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let identity = token.identity();
    let served = runtime.block_on(async {
        tokio::select! {
            // The log is followed before its first line is written.
            biased;
            never = show_journal(cx, terms.journal()) => match never {},
            served = serve_on(&terms, address, &identity, &name, cx.interrupt()) => served,
        }
    });
    // Long enough for cancelled requests to be entered in the journal.
    runtime.shutdown_timeout(Duration::from_secs(1));
    served.with_context(|| format!("cannot write into `{}`", Journal::at_home().dir().display()))
}

/// Prints what the site's other processes enter from now on.
async fn show_journal(cx: &Context<'_>, journal: Option<Journal>) -> std::convert::Infallible {
    let Some(journal) = journal else { return std::future::pending().await };
    cx.note(
        "site",
        &format!("its log, its models and the record of what it sends are in {}", journal.dir().display()),
    );
    let mut tail = Tail::default();
    tail.read_latest(&journal.log(), 1);
    loop {
        tokio::time::sleep(Duration::from_millis(200)).await;
        for line in tail.read_latest(&journal.log(), 1 << 20).lines() {
            cx.note("site", line.split_once(' ').map_or(line, |(_, text)| text));
        }
    }
}

/// Passes `print` what a scenario would take from a site's folder.
pub fn preview(
    cx: &Context<'_>,
    scenario: &Path,
    folder: &Path,
    policy: &Policy,
    print: impl Fn(&str) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    if !folder.is_dir() {
        return Err(Usage(format!("--data-dir: there is no directory `{}`", folder.display())).into());
    }
    // The coordinator's own files are not here.
    let sets = ["sites=null", "deploy.data=local"].map(str::to_owned).to_vec();
    let session = session::load(&Scenario::file(scenario), &Overrides { sets, ..Overrides::default() }, cx)?;
    let (lines, result) =
        deploy::survey::preview(&session.plan, &session.dataset()?, folder, policy, cx.registry);
    lines.into_iter().try_for_each(|line| print(&(line + "\n")))?;
    Ok(result.map_err(|error| Usage(error.to_string()))?)
}

/// Applies this device's policy to an installed run.
pub fn admit(cx: &Context<'_>, dir: &Path, host: &str) -> anyhow::Result<()> {
    deploy::node::admit(dir, host, cx.registry)
}

fn host_name() -> Option<String> {
    let system = rustix::system::uname();
    Some(system.nodename().to_str().ok()?.to_owned()).filter(|name| !name.is_empty())
}
