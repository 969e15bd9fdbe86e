//! `hcddl schema`

use super::{Ending, output};
use clap::Args;
use hcddl_plan::Registry;

#[derive(Debug, Args)]
pub struct SchemaArgs {
    /// Print the reference of all keys as Markdown instead
    #[arg(long)]
    keys: bool,
}

pub fn execute(args: &SchemaArgs, registry: &Registry) -> anyhow::Result<Ending> {
    if args.keys {
        output::result(&hcddl_plan::scenario::keys_markdown())?;
    } else {
        output::result(&(serde_json::to_string_pretty(&hcddl_plan::scenario::schema(registry))? + "\n"))?;
    }
    Ok(Ending::Done)
}
