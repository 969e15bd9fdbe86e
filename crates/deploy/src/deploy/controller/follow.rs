//! Follows a run: one connection to each supervisor, dialled again when it breaks; renewing the lease as long as we live.

use super::action::Action;
use super::course::{self, Course, End, HostState, Redial, Update};
use super::fleet::{ControlDir, Fleet};
use super::launch::{start, why_gone};
use super::record::{HostRecord, Record};
use crate::deploy::agent::restart::Backoff;
use crate::deploy::live::Mirror;
use crate::deploy::remote::Remote;
use futures_util::StreamExt;
use hcddl_domain::Time;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{interval, sleep};
use tokio_util::codec::{FramedRead, LinesCodec};

/// Silence of a supervisor that is connected, of which is told: it speaks twice a second.
const SILENT: Duration = Duration::from_secs(10);
/// Time between looking for Ctrl-C.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Bytes of a status at most.
const STATUS_MAX: usize = 16 << 20;

/// Is shown every change.
pub trait Follower {
    /// Something is new.
    fn changed(&mut self, hosts: &[HostState]);
}

/// Follows a run until it is over or `interrupt` is raised.
pub async fn follow(
    fleet: &Fleet,
    record: &Record,
    interrupt: &AtomicBool,
    show: &mut dyn Follower,
) -> (End, Vec<HostState>) {
    let mut following = Following::new(record, Mode::Control { restarts: 0 });
    for (index, remote) in fleet.remotes.iter().enumerate() {
        following.attach(fleet, record, index, remote.as_ref().ok().cloned());
    }
    (following.until_end(interrupt, |hosts| show.changed(hosts)).await, following.into_states())
}

/// What following does to the hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Renews their leases, and restarts a lost supervisor so often in a row.
    Control { restarts: u32 },
    /// Nothing.
    Watch,
}

/// A run that is followed, and to which hosts can be added.
pub struct Following {
    course: Course,
    mode: Mode,
    updates: mpsc::Sender<(usize, Update)>,
    news: mpsc::Receiver<(usize, Update)>,
    links: JoinSet<()>,
    mirror: Option<Arc<Mirror>>,
    begun: Instant,
}

impl Following {
    /// Every place counts as vacant until its host is attached.
    pub fn new(record: &Record, mode: Mode) -> Self {
        let (updates, news) = mpsc::channel(64);
        let mut course = Course::new(record);
        (0..record.hosts.len()).for_each(|host| course.take(host, Update::Gone("vacant".to_owned())));
        Self { course, mode, updates, news, links: JoinSet::new(), mirror: None, begun: Instant::now() }
    }

    /// Hands the feeds of hosts that are attached from now on to a mirror.
    #[must_use]
    pub fn with_mirror(self, mirror: Option<Arc<Mirror>>) -> Self {
        Self { mirror, ..self }
    }

    /// See [`Course::patience`].
    #[must_use]
    pub fn with_patience(mut self, patience: Option<hcddl_domain::Span>) -> Self {
        self.course.patience = patience;
        self
    }

    /// Follows a host. Without a connection, it is dialled over SSH.
    pub fn attach(&mut self, fleet: &Fleet, record: &Record, index: usize, remote: Option<Remote>) {
        self.course.states[index] = HostState::default();
        let link = Link {
            index,
            mode: self.mode,
            is_unstarted: matches!(self.mode, Mode::Control { restarts: 1.. })
                && fleet.remotes[index].is_err(),
            host: record.hosts[index].clone(),
            run: record.run.clone(),
            timeout: fleet.timeout,
            control: Arc::clone(&fleet.control),
            renew: Duration::from_nanos(record.lease / 4).max(Duration::from_millis(50)),
            updates: self.updates.clone(),
            mirror: self.mirror.clone(),
        };
        self.links.spawn(link.stay(remote));
    }

    /// Waits for the end of the run. Nothing is lost if the future is dropped before.
    pub async fn until_end(&mut self, interrupt: &AtomicBool, mut show: impl FnMut(&[HostState])) -> End {
        let mut look = interval(LOOK_EVERY);
        loop {
            tokio::select! {
                Some((index, update)) = self.news.recv() => {
                    self.course.take(index, update);
                    show(&self.course.states);
                }
                _ = look.tick() => {}
            }
            let now = Time(self.begun.elapsed().as_nanos() as u64);
            if let Some(end) = self.course.end(now, interrupt.load(Ordering::SeqCst)) {
                return end;
            }
        }
    }

    /// Closes the connections.
    pub fn into_states(self) -> Vec<HostState> {
        self.course.states
    }
}

/// The connection to a host.
struct Link {
    /// It was away when the others were started. If it was stopped before that, the stop no longer counts.
    is_unstarted: bool,
    mode: Mode,
    index: usize,
    host: HostRecord,
    run: String,
    timeout: Duration,
    control: Arc<ControlDir>,
    renew: Duration,
    mirror: Option<Arc<Mirror>>,
    updates: mpsc::Sender<(usize, Update)>,
}

impl Link {
    async fn stay(mut self, mut remote: Option<Remote>) {
        let mut redial = Redial::default();
        let mut backoff = Backoff::new(if let Mode::Control { restarts } = self.mode { restarts } else { 0 });
        let begun = Instant::now();
        let kept = remote.clone().filter(Remote::is_joined);
        loop {
            let connected = match remote.take() {
                Some(remote) => Ok(remote),
                None => match &kept {
                    // A device that came by itself comes again by itself; its name is its own choice and no address.
                    Some(device) => Ok(device.clone()),
                    None => Remote::connect(&self.host.host, self.timeout, self.control.path()).await,
                },
            };
            let problem = match connected {
                Ok(remote) => match self.supervise(&remote, &mut redial, &mut backoff, begun).await {
                    Ok(()) => return,
                    Err(problem) => problem,
                },
                Err(error) => error.to_string(),
            };
            self.tell(Update::Lost(problem)).await;
            sleep(Duration::from_nanos(redial.pause().0)).await;
        }
    }

    /// Follows and restarts a supervisor until it has ended for good, or the connection breaks.
    async fn supervise(
        &mut self,
        remote: &Remote,
        redial: &mut Redial,
        backoff: &mut Backoff,
        begun: Instant,
    ) -> Result<(), String> {
        if self.is_unstarted {
            self.restart(remote).await?;
            self.is_unstarted = false;
        }
        loop {
            let last = match self.listen(remote, redial).await? {
                // The controller or the host itself may bring it back.
                Update::Gone(why) if self.mode == Mode::Watch => return Err(why),
                last => last,
            };
            let Some(delay) = last.restart_delay(Time(begun.elapsed().as_nanos() as u64), backoff) else {
                self.tell(last).await;
                return Ok(());
            };
            let why = if let Update::Gone(why) = &last { why } else { "its supervisor had stopped waiting" };
            self.tell(Update::Lost(format!("restarting, because {why}"))).await;
            sleep(Duration::from_nanos(delay.0)).await;
            self.restart(remote).await?;
        }
    }

    async fn restart(&self, remote: &Remote) -> Result<(), String> {
        let started = start(remote, &self.host, &self.run).await.map_err(|error| error.to_string())?;
        started.map_err(|other| format!("it is in use by the run `{other}`"))
    }

    async fn tell(&self, update: Update) {
        let _ = self.updates.send((self.index, update)).await;
    }

    /// Listens until the supervisor ends, or is found missing. Returns that last update.
    async fn listen(&self, remote: &Remote, redial: &mut Redial) -> Result<Update, String> {
        let started =
            remote.start("follow the run", &Action::Follow.command(remote, &self.host, &self.run)).await;
        let mut process = started.map_err(|error| error.to_string())?;
        let mut stdin = process.stdin.take().expect("a new process has an input");
        let mut renew = interval(self.renew);
        let mut lines = FramedRead::new(&mut process.stdout, LinesCodec::new_with_max_length(STATUS_MAX));
        let mut renews = self.mode != Mode::Watch;
        let mut heard = Instant::now();
        loop {
            tokio::select! {
                () = sleep(SILENT.saturating_sub(heard.elapsed())) => {
                    let problem = format!("its supervisor has not responded for {} s", SILENT.as_secs());
                    if remote.is_joined() {
                        // After a change of address, the device is back long before this connection times out.
                        return Err(problem);
                    }
                    self.tell(Update::Lost(problem)).await;
                    heard = Instant::now();
                }
                _ = renew.tick(), if renews => {
                    // The last status of a supervisor that has ended may still be unread.
                    renews = stdin.write_all(b"renew\n").await.is_ok() && stdin.flush().await.is_ok();
                }
                line = lines.next() => {
                    let Some(Ok(line)) = line else { break };
                    heard = Instant::now();
                    if let Some(mirror) = &self.mirror {
                        mirror.receive(self.index, &self.host, &line);
                    }
                    let Some(status) = course::heard(&self.host, &line) else { continue };
                    if status.ended.is_some() {
                        return Ok(Update::Status(Box::new(status)));
                    }
                    *redial = Redial::default();
                    self.tell(Update::Status(Box::new(status))).await;
                }
            }
        }
        drop(stdin);
        let mut said = String::new();
        let _ = (&mut process.stderr).take(1 << 16).read_to_string(&mut said).await;
        match process.wait().await? {
            Some(super::GONE) => Ok(Update::Gone(why_gone(&said))),
            _ => Err(if said.trim().is_empty() {
                "the connection broke".to_owned()
            } else {
                said.trim().to_owned()
            }),
        }
    }
}
