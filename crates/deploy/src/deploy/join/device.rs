//! The device's end: waits for scripts and runs them.

use super::contact::{Contact, GONE};
use super::frame::{Frame, PROCESS_BYTES, hear, say, with_heartbeats};
use super::replies::Replies;
use super::{restricted, tunnel};
use crate::deploy::site::{self, Device, Journal, Policy};
use crate::transport::Identity;
use crate::transport::door::{self, Connection};
use hcddl_files::lock::Lock;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf, split};
use tokio::process::{Child, Command};
use tokio::sync::mpsc::{Sender, channel};

/// First and longest pause between two calls.
const REDIAL: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(2));
/// Silence of an idle controller after which the device calls anew.
const SILENCE: Duration = Duration::from_secs(12);
/// Between two looks at the interrupt flag.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Bytes of a stream in one frame.
const CHUNK: usize = 64 << 10;

/// The conditions on which a device takes part.
#[derive(Clone, Debug, Default)]
pub struct Terms {
    /// It runs only the program that is installed on it, and no scripts.
    pub own_program: bool,
    /// The absolute path of its data.
    pub data_dir: Option<PathBuf>,
    /// The absolute path of its token, with which its nodes call the controller.
    pub token: Option<PathBuf>,
    /// In place of the floor, if it runs its own program.
    pub policy: Option<Policy>,
}

impl Terms {
    /// A device with data keeps records.
    #[must_use]
    pub fn journal(&self) -> Option<Journal> {
        self.data_dir.as_ref().map(|_| Journal::at_home())
    }

    /// The folder that overrides whichever the controller names. A restricted device without data has none to read.
    fn site(&self) -> Option<&Path> {
        self.data_dir.as_deref().or(self.own_program.then_some(Path::new("/dev/null")))
    }
}

/// Stays at the controller's disposal under this name until `interrupt`; what breaks is dialled again.
pub async fn serve(address: &str, identity: &Identity, name: &str, interrupt: Arc<AtomicBool>) {
    if let Err(error) = serve_on(&Terms::default(), address, identity, name, interrupt).await {
        tracing::error!("{error}");
    }
}

/// As [`serve`], on these terms.
///
/// # Errors
/// A device with data cannot keep its records.
pub async fn serve_on(
    terms: &Terms,
    address: &str,
    identity: &Identity,
    name: &str,
    interrupt: Arc<AtomicBool>,
) -> io::Result<()> {
    let consent = terms.journal().map(|journal| consent(&journal)).transpose()?;
    let device = terms.token.clone().map(|token| Device {
        name: name.to_owned(),
        controller: address.to_owned(),
        token,
        policy: terms.own_program.then(|| terms.policy.clone().unwrap_or_else(Policy::floor)),
        consent: consent.as_ref().map(|(_, file)| file.path().to_owned()),
    });
    let device = device.map(|device| serde_json::to_string(&device)).transpose()?;
    let process = crate::deploy::controller::random_hex(PROCESS_BYTES).map_err(io::Error::other)?;
    let mut pause = REDIAL.0;
    let mut contact = Contact::new(address, terms.journal());
    while !interrupt.load(Ordering::SeqCst) {
        match wait_for_request(terms, &mut contact, identity, (name, &process), &interrupt).await {
            Ok(Some((Frame::Connect(to), connection))) => {
                pause = REDIAL.0;
                tokio::spawn(tunnel::deliver(connection, to.port));
            }
            Ok(Some((Frame::Run(script), connection))) => {
                pause = REDIAL.0;
                let (terms, device) = (terms.clone(), device.clone());
                tokio::spawn(async move {
                    // A command that follows a run ends by hanging up.
                    if let Err(error) = run(&terms, device, script, connection).await
                        && error.kind() != io::ErrorKind::UnexpectedEof
                    {
                        tracing::warn!("a script of the controller was cut off: {error}");
                    }
                });
            }
            Ok(_) => break,
            Err(error) => {
                contact.failed(&error);
                tokio::time::sleep(pause).await;
                pause = (pause * 2).min(REDIAL.1);
            }
        }
    }
    Ok(())
}

/// The site's nodes send and run only while this file is held.
fn consent(journal: &Journal) -> io::Result<(Lock, tempfile::NamedTempFile)> {
    journal.create()?;
    let file = tempfile::NamedTempFile::with_prefix_in(".online", journal.dir())?;
    Ok((Lock::take(file.path())?, file))
}

/// Calls the controller and waits for a script; `None` when interrupted.
async fn wait_for_request(
    terms: &Terms,
    contact: &mut Contact<'_>,
    identity: &Identity,
    (name, process): (&str, &str),
    interrupt: &AtomicBool,
) -> io::Result<Option<(Frame, Box<dyn Connection>)>> {
    let address = contact.address;
    let mut connection = door::call(address, identity).await?;
    let hello = if terms.own_program { Frame::Restricted } else { Frame::Hello };
    say(&mut connection, &hello(format!("{name} {process}"))).await?;
    tracing::info!("registered with {address} as `{name}`");
    loop {
        match next(&mut connection, interrupt).await.map_err(|error| io::Error::new(GONE, error))? {
            Some(request @ (Frame::Run(_) | Frame::Connect(_))) => {
                contact.heard();
                return Ok(Some((request, connection)));
            }
            Some(Frame::Alive) => contact.heard(),
            Some(Frame::Failed(why)) => return Err(io::Error::new(io::ErrorKind::PermissionDenied, why)),
            Some(_) => return Err(io::ErrorKind::InvalidData.into()),
            None => return Ok(None),
        }
    }
}

/// The next frame, however slowly it comes; `None` when interrupted.
async fn next(connection: &mut Box<dyn Connection>, interrupt: &AtomicBool) -> io::Result<Option<Frame>> {
    // One future for the whole frame: a look at the flag must not lose a part of it.
    let mut hearing = pin!(hear(connection));
    let since = Instant::now();
    while since.elapsed() < SILENCE {
        match tokio::time::timeout(LOOK_EVERY, hearing.as_mut()).await {
            Ok(frame) => return frame.map(Some),
            Err(_) if interrupt.load(Ordering::SeqCst) => return Ok(None),
            Err(_) => {}
        }
    }
    Err(io::ErrorKind::TimedOut.into())
}

/// Runs a script with its streams on the connection; ends it when the connection ends.
async fn run(
    terms: &Terms,
    device: Option<String>,
    mut script: String,
    connection: Box<dyn Connection>,
) -> io::Result<()> {
    let (mut reader, mut writer) = split(connection);
    let mut replies = Replies::to(&script, terms.journal());
    if terms.own_program {
        match with_heartbeats(&mut writer, restricted::handle(terms, &script, &mut reader)).await? {
            Ok(Some(own)) => script = own,
            Ok(None) => return conclude(reader.unsplit(writer), &Frame::Exit(Some(0))).await,
            Err(error) => {
                tracing::warn!("refused a request: {error}");
                let refusal = Frame::Failed(format!("the device refused: {error}"));
                replies.record(&refusal)?;
                return conclude(reader.unsplit(writer), &refusal).await;
            }
        }
    }
    let mut shell = Command::new("sh");
    if !terms.own_program {
        // pip's `hcddl` names itself there, and would then run the nodes instead of the pushed program.
        shell.env_remove("HCDDL_PROGRAM");
    }
    let started = shell
        .arg("-c")
        .arg(script)
        .envs(terms.site().into_iter().flat_map(|dir| [("HCDDL_DATA", dir), ("HCDDL_SITE", dir)]))
        .envs(device.map(|device| (site::VARIABLE, device)))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true)
        .spawn();
    match started {
        Ok(child) => bridge(child, reader, writer, replies).await,
        Err(error) => say(&mut writer, &Frame::Failed(format!("`sh`: {error}"))).await,
    }
}

/// Sends the last frame. Closing with unread input would reset the connection, and could lose that frame.
async fn conclude(mut connection: Box<dyn Connection>, last: &Frame) -> io::Result<()> {
    say(&mut connection, last).await?;
    let _ = tokio::time::timeout(SILENCE, tokio::io::copy(&mut connection, &mut tokio::io::sink())).await;
    Ok(())
}

async fn bridge(
    mut child: Child,
    mut reader: ReadHalf<Box<dyn Connection>>,
    mut writer: WriteHalf<Box<dyn Connection>>,
    mut replies: Replies,
) -> io::Result<()> {
    let mut stdin = child.stdin.take();
    let (stdout, stderr) = (child.stdout.take().expect("piped"), child.stderr.take().expect("piped"));
    let (frames, mut queue) = channel::<Frame>(16);
    let output = tokio::spawn(forward(stdout, frames.clone(), Frame::Output));
    let error = tokio::spawn(forward(stderr, frames.clone(), Frame::Error));
    let write = async {
        while let Some(frame) = with_heartbeats(&mut writer, queue.recv()).await? {
            replies.record(&frame)?;
            say(&mut writer, &frame).await?;
        }
        writer.shutdown().await
    };
    let read = async {
        loop {
            match hear(&mut reader).await {
                Ok(Frame::Input(bytes)) if bytes.is_empty() => stdin = None,
                Ok(Frame::Input(bytes)) => {
                    if let Some(open) = &mut stdin
                        && open.write_all(&bytes).await.is_err()
                    {
                        // The script has read enough.
                        stdin = None;
                    }
                }
                Ok(_) => {}
                Err(error) => return error,
            }
        }
    };
    let end = async {
        let status = child.wait().await?;
        // Children of the script may hold its streams; what it said itself is there by now.
        let _ = tokio::time::timeout(Duration::from_secs(2), async { tokio::join!(output, error) }).await;
        let _ = frames.send(Frame::Exit(status.code())).await;
        drop(frames);
        io::Result::Ok(())
    };
    tokio::select! {
        // The controller is gone: the script ends with the connection.
        broken = read => Err(broken),
        done = async { tokio::try_join!(write, end) } => done.map(drop),
    }
}

async fn forward(mut stream: impl AsyncRead + Unpin, to: Sender<Frame>, frame: fn(Vec<u8>) -> Frame) {
    let mut buffer = vec![0; CHUNK];
    while let Ok(bytes @ 1..) = stream.read(&mut buffer).await {
        if to.send(frame(buffer[..bytes].to_vec())).await.is_err() {
            return;
        }
    }
    let _ = to.send(frame(Vec::new())).await;
}
