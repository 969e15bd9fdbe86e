//! Finds a pretrained model's files, and keeps a run on those that it began with.

use super::settings::{Settings, Trained};
use super::{checksum, quantised, refusal};
use hcddl_domain::digest::Digest;
use hcddl_domain::{Choice, OptionError};
use hcddl_download::hub::{Hub, Progress};
use hcddl_learn::data::documents::TextModel;
use hcddl_learn::model::pretrained::{PUSHED, checksum_parts, is_named};
use hcddl_pretrained::{Base, Config};
use std::path::PathBuf;
use std::sync::Arc;

pub(super) const CONFIG: &str = "config.json";

pub(super) fn unavailable(error: impl ToString) -> OptionError {
    refusal("from", error, "")
}

/// A model whose files are on this machine.
#[derive(Debug)]
pub(super) struct Source {
    /// With the commit as the revision, or with an absolute folder.
    pub settings: Settings,
    pub config: Config,
    choice: Choice,
    pub folder: PathBuf,
    is_pushed: bool,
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
        let is_pushed = pushed.is_some();
        let (folder, computes) = match pushed {
            Some(pushed) => pushed,
            None => (fetch(&mut settings, progress)?, true),
        };
        let config = Config::read(&folder.join(CONFIG)).map_err(unavailable)?;
        let mut source = Self { settings, config, choice, folder, has_weights: computes, is_pushed };
        source.has_weights |= source.starts_from_base();
        Ok(source)
    }

    /// Whether the base has a classifier to go on training.
    pub fn is_classifier(&self) -> bool {
        !self.config.labels().is_empty() && !self.settings.are_former()
    }

    /// Whether the first model, which every node makes itself, has values of the base.
    fn starts_from_base(&self) -> bool {
        self.settings.train == Some(Trained::All) || self.is_classifier()
    }

    /// Maps the weights, quantised if that is asked for, and returns them with the digest of the original's.
    pub fn open(&mut self) -> Result<(Arc<Base>, Option<Digest>), OptionError> {
        if !self.has_weights {
            return Ok((Base::without_weights(self.config.clone()), None));
        }
        let base = Base::open(&self.folder).map_err(unavailable)?;
        let (digest, bits) = quantised::identify(&base, &self.folder)?;
        self.verify(digest)?;
        match (bits, self.settings.quantise) {
            (None, Some(bits)) => Ok((quantised::cached(&base, digest, bits)?, Some(digest))),
            (Some(bits), wanted) if wanted != Some(bits) => {
                let message = format!("`{}` is quantised to {bits} bits", self.folder.display());
                Err(refusal(
                    "quantise",
                    message,
                    &format!("set `quantise: {bits}`, or name the original model"),
                ))
            }
            _ => Ok((base, Some(digest))),
        }
    }

    /// Compares the files with the recorded checksum, or records theirs.
    fn verify(&mut self, weights: Digest) -> Result<(), OptionError> {
        let text_files = TextModel::files_in(self.text_folder());
        let found = checksum::text(weights, checksum::of_files(&text_files)?);
        let (was, is) = (
            checksum_parts(self.settings.checksum.get_or_insert_with(|| found.clone())),
            checksum_parts(&found),
        );
        // A host that is given tokens gets no tokenizer.
        let changed = match was.1.filter(|_| !(self.is_pushed && text_files.is_empty())) {
            _ if was.0 != is.0 => "model",
            Some(tokenizer) if Some(tokenizer) != is.1 => "tokenizer or chat template",
            _ => return Ok(()),
        };
        let message = format!(
            "the {changed} in `{}` has changed since the run began: its checksum is {found}",
            self.folder.display()
        );
        Err(refusal("checksum", message, "restore the original files, or start a new run without `checksum`"))
    }

    /// Where the tokenizer is. A copy of the model has it beside the weights, as the checksum then confirms.
    pub fn text_folder(&self) -> &std::path::Path {
        let has_moved =
            |folder: &std::path::Path| self.is_pushed || self.settings.checksum.is_some() && !folder.is_dir();
        self.settings.tokenizer.as_deref().filter(|folder| !has_moved(folder)).unwrap_or(&self.folder)
    }

    pub fn text_model(&self) -> Result<TextModel, OptionError> {
        let mut model = TextModel::read(
            self.text_folder(),
            self.config.vocabulary(),
            self.config.end_tokens().first().copied(),
        )?;
        let today =
            || chrono::DateTime::<chrono::Utc>::from(std::time::SystemTime::now()).date_naive().to_string();
        model.chat_template = self.settings.chat_template.clone().or(model.chat_template);
        model.positions = Some(self.config.positions());
        model.date = self
            .settings
            .date
            .clone()
            .or_else(|| (model.needs_date() && !self.settings.are_former()).then(today));
        Ok(model)
    }

    /// The choice that names exactly these files, once they were opened.
    pub fn pinned(&self) -> Choice {
        let (mut choice, Settings { from, revision, checksum, .. }) =
            (self.choice.clone(), self.settings.clone());
        let date = self.text_model().ok().and_then(|model| model.date);
        for (key, value) in
            [("from", Some(from)), ("revision", revision), ("checksum", checksum), ("date", date)]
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

pub(super) fn pin(model: &Choice, progress: Progress<'_>) -> Result<Choice, OptionError> {
    let mut source = Source::find(model, progress)?;
    source.open()?;
    Ok(source.pinned())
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
    let mut source = Source::find(model, &mut |_, _, _| {})?;
    let (base, _) = source.open()?;
    let origin = source.settings.quantise.map(|_| base.files()[0].with_file_name(quantised::ORIGIN));
    let weights = base
        .files()
        .iter()
        .cloned()
        .chain(origin)
        .map(|path| Deployed { is_for_all: source.starts_from_base() || path.ends_with(CONFIG), path });
    let companions =
        Config::COMPANIONS.into_iter().map(|name| source.folder.join(name)).filter(|path| path.is_file());
    let small =
        companions.chain(TextModel::files_in(source.text_folder()).into_iter().filter(|_| with_tokenizer));
    Ok(weights.chain(small.map(|path| Deployed { path, is_for_all: true })).collect())
}
