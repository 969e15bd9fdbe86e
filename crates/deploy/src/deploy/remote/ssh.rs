//! The system's OpenSSH: the user's configuration, agent, jump hosts and known hosts count. The inventory's settings go on
//! the command line, as with Ansible; in a configuration file they would apply to jump hosts too.

use super::{Process, Running, login};
use crate::deploy::inventory::Host;
use crate::transport::identity::random;
use openssh::{Session, Stdio};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::process::Command;
use tokio::sync::Mutex;

/// Pauses before another attempt when a server drops the connection before its greeting, as sshd does beyond `MaxStartups`.
const BACKOFF_MS: [u64; 7] = [100, 200, 400, 800, 1600, 2000, 2000];
/// Time for the login shell's start-up files.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(60);
/// A connection that was left (the controller was killed) closes itself after so many seconds without use.
const PERSIST_SECONDS: usize = 60;

/// A connection to a host that is made again when it is gone: the one that SSH keeps closes itself when nobody has used
/// it for [`PERSIST_SECONDS`], and networks break.
#[derive(Debug)]
pub(super) struct Line {
    host: Host,
    timeout: Duration,
    control: PathBuf,
    session: Mutex<Arc<Session>>,
}

impl Line {
    /// Connects.
    ///
    /// # Errors
    /// What SSH says.
    pub async fn open(host: &Host, timeout: Duration, control: &Path) -> Result<Self, String> {
        let session = Mutex::new(Arc::new(connect(host, timeout, control).await?));
        Ok(Self { host: host.clone(), timeout, control: control.to_owned(), session })
    }

    /// Starts a script, over a new connection if the old one is gone.
    ///
    /// # Errors
    /// What SSH says.
    pub async fn start(&self, script: &str) -> Result<Process, String> {
        let session = {
            let mut session = self.session.lock().await;
            // Asking the socket first saves a process for each command.
            let is_open = tokio::net::UnixStream::connect(session.control_socket()).await.is_ok();
            if !is_open && session.check().await.is_err() {
                *session = Arc::new(connect(&self.host, self.timeout, &self.control).await?);
            }
            Arc::clone(&session)
        };
        start(&session, script).await
    }

    /// Ends it.
    pub async fn close(self) {
        if let Ok(session) = Arc::try_unwrap(self.session.into_inner()) {
            let _ = session.close().await;
        }
    }
}

/// Where and as whom SSH would log in, after its own configuration.
#[derive(Debug)]
#[non_exhaustive]
pub struct Login {
    pub user: Option<String>,
    pub address: String,
    pub port: u16,
}

impl Login {
    /// Asks `ssh -G`, which contacts no host. Without `ssh`, the inventory alone decides.
    #[must_use]
    pub fn of(host: &Host) -> Self {
        let mut ssh = std::process::Command::new("ssh");
        let output = (!host.local)
            .then(|| ssh.arg("-G").args(arguments(host, Duration::ZERO)).output().ok())
            .flatten();
        let text = output.and_then(|output| String::from_utf8(output.stdout).ok()).unwrap_or_default();
        let get = |key: &str| text.lines().find_map(|line| line.strip_prefix(key));
        Self {
            user: get("user ").or(host.user.as_deref()).map(str::to_owned),
            address: get("hostname ").unwrap_or(host.destination()).to_owned(),
            port: get("port ").and_then(|port| port.parse().ok()).or(host.port).unwrap_or(22),
        }
    }
}

async fn connect(host: &Host, timeout: Duration, control: &Path) -> Result<Session, String> {
    let mut pauses = BACKOFF_MS.into_iter();
    loop {
        let attempt =
            tokio::time::timeout(timeout + Duration::from_secs(5), open_master(host, timeout, control));
        let problem = match attempt.await {
            Ok(Ok(session)) => return Ok(session),
            Ok(Err(error)) => explain(&error),
            Err(_) => format!("no answer within {} s; --timeout sets how long to wait", timeout.as_secs()),
        };
        let Some(pause) = pauses.next().filter(|_| is_throttled(&problem)) else { return Err(problem) };
        // The jitter keeps those that were dropped together from returning together.
        tokio::time::sleep(Duration::from_millis(pause / 2 + random() % pause)).await;
    }
}

/// Every failure of a jump host also closes the connection before the greeting, but then another cause is reported too.
fn is_throttled(problem: &str) -> bool {
    let problem = problem.to_lowercase();
    let has = |part: &&str| problem.contains(part);
    ["exchange_identification", "connection closed", "connection reset"].iter().any(has)
        && !["denied", "authentication", "host key", "open failed", "connect to host", "resolve", "not found"]
            .iter()
            .any(has)
}

/// Opens the connection that all commands share. The `openssh` crate's own builder cannot pass arbitrary options.
async fn open_master(host: &Host, timeout: Duration, control: &Path) -> io::Result<Session> {
    let dir = tempfile::tempdir_in(control)?;
    let log = dir.path().join("log");
    let mut ssh = Command::new("ssh");
    ssh.arg("-S").arg(dir.path().join("master")).args(["-M", "-f", "-N"]).args(arguments(host, timeout));
    // Not a pipe: the process of a jump host would hold it open.
    ssh.stderr(std::fs::File::options().create(true).append(true).open(&log)?);
    ssh.stdin(std::process::Stdio::null()).stdout(std::process::Stdio::null()).kill_on_drop(true);
    let status =
        ssh.status().await.map_err(|error| io::Error::other(format!("cannot run `ssh`: {error}")))?;
    if status.success() {
        return Ok(Session::new_process_mux(dir));
    }
    let said = String::from_utf8_lossy(&std::fs::read(&log)?).trim().to_owned();
    Err(io::Error::other(if said.is_empty() {
        format!("connection closed without a message ({status})")
    } else {
        said
    }))
}

/// `ssh` keeps the first value of an option: requirements come first, then the inventory, then defaults.
fn arguments(host: &Host, timeout: Duration) -> Vec<String> {
    let option = |text: &str| ["-o".to_owned(), text.to_owned()];
    let mut words = [option(&format!("ControlPersist={PERSIST_SECONDS}")), option("BatchMode=yes")].concat();
    words.extend(host.user.iter().flat_map(|user| ["-l".to_owned(), user.clone()]));
    words.extend(host.port.iter().flat_map(|port| option(&format!("Port={port}"))));
    words.extend(host.key.iter().flat_map(|key| option(&format!("IdentityFile=\"{}\"", key.display()))));
    words.extend(host.ssh_args.iter().cloned());
    words.extend(option(&format!("ConnectTimeout={}", timeout.as_secs())));
    words.extend(option("ServerAliveInterval=5"));
    words.extend(["--".to_owned(), host.destination().to_owned()]);
    words
}

async fn start(session: &Arc<Session>, script: &str) -> Result<Process, String> {
    let mut command = Arc::clone(session).arc_raw_command(login::command(script));
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().await.map_err(|error| explain(&error))?;
    let (stdout, stderr) = (child.stdout().take().expect("piped"), child.stderr().take().expect("piped"));
    match tokio::time::timeout(LOGIN_TIMEOUT, login::skip_greeting(stdout)).await {
        Ok(Ok(stdout)) => Ok(Process {
            stdin: Some(Box::new(child.stdin().take().expect("piped"))),
            stdout: Box::new(stdout),
            stderr: Box::new(stderr),
            child: Running::Ssh(child),
        }),
        Ok(Err(error)) => {
            let mut said = String::new();
            let _ = tokio::time::timeout(Duration::from_secs(1), stderr.take(1024).read_to_string(&mut said))
                .await;
            Err(hcddl_domain::text::in_line(
                &format!("{error} {said}").split_whitespace().collect::<Vec<_>>().join(" "),
            ))
        }
        Err(_) => {
            Err("its login shell does not run commands; check that .bashrc does not wait for input"
                .to_owned())
        }
    }
}

/// The error with its causes and, where it is known, the next step.
pub(super) fn explain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = std::error::Error::source(error);
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text = format!("{text}: {cause_text}");
        }
        source = cause.source();
    }
    let has = |part: &str| text.to_lowercase().contains(part);
    let next = if has("host key") {
        "; connect once with `ssh` and check its fingerprint, so that it is in your known_hosts"
    } else if has("permission denied") || has("authentication") {
        "; `ssh-copy-id` puts your key there"
    } else {
        ""
    };
    text.split_whitespace().collect::<Vec<_>>().join(" ") + next
}
