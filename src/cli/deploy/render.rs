//! `hcddl deploy render`: the same nodes for those whose sites already have an orchestrator.

use super::args::TargetArgs;
use crate::app::deploy::render::{self, HOME};
use crate::app::deploy::target::Target;
use crate::cli::terminal::context;
use crate::cli::{Ending, output};
use clap::{Args, ValueEnum};
use hcddl_deploy::deploy::remote::quote;
use hcddl_plan::registry::Registry;
use std::path::{Path, PathBuf};

#[derive(Debug, Args)]
pub struct RenderArgs {
    #[command(flatten)]
    pub(super) target: TargetArgs,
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
    let options = args.target.options()?;
    let target = Target::load(&options, cx)?;
    let programs = render::program_paths(cx, &target, &options.programs)?;
    let form = match args.form {
        Form::Systemd => render::Form::Systemd,
        Form::Compose => render::Form::Compose,
        Form::Ansible => render::Form::Ansible,
    };
    let run = render::render(cx, &target, &programs, form, &args.out)?;
    let listed: Vec<_> =
        programs.iter().map(|(name, path)| format!("program for {name}: {path}\n")).collect();
    output::result(&format!(
        "wrote {}\n{}{}\n",
        args.out.display(),
        listed.concat(),
        next(args.form, &args.out, &run)
    ))?;
    Ok(Ending::Done)
}

fn next(form: Form, out: &Path, run: &str) -> String {
    let out = quote(&out.display().to_string());
    let copy =
        format!("copy {out}/bundles/<host>/ to {HOME}/runs/{run}/ on each host, owned by its SSH user");
    let start = match form {
        Form::Systemd => format!(
            "{copy}, the program to {HOME}/hcddl, and {out}/systemd/<host>/* to /etc/systemd/system/\n\
             then, once all hosts have their files: systemctl daemon-reload && systemctl restart hcddl-<node>"
        ),
        Form::Compose => format!(
            "{copy}, and provide an image `hcddl` with the program in its PATH\n\
             then, once all hosts have their files: HCDDL_USER=$(id -u) docker compose -f {out}/compose/<host>.yml up"
        ),
        Form::Ansible => {
            format!("ansible-playbook -i INVENTORY {out}/playbook.yml")
        }
    };
    format!("next: {start}\nresults: hcddl deploy fetch {out}")
}
