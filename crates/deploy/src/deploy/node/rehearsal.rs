//! A host's part of `hcddl deploy check`: everything that its nodes do before they train.
//!
//! The host loads its nodes, listens on their ports and reports. When the controller names the hosts that are listening, it
//! dials its neighbours on them and reports again. It answers callers until its input ends.

use super::routes;
use super::{HANDSHAKE, Place, inputs, learner, limits, links_config, metrics_address};
use crate::deploy::Deployment;
use crate::deploy::agent::sample;
use crate::deploy::deployment::socket;
use crate::transport::dial;
use crate::transport::route::{HEAD_START, Route, Tunnel};
use anyhow::Context;
use hcddl_domain::NodeId;
use hcddl_learn::Learner;
use hcddl_plan::plan::{Plan, Role};
use hcddl_plan::registry::Registry;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::timeout;

/// Begins a report's line. Python components may print other lines.
pub(crate) const PREFIX: &str = "hcddl-report ";

/// The result of one step on a host.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Report {
    pub facts: Vec<String>,
    pub problems: Vec<String>,
}

impl Report {
    #[must_use]
    pub fn line(&self) -> String {
        format!("\n{PREFIX}{}\n", serde_json::to_string(self).expect("plain data"))
    }

    fn compare(&mut self, what: &str, needed: u64, free: Option<u64>) {
        let Some(free) = free else { return };
        let (needed_mb, free_mb) = (needed.div_ceil(1_000_000), free / 1_000_000);
        if needed > free {
            self.problems.push(format!("needs about {needed_mb} MB of {what}, and {free_mb} MB are free"));
        } else if needed > 0 {
            self.facts.push(format!("needs {needed_mb} of {free_mb} MB of {what}"));
        }
    }
}

/// Estimates the bytes that a node needs in training, beyond its program and data.
pub type Estimate<'a> = &'a dyn Fn(&Plan, &dyn Learner, NodeId) -> anyhow::Result<u64>;

/// The nodes of one host.
pub struct Rehearsal {
    deployment: Deployment,
    /// The nodes to dial: their addresses, and whether UDP is needed too.
    edges: BTreeMap<NodeId, (Route, bool)>,
    announced: Vec<hcddl_files::lock::Lock>,
    /// Kept, so that the peak of this process covers the data of all nodes.
    learners: Vec<Arc<dyn Learner>>,
    runtime: tokio::runtime::Runtime,
}

impl Rehearsal {
    /// Loads the nodes of `host` and begins to listen.
    pub fn open(
        dir: &Path,
        host: &str,
        registry: &Registry,
        estimate: Estimate<'_>,
    ) -> anyhow::Result<(Self, Report)> {
        let deployment = Deployment::read(dir)?;
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let nodes: Vec<_> =
            (0..).map(NodeId).zip(deployment.nodes.clone()).filter(|(_, node)| node.host == host).collect();
        let mut rehearsal =
            Self { deployment, edges: BTreeMap::new(), announced: Vec::new(), learners: Vec::new(), runtime };
        let (available, program) = (sample::available_memory(), sample::memory_of(std::process::id()));
        let (mut report, mut memory, mut disk) = (Report::default(), 0, 0);
        for (me, node) in nodes {
            let place = Place { run: dir.to_owned(), own: dir.join("nodes").join(&node.name), me, life: 0 };
            match rehearsal.load(&place, registry, estimate) {
                Ok((working, checkpoints)) => {
                    (memory, disk) = (memory + program + working, disk + checkpoints)
                }
                Err(error) => report.problems.push(format!("`{}`: {error:#}", node.name)),
            }
        }
        let data = sample::peak_of(std::process::id()).saturating_sub(program);
        report.compare("memory", memory + data, available);
        let free = rustix::fs::statvfs(dir).ok().map(|fs| fs.f_bavail.saturating_mul(fs.f_frsize));
        report.compare("disk", disk, free);
        Ok((rehearsal, report))
    }

    /// Returns the bytes of working memory and of disk that the node will need.
    fn load(
        &mut self,
        place: &Place,
        registry: &Registry,
        estimate: Estimate<'_>,
    ) -> anyhow::Result<(u64, u64)> {
        std::fs::create_dir_all(&place.own)?;
        let (written, plan) = inputs::scenario(&place.run, registry)?;
        let learner = learner(place, &self.deployment, &written, &plan, registry)?;
        inputs::check_frozen(place, &written, learner.as_ref())?;
        let links = links_config(place, &self.deployment, &plan, limits::of(&plan, learner.as_ref()))?;
        let codecs = hcddl_plan::factory::codecs(&plan, registry, learner.as_ref())?;
        let uses_udp = codecs.iter().any(|codec| codec.pieces(learner.params_len()).is_some());
        if let Some(address) = links.listen {
            let listening = self.runtime.block_on(answer(address, self.greeting(place.me), uses_udp));
            listening.with_context(|| format!("cannot listen on {address} (`deploy.port`)"))?;
        }
        self.announced.extend(routes::announce(&self.deployment.nodes[place.me.index()], links.listen)?);
        let router = routes::router(place, &self.deployment, uses_udp)?;
        if let Some(address) = metrics_address(place.me, &self.deployment, &plan)? {
            std::net::TcpListener::bind(address)
                .with_context(|| format!("cannot listen on {address} (`deploy.metrics_port`)"))?;
        }
        self.edges.extend(
            links
                .neighbours
                .into_iter()
                .filter_map(|to| to.dial.map(|_| (to.node, (router(to.node), uses_udp)))),
        );
        let working = estimate(&plan, learner.as_ref(), place.me)?;
        self.learners.push(learner);
        // A checkpoint is written beside the previous one. Workers keep none.
        Ok((working, if plan.nodes[place.me.index()].role == Role::Worker { 0 } else { 2 * working }))
    }

    /// Connects along every edge that leads to one of these hosts.
    pub fn dial(&self, hosts: &[&str]) -> Report {
        let mut calls = Vec::new();
        for (node, (route, uses_udp)) in &self.edges {
            let to = &self.deployment.nodes[node.index()];
            if hosts.contains(&to.host.as_str()) {
                calls.push((
                    to,
                    socket(&to.address, to.port),
                    self.runtime.spawn(reach(route.clone(), self.greeting(*node), *uses_udp)),
                ));
            }
        }
        let (mut report, count) = (Report::default(), calls.len());
        for (to, address, call) in calls {
            if let Err(error) = self.runtime.block_on(async { call.await? }) {
                report.problems.push(format!(
                    "cannot reach `{}` on `{}` ({address}): {error}; open the port in the firewall, or set `hcddl_address`",
                    to.name, to.host
                ));
            }
        }
        if count > 0 && report.problems.is_empty() {
            report.facts.push(format!("reaches {count} other node{}", if count == 1 { "" } else { "s" }));
        }
        report
    }

    /// Tells the right listener from any other program at its address.
    fn greeting(&self, node: NodeId) -> Arc<[u8]> {
        format!("{} {}\n", self.deployment.run, node.0).into_bytes().into()
    }
}

async fn answer(address: SocketAddr, greeting: Arc<[u8]>, uses_udp: bool) -> io::Result<()> {
    let listener = TcpListener::bind(address).await?;
    if uses_udp {
        let (socket, greeting) = (UdpSocket::bind(address).await?, Arc::clone(&greeting));
        tokio::spawn(async move {
            let mut heard = vec![0; greeting.len()];
            while let Ok((length, caller)) = socket.recv_from(&mut heard).await {
                if heard[..length] == *greeting {
                    let _ = socket.send_to(&greeting, caller).await;
                }
            }
        });
    }
    tokio::spawn(async move {
        while let Ok((mut caller, _)) = listener.accept().await {
            let _ = caller.write_all(&greeting).await;
        }
    });
    Ok(())
}

async fn reach(route: Route, greeting: Arc<[u8]>, uses_udp: bool) -> io::Result<()> {
    let through = async |tunnel: Tunnel| {
        timeout(HANDSHAKE, async { expect(tunnel.open().await?, &greeting).await }).await?
    };
    match route {
        Route::Direct(address) => call(address, greeting.clone(), uses_udp).await,
        Route::Tunnel(tunnel) => through(tunnel).await,
        Route::Either(address, tunnel) => {
            dial::prefer(call(address, greeting.clone(), uses_udp), HEAD_START, through(tunnel)).await
        }
    }
}

async fn expect(mut stream: impl AsyncReadExt + Unpin, greeting: &[u8]) -> io::Result<()> {
    let mut heard = vec![0; greeting.len()];
    stream.read_exact(&mut heard).await?;
    if heard == greeting { Ok(()) } else { Err(io::Error::other("another program answers there")) }
}

async fn call(address: String, greeting: Arc<[u8]>, uses_udp: bool) -> io::Result<()> {
    let silent = |protocol: &str| io::Error::other(format!("no answer over {protocol} within {HANDSHAKE:?}"));
    let over_tcp = async {
        let mut stream = dial::connect(&address, TcpStream::connect).await?;
        expect(&mut stream, &greeting).await?;
        stream.peer_addr()
    };
    let peer = timeout(HANDSHAKE, over_tcp).await.map_err(|_| silent("TCP"))??;
    if uses_udp {
        timeout(HANDSHAKE, echo(peer, &greeting)).await.map_err(|_| silent("UDP"))??;
    }
    Ok(())
}

async fn echo(peer: SocketAddr, greeting: &[u8]) -> io::Result<()> {
    let socket = UdpSocket::bind((dial::unspecified(peer.ip()), 0)).await?;
    loop {
        socket.send_to(greeting, peer).await?;
        if let Ok(answer) = timeout(Duration::from_millis(300), socket.recv_from(&mut [0; 1])).await {
            return answer.map(drop);
        }
    }
}
