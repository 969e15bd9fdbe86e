//! stdout carries results, stderr everything else. A reader that goes away (`| head`) is not an error. Both are doors
//! through which no text of others can make the terminal obey it.

use hcddl_domain::text::visible;
use hcddl_plan::measure::record::RunRecord;
use hcddl_report::screen::fit;
use hcddl_report::terminal;
use std::io::{ErrorKind, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

static WANTS_DETAILS: AtomicBool = AtomicBool::new(false);
static WRITES_JSON: AtomicBool = AtomicBool::new(false);

pub fn want_details(is_wanted: bool) {
    WANTS_DETAILS.store(is_wanted, Ordering::Relaxed);
}

/// Beside a trace in JSON, every line of stderr is JSON.
pub fn write_notes_as_json(is_wanted: bool) {
    WRITES_JSON.store(is_wanted, Ordering::Relaxed);
}

/// `None` unless a person reads it.
fn width(stream: impl std::os::fd::AsFd) -> Option<usize> {
    let size = terminal_size::terminal_size_of(stream).filter(|_| !super::caller::is_there());
    size.map(|(width, _)| usize::from(width.0).max(40))
}

/// Whether a result leaves out its details. Scripts get every row.
pub fn is_brief() -> bool {
    width(std::io::stdout()).is_some() && !WANTS_DETAILS.load(Ordering::Relaxed)
}

/// Writes tables and sentences to stdout, within the width of a terminal.
pub fn screen(text: &str) -> anyhow::Result<()> {
    width(std::io::stdout()).map_or_else(|| result(text), |width| result(&fit(text, width)))
}

/// Writes the result of a run to stdout.
pub fn record(record: &RunRecord) -> anyhow::Result<()> {
    screen(&if is_brief() { terminal::brief(record) } else { terminal::of_record(record) })
}

/// Ends the brief form of a result.
pub fn next_steps(dir: &std::path::Path) {
    if is_brief() {
        let dir = hcddl_deploy::deploy::remote::quote(&dir.display().to_string());
        note("next", &format!("`hcddl report {dir}` draws the run; --details prints every figure"));
    }
}

/// Writes a result to stdout.
///
/// # Errors
/// When stdout cannot be written, unless its reader has gone.
pub fn result(text: &str) -> anyhow::Result<()> {
    delivered(text).map(drop)
}

/// The same, and whether anybody still reads.
pub fn delivered(text: &str) -> anyhow::Result<bool> {
    if super::caller::result(text) {
        return Ok(true);
    }
    let mut stdout = std::io::stdout().lock();
    match stdout.write_all(visible(text).as_bytes()).and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(anyhow::Error::new(error).context("cannot write to stdout"))
        }
        written => Ok(written.is_ok()),
    }
}

/// Writes `kind: text` to stderr; when even that fails there is nobody left to tell.
pub fn note(kind: &str, text: &str) {
    if super::caller::note(kind, text) {
        return;
    }
    let mut stderr = std::io::stderr().lock();
    if WRITES_JSON.load(Ordering::Relaxed) {
        let level = match kind {
            "error" => "ERROR",
            "warning" => "WARN",
            _ => "INFO",
        };
        let line =
            serde_json::json!({"level": level, "target": "hcddl", "message": visible(text), "topic": kind});
        return drop(writeln!(stderr, "{line}"));
    }
    let line = format!("{kind}: {}", visible(text));
    let line = width(&stderr).map_or(line.clone() + "\n", |width| fit(&line, width));
    let colour = match kind {
        "error" => Some(31),
        "warning" => Some(33),
        _ => None,
    };
    let _ = match colour.filter(|_| colours()) {
        Some(colour) => write!(stderr, "\u{1b}[1;{colour}m{kind}\u{1b}[0m{}", &line[kind.len()..]),
        None => write!(stderr, "{line}"),
    };
}

/// Whether stderr shows colours: it is a terminal, and nobody minds (<https://no-color.org>).
pub fn colours() -> bool {
    let unwanted = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    std::io::stderr().is_terminal() && !unwanted
}
