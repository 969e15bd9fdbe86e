//! `hcddl node RUN_DIR NAME` and `hcddl node --join ADDRESS`

use crate::app;
use crate::app::deploy::autostart;
use crate::cli::terminal::context;
use crate::cli::{Ending, Usage};
use clap::Args;
use hcddl_deploy::deploy::agent::autostart::Service;
use hcddl_deploy::deploy::join::Terms;
use hcddl_deploy::deploy::site::Policy;
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct NodeArgs {
    /// The run's directory on this device: deployment.json, scenario.yml, tls/, data/
    #[arg(value_name = "RUN_DIR", required_unless_present = "site")]
    dir: Option<PathBuf>,
    /// The node's name in deployment.json
    #[arg(value_name = "NODE", required_unless_present = "site")]
    node: Option<String>,
    /// Register with the controller at this address (`hcddl deploy run --join`) and serve its runs
    #[arg(long, value_name = "HOST:PORT", group = "site", conflicts_with_all = ["dir", "node"], requires = "token")]
    join: Option<String>,
    /// This device's token (`hcddl deploy token`)
    #[arg(long, value_name = "FILE", requires = "join")]
    token: Option<PathBuf>,
    /// Name of this device [default: the name in its token, else its host name]
    #[arg(long, value_name = "NAME", requires = "join")]
    name: Option<String>,
    /// Run only this installed program: refuse the controller's programs and scripts
    #[arg(long, requires = "join")]
    own_program: bool,
    /// This device's data, for `deploy.data: local`; with --own-program, runs on other data are refused
    #[arg(long, value_name = "DIR", requires = "site")]
    data_dir: Option<PathBuf>,
    /// The rules that this site applies to every run, in YAML; implies --own-program
    #[arg(long, value_name = "FILE", requires = "data_dir")]
    policy: Option<PathBuf>,
    /// Do this in a systemd user service, which also starts at boot
    #[arg(long, requires = "join")]
    autostart: bool,
    /// Stop and remove that service
    #[arg(long, group = "site", exclusive = true)]
    remove_autostart: bool,
    /// Print what this scenario would take from --data-dir under --policy or the default rules, and send nothing
    #[arg(long, value_name = "SCENARIO", group = "site", conflicts_with_all = ["dir", "node"], requires = "data_dir")]
    preview: Option<PathBuf>,
}

impl NodeArgs {
    pub fn run(&self) -> Option<&std::path::Path> {
        self.dir.as_deref()
    }

    /// What the process is called in its log.
    pub fn name(&self) -> &str {
        self.node.as_deref().or(self.name.as_deref()).unwrap_or("device")
    }
}

pub fn execute(args: &NodeArgs, service_arguments: &[String], registry: &Registry) -> anyhow::Result<Ending> {
    if args.remove_autostart {
        return autostart::remove(&context(registry), &Service::of_device()).map(|()| Ending::Done);
    }
    let policy = args.policy.as_deref().map(Policy::read).transpose()?;
    if let (Some(scenario), Some(folder)) = (&args.preview, &args.data_dir) {
        let policy = policy.unwrap_or_else(Policy::floor);
        app::node::preview(&context(registry), scenario, folder, &policy, crate::cli::output::result)?;
        return Ok(Ending::Done);
    }
    if let (Some(address), Some(token)) = (&args.join, &args.token) {
        let mut terms = Terms {
            own_program: args.own_program || policy.is_some(),
            data_dir: args.data_dir.clone(),
            token: Some(std::path::absolute(token)?),
            policy,
        };
        if args.autostart || Service::is_trial() {
            let (token, name) = app::node::identify(address, token, args.name.as_deref(), &mut terms)?;
            if !args.autostart {
                return Ok(Ending::Done);
            }
            // A renamed host stays the same site, and a copy of its card cannot join as another.
            let pinned = (args.name.is_none() && token.name().is_none()).then(|| format!("--name={name}"));
            return autostart::install(
                &context(registry),
                &Service::of_device(),
                &[service_arguments, pinned.as_slice()].concat(),
            )
            .map(|()| Ending::Done);
        }
        crate::cli::interrupt::announce_as(if args.data_dir.is_some() {
            "leaving the run; nothing more is sent"
        } else {
            "taking no more requests; running nodes continue"
        });
        app::node::join(&context(registry), address, token, args.name.as_deref(), terms)?;
        return Ok(Ending::Interrupted);
    }
    let (Some(dir), Some(node)) = (&args.dir, &args.node) else {
        return Err(Usage("name a run directory and a node, or --join a controller".to_owned()).into());
    };
    app::node::run(&context(registry), dir, node)
}
