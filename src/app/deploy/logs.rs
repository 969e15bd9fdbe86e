//! Reads the logs of a run's nodes.

mod follow;

use super::{RunOptions, block_on, known};
use crate::app::{Context, Ending, Usage};
use futures_util::StreamExt;
use hcddl_deploy::deploy::controller::action::Action;
use hcddl_deploy::deploy::controller::{Fleet, Record};
use hcddl_deploy::deploy::node_file;
use hcddl_deploy::deploy::remote::Remote;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::io::AsyncReadExt;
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
        let (_, record, fleet, reach) = if options.follow {
            known::connect(cx, &options.run).await?
        } else {
            known::open(cx, &options.run).await?
        };
        let shown = async {
            if !options.follow {
                return remote(cx, options, on_line, &record, &fleet, &chosen).await;
            }
            let (dialled, away) = Default::default();
            let follower = follow::Follower {
                cx,
                on_line,
                dir: &dir,
                record: &record,
                fleet: &fleet,
                reach: &reach,
                dialled,
                away,
            };
            follower.follow(&chosen, options.lines).await
        };
        let interrupted = async {
            while !cx.interrupt().load(Ordering::SeqCst) {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        let ended = tokio::select! {
            ended = shown => ended,
            () = interrupted => Ok(Ending::Interrupted),
        };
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
    let show = async |(host, node): &(usize, String)| match &fleet.remotes[*host] {
        Ok(remote) => {
            let action = Action::Log { node: node.clone(), lines: options.lines, follow: false };
            let script = action.command(remote, &record.hosts[*host], &record.run);
            tail(remote, &script, |line| on_line((chosen.len() > 1).then_some(node), &line)).await
        }
        Err(error) => Ok(Some(error.to_string())),
    };
    let occupied = chosen.iter().filter(|(host, _)| !record.hosts[*host].is_vacant());
    let problems = futures_util::future::try_join_all(occupied.map(&show)).await?;
    problems.iter().flatten().for_each(|problem| cx.warn(problem));
    Ok(known::ending(problems.iter().all(Option::is_none)))
}

/// Passes on the lines of a script. Returns what went wrong on the host, and fails only if `take` does.
async fn tail(
    remote: &Remote,
    script: &str,
    mut take: impl FnMut(String) -> anyhow::Result<()>,
) -> anyhow::Result<Option<String>> {
    let mut process = match remote.start("read a log", script).await {
        Ok(process) => process,
        Err(error) => return Ok(Some(error.to_string())),
    };
    let mut text = FramedRead::new(&mut process.stdout, LinesCodec::new_with_max_length(LINE_MAX));
    while let Some(line) = text.next().await {
        match line {
            Ok(line) => take(line)?,
            Err(LinesCodecError::Io(error)) if error.kind() != std::io::ErrorKind::InvalidData => break,
            // A line that is too long, or that a power cut has garbled. The stream pauses once after an error.
            Err(_) => drop(text.next().await),
        }
    }
    let mut said = String::new();
    let _ = (&mut process.stderr).take(1 << 16).read_to_string(&mut said).await;
    Ok((!said.trim().is_empty()).then(|| format!("{}: {}", remote.name, said.trim())))
}
