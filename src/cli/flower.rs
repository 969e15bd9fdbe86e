//! `hcddl flower APP_DIR`: parses the arguments and hands them to the Python package.

use crate::app::Usage;
use crate::cli::{Ending, caller};
use clap::Args;
use serde_json::json;
use std::os::unix::process::CommandExt;
use std::process::Command;

#[derive(Debug, Args)]
pub struct FlowerArgs {
    /// The directory with the app's pyproject.toml
    #[arg(value_name = "APP_DIR")]
    app: String,
    /// The network, devices and faults [default: Raspberry Pi 4s on a LAN]
    #[arg(long, value_name = "FILE")]
    scenario: Option<String>,
    /// Number of clients [default: the scenario's topology, else pyproject.toml's default federation]
    #[arg(long, value_name = "N")]
    num_supernodes: Option<u32>,
    /// Override the app's run config as in `flwr run`: "KEY=VALUE ..." or a TOML file; repeatable
    #[arg(long, short = 'c', value_name = "CONFIG")]
    run_config: Vec<String>,
    /// Add to each client's node config: "KEY=VALUE ...", where {partition-id} in a string is replaced, or a
    /// TOML file, which may have a table for each worker; repeatable
    #[arg(long, value_name = "CONFIG")]
    node_config: Vec<String>,
    /// Set all seeds (data, init, interleaving)
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
    /// Override a scenario key, for example network.lan.bandwidth=10Mbps; repeatable
    #[arg(long = "set", value_name = "PATH=VALUE")]
    sets: Vec<String>,
    /// Clients that run at once; 0 for one per core. No result depends on it
    #[arg(long, value_name = "N", default_value_t = 0)]
    threads: u16,
    /// A new or empty directory for the results [default: runs/<UTC>-<name>]
    #[arg(long, value_name = "DIR")]
    out: Option<String>,
    /// Print the summary as JSON, and send the app's output to stderr
    #[arg(long)]
    json: bool,
    /// The Python that has hcddl, Flower and the app's dependencies [default: the one that this command is
    /// installed in, else python3]
    #[arg(long, value_name = "PROGRAM")]
    python: Option<String>,
}

const LAUNCHER: &str = r#"
import sys
try:
    from hcddl._flower_cli import main
except ImportError as error:
    advice = "install hcddl's Python package with the extra `flower`, or pass --python"
    print(f"error: {sys.executable}: {error}; {advice}", file=sys.stderr)
    sys.exit(2)
sys.exit(main(sys.argv.pop()))
"#;

pub fn execute(args: &FlowerArgs) -> anyhow::Result<Ending> {
    if caller::interrupt().is_some() {
        return Err(Usage("from Python, call `hcddl.flower.run_app` instead".to_owned()).into());
    }
    let python = args.python.clone().or_else(|| std::env::var("HCDDL_INTERPRETER").ok());
    let python = python.as_deref().unwrap_or("python3");
    let arguments = json!({
        "app": args.app,
        "scenario": args.scenario,
        "num_supernodes": args.num_supernodes,
        "run_config": args.run_config,
        "node_config": args.node_config,
        "seed": args.seed,
        "sets": args.sets,
        "threads": args.threads,
        "out": args.out,
        "json": args.json,
    });
    // Replacing this process leaves signals and the exit code to Python.
    let error = Command::new(python).args(["-c", LAUNCHER, &arguments.to_string()]).exec();
    Err(Usage(format!("cannot start `{python}`: {error}; name a Python with --python")).into())
}
