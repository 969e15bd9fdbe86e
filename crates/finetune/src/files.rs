//! Finds a pretrained model's files, and keeps a run on those that it began with.

use super::refusal;
use super::settings::{Settings, Trained};
use hcddl_domain::digest::{Digest, of_bytes};
use hcddl_domain::{Choice, OptionError};
use hcddl_download::hub::{Hub, Progress};
use hcddl_learn::data::documents::TextModel;
use hcddl_learn::model::pretrained::{PUSHED, is_named};
use hcddl_pretrained::{Base, Config};
use std::io::Read;
use std::path::PathBuf;
use std::sync::Arc;

const CONFIG: &str = "config.json";
/// Part of the checksum's definition, which runs store.
const BLOCK_BYTES: u64 = 1 << 20;

fn unavailable(error: impl ToString) -> OptionError {
    refusal("from", error, "")
}

/// A model whose files are on this machine.
#[derive(Debug)]
pub(super) struct Source {
    /// With the commit as the revision, or with an absolute folder.
    pub settings: Settings,
    pub config: Config,
    choice: Choice,
    folder: PathBuf,
    has_weights: bool,
}

impl Source {
    /// Downloads what is not cached yet.
    pub fn find(choice: &Choice, progress: Progress<'_>) -> Result<Self, OptionError> {
        let mut choice = choice.clone();
        let pushed = choice
            .options
            .shift_remove(PUSHED)
            .and_then(|value| serde_json::from_value::<(PathBuf, bool)>(value).ok());
        let mut settings = Settings::from_choice(&choice)?;
        let (folder, computes) = match pushed {
            Some(pushed) => pushed,
            None => (fetch(&mut settings, progress)?, true),
        };
        let config = Config::read(&folder.join(CONFIG)).map_err(unavailable)?;
        let has_weights = computes || settings.train == Some(Trained::All);
        Ok(Self { settings, config, choice, folder, has_weights })
    }

    /// Maps the weights and verifies their checksum.
    pub fn open(&self) -> Result<(Arc<Base>, Option<Digest>), OptionError> {
        if !self.has_weights {
            return Ok((Base::without_weights(self.config.clone()), None));
        }
        let base = Base::open(&self.folder).map_err(unavailable)?;
        let folder = self.folder.display();
        let found = checksum(base.files())
            .map_err(|error| unavailable(format!("cannot read `{folder}`: {error}")))?;
        if self.settings.checksum.as_ref().is_some_and(|recorded| *recorded != checksum_text(found)) {
            let message = format!(
                "the model in `{folder}` has changed since the run began: its checksum is {}",
                checksum_text(found)
            );
            return Err(refusal(
                "checksum",
                message,
                "restore the original files, or start a new run without `checksum`",
            ));
        }
        Ok((base, Some(found)))
    }

    pub fn text_model(&self) -> Result<TextModel, OptionError> {
        TextModel::read(&self.folder, self.config.vocabulary(), self.config.end_tokens().first().copied())
    }

    /// The choice that names exactly these files.
    pub fn pinned(&self, checksum: Option<Digest>) -> Choice {
        let (mut choice, Settings { from, revision, .. }) = (self.choice.clone(), self.settings.clone());
        for (key, value) in
            [("from", Some(from)), ("revision", revision), ("checksum", checksum.map(checksum_text))]
        {
            choice.options.extend(value.map(|value| (key.to_owned(), value.into())));
        }
        choice
    }
}

fn fetch(settings: &mut Settings, progress: Progress<'_>) -> Result<PathBuf, OptionError> {
    let (hub, revision) = (Hub::from_env(), settings.revision.as_deref());
    // An unsupported architecture is refused before its weights are downloaded.
    Config::read(&hub.config(&settings.from, revision).map_err(unavailable)?).map_err(unavailable)?;
    let snapshot = hub.snapshot(&settings.from, revision, progress).map_err(unavailable)?;
    if snapshot.commit.is_none() {
        settings.from = std::path::absolute(&snapshot.folder).map_err(unavailable)?.display().to_string();
    }
    settings.revision = snapshot.commit;
    Ok(snapshot.folder)
}

/// Reads the files in blocks: hashing the memory map would make every page resident.
fn checksum(files: &[PathBuf]) -> std::io::Result<Digest> {
    let (mut digests, mut block) = (Vec::new(), Vec::new());
    for path in files {
        let file = std::fs::File::open(path)?;
        while (&file).take(BLOCK_BYTES).read_to_end(&mut block)? > 0 {
            digests.extend(of_bytes(&block).0.to_le_bytes());
            block.clear();
        }
    }
    Ok(of_bytes(&digests))
}

/// The prefix keeps YAML from reading it as a number.
fn checksum_text(digest: Digest) -> String {
    format!("xxh3-{digest}")
}

pub(super) fn pin(model: &Choice, progress: Progress<'_>) -> Result<Choice, OptionError> {
    let source = Source::find(model, progress)?;
    Ok(source.pinned(source.open()?.1))
}

/// A file of the model that hosts need.
pub struct Deployed {
    /// Where it is on this machine.
    pub path: PathBuf,
    /// Whether servers that only aggregate need it too.
    pub is_for_all: bool,
}

/// The files to push; none unless the model is pretrained. Hosts that read text themselves need the tokenizer.
///
/// # Errors
/// The model cannot be downloaded, is damaged or is not supported.
pub fn deployed_files(model: &Choice, with_tokenizer: bool) -> Result<Vec<Deployed>, OptionError> {
    if !is_named(model) {
        return Ok(Vec::new());
    }
    let source = Source::find(model, &mut |_, _, _| {})?;
    // The base is then the first model, which every node makes itself.
    let trains_all = source.settings.train == Some(Trained::All);
    let (base, _) = source.open()?;
    let weights = base
        .files()
        .iter()
        .map(|path| Deployed { path: path.clone(), is_for_all: trains_all || path.ends_with(CONFIG) });
    let tokenizer = TextModel::FILES
        .iter()
        .map(|name| source.folder.join(name))
        .filter(|path| with_tokenizer && path.is_file());
    Ok(weights.chain(tokenizer.map(|path| Deployed { path, is_for_all: true })).collect())
}
