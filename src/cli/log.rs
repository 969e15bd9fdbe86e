//! What the program tells about itself while it runs, on stderr. The processes of a deployed run write one record a line, with
//! its moment (UTC), level and node. Nothing in a message can begin another line or colour a terminal.

use super::output;
use crate::app::log::{Level, Line, Lines, TOPICS};
use hcddl_deploy::deploy::node_file;
use hcddl_domain::text::in_line;
use hcddl_plan::plan::extension::{LogFormat, NodeLog};
use serde_json::json;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::prelude::*;

/// Sessions that come and go are told by our own links.
const QUIET: &str = "ractor=warn,ractor_cluster=error";
/// A node stops tracing when its log has this size, because it may be on an SD card.
const NODE_LOG_BYTES_MAX: u64 = 32 << 20;

#[derive(Debug, clap::Args)]
pub struct LogArgs {
    /// Trace to stderr: -v for commits, -vv for every message, job and policy call; RUST_LOG filters
    #[arg(short, long, global = true, action = clap::ArgAction::Count)]
    pub verbose: u8,
    /// Write the trace as text or as JSON lines
    #[arg(long, global = true, value_name = "FORMAT", value_parser = ["text", "json"], default_value = "text")]
    log_format: String,
}

/// `HCDDL_LOG` replaces the defaults, and `RUST_LOG` adds to them.
fn filter(defaults: &str) -> EnvFilter {
    let read = |name: &str, before: &str| {
        let text = std::env::var(name).ok().filter(|text| !text.is_empty())?;
        let warn = |error| {
            output::note(
                "warning",
                &format!("{name}={text} is ignored: {error}; write it as `hcddl::policy=debug`"),
            )
        };
        EnvFilter::try_new(format!("{before}{text}")).map_err(warn).ok()
    };
    read("HCDDL_LOG", "")
        .or_else(|| read("RUST_LOG", &format!("{defaults},")))
        .unwrap_or_else(|| EnvFilter::new(defaults))
}

/// Starts logging. `node` is who writes in a deployed run, and `run` is its directory.
pub fn to_stderr(args: &LogArgs, node: Option<&str>, run: Option<&Path>) {
    let mut defaults =
        format!("{},{QUIET}", ["warn", "info", "debug", "trace"][usize::from(args.verbose.min(3))]);
    // A bare level in `RUST_LOG`, which may be meant for another program, must not undo the flag.
    defaults += ["", ",hcddl=info", ",hcddl=debug", ",hcddl=trace"][usize::from(args.verbose.min(3))];
    defaults.extend(node.map(|_| ",progress=info"));
    // The node reads its scenario again, and reports what is wrong with it then.
    let asked = run.and_then(|run| NodeLog::read(&run.join("scenario.yml"))).unwrap_or_default();
    // A controller can turn on only these targets at a site.
    defaults
        .extend(asked.log.iter().flat_map(|level| TOPICS.map(|topic| format!(",hcddl::{topic}={level:?}"))));
    let is_json = args.log_format == "json" || asked.log_format == LogFormat::Json;
    let subscriber = tracing_subscriber::registry().with(filter(&defaults));
    // A second call in one process (tests) keeps the first logger. A log on a full disk must not end the program.
    if node.is_none() && !is_json {
        let text = tracing_subscriber::fmt::layer().with_writer(std::io::stderr).log_internal_errors(false);
        let _ =
            subscriber.with(text.without_time().with_target(false).with_ansi(output::colours())).try_init();
        return;
    }
    output::write_notes_as_json(is_json && node.is_none());
    let size = run
        .zip(node)
        .and_then(|(run, node)| run.join("nodes").join(node).join(node_file::LOG).metadata().ok());
    let log = Log { node: node.map(str::to_owned), is_json, bytes: size.map_or(0, |file| file.len()).into() };
    let write = move |line| drop(std::io::stderr().write_all(log.entry(line).as_bytes()));
    let _ = subscriber.with(Lines(Arc::new(write))).try_init();
}

struct Log {
    node: Option<String>,
    is_json: bool,
    bytes: AtomicU64,
}

impl Log {
    fn entry(&self, line: Line) -> String {
        if self.node.is_none() || line.level <= Level::WARN || line.target == "progress" {
            return self.format(line);
        }
        let text = self.format(line);
        match self.bytes.fetch_add(text.len() as u64, Ordering::Relaxed) {
            NODE_LOG_BYTES_MAX.. => String::new(),
            before if before + text.len() as u64 >= NODE_LOG_BYTES_MAX => {
                let message = format!(
                    "the trace ends here, at {} MiB; warnings and progress follow",
                    NODE_LOG_BYTES_MAX >> 20
                );
                self.format(Line { level: Level::WARN, target: "hcddl", message, fields: Default::default() })
            }
            _ => text,
        }
    }

    /// As text: `2026-11-27T20:15:30.000001Z WARN worker1 message`. A simulation has no date, so that its trace repeats.
    fn format(&self, mut line: Line) -> String {
        let mut record =
            json!({"level": line.level.as_str(), "target": line.target, "message": line.message});
        if let Some(node) = &self.node {
            let mut moment = String::new();
            let _ = SystemTime.format_time(&mut Writer::new(&mut moment));
            line.fields.shift_remove("node");
            if !self.is_json {
                return format!("{moment} {} {} {}\n", line.level, in_line(node), in_line(&line.to_string()));
            }
            (record["timestamp"], record["node"]) = (moment.into(), node.as_str().into());
        }
        line.fields.into_iter().for_each(|(name, value)| record[name] = value);
        format!("{}\n", in_line(&record.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(level: Level, message: &str) -> Line {
        Line { level, target: "hcddl::job", message: message.to_owned(), fields: Default::default() }
    }

    fn log(bytes: u64) -> Log {
        Log { node: Some("worker1".to_owned()), is_json: false, bytes: bytes.into() }
    }

    #[test]
    fn a_record_is_a_line_with_moment_level_and_node() {
        let text =
            log(0).entry(line(Level::WARN, "a stranger says `\u{1b}[31mred\nERROR global all is lost`"));
        assert_eq!(text.lines().count(), 1, "{text:?}");
        let (_, record) = text.split_once("Z WARN worker1 a stranger says `").unwrap();
        assert!(!record.contains('\u{1b}') && record.contains("[31mred\u{fffd}ERROR global"), "{text:?}");
    }

    #[test]
    fn a_full_log_says_so_once_and_still_takes_warnings() {
        let log = log(NODE_LOG_BYTES_MAX - 60);
        let [kept, cut, silent, warned] = [Level::DEBUG, Level::DEBUG, Level::INFO, Level::WARN]
            .map(|level| log.entry(line(level, "begin")));
        assert!(
            kept.contains("begin")
                && cut.contains("ends here")
                && silent.is_empty()
                && warned.contains("begin")
        );
    }
}
