//! Offers to download a dataset that a command lacks.

use super::{fetch, megabytes};
use crate::app;
use crate::cli::output;
use hcddl_learn::data::{File, Source};
use hcddl_plan::registry::Registry;
use std::io::{IsTerminal, Write, stderr, stdin};

/// Returns whether a download has mended `error`, so that the command can run again.
pub fn download(error: &app::Error, registry: &Registry) -> anyhow::Result<bool> {
    let Some((source, directory)) = app::data::missing::dataset(error).filter(|_| is_attended()) else {
        return Ok(false);
    };
    let (source, fetcher) = app::data::download(source.name, Some(directory), None, registry)?;
    let address = hcddl_download::without_credentials(fetcher.base.as_deref().unwrap_or(source.files[0].url));
    let host = address.split('/').nth(2).unwrap_or(&address);
    output::note("note", &format!("the dataset `{}` is not in {}", source.name, fetcher.to.display()));
    output::note("licence", source.licence);
    if !confirm(&format!("Download it from {host}{}?", size(&source))) {
        return Ok(false);
    }
    for file in source.files {
        output::note("data", fetch::one(&fetcher, file)?.trim_end());
    }
    Ok(true)
}

/// A background job would be stopped by reading from its terminal.
fn is_attended() -> bool {
    let in_background =
        || rustix::termios::tcgetpgrp(stdin()).is_ok_and(|group| group != rustix::process::getpgrp());
    stdin().is_terminal() && stderr().is_terminal() && !in_background()
}

fn size(source: &Source) -> String {
    let unpacked = if source.files.iter().any(File::is_gzip) { " unpacked" } else { "" };
    let bytes: Option<u64> = source.files.iter().map(|file| file.bytes).sum();
    bytes.map_or_else(String::new, |bytes| format!(" (about {}{unpacked})", megabytes(bytes.max(100_000))))
}

fn confirm(question: &str) -> bool {
    let mut answer = String::new();
    let read = write!(stderr(), "{question} [Y/n] ").and_then(|()| stdin().read_line(&mut answer));
    matches!(read, Ok(1..)) && matches!(answer.trim().to_lowercase().as_str(), "" | "y" | "yes")
}
