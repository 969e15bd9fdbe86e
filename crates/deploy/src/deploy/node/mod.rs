//! `hcddl node`: the process of one node on its device.
//!
//! The node is the same state machine in the same actor as in the simulator. Around it the stage does what the
//! conductor does there: it hands the node one event at a time and carries its effects out, for real. Every event is
//! written to the order log before, so that the run can be executed again.

mod admission;
mod books;
#[doc(hidden)]
pub mod checkpoint;
mod effects;
mod ending;
mod inputs;
mod jobs;
mod late;
mod learner;
mod limits;
#[doc(hidden)]
pub mod machine;
mod metrics;
mod neighbours;
mod owner;
mod privacy;
mod process;
mod quick;
#[doc(hidden)]
pub mod rehearsal;
mod routes;
#[doc(hidden)]
pub mod stage;
mod timers;
mod waiting;
#[doc(hidden)]
pub mod world;

use super::deployment::{Deployment, NodeProgress, NodeState};
use super::node_file;
use super::result::NodeResult;
use crate::transport::identity::Identity;
use crate::transport::links::{Links, LinksConfig, Neighbour};
use crate::transport::wire::Limits;
#[doc(hidden)]
pub use admission::admit;
use anyhow::Context;
#[doc(hidden)]
pub use checkpoint::read_bytes as read_checkpoint;
use hcddl_domain::{NodeId, NodeName};
use hcddl_files::atomic;
use hcddl_plan::plan::{Plan, Role};
use hcddl_plan::registry::Registry;
use hcddl_protocol::node::Reason;
use learner::learner;
use process::Process;
use stage::StageParts;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

/// Where a node's process finds what it is told, and where it writes.
#[derive(Clone)]
#[doc(hidden)]
pub struct Place {
    /// The run's directory on this host.
    pub run: PathBuf,
    /// `nodes/<name>` in it.
    pub own: PathBuf,
    /// Who it is.
    pub me: NodeId,
    /// How often it was started before.
    pub life: u32,
}

impl Place {
    fn run_name(&self) -> &str {
        self.run.file_name().and_then(|name| name.to_str()).unwrap_or_default()
    }
}

/// Time that a client gets to prove who it is.
#[doc(hidden)]
pub const HANDSHAKE: Duration = Duration::from_secs(5);

/// How long a node waits for its neighbours before its clock starts: a run begins with open connections, as a simulated one does.
/// Who comes later joins a run that is under way.
const GATHER: Duration = Duration::from_secs(3);

/// Runs the node `name` of the run in `dir` to its end; `interrupt` asks it to end early. Returns whether the run
/// ended as it should.
///
/// # Errors
/// Files that are missing or do not fit, an address that is in use, a full disk.
pub fn run(dir: &Path, name: &str, registry: &Registry, interrupt: Arc<AtomicBool>) -> anyhow::Result<bool> {
    let deployment = Deployment::read(dir)?;
    let me =
        deployment.find(name).with_context(|| format!("the run {} has no node `{name}`", deployment.run))?;
    let own = dir.join("nodes").join(name);
    fs::create_dir_all(&own).with_context(|| format!("cannot create `{}`", own.display()))?;
    if is_over(&own) {
        tracing::warn!("this run is over, and its results are here: nothing is trained any more");
        return Ok(true);
    }
    let life = next_life(&own)?;
    let place = Place { run: dir.to_owned(), own, me, life };
    let ended = start(&place, &deployment, registry, interrupt);
    if let Err(error) = &ended {
        super::site::Journal::of_process()
            .inspect(|journal| journal.say(&format!("{name} has stopped: {error:#}")));
        let reason = Some(Reason::Failed(format!("{error:#}")));
        write_progress(
            &place,
            &NodeProgress { state: NodeState::Failed, life, reason, ..Default::default() },
        )?;
    }
    ended
}

/// Whether the run had ended by itself when a node ended: who starts that again must not lose its results. A node ends after the
/// one above it has written its own, so that nobody is missed.
#[doc(hidden)]
#[must_use]
pub fn is_over(own: &Path) -> bool {
    let read = |path: PathBuf| fs::read_to_string(path).ok();
    let lives = read(own.join(node_file::LIVES)).and_then(|text| text.trim().parse::<u32>().ok());
    let last = lives.and_then(|lives| lives.checked_sub(1)).map(|life| own.join(format!("life{life}")));
    let result = last.and_then(|last| read(last.join(NodeResult::FILE)));
    let result = result.and_then(|text| serde_json::from_str::<NodeResult>(&text).ok());
    result.and_then(|result| result.reason).is_some_and(|reason| reason.is_complete())
}

fn start(
    place: &Place,
    deployment: &Deployment,
    registry: &Registry,
    interrupt: Arc<AtomicBool>,
) -> anyhow::Result<bool> {
    let starting = NodeProgress { life: place.life, ..NodeProgress::default() };
    write_progress(place, &starting)?;
    let (written, plan) = inputs::scenario(&place.run, registry)?;
    let names: Vec<&NodeName> = deployment.nodes.iter().map(|node| &node.name).collect();
    anyhow::ensure!(
        plan.nodes.iter().map(|node| &node.name).eq(names),
        "deployment.json and scenario.yml name different nodes"
    );
    let learner = learner(place, deployment, &written, &plan, registry)?;
    inputs::check_data(place, &plan, learner.as_ref())?;
    let frozen = inputs::check_frozen(place, &written, learner.as_ref())?;
    admission::announce(place, &plan).context("cannot keep the site's records")?;
    machine::Machine::measure(deployment.settings.threads).write(&place.own)?;
    // Actors, links and timers; gradients have threads of their own.
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    let ended = runtime.block_on(async {
        let (inputs, received) = tokio::sync::mpsc::unbounded_channel();
        let limits = limits::of(&plan, learner.as_ref());
        let codecs = hcddl_plan::factory::codecs(&plan, registry, learner.as_ref())?;
        let pieces = codecs.iter().any(|codec| codec.pieces(learner.params_len()).is_some());
        let config = LinksConfig { pieces, ..links_config(place, deployment, &plan, limits)? };
        let (listens, router) = (config.listen, routes::router(place, deployment, pieces)?);
        let links = Links::start_with_frozen(config, frozen, Some(router), inputs).await?;
        let _announced = routes::announce(&deployment.nodes[place.me.index()], listens)?;
        let exporter = match metrics_address(place.me, deployment, &plan)? {
            Some(address) => {
                let started = metrics::Exporter::start(address).await;
                Some(
                    started
                        .with_context(|| format!("cannot listen on {address} for `deploy.metrics_port`"))?,
                )
            }
            None => None,
        };
        let settings = &deployment.settings;
        if place.life == 0
            && !links.connected(GATHER.min(Duration::from_nanos(settings.start_timeout.0))).await
        {
            tracing::info!("beginning although not all neighbours are connected");
        }
        let (links, threads) = ((links, received), settings.threads);
        let process = Process::new(place, links, threads, interrupt, exporter, deployment)?;
        let saved = checkpoint::load(place)?;
        let (plan, learner) = (&plan, &learner);
        process::run(StageParts { place: place.clone(), plan, registry, learner, settings, saved }, process)
            .await
    });
    // Jobs that nobody waits for any more must not hold the process.
    runtime.shutdown_background();
    ended
}

/// Where a server or a peer tells its figures: nodes of one host that do take consecutive ports.
fn metrics_address(
    me: NodeId,
    deployment: &Deployment,
    plan: &Plan,
) -> anyhow::Result<Option<std::net::SocketAddr>> {
    let first = deployment.settings.metrics_port;
    let tells = |node: usize| plan.nodes[node].role != Role::Worker;
    if first == 0 || !tells(me.index()) {
        return Ok(None);
    }
    let placed = &deployment.nodes[me.index()];
    let before = (0..me.index()).filter(|i| tells(*i) && deployment.nodes[*i].host == placed.host).count();
    let port = u16::try_from(usize::from(first) + before).context("`deploy.metrics_port` is too high")?;
    let ip = routes::bind_address(placed)?;
    Ok(Some(std::net::SocketAddr::new(ip, port)))
}

/// The number that a file holds; zero if there is no such file. One that cannot be read is an error, since zero would let a node
/// repeat a life or spend its privacy again.
fn read_count<T: std::str::FromStr + Default>(path: &Path) -> anyhow::Result<T> {
    match fs::read_to_string(path) {
        Ok(text) => text.trim().parse().ok().with_context(|| {
            format!("`{}` is damaged: expected a number; restore it, or begin a new run", path.display())
        }),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(T::default()),
        Err(error) => Err(error).with_context(|| format!("cannot read `{}`", path.display())),
    }
}

/// Counts the lives of a node, across crashes.
#[doc(hidden)]
pub fn next_life(own: &Path) -> anyhow::Result<u32> {
    let path = own.join(node_file::LIVES);
    let life: u32 = read_count(&path)?;
    atomic::replace(&path, (life + 1).to_string().as_bytes())
        .with_context(|| format!("cannot write `{}`", path.display()))?;
    Ok(life)
}

pub(crate) fn write_progress(place: &Place, progress: &impl serde::Serialize) -> anyhow::Result<()> {
    let path = place.own.join(node_file::PROGRESS);
    atomic::refresh(&path, serde_json::to_string(progress)?.as_bytes())
        .with_context(|| format!("cannot write `{}`", path.display()))
}

/// Whether a node evaluates models: the root server, and every peer its own.
#[must_use]
pub fn evaluates(plan: &Plan, node: NodeId) -> bool {
    let plan = &plan.nodes[node.index()];
    plan.parent.is_none() && plan.role != Role::Worker
}

/// The nodes that a node talks to: children dial their parents, of two peers the later one the earlier.
fn links_config(
    place: &Place,
    deployment: &Deployment,
    plan: &Plan,
    limits: Limits,
) -> anyhow::Result<LinksConfig> {
    let (me, settings) = (place.me, &deployment.settings);
    let node = &plan.nodes[me.index()];
    let to_dial = |other: NodeId| {
        let placed = &deployment.nodes[other.index()];
        Neighbour { node: other, dial: Some(crate::deploy::deployment::socket(&placed.address, placed.port)) }
    };
    let dials_us = |other: NodeId| Neighbour { node: other, dial: None };
    let mut neighbours: Vec<Neighbour> = node.parent.map(to_dial).into_iter().collect();
    neighbours.extend(node.children.iter().map(|child| dials_us(*child)));
    let mut peers: Vec<NodeId> = node.neighbours.iter().map(|n| n.node).collect();
    peers.sort_unstable();
    peers.dedup();
    neighbours.extend(peers.into_iter().map(|peer| if peer < me { to_dial(peer) } else { dials_us(peer) }));
    let listens = neighbours.iter().any(|neighbour| neighbour.dial.is_none());
    let placed = &deployment.nodes[me.index()];
    let listen =
        listens.then(|| routes::bind_address(placed)).transpose()?.map(|ip| (ip, placed.port).into());
    let tls = place.run.join("tls");
    let read = |name: String| {
        fs::read_to_string(tls.join(&name))
            .with_context(|| format!("cannot read `{}`", tls.join(name).display()))
    };
    let identity = if settings.tls {
        let name = &node.name;
        let (authority, certificate) = (read("ca.pem".into())?, read(format!("{name}.pem"))?);
        Some(Identity { authority, certificate, key: read(format!("{name}.key"))? })
    } else {
        tracing::warn!("`deploy.tls` is off: anybody on the network can read and change what is sent");
        None
    };
    let span = |span: hcddl_domain::Span| Duration::from_nanos(span.0);
    Ok(LinksConfig {
        run: deployment.run.clone(),
        me,
        names: plan.nodes.iter().map(|node| node.name.to_string()).collect(),
        listen,
        neighbours,
        identity,
        secret: read("secret".into())?.trim().to_owned(),
        life: place.life,
        heartbeat: span(settings.heartbeat),
        detection: span(settings.detection),
        start_timeout: span(settings.start_timeout),
        handshake_timeout: HANDSHAKE,
        limits,
        pieces: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_count_is_not_taken_for_zero() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(node_file::SPENT);
        assert_eq!(read_count::<u64>(&path).unwrap(), 0);
        fs::write(&path, "120\n").unwrap();
        assert_eq!(read_count::<u64>(&path).unwrap(), 120);
        for damaged in [&b""[..], b"-3", b"12x", b"\xff"] {
            fs::write(&path, damaged).unwrap();
            let error = read_count::<u64>(&path).unwrap_err().to_string();
            assert!(error.contains("spent`"), "{error}");
        }
    }
}
