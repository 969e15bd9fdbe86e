//! One server and its workers.

use super::{BuildTopology, Grower, Topology, at_least};
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde::Deserialize;

pub(super) fn row() -> Row<BuildTopology> {
    Row {
        name: "flat",
        summary: "one parameter server with `workers` workers; `servers: S` shards the model across S servers",
        example: "{name: flat, workers: 4, servers: 1}",
        positional: &["workers"],
        options: options::<Options>,
        build,
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of workers.
    workers: u64,
    /// Number of servers across which the model is sharded (MXNet's key slicing, GeoMX's MultiGPS).
    servers: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { workers: 4, servers: 1 }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Topology, OptionError> {
    let options: Options = choice.options()?;
    let workers = at_least("workers", options.workers, 1, "worker")?;
    let mut grower = Grower::default();
    let root = grower.root("servers", options.servers)?;
    grower.workers(workers, root)?;
    Ok(grower.finish())
}
