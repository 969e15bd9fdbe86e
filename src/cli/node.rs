//! `hcddl node RUN_DIR NAME` and `hcddl node --join ADDRESS`

use crate::app;
use crate::cli::terminal::context;
use crate::cli::{Ending, Usage};
use clap::Args;
use hcddl_plan::registry::Registry;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct NodeArgs {
    /// The run's directory on this device: deployment.json, scenario.yml, tls/, data/
    #[arg(value_name = "RUN_DIR", required_unless_present = "join")]
    dir: Option<PathBuf>,
    /// The node's name in deployment.json
    #[arg(value_name = "NODE", required_unless_present = "join")]
    node: Option<String>,
    /// Register with the controller at this address (`hcddl deploy run --join`) and serve its runs
    #[arg(long, value_name = "HOST:PORT", conflicts_with_all = ["dir", "node"], requires = "token")]
    join: Option<String>,
    /// This device's token (`hcddl deploy token`)
    #[arg(long, value_name = "FILE", requires = "join")]
    token: Option<PathBuf>,
    /// Name of this device [default: its host name]
    #[arg(long, value_name = "NAME", requires = "join")]
    name: Option<String>,
}

impl NodeArgs {
    /// What the process is called in its log.
    pub fn name(&self) -> &str {
        self.node.as_deref().or(self.name.as_deref()).unwrap_or("device")
    }
}

pub fn execute(args: &NodeArgs, registry: &Registry) -> anyhow::Result<Ending> {
    if let (Some(address), Some(token)) = (&args.join, &args.token) {
        app::node::join(&context(registry), address, token, args.name.as_deref())?;
        return Ok(Ending::Interrupted);
    }
    let (Some(dir), Some(node)) = (&args.dir, &args.node) else {
        return Err(Usage("name a run directory and a node, or --join a controller".to_owned()).into());
    };
    app::node::run(&context(registry), dir, node)
}
