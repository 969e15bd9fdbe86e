//! Finds a pretrained model in a folder, in the cache of `huggingface_hub` or on the Hugging Face Hub.
//!
//! ```no_run
//! use hcddl_download::{hub::Hub, terminal_progress};
//!
//! let model = Hub::from_env().snapshot("distilbert/distilgpt2", None, &mut terminal_progress())?;
//! println!("{:?} is in {}", model.commit, model.folder.display());
//! # Ok::<(), hcddl_download::hub::HubError>(())
//! ```

mod cache;
mod error;
mod files;
mod partial;
mod remote;

pub use error::HubError;

use crate::{Client, Variables, first_set};
use cache::Cache;
use files::{CONFIG, OPTIONAL};
use remote::Repository;
use std::path::{Path, PathBuf};
use std::time::Duration;

const MAIN: &str = "main";

/// Gets a file's name, the bytes received and their total.
pub type Progress<'a> = &'a mut dyn FnMut(&str, u64, Option<u64>);

/// A model whose files are whole on this machine.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Snapshot {
    /// The folder with `config.json`.
    pub folder: PathBuf,
    /// The commit on the Hub; `None` for the user's own folder.
    pub commit: Option<String>,
    /// The safetensors shards, ordered by name.
    pub weights: Vec<PathBuf>,
    /// Configuration, tokenizer, chat template and weights. In the cache they are symbolic links.
    pub files: Vec<PathBuf>,
}

/// The address of the Hub, the access to it and its cache.
#[derive(Clone)]
pub struct Hub {
    client: Client,
    /// For requests that bring no file. It gives up sooner.
    lookups: Client,
    endpoint: String,
    cache: PathBuf,
    assets: PathBuf,
    offline: bool,
}

impl Hub {
    /// Reads the `HF_*` variables and the token file as `huggingface_hub` does.
    #[must_use]
    pub fn from_env() -> Self {
        Self::from_variables(&crate::environment)
    }

    /// As [`Hub::from_env`], with other variables than this process has.
    #[must_use]
    pub fn from_variables(variables: Variables<'_>) -> Self {
        let text = |names: &[&str]| first_set(variables, names);
        let is_on = |names: &[&str]| {
            text(names).is_some_and(|value| ["1", "on", "yes", "true"].contains(&&*value.to_lowercase()))
        };
        let user = text(&["HOME"]).map(PathBuf::from).or_else(std::env::home_dir).unwrap_or_default();
        let expand =
            |path: PathBuf| path.strip_prefix("~").map_or_else(|_| path.clone(), |rest| user.join(rest));
        let path = |names: &[&str], default: PathBuf| text(names).map(PathBuf::from).map_or(default, expand);
        let home = path(&["HF_HOME"], path(&["XDG_CACHE_HOME"], user.join(".cache")).join("huggingface"));

        let mut client = Client::from_variables(variables);
        if !is_on(&["HF_HUB_DISABLE_IMPLICIT_TOKEN"]) {
            let stored = || std::fs::read_to_string(path(&["HF_TOKEN_PATH"], home.join("token"))).ok();
            let token = text(&["HF_TOKEN", "HUGGING_FACE_HUB_TOKEN"]).or_else(stored);
            client.token = token.map(|token| token.trim().to_owned()).filter(|token| !token.is_empty());
        }
        let seconds = |name: &str| {
            text(&[name])?
                .parse::<u32>()
                .ok()
                .filter(|seconds| *seconds > 0)
                .map(|seconds| Duration::from_secs(seconds.into()))
        };
        client.timeout = seconds("HF_HUB_DOWNLOAD_TIMEOUT").unwrap_or(client.timeout);
        let mut lookups = client.clone();
        lookups.timeout = seconds("HF_HUB_ETAG_TIMEOUT")
            .or(seconds("HF_HUB_DOWNLOAD_TIMEOUT"))
            .unwrap_or(Duration::from_secs(10));
        let cache = path(&["HF_HUB_CACHE", "HUGGINGFACE_HUB_CACHE"], home.join("hub"));
        Self {
            client,
            lookups,
            endpoint: text(&["HF_ENDPOINT"])
                .as_deref()
                .unwrap_or("https://huggingface.co")
                .trim_end_matches('/')
                .to_owned(),
            cache: std::path::absolute(&cache).unwrap_or(cache),
            assets: path(&["HF_ASSETS_CACHE"], home.join("assets")),
            offline: is_on(&["HF_HUB_OFFLINE", "TRANSFORMERS_OFFLINE"]),
        }
    }

    /// Uses only the cache.
    #[must_use]
    pub fn offline(self) -> Self {
        Self { offline: true, ..self }
    }

    /// The cache directory.
    #[must_use]
    pub fn cache(&self) -> &Path {
        &self.cache
    }

    /// Where libraries keep what they derive from models.
    #[must_use]
    pub fn assets(&self) -> &Path {
        &self.assets
    }

    /// The model in the folder `from`, or else the one of that name, at a branch, tag or commit (`main` by default).
    ///
    /// A cached commit needs no network. A branch or tag is looked up, and the cache answers if that fails.
    ///
    /// # Errors
    /// [`HubError`]. The next call resumes an interrupted download.
    pub fn snapshot(
        &self,
        from: &str,
        revision: Option<&str>,
        progress: Progress<'_>,
    ) -> Result<Snapshot, HubError> {
        let Some(repository) = self.repository(from, revision)? else {
            return files::inspect(Path::new(from));
        };
        let Repository { cache, revision, .. } = &repository;
        let inspect = |commit: String| {
            files::inspect(&cache.snapshot(&commit)).map(|model| Snapshot { commit: Some(commit), ..model })
        };
        let cached = match cache.commit(revision).map(inspect) {
            // Python may have cached the weights without the tokenizer.
            Some(Ok(model))
                if is_commit(revision) && OPTIONAL.iter().all(|file| cache.knows(revision, file)) =>
            {
                return Ok(model);
            }
            cached => cached,
        };
        let listing = match (repository.list(!matches!(cached, Some(Ok(_)))), cached) {
            (Ok(listing), _) => listing,
            (Err(error), Some(Ok(model))) => {
                if !self.offline {
                    tracing::warn!("cannot check `{from}` for updates; using the cached copy");
                    tracing::info!("{error}");
                }
                return Ok(model);
            }
            (Err(_), Some(Err(error @ HubError::Damaged { .. }))) | (Err(error), _) => return Err(error),
        };
        let commit = listing.commit;
        let model = files::collect(from, &cache.snapshot(&commit), &listing.files, &mut |file| {
            repository.obtain(&commit, file, progress)
        })?;
        // Last, so that an interrupted update leaves the former commit usable.
        let absent: Vec<&str> = OPTIONAL.into_iter().filter(|file| !listing.files.contains(*file)).collect();
        cache.remember(revision, &commit, &absent);
        Ok(Snapshot { commit: Some(commit), ..model })
    }

    /// A model's `config.json` alone, to refuse its architecture before the weights are downloaded. A cached copy is preferred.
    ///
    /// # Errors
    /// As for [`Hub::snapshot`].
    pub fn config(&self, from: &str, revision: Option<&str>) -> Result<PathBuf, HubError> {
        let Some(repository) = self.repository(from, revision)? else {
            files::require(from, &files::list(Path::new(from))?, CONFIG)?;
            return Ok(Path::new(from).join(CONFIG));
        };
        let path = |commit: String| repository.cache.snapshot(&commit).join(CONFIG);
        if let Some(cached) =
            repository.cache.commit(repository.revision).map(path).filter(|path| files::check(path).is_ok())
        {
            return Ok(cached);
        }
        let listing = repository.list(true)?;
        files::require(from, &listing.files, CONFIG)?;
        repository.obtain(&listing.commit, CONFIG, &mut |_, _, _| ())?;
        Ok(path(listing.commit))
    }

    /// `None` for a folder. Names and revisions become paths in the cache, so they are checked here.
    fn repository<'a>(
        &'a self,
        name: &'a str,
        revision: Option<&'a str>,
    ) -> Result<Option<Repository<'a>>, HubError> {
        if Path::new(name).is_dir() {
            return revision.map_or(Ok(None), |_| Err(HubError::FolderRevision(name.to_owned())));
        }
        let stays_inside =
            |path: &str| path.split('/').all(|part| !part.is_empty() && !part.starts_with('.'));
        let plain =
            name.chars().all(|c| c.is_ascii_alphanumeric() || "/-_.".contains(c)) && !name.contains("--");
        if !plain || !stays_inside(name) || name.split('/').count() > 2 || Path::new(name).is_file() {
            return Err(HubError::Name(name.to_owned()));
        }
        let revision = revision.unwrap_or(MAIN);
        if !stays_inside(revision) {
            return Err(HubError::Revision { name: name.to_owned(), revision: revision.to_owned() });
        }
        Ok(Some(Repository { hub: self, name, revision, cache: Cache::new(&self.cache, name) }))
    }
}

fn is_commit(revision: &str) -> bool {
    revision.len() == 40 && revision.chars().all(|c| c.is_ascii_hexdigit())
}
