//! One repository on the Hub: lists a revision, and downloads verified files into the cache.

use super::cache::{Cache, create_parent};
use super::{Hub, HubError, Progress, files, is_commit};
use crate::client::header;
use crate::transfer::{is_web_page, length};
use crate::{DownloadError, without_credentials};
use aws_lc_rs::digest;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{self, Read};
use std::path::Path;
use ureq::http::Method;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'_');

pub struct Repository<'a> {
    pub hub: &'a Hub,
    pub name: &'a str,
    pub revision: &'a str,
    pub cache: Cache,
}

pub struct Listing {
    pub commit: String,
    pub files: BTreeSet<String>,
}

/// What the Hub says about a file.
struct Blob {
    etag: String,
    bytes: Option<u64>,
}

impl Repository<'_> {
    pub fn list(&self, retry: bool) -> Result<Listing, HubError> {
        let Hub { lookups: client, endpoint, offline, cache, .. } = self.hub;
        if *offline {
            return Err(HubError::Offline {
                name: self.name.into(),
                revision: self.revision.into(),
                cache: cache.clone(),
            });
        }
        let url = format!(
            "{endpoint}/api/models/{}/revision/{}",
            self.name,
            utf8_percent_encode(self.revision, ESCAPED)
        );
        let mut attempt = || {
            let body = client
                .request(&Method::GET, &url, 0)?
                .body_mut()
                .read_to_vec()
                .map_err(DownloadError::network)?;
            if is_web_page(&body) {
                return Err(DownloadError::WebPage);
            }
            parse_listing(&body).ok_or_else(not_a_hub)
        };
        let listing = if retry { client.retry(&|| 0, &mut attempt) } else { attempt() };
        listing.map_err(|error| self.explain(&url, error, true))
    }

    /// Makes sure that a file is whole in the commit's snapshot.
    pub fn obtain(&self, commit: &str, file: &str, progress: Progress<'_>) -> Result<(), HubError> {
        let path = self.cache.snapshot(commit).join(file);
        if files::check(&path).is_ok() {
            return Ok(());
        }
        let url = format!(
            "{}/{}/resolve/{commit}/{}",
            self.hub.endpoint,
            self.name,
            utf8_percent_encode(file, ESCAPED)
        );
        let blob = self.describe(&url).map_err(|error| self.explain(&url, error, false))?;
        let _lock = self.cache.lock(&blob.etag)?;
        // Another process may have finished it meanwhile.
        if files::check(&path).is_ok() {
            return Ok(());
        }
        let stored = self.cache.blob(&blob.etag);
        if blob.verify(&stored).is_err() {
            create_parent(&stored)?;
            let result = self.download(&url, &blob, &stored, &mut |done, total| {
                progress(file, done, total.or(blob.bytes))
            });
            // A download on another machine may have finished first, and removed the partial files.
            result.or_else(|error| blob.verify(&stored).map_err(|_| self.explain(&url, error, false)))?;
        }
        self.cache.link(commit, file, &blob.etag)?;
        files::check(&path)
    }

    fn describe(&self, url: &str) -> Result<Blob, DownloadError> {
        let client = &self.hub.lookups;
        let response = client.retry(&|| 0, &mut || client.request(&Method::HEAD, url, 0))?;
        let either = |linked, plain| header(&response, linked).or_else(|| header(&response, plain));
        let etag =
            either("x-linked-etag", "etag").unwrap_or_default().trim_start_matches("W/").trim_matches('"');
        // The ETag becomes a file name.
        if etag.is_empty() || !etag.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') {
            return Err(not_a_hub());
        }
        Ok(Blob {
            etag: etag.to_owned(),
            bytes: either("x-linked-size", "content-length").and_then(|bytes| bytes.parse().ok()),
        })
    }

    fn download(
        &self,
        url: &str,
        blob: &Blob,
        to: &Path,
        progress: &mut dyn FnMut(u64, Option<u64>),
    ) -> Result<(), DownloadError> {
        let partial = super::partial::Partial::resume(to);
        let part = &partial.path;
        if !part.exists() || Some(length(part)) != blob.bytes {
            self.hub.client.download(url, part, blob.bytes, progress)?;
        }
        if let Err(problem) = blob.verify(part) {
            let _ = std::fs::remove_file(part);
            return Err(DownloadError::network(problem));
        }
        std::fs::rename(part, to).map_err(DownloadError::io(to))
    }

    fn explain(&self, url: &str, error: DownloadError, listing: bool) -> HubError {
        let (name, endpoint) = (self.name.to_owned(), without_credentials(&self.hub.endpoint));
        match error {
            DownloadError::Refused { code: Some(code), .. } if code == "GatedRepo" => {
                HubError::Gated { name, endpoint }
            }
            DownloadError::Refused { code: Some(code), .. } if code == "RevisionNotFound" => {
                HubError::Revision { name, revision: self.revision.to_owned() }
            }
            DownloadError::Refused { status: status @ (401 | 403 | 404), .. } if listing => {
                // A mirror does not say whether it lacks the model or the revision.
                let name =
                    if self.revision == super::MAIN { name } else { format!("{name}@{}", self.revision) };
                HubError::Missing { name, endpoint, status }
            }
            DownloadError::Explained { status, message } => {
                HubError::Denied { name, endpoint, status, message }
            }
            DownloadError::Io { path, error } => HubError::Cache { path, error },
            other => HubError::Download { url: without_credentials(url), problem: other.to_string() },
        }
    }
}

fn not_a_hub() -> DownloadError {
    DownloadError::Settings(
        "the server does not answer like the Hugging Face Hub (see HF_ENDPOINT)".to_owned(),
    )
}

fn parse_listing(body: &[u8]) -> Option<Listing> {
    let model: Value = serde_json::from_slice(body).ok()?;
    let commit = model["sha"].as_str().filter(|commit| is_commit(commit))?.to_owned();
    let files = model["siblings"].as_array()?.iter().filter_map(|file| file["rfilename"].as_str());
    Some(Listing { commit, files: files.map(str::to_owned).collect() })
}

impl Blob {
    /// The ETag is the SHA-256 of a large file, and the Git object name of a small one.
    fn verify(&self, path: &Path) -> io::Result<()> {
        let (mut file, bytes) = (std::fs::File::open(path)?, length(path));
        if let Some(expected) = self.bytes.filter(|expected| *expected != bytes) {
            return Err(io::Error::other(format!(
                "the file is truncated: it has {bytes} bytes instead of {expected}"
            )));
        }
        let (algorithm, prefix) = match self.etag.len() {
            64 => (&digest::SHA256, String::new()),
            40 => (&digest::SHA1_FOR_LEGACY_USE_ONLY, format!("blob {bytes}\0")),
            // A mirror's own ETag is no checksum.
            _ => return Ok(()),
        };
        let (mut hash, mut buffer) = (digest::Context::new(algorithm), vec![0; 1 << 16]);
        hash.update(prefix.as_bytes());
        while let read @ 1.. = file.read(&mut buffer)? {
            hash.update(&buffer[..read]);
        }
        let found: String = hash.finish().as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        if found != self.etag {
            return Err(io::Error::other(format!(
                "the file has the checksum {found} instead of {}",
                self.etag
            )));
        }
        Ok(())
    }
}
