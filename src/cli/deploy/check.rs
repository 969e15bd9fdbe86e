//! `hcddl deploy check`

use super::args::TargetArgs;
use crate::app::deploy;
use crate::app::deploy::target::Target;
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use hcddl_deploy::deploy::controller::check::Findings;
use hcddl_plan::registry::Registry;
use serde_json::json;

pub fn execute(args: &TargetArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let cx = &context(registry);
    let (target, found) = deploy::check::check(cx, args.options()?)?;
    show(&target, &found, args.json)?;
    let good = found.iter().all(|findings| findings.problems.is_empty());
    Ok(if good { Ending::Done } else { Ending::Failed })
}

fn show(target: &Target<'_>, found: &[Findings], as_json: bool) -> anyhow::Result<()> {
    let rows = target.hosts.iter().zip(found).enumerate();
    if as_json {
        let rows = rows.map(|(index, (host, findings))| {
            json!({"host": host.name, "nodes": target.nodes_of(index), "ok": findings.problems.is_empty(),
                   "facts": findings.facts, "problems": findings.problems})
        });
        return output::result(&format!("{:#}\n", json!(rows.collect::<Vec<_>>())));
    }
    let width = target.hosts.iter().map(|host| host.name.len()).max().unwrap_or(0);
    let line = |(index, (host, findings)): (usize, (&hcddl_deploy::deploy::inventory::Host, &Findings))| {
        let verdict = if findings.problems.is_empty() { "ok   " } else { "FAIL " };
        let said = if findings.problems.is_empty() { &findings.facts } else { &findings.problems };
        let nodes = target.nodes_of(index).join(" ");
        format!("{verdict}{:width$}  {nodes}: {}\n", host.name, said.join("; "))
    };
    output::screen(&rows.map(line).collect::<String>())
}
