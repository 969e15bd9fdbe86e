//! `hcddl deploy status`, `stop` and `clean` with `-i`.

use super::args::KnownArgs;
use crate::app::deploy::by_inventory::{self, Listing, Task};
use crate::app::deploy::{Hosts, InventoryOptions, known};
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::Args;
use hcddl_deploy::deploy::controller::contents::Contents;
use hcddl_domain::text::in_line;
use hcddl_plan::registry::Registry;
use hcddl_report::figure::Quantity;
use serde_json::{Value, json};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct InventoryArgs {
    /// Find the runs of the SSH user on these hosts, without any run directory; RUN then chooses one by its name
    #[arg(short, long, value_name = "INVENTORY", conflicts_with = "take_over")]
    inventory: Option<PathBuf>,
    /// Group of hosts to use [default: pool if there is one, else all]
    #[arg(long, value_name = "GROUP", requires = "inventory")]
    group: Option<String>,
    /// Use only the hosts that match this pattern of Ansible
    #[arg(short, long, value_name = "HOSTS", requires = "inventory")]
    limit: Option<String>,
    /// SSH user for hosts without `ansible_user`
    #[arg(short, long, value_name = "USER", requires = "inventory")]
    user: Option<String>,
    /// SSH key for hosts without `ansible_ssh_private_key_file`
    #[arg(long, value_name = "FILE", requires = "inventory")]
    private_key: Option<PathBuf>,
}

impl InventoryArgs {
    pub fn hosts(&self) -> Option<Hosts> {
        Some(Hosts::Inventory(InventoryOptions {
            group: self.group.clone(),
            limit: self.limit.clone(),
            user: self.user.clone(),
            private_key: self.private_key.clone(),
            ..InventoryOptions::new(self.inventory.clone()?)
        }))
    }
}

pub fn execute(
    hosts: &Hosts,
    args: &KnownArgs,
    task: Task,
    as_json: bool,
    registry: &Registry,
) -> anyhow::Result<Ending> {
    let name = |run: &PathBuf| {
        known::find(run)
            .and_then(|dir| known::read(&dir))
            .map_or(run.display().to_string(), |record| record.run)
    };
    let run = args.run.as_ref().map(name);
    let all =
        by_inventory::perform(&context(registry), hosts, &args.reach.connection(), run.as_deref(), task)?;
    let entry = |(host, found): &Listing| json!({"host": host, "contents": found.as_ref().ok(), "problem": found.as_ref().err().map(ToString::to_string)});
    if as_json {
        output::result(&format!("{:#}\n", Value::from_iter(all.iter().map(entry))))?;
    } else {
        output::screen(&text(&all))?;
    }
    Ok(known::ending(all.iter().all(|(_, found)| found.is_ok())))
}

fn text(all: &[Listing]) -> String {
    let (width, mut text) = (all.iter().map(|(host, _)| host.len()).max().unwrap_or(0), String::new());
    for (host, found) in all {
        let mut lines = found
            .as_ref()
            .map_or_else(|error| vec![error.to_string()], |bases| bases.iter().flat_map(describe).collect());
        lines.extend(lines.is_empty().then(|| "no runs and no caches".to_owned()));
        text.extend(lines.iter().map(|line| format!("{host:width$}  {}\n", in_line(line))));
    }
    text
}

fn describe(contents: &Contents) -> Vec<String> {
    let size = |bytes: u64| Quantity::Bytes.text(bytes as f64);
    let mut lines = Vec::from_iter(contents.runs.iter().map(|own| {
        let state = format!("{:?}", own.state).to_lowercase();
        format!("{}: {}", own.run, [&[state, size(own.bytes)][..], &own.nodes].concat().join(", "))
    }));
    let caches =
        Vec::from_iter(contents.cache_bytes.iter().map(|(kind, bytes)| format!("{kind} {}", size(*bytes))));
    lines.extend(
        (!caches.is_empty()).then(|| format!("caches, which `clean --cache` removes: {}", caches.join(", "))),
    );
    lines.extend((contents.files_bytes > 0).then(|| {
        format!("files that your code wrote: {} in {}/files", size(contents.files_bytes), contents.place.base)
    }));
    lines
}
