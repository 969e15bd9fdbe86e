//! `hcddl deploy plan`: what a run would do, without talking to any host.

use super::args::TargetArgs;
use crate::app::deploy::target::Target;
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use hcddl_deploy::deploy::deployment::socket;
use hcddl_deploy::deploy::remote::Login;
use hcddl_plan::plan::Role;
use hcddl_plan::registry::Registry;
use serde_json::{Value, json};

pub fn execute(args: &TargetArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let cx = &context(registry);
    let target = Target::load(&args.options()?, cx)?;
    let rows = rows(&target)?;
    let pushed = pushed(&target);
    if args.json {
        let deploy = json!({"nodes": rows, "pushed": pushed});
        output::result(&format!("{deploy:#}\n"))?;
        return Ok(Ending::Done);
    }
    let keys = ["host", "node", "role", "parent", "address", "samples", "ssh"];
    let cell = |row: &Value, key: &str| match &row[key] {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let width = |key: &str| rows.iter().map(|row| cell(row, key).len()).max().unwrap_or(0).max(key.len());
    let widths = keys.map(width);
    let line = |cells: Vec<String>| {
        let padded = cells.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}"));
        padded.collect::<Vec<_>>().join("  ").trim_end().to_owned() + "\n"
    };
    let mut text = line(keys.map(str::to_owned).to_vec());
    text.extend(rows.iter().map(|row| line(keys.map(|key| cell(row, key)).to_vec())));
    text += "\npushed to each host:\n";
    text.extend(pushed.iter().map(|what| format!("  {what}\n")));
    output::screen(&text)?;
    Ok(Ending::Done)
}

fn rows(target: &Target<'_>) -> anyhow::Result<Vec<Value>> {
    let plan = &target.session.plan;
    // Private data is on the devices alone; how much is not known here.
    let holdings = plan.pushes_samples().then(|| target.session.holdings()).transpose()?;
    let row = |(node, seat): (&hcddl_plan::plan::NodePlan, &hcddl_deploy::deploy::placement::Seat)| {
        let role = match node.role {
            Role::Server(_) if node.parent.is_none() => "global server",
            Role::Part(_) => "global server",
            Role::Server(_) => "local server",
            Role::Worker => "worker",
            Role::Peer => "peer",
        };
        let host = &target.hosts[seat.host];
        let login = (!host.local).then(|| Login::of(host));
        let at =
            host.reached_at.as_deref().unwrap_or(login.as_ref().map_or("127.0.0.1", |login| &login.address));
        let ssh = login.as_ref().map(|login| {
            login.user.as_ref().map_or_else(String::new, |user| format!("{user}@"))
                + &socket(&login.address, login.port)
        });
        let shard = node.shard.zip(holdings.as_ref());
        json!({
            "host": host.name, "node": node.name, "role": role,
            "parent": node.parent.map(|parent| &plan.nodes[parent.0 as usize].name),
            "address": socket(at, seat.port), "ssh": ssh, "data_dir": target.data_dirs.get(&host.name),
            "samples": shard.map(|(shard, holdings)| holdings.shards[shard as usize].len()),
        })
    };
    Ok(plan.nodes.iter().zip(&target.seats).map(row).collect())
}

fn pushed(target: &Target<'_>) -> Vec<String> {
    let deploy = &target.session.plan.deploy.settings;
    let mut pushed = vec![
        "the program for its architecture, unless it is there already".to_owned(),
        "deployment.json, scenario.yml, provenance.json, a secret of this run".to_owned(),
    ];
    if deploy.tls {
        pushed.push("certificates of its nodes, made for this run".to_owned());
    }
    pushed.push(match &deploy.data_on_device {
        Some(dir) => format!("no data: it is read from `{}` on the device", dir.display()),
        None if target.session.plan.reads_local_data() => {
            "the agreed schema, and no data: each site reads its `hcddl_data`".to_owned()
        }
        None if !target.session.plan.pushes_samples() => {
            "no data: its nodes use reinforcement learning".to_owned()
        }
        None => "the samples of its nodes, unless they are there already".to_owned(),
    });
    pushed
}
