//! `hcddl doctor`

use crate::app::deploy::{Hosts, InventoryOptions};
use crate::app::{self, Diagnosis, DoctorOptions, SelfTest};
use crate::cli::deploy::{ReachArgs, programs};
use crate::cli::terminal::context;
use crate::cli::{Ending, output, slow_build};
use clap::Args;
use hcddl_domain::text::in_line;
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct DoctorArgs {
    /// Examine the hosts of an Ansible inventory, or a list such as `pi1,pi2,` [default: this machine]
    #[arg(short, long, value_name = "INVENTORY", group = "hosts")]
    inventory: Option<PathBuf>,
    /// Output of `ansible-inventory --list`, instead of -i
    #[arg(long, value_name = "FILE", group = "hosts")]
    inventory_json: Option<PathBuf>,
    /// Group of hosts to use [default: pool if there is one, else all]
    #[arg(long, value_name = "GROUP", requires = "hosts")]
    group: Option<String>,
    /// Use only the hosts that match this pattern of Ansible
    #[arg(short, long, value_name = "HOSTS", requires = "hosts")]
    limit: Option<String>,
    /// SSH user for hosts without `ansible_user`
    #[arg(short, long, value_name = "USER", requires = "hosts")]
    user: Option<String>,
    /// SSH key for hosts without `ansible_ssh_private_key_file`
    #[arg(long, value_name = "FILE", requires = "hosts")]
    private_key: Option<PathBuf>,
    /// The hcddl binary for devices of an architecture; repeatable
    #[arg(long = "binary", value_name = "ARCH=PATH", requires = "hosts")]
    binaries: Vec<String>,
    #[command(flatten)]
    reach: ReachArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub fn execute(args: DoctorArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let DoctorArgs { inventory, inventory_json, group, limit, user, private_key, binaries, reach, json } =
        args;
    let mut options = DoctorOptions { hosts: None, connection: reach.connection() };
    let is_json = inventory_json.is_some();
    if let Some(path) = inventory.or(inventory_json) {
        let hosts = Hosts::Inventory(InventoryOptions { path, is_json, group, limit, user, private_key });
        options.hosts = Some((hosts, programs(&binaries)?));
    }
    let machines = app::doctor(&context(registry), &options)?;
    for machine in &machines {
        if machine.facts.get("build").is_some_and(|build| build == "debug") {
            let finding = format!("{} runs a development build, so its steps/s are too low", machine.host);
            output::note("note", &format!("{finding}; {}", slow_build::REMEDY));
        }
    }
    output::result(&if json { hcddl_files::json(&machines) } else { report(&machines) })?;
    Ok(if machines.iter().all(|machine| machine.ok) { Ending::Done } else { Ending::Failed })
}

fn report(machines: &[Diagnosis]) -> String {
    let verdict = |machine: &Diagnosis| match machine.ok {
        true => format!("ok    {}: all digests are as expected\n", machine.host),
        false => machine
            .problems
            .iter()
            .map(|problem| format!("FAIL  {}: {}\n", machine.host, in_line(problem)))
            .collect(),
    };
    let examined = machines.iter().filter(|machine| !machine.version.is_empty());
    examined.map(details).chain(machines.iter().map(verdict)).collect()
}

fn details(machine: &Diagnosis) -> String {
    let facts = machine
        .facts
        .iter()
        .map(|(name, value)| (name.clone(), value.as_str().map_or_else(|| value.to_string(), str::to_owned)));
    let tests = machine.tests.iter().map(
        |SelfTest { name, threads, weight_digest, trace_digest, steps_per_second }| {
            let plural = if *threads == 1 { "" } else { "s" };
            (
                format!("{name}, {threads} thread{plural}"),
                format!("weights {weight_digest}, trace {trace_digest}, {steps_per_second} steps/s"),
            )
        },
    );
    let lines: String =
        facts.chain(tests).map(|(name, value)| in_line(&format!("  {name:18}{value}")) + "\n").collect();
    format!("{}: hcddl {}\n{lines}\n", machine.host, in_line(&machine.version))
}
