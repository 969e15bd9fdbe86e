//! A tree of servers of any depth with workers below, even (`fanout`) or written out (`servers`).

use super::{BuildTopology, Grower, Topology, at_least};
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde::Deserialize;

pub(super) fn row() -> Row<BuildTopology> {
    Row {
        name: "tree",
        summary: "a hierarchy of servers; give the `fanout` of each level, or nest `servers: [{workers: 2}, ...]`",
        example: "{name: tree, fanout: [2, 2], global_servers: 1}",
        positional: &[],
        options: options::<Options>,
        build,
    }
}

/// Deeper written trees are refused.
const DEPTH_MAX: usize = 32;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Children of each server from the root down; the last number is that of workers.
    fanout: Option<Vec<u64>>,
    /// Workers of the root, instead of `fanout`.
    workers: u64,
    /// Deals the `workers` evenly over so many local servers instead. A study can thus give a tree and a flat topology the same workers.
    local_servers: u64,
    /// Servers below the root, instead of `fanout`.
    servers: Vec<ServerOptions>,
    /// Number of servers across which the root's model is sharded (MXNet's key slicing, GeoMX's MultiGPS).
    global_servers: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { fanout: None, workers: 0, local_servers: 0, servers: Vec::new(), global_servers: 1 }
    }
}

#[derive(Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct ServerOptions {
    /// Number of workers of this server.
    workers: u64,
    /// Servers below this server.
    servers: Vec<ServerOptions>,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Topology, OptionError> {
    let options: Options = choice.options()?;
    let mut grower = Grower::default();
    let root = |grower: &mut Grower| grower.root("global_servers", options.global_servers);
    match options.fanout {
        _ if options.local_servers > 0 => {
            let Options { workers, local_servers, .. } = options;
            if options.fanout.is_some() || !options.servers.is_empty() || workers < local_servers {
                let message = format!(
                    "{local_servers} local servers need at least as many `workers`, and neither `fanout` nor `servers`"
                );
                return Err(OptionError::new(
                    "local_servers",
                    message,
                    "`{name: tree, workers: 8, local_servers: 2}`",
                ));
            }
            let root = root(&mut grower)?;
            for index in 0..local_servers {
                let server = grower.server(Some(root))?;
                grower
                    .workers(workers / local_servers + u64::from(index < workers % local_servers), server)?;
            }
        }
        Some(_) if options.workers > 0 || !options.servers.is_empty() => {
            return Err(OptionError::new(
                "fanout",
                "`fanout` cannot be combined with `workers` or `servers`",
                "one of them",
            ));
        }
        Some(fanout) => {
            check_fanout(&fanout)?;
            let root = root(&mut grower)?;
            even(&mut grower, root, &fanout)?;
        }
        None => {
            let below = ServerOptions { workers: options.workers, servers: options.servers };
            if below.workers == 0 && below.servers.is_empty() {
                return Err(OptionError::new(
                    "",
                    "this tree has no workers",
                    "`fanout: [2, 2]`, or `servers: [{workers: 2}, {workers: 2}]`",
                ));
            }
            let root = root(&mut grower)?;
            written(&mut grower, root, &below, "", 0)?;
        }
    }
    Ok(grower.finish())
}

fn check_fanout(fanout: &[u64]) -> Result<(), OptionError> {
    if fanout.is_empty() || fanout.len() > DEPTH_MAX {
        let message = format!("a tree of {} levels", fanout.len());
        return Err(OptionError::new("fanout", message, format!("1 to {DEPTH_MAX} levels, as in [2, 2]")));
    }
    for (level, count) in fanout.iter().enumerate() {
        let what = if level + 1 == fanout.len() { "worker" } else { "server" };
        at_least(&format!("fanout.{level}"), *count, 1, what)?;
    }
    Ok(())
}

/// What is below a server.
fn even(grower: &mut Grower, server: u32, fanout: &[u64]) -> Result<(), OptionError> {
    match fanout {
        [workers] => grower.workers(*workers, server),
        [servers, below @ ..] => (0..*servers).try_for_each(|_| {
            let child = grower.server(Some(server))?;
            even(grower, child, below)
        }),
        [] => Ok(()),
    }
}

/// What is below a server: its own workers come before its servers.
fn written(
    grower: &mut Grower,
    server: u32,
    options: &ServerOptions,
    key: &str,
    depth: usize,
) -> Result<(), OptionError> {
    if options.workers == 0 && options.servers.is_empty() {
        let allowed = "`workers: 1` or more, or `servers` of its own";
        return Err(OptionError::new(key, "a server without workers or servers", allowed));
    }
    if depth > DEPTH_MAX {
        return Err(OptionError::new(key, "the tree is too deep", format!("at most {DEPTH_MAX} levels")));
    }
    grower.workers(options.workers, server)?;
    for (i, below) in options.servers.iter().enumerate() {
        let key = if key.is_empty() { format!("servers.{i}") } else { format!("{key}.servers.{i}") };
        let child = grower.server(Some(server))?;
        written(grower, child, below, &key, depth + 1)?;
    }
    Ok(())
}
