//! Downloads one file, and resumes where a transfer broke off.

use crate::client::{Response, header};
use crate::{Client, DownloadError};
use std::fs::OpenOptions;
use std::io::{self, Read, Write};
use std::path::Path;
use ureq::http::Method;

/// Bytes in which a web page gives itself away.
const SNIFFED_BYTES: u64 = 256;

impl Client {
    /// Downloads `url` to `part`, whose present content is taken as the file's start, and returns the length. `progress` gets
    /// the bytes received and their total.
    ///
    /// # Errors
    /// [`DownloadError`], also for a web page or more than `bytes_max` bytes.
    pub fn download(
        &self,
        url: &str,
        part: &Path,
        bytes_max: Option<u64>,
        progress: &mut dyn FnMut(u64, Option<u64>),
    ) -> Result<u64, DownloadError> {
        self.retry(&|| length(part), &mut || {
            let (response, start) = self.remainder(url, part)?;
            store(response, start, part, bytes_max.unwrap_or(u64::MAX), progress)
        })
    }

    /// Asks for what `part` lacks. Returns the answer and the offset at which it starts.
    fn remainder(&self, url: &str, part: &Path) -> Result<(Response, u64), DownloadError> {
        let have = length(part);
        match self.request(&Method::GET, url, have) {
            Ok(response) if response.status() == 200 => Ok((response, 0)),
            Ok(response) if response.status() != 206 => {
                Err(DownloadError::Refused { status: response.status().as_u16(), code: None })
            }
            Ok(response) if range_start(&response) == Some(have) => Ok((response, have)),
            Ok(_) | Err(DownloadError::Refused { status: 416, .. }) => {
                // The part came from another file, so the next attempt starts afresh.
                let _ = std::fs::remove_file(part);
                Err(DownloadError::network("the server sent another range than was asked for"))
            }
            Err(error) => Err(error),
        }
    }
}

fn store(
    response: Response,
    start: u64,
    part: &Path,
    bytes_max: u64,
    progress: &mut dyn FnMut(u64, Option<u64>),
) -> Result<u64, DownloadError> {
    let announced = header(&response, "content-length").and_then(|length| length.parse::<u64>().ok());
    let total = announced.map(|length| length.saturating_add(start));
    let (mut body, mut head) = (response.into_body().into_reader(), Vec::new());
    // Before the file is opened: a login page must not replace a partial download.
    if start == 0 {
        body.by_ref().take(SNIFFED_BYTES).read_to_end(&mut head).map_err(DownloadError::network)?;
        if is_web_page(&head) {
            return Err(DownloadError::WebPage);
        }
    }
    let mut options = OpenOptions::new();
    options.create(true).write(true).append(start > 0).truncate(start == 0);
    let mut file = options.open(part).map_err(DownloadError::io(part))?;
    check_space(part, announced.unwrap_or(0)).map_err(DownloadError::io(part))?;
    let (mut body, mut done, mut buffer) = (head.as_slice().chain(body), start, vec![0; 1 << 16]);
    loop {
        progress(done, total);
        let read = body.read(&mut buffer).map_err(DownloadError::network)?;
        if read == 0 {
            break;
        }
        done += read as u64;
        if done > bytes_max {
            let _ = std::fs::remove_file(part);
            return Err(DownloadError::TooLong(bytes_max));
        }
        file.write_all(&buffer[..read]).map_err(DownloadError::io(part))?;
    }
    match total {
        Some(total) if done < total => {
            Err(DownloadError::network(format!("ended after {done} of {total} bytes")))
        }
        _ => file.sync_all().map(|()| done).map_err(DownloadError::io(part)),
    }
}

/// Judges by content, because servers label data as HTML and HTML as data.
pub(crate) fn is_web_page(bytes: &[u8]) -> bool {
    const STARTS: [&str; 9] =
        ["<!doctype", "<html", "<head", "<body", "<meta", "<title", "<script", "<!--", "<?xml"];
    let text = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes).trim_ascii_start();
    STARTS
        .iter()
        .any(|start| text.get(..start.len()).is_some_and(|text| text.eq_ignore_ascii_case(start.as_bytes())))
}

/// Refuses a download that would fill the disk.
fn check_space(path: &Path, bytes: u64) -> io::Result<()> {
    // Some network file systems report no size at all.
    let Some(disk) = rustix::fs::statvfs(path).ok().filter(|disk| disk.f_blocks > 0) else { return Ok(()) };
    let free = disk.f_bavail.saturating_mul(disk.f_frsize);
    if bytes <= free {
        return Ok(());
    }
    let message = format!(
        "the download needs {} MB, but the disk has {} MB free",
        bytes.div_ceil(1_000_000),
        free / 1_000_000
    );
    Err(io::Error::new(io::ErrorKind::StorageFull, message))
}

pub(crate) fn length(path: &Path) -> u64 {
    path.metadata().map_or(0, |metadata| metadata.len())
}

/// 50 for `Content-Range: bytes 50-99/100`.
fn range_start(response: &Response) -> Option<u64> {
    header(response, "content-range")?.strip_prefix("bytes ")?.split('-').next()?.parse().ok()
}
