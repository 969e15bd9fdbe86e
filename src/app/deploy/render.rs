//! Writes the nodes' bundles and the files with which an orchestrator starts them.

use super::programs::catalogue::Catalogue;
use super::programs::python;
use super::target::Target;
use super::{Programs, PythonOptions, block_on, supplies};
use crate::app::{Context, Usage};
use hcddl_deploy::deploy::agent::{AgentStatus, status};
use hcddl_deploy::deploy::controller::binary::ARCHITECTURES;
use hcddl_deploy::deploy::controller::{HostRecord, Parcel, Record, locate_offline, random_hex};
use hcddl_deploy::deploy::inventory::{Host, is_host_name};
use hcddl_deploy::deploy::remote::Login;
use hcddl_deploy::deploy::{Deployment, placement};
use hcddl_runtime::record::rundir::{RunDir, file, file_name};
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::{self, DirBuilder, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

/// Where units and Compose files expect program and runs on a device.
pub const HOME: &str = "/opt/hcddl";
/// The playbook's directory in a home. Each host has its own below it, because homes may be shared.
const SITE: &str = ".hcddl-site";

/// The orchestrator that starts the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    Systemd,
    Compose,
    Ansible,
}

/// The path of the program for each architecture that has one.
pub type ProgramPaths = BTreeMap<&'static str, String>;

/// The programs that can run the target's nodes.
pub fn program_paths(
    cx: &Context<'_>,
    target: &Target<'_>,
    programs: &Programs,
) -> anyhow::Result<ProgramPaths> {
    let limit = "rendered runs do not set up Python on the hosts; use `hcddl deploy run`, or install hcddl and your \
                 modules there and set HCDDL_PYTHON for the nodes";
    if programs.python != PythonOptions::default() {
        return Err(Usage(limit.to_owned()).into());
    }
    if !python::modules(&target.session)?.is_empty() {
        cx.warn(limit);
        return Ok(ProgramPaths::new());
    }
    let catalogue = Catalogue::new(programs)?;
    Ok(ARCHITECTURES
        .iter()
        .filter_map(|(name, _)| Some((*name, catalogue.first(name)?.display().to_string())))
        .collect())
}

/// A YAML mapping from `uname -m` to a path, which Ansible must not read as a template.
fn by_machine(programs: &ProgramPaths) -> String {
    let mut entries = Vec::new();
    for (name, machines) in ARCHITECTURES {
        let Some(path) = programs.get(name) else { continue };
        let tag = if path.contains('{') { "!unsafe " } else { "" };
        entries.extend(machines.iter().map(|machine| format!("{machine}: {tag}{}", json!(path))));
    }
    format!("{{{}}}", entries.join(", "))
}

/// Returns the name of the run. `out` is also its run directory, into which `deploy fetch` brings the results.
pub fn render(
    cx: &Context<'_>,
    target: &Target<'_>,
    programs: &ProgramPaths,
    form: Form,
    out: &Path,
) -> anyhow::Result<String> {
    if fs::read_dir(out).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(
            Usage(format!("`{}` is not empty; name a new directory with --out", out.display())).into()
        );
    }
    let (session, plan) = (&target.session, &target.session.plan);
    if plan.reads_local_data() {
        let text =
            "with `deploy.data: local` the controller must contact the sites first; use `hcddl deploy run`";
        return Err(Usage(text.to_owned()).into());
    }
    if plan.deploy.settings.data_on_device.is_some() {
        cx.warn("`deploy.data` must hold the same data on every host; `hcddl deploy check` verifies that");
    }
    let run = format!("{}-{}", file_name(&plan.name), random_hex(3)?);
    let addresses = block_on(async { Ok(locate_offline(&target.hosts).await) })?;
    for address in addresses.iter().filter(|address| address.reached_at.parse::<std::net::IpAddr>().is_err())
    {
        cx.warn(&format!(
            "`{}` does not resolve here; unless it does on the devices, set `hcddl_address`",
            address.reached_at
        ));
    }
    let deployment = placement::deployment(&run, plan, &target.seats, &target.hosts, &addresses);
    let record = record(target, form, &run);
    let files = files(form, &record, programs)?;
    let learner = plan.pushes_samples().then(|| session.learner()).transpose()?;
    DirBuilder::new().recursive(true).mode(0o700).create(out)?;
    let dir = RunDir::create(Some(out), &plan.name)?;
    dir.write(file::PLAN, &session.effective()?)?;
    session.record(&dir, learner.as_deref())?;
    // The parcel holds the data once more.
    drop(learner);
    dir.write(Deployment::FILE, &deployment.to_json())?;
    record.write(out)?;
    let parcel = supplies::parcel(session, deployment, false, None)?;
    for host in &target.hosts {
        let folder = out.join("bundles").join(&host.name);
        bundle(&folder, &parcel, &host.name)?;
        if form == Form::Ansible {
            let supervisor =
                AgentStatus { run: run.clone(), host: host.name.clone(), ..AgentStatus::default() };
            write(&folder.join(status::FILE), supervisor.line().as_bytes())?;
        }
    }
    for (path, text) in files {
        write(&out.join(path), text.as_bytes())?;
    }
    Ok(run)
}

fn record(target: &Target<'_>, form: Form, run: &str) -> Record {
    let host = |(index, host): (usize, &Host)| {
        // Commands over SSH begin in the home directory, whose path is unknown here.
        let home = std::env::var("HOME").ok().filter(|_| host.local).unwrap_or(".".to_owned());
        let site = format!("{home}/{SITE}/{}", host.name);
        let (program, base) = match form {
            Form::Ansible => (format!("{site}/runs/{run}/hcddl"), site),
            Form::Systemd | Form::Compose => (format!("{HOME}/hcddl"), HOME.to_owned()),
        };
        HostRecord {
            host: host.clone(),
            base,
            program: host.program.clone().unwrap_or(program),
            nodes: target.nodes_of(index),
        }
    };
    let plan = &target.session.plan;
    Record {
        run: run.to_owned(),
        root: plan.nodes.first().filter(|node| node.neighbours.is_empty()).map(|node| node.name.to_string()),
        rounds: plan.stop.rounds,
        lease: plan.deploy.settings.lease.0,
        detached: true,
        cleaned: false,
        hosts: target.hosts.iter().enumerate().map(host).collect(),
    }
}

/// Files of the run for one host; all for their owner alone.
fn bundle(dir: &Path, parcel: &Parcel, host: &str) -> anyhow::Result<()> {
    for (path, bytes) in parcel.files_of(host) {
        write(&dir.join(path), bytes)?;
    }
    for (path, _, file) in parcel.shared_of(host) {
        write(&dir.join(path), &std::fs::read(file)?)?;
    }
    for (node, own) in parcel.deployment.nodes.iter().zip(&parcel.nodes).filter(|(node, _)| node.host == host)
    {
        if let Some((_, bytes)) = &own.data {
            write(&dir.join(format!("data/{}.bin", node.name)), bytes)?;
        }
    }
    Ok(())
}

fn write(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    let folder = path.parent().unwrap_or(Path::new("."));
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    Ok(file.write_all(bytes)?)
}

/// What the orchestrator reads.
fn files(form: Form, record: &Record, programs: &ProgramPaths) -> Result<Vec<(String, String)>, Usage> {
    let (run, hosts) = (&record.run, record.hosts.iter());
    match form {
        Form::Systemd => hosts
            .flat_map(|host| host.nodes.iter().map(move |node| (host, node)))
            .map(|(host, node)| {
                Ok((format!("systemd/{}/hcddl-{node}.service", host.host.name), unit(run, host, node)?))
            })
            .collect(),
        Form::Compose => {
            Ok(hosts.map(|host| (format!("compose/{}.yml", host.host.name), compose(run, host))).collect())
        }
        Form::Ansible => {
            let names: Vec<&str> = hosts.map(|host| host.host.name.as_str()).collect();
            let playbook = include_str!("render/playbook.yml")
                .replace("@SITE@", SITE)
                .replace("@RUN@", &json!(run).to_string())
                .replace("@HOSTS@", &json!(names).to_string())
                .replace("@PROGRAMS@", &by_machine(programs));
            Ok(vec![("playbook.yml".to_owned(), playbook)])
        }
    }
}

/// The node runs as the user of SSH, who can then fetch its results.
fn unit(run: &str, host: &HostRecord, node: &str) -> Result<String, Usage> {
    let Some(user) = ssh_user(&host.host).filter(|user| user.split('@').all(is_host_name)) else {
        return Err(Usage(format!(
            "the units of `{}` need a valid user name; set `ansible_user`, or pass -u",
            host.host.name
        )));
    };
    let program = match host.program.replace('%', "%%") {
        path if path.contains([' ', '"', '\'', '\\']) => json!(path).to_string(),
        path => path,
    };
    Ok(format!(
        "[Unit]\nDescription=hcddl {run}: {node}\nAfter=network-online.target\nWants=network-online.target\nStartLimitIntervalSec=0\n\n\
         [Service]\nUser={user}\nExecStart={program} node {} {node}\nRestart=on-failure\nRestartSec=2\n\n\
         [Install]\nWantedBy=multi-user.target\n",
        host.run_dir(run)
    ))
}

fn ssh_user(host: &Host) -> Option<String> {
    let own = || String::from_utf8(std::process::Command::new("id").arg("-un").output().ok()?.stdout).ok();
    Login::of(host).user.or_else(|| Some(own()?.trim().to_owned()))
}

/// Nodes listen at addresses of the host, so they use its network.
fn compose(run: &str, host: &HostRecord) -> String {
    let mut text = format!("# {run} on {}\nservices:\n", host.host.name);
    for name in &host.nodes {
        let _ = write!(
            text,
            "  {name}:\n    image: hcddl\n    command: [\"hcddl\", \"node\", \"/run-dir\", \"{name}\"]\n    \
             user: \"${{HCDDL_USER:-0}}\"\n    network_mode: host\n    restart: on-failure\n    volumes:\n      - \"{}:/run-dir\"\n",
            host.run_dir(run)
        );
    }
    text
}
