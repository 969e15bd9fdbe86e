//! `hcddl deploy render`: the same nodes for those whose sites already have an orchestrator.

use super::args::TargetArgs;
use crate::app::deploy::render::{self, HOME};
use crate::app::deploy::target::Target;
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::{Args, ValueEnum};
use hcddl_plan::registry::Registry;
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
pub struct RenderArgs {
    #[command(flatten)]
    target: TargetArgs,
    /// Output format
    #[arg(long = "target", value_enum)]
    form: Form,
    /// Output directory; must be empty or new
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Form {
    /// A unit for each node
    Systemd,
    /// A compose file with a service for each node
    Compose,
    /// A playbook that copies the bundles and starts the nodes
    Ansible,
}

pub fn execute(args: &RenderArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let cx = &context(registry);
    let target = Target::load(&args.target.options()?, cx)?;
    let form = match args.form {
        Form::Systemd => render::Form::Systemd,
        Form::Compose => render::Form::Compose,
        Form::Ansible => render::Form::Ansible,
    };
    render::render(&target, form, &args.out)?;
    output::result(&format!("wrote {}\n{}\n", args.out.display(), next(args.form, &args.out)))?;
    Ok(Ending::Done)
}

fn next(form: Form, out: &Path) -> String {
    let out = out.display();
    match form {
        Form::Systemd => format!(
            "next, on each host: the program as {HOME}/hcddl, {out}/bundles/<host>/ as {HOME}/run/, {out}/systemd/<host>/* in \
             /etc/systemd/system/, then there `systemctl daemon-reload && systemctl start hcddl-*.service`"
        ),
        Form::Compose => format!(
            "next: an image `hcddl` with the program in its PATH, then on each host `docker compose -f \
             {out}/compose/<host>.yml up`"
        ),
        Form::Ansible => format!(
            "next: `ansible-playbook -i INVENTORY {out}/playbook.yml -e program=PATH`, with PATH a static hcddl for the devices"
        ),
    }
}
