//! `hcddl deploy token`

use crate::cli::{Ending, output};
use clap::Args;
use hcddl_deploy::deploy::join::{issue_token, revoke_token, write_tokens};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct TokenArgs {
    /// Directory of controller.token (keep it here) and device.token (shared by the devices)
    #[arg(value_name = "DIR")]
    dir: PathBuf,
    /// Write NAME.token, which only this device can use; repeatable
    #[arg(long = "device", value_name = "NAME")]
    devices: Vec<String>,
    /// Refuse NAME.token from now on; `device` is the shared token; repeatable
    #[arg(long, value_name = "NAME")]
    revoke: Vec<String>,
}

pub fn execute(args: &TokenArgs) -> anyhow::Result<Ending> {
    let dir = args.dir.display();
    if args.devices.is_empty() && args.revoke.is_empty() {
        write_tokens(&args.dir)?;
        output::note(
            "tokens",
            &format!("{dir}/controller.token stays here; every device gets {dir}/device.token"),
        );
    }
    for name in &args.revoke {
        revoke_token(&args.dir, name)?;
        output::note("revoked", &format!("controllers that use {dir}/controller.token refuse {name}.token"));
    }
    for name in &args.devices {
        output::note("token", &format!("copy {} to `{name}`", issue_token(&args.dir, name)?.display()));
    }
    Ok(Ending::Done)
}
