//! The process of a node: a stage with a real clock, real links, threads and files.

use super::Place;
use super::checkpoint::{self, Saved};
use super::metrics::Exporter;
use super::owner::Owner;
use super::quick::{self, QuickJobs};
use super::stage::{Stage, StageParts};
use super::world::{Asked, Done, Happening, World};
use crate::deploy::deployment::{Deployment, NodeProgress};
use crate::deploy::{node_file, site};
use crate::transport::links::{Input, Links, Stamp, Traffic};
use hcddl_domain::{Message, NodeId, Span, Time};
use hcddl_protocol::node::job::JobSpec;
use hcddl_runtime::record::order::{Entry, OrderLog};
use hcddl_runtime::run::actors::Actors;
use hcddl_runtime::run::execute::Tools;
use hcddl_runtime::run::steps::Steps;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// See the module.
pub(super) struct Process {
    links: Links,
    received: UnboundedReceiver<Input>,
    threads: rayon::ThreadPool,
    /// A site's evaluations never queue in front of its training.
    evaluations: rayon::ThreadPool,
    quick: Arc<QuickJobs>,
    results: UnboundedSender<Done>,
    done: UnboundedReceiver<Done>,
    log: OrderLog,
    own: PathBuf,
    writing: Option<JoinHandle<anyhow::Result<()>>>,
    started: Instant,
    interrupt: Arc<AtomicBool>,
    exporter: Option<Exporter>,
    /// Name of the run.
    run: String,
    owner: Option<Owner>,
    /// Why a message was not sent. It ends the process.
    unrecorded: Option<anyhow::Error>,
    excluded: PathBuf,
    /// When the latest training job began, and its steps.
    training: (Instant, Arc<Steps>),
}

/// The steps of a shorter job are not worth showing.
const LONG_JOB: Duration = Duration::from_secs(2);
/// What has been sent gets this long to leave the process.
const FLUSH: Duration = Duration::from_secs(2);

impl Process {
    /// The surroundings of a node, with `threads` for its jobs.
    ///
    /// # Errors
    /// Threads that cannot be started, an order log that cannot be opened.
    pub fn new(
        place: &Place,
        (links, received): (Links, UnboundedReceiver<Input>),
        threads: u16,
        interrupt: Arc<AtomicBool>,
        exporter: Option<Exporter>,
        deployment: &Deployment,
    ) -> anyhow::Result<Self> {
        let (results, done) = unbounded_channel();
        Ok(Self {
            links,
            received,
            threads: rayon::ThreadPoolBuilder::new().num_threads(usize::from(threads)).build()?,
            evaluations: rayon::ThreadPoolBuilder::new().num_threads(1).build()?,
            quick: Arc::default(),
            results,
            done,
            log: OrderLog::open(&place.own.join(node_file::ORDER), place.me)?,
            own: place.own.clone(),
            writing: None,
            started: Instant::now(),
            interrupt,
            exporter,
            run: deployment.run.clone(),
            owner: Owner::of(place, deployment),
            unrecorded: None,
            training: (Instant::now(), Arc::default()),
            excluded: place.run.join(crate::deploy::EXCLUDED),
        })
    }

    /// Waits for what happens next, until `wake` of this process's life at most.
    async fn next(&mut self, wake: Span) -> Happening {
        let wake = self.started + Duration::from_nanos(wake.0);
        tokio::select! {
            Some(input) = self.received.recv() => Happening::Input(input),
            Some(done) = self.done.recv() => Happening::Job(done),
            () = tokio::time::sleep_until(wake.into()) => Happening::Wake,
        }
    }
}

/// Runs a node to its end; returns whether the run ended as it should.
///
/// # Errors
/// A full disk, or a bug.
pub(super) async fn run(parts: StageParts<'_>, process: Process) -> anyhow::Result<bool> {
    let began = parts.saved.as_ref().map_or(Time::ZERO, |saved| saved.now);
    let mut stage = Stage::open(parts, process, Actors::default()).await?;
    let mut ended = stage.go_on().await;
    while !stage.is_done() {
        if stage.farewell.is_none() {
            // The disk is full, say: nobody waits for the others then.
            ended?;
            ended = Ok(());
        }
        let wake = stage.next_wake().since(began);
        let happening = stage.world.next(wake).await;
        ended = ended.and(stage.on(happening).await);
    }
    let good = stage.leave();
    stage.world.owner.iter().zip(&stage.over).for_each(|(owner, over)| owner.ended(&over.reason));
    stage.world.links.close(if site::has_left() { Duration::ZERO } else { FLUSH }).await;
    ended.map(|()| good)
}

impl World for Process {
    type Runner = Actors;

    fn age(&self) -> Span {
        Span(self.started.elapsed().as_nanos() as u64)
    }

    fn secret(&self) -> [u8; 32] {
        crate::transport::identity::secret()
    }

    fn is_interrupted(&self) -> bool {
        self.interrupt.load(Ordering::Relaxed) || site::has_left()
    }

    fn send(&mut self, to: NodeId, stamp: Stamp, message: Message) {
        match self.owner.as_ref().map_or(Ok(true), |owner| owner.record(to, &message)) {
            Ok(true) => self.links.send(to, stamp, message),
            Ok(false) => {}
            Err(error) => self.unrecorded = Some(error),
        }
    }

    fn excluded(&self) -> Vec<String> {
        std::fs::read_to_string(&self.excluded).unwrap_or_default().lines().map(str::to_owned).collect()
    }

    fn notice(&mut self, to: NodeId, bytes: Vec<u8>) {
        self.links.notice(to, bytes);
    }

    fn traffic(&self) -> Traffic {
        self.links.traffic()
    }

    fn is_sending(&self) -> bool {
        self.links.queued_bytes() > 0
    }

    fn compute(&mut self, tools: &Tools, Asked { node, job, key, work }: Asked, stop: Arc<AtomicBool>) {
        let (tools, results) = (tools.clone(), self.results.clone());
        let threads = if matches!(work, JobSpec::Evaluate(_)) { &self.evaluations } else { &self.threads };
        let steps = Arc::new(Steps::of(&work));
        if work.training().is_some() {
            self.training = (Instant::now(), Arc::clone(&steps));
        }
        let kind = quick::kind(&work, tools.learner.as_ref());
        let quick = Arc::clone(&self.quick);
        let run = move || {
            let began = Instant::now();
            let outcome = tools.execute_while(node, work, &|| {
                steps.begin_one();
                !stop.load(Ordering::Relaxed)
            });
            // The user's `sleep` was only counted.
            if let Some(work) = tools.learner.capabilities().counted_work {
                std::thread::sleep(Duration::from_nanos(work.take().sleep.0));
            }
            steps.end();
            if let Some(kind) = kind.filter(|_| !stop.load(Ordering::Relaxed)) {
                quick.note(kind, began.elapsed());
            }
            // Nobody listens any more when the run is over.
            let _ = results.send(Done { job, key, outcome });
        };
        if kind.is_some_and(|kind| self.quick.contains(kind)) { run() } else { threads.spawn_fifo(run) }
    }

    fn step(&self) -> Option<(u64, u64)> {
        self.training.1.current().filter(|_| self.training.0.elapsed() >= LONG_JOB)
    }

    fn log(&mut self, entry: &Entry) -> anyhow::Result<()> {
        Ok(self.log.push(entry)?)
    }

    /// On a thread of its own, one at a time.
    fn save(&mut self, saved: Saved) {
        let (own, log) = (self.own.clone(), self.log.file());
        self.writing = Some(std::thread::spawn(move || {
            log?.sync_data()?;
            Ok(checkpoint::write(&own, &saved)?)
        }));
    }

    fn is_saving(&self) -> bool {
        self.writing.as_ref().is_some_and(|writing| !writing.is_finished())
    }

    fn saved(&mut self, wait: bool) -> anyhow::Result<()> {
        self.unrecorded.take().map_or(Ok(()), Err)?;
        if self.is_saving() && !wait {
            return Ok(());
        }
        match self.writing.take().map(JoinHandle::join) {
            Some(Ok(written)) => written,
            Some(Err(_)) => anyhow::bail!("the thread that writes checkpoints died"),
            None => Ok(()),
        }
    }

    fn show(&self, name: &str, progress: &NodeProgress) {
        self.owner.iter().for_each(|owner| owner.show(name, progress));
        if let Some(exporter) = &self.exporter {
            exporter.show(&self.run, name, progress);
        }
    }
}
