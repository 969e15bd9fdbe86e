//! Reads the logs of a run's nodes.

use super::{RunOptions, block_on, known};
use crate::app::{Context, Ending, Usage};
use futures_util::StreamExt;
use hcddl_deploy::deploy::controller::action::Action;
use hcddl_deploy::deploy::controller::{Fleet, Record};
use hcddl_deploy::deploy::node_file;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::sync::mpsc;
use tokio_util::codec::{FramedRead, LinesCodec, LinesCodecError};

/// Characters of a line that are shown; bytes of one that is read.
pub const LINE_MAX: usize = 16 << 10;

/// Named like the arguments of `hcddl deploy logs`.
pub struct LogOptions {
    pub run: RunOptions,
    pub what: Option<String>,
    pub follow: bool,
    pub lines: u32,
}

/// Receives a line, with the name of its node if several nodes are selected.
type OnLine<'a> = &'a dyn Fn(Option<&str>, &str) -> anyhow::Result<()>;

pub fn read(cx: &Context<'_>, options: &LogOptions, on_line: OnLine<'_>) -> anyhow::Result<Ending> {
    let dir = known::find(&options.run.run)?;
    let record = known::read(&dir)?;
    let chosen = chosen(&record, options.what.as_deref())?;
    // What has been fetched is complete, and the hosts have nothing more.
    if record.cleaned {
        return local(options, on_line, &dir, &chosen);
    }
    block_on(async {
        let (_, record, fleet, _reach) = known::open(cx, &options.run).await?;
        let ended = remote(cx, options, on_line, &record, &fleet, &chosen).await;
        fleet.close().await;
        ended
    })
}

/// Host and node of each log to show. A role is a name without the number behind it.
fn chosen(record: &Record, what: Option<&str>) -> anyhow::Result<Vec<(usize, String)>> {
    let mut chosen = Vec::new();
    for (index, host) in record.hosts.iter().enumerate() {
        for node in &host.nodes {
            let role = node.trim_end_matches(|c: char| c.is_ascii_digit());
            if what.is_none_or(|what| what == node || what == role || what == host.host.name) {
                chosen.push((index, node.clone()));
            }
        }
    }
    if chosen.is_empty() {
        let nodes: Vec<&str> = record.hosts.iter().flat_map(|host| &host.nodes).map(String::as_str).collect();
        let text =
            format!("no node, host or role `{}`; nodes: {}", what.unwrap_or_default(), nodes.join(", "));
        return Err(Usage(text).into());
    }
    Ok(chosen)
}

/// A log that has been fetched.
fn local(
    options: &LogOptions,
    on_line: OnLine<'_>,
    dir: &Path,
    chosen: &[(usize, String)],
) -> anyhow::Result<Ending> {
    for (_, node) in chosen {
        let text =
            std::fs::read_to_string(dir.join("nodes").join(node).join(node_file::LOG)).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        for line in &lines[lines.len().saturating_sub(options.lines as usize)..] {
            on_line((chosen.len() > 1).then_some(node.as_str()), line)?;
        }
    }
    Ok(Ending::Done)
}

async fn remote(
    cx: &Context<'_>,
    options: &LogOptions,
    on_line: OnLine<'_>,
    record: &Record,
    fleet: &Fleet,
    chosen: &[(usize, String)],
) -> anyhow::Result<Ending> {
    let (lines, mut read) = mpsc::channel::<Result<(String, String), String>>(256);
    for (host, node) in chosen.iter().filter(|(host, _)| !record.hosts[*host].is_vacant()) {
        let action = Action::Log { node: node.clone(), lines: options.lines, follow: options.follow };
        let (node, lines, remote) = (node.clone(), lines.clone(), fleet.remotes[*host].clone());
        let (host, run) = (record.hosts[*host].clone(), record.run.clone());
        tokio::spawn(async move {
            let shown = async {
                let remote = remote.map_err(|error| error.to_string())?;
                let script = action.command(&remote, &host, &run);
                let started = remote.start("read a log", &script).await.map_err(|error| error.to_string())?;
                let mut process = started;
                let lines_of = LinesCodec::new_with_max_length(LINE_MAX);
                let mut text = FramedRead::new(&mut process.stdout, lines_of);
                while let Some(line) = text.next().await {
                    let line = match line {
                        Ok(line) => line,
                        Err(LinesCodecError::MaxLineLengthExceeded) => continue,
                        Err(LinesCodecError::Io(_)) => break,
                    };
                    if lines.send(Ok((node.clone(), line))).await.is_err() {
                        return Ok(());
                    }
                }
                let mut said = String::new();
                let _ = (&mut process.stderr).take(1 << 16).read_to_string(&mut said).await;
                if said.trim().is_empty() { Ok(()) } else { Err(format!("{}: {}", remote.name, said.trim())) }
            };
            if let Err(problem) = shown.await {
                let _ = lines.send(Err(problem)).await;
            }
        });
    }
    drop(lines);
    let interrupt = cx.interrupt();
    let mut good = true;
    loop {
        tokio::select! {
            next = read.recv() => match next {
                None => return Ok(if good { Ending::Done } else { Ending::Failed }),
                Some(Ok((node, line))) => on_line((chosen.len() > 1).then_some(node.as_str()), &line)?,
                Some(Err(problem)) => {
                    good = false;
                    cx.warn(&problem);
                }
            },
            () = tokio::time::sleep(Duration::from_millis(100)) => {
                if interrupt.load(Ordering::SeqCst) {
                    return Ok(Ending::Interrupted);
                }
            }
        }
    }
}
