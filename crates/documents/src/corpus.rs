//! The training and test documents of a scenario or a site.

use super::account::{FieldLog, of_files};
use super::files::{EXTENSIONS, Files};
use super::read::{self, Content, Document};
use super::rows::Rows;
use super::{Encoder, Options, TEST_FRACTION, refusal};
use hcddl_data::dataset::Owners;
use hcddl_data::dataset::account::Reason;
use hcddl_data::dataset::account::{Account, Unit};
use hcddl_data::dataset::unit::RecordKeys;
use hcddl_data::dataset::{DataSet, Samples, shuffled};
use hcddl_data::disclosure::Statistic;
use hcddl_data::limits::{Limits, Refusal};
use hcddl_data::shape::{DataShape, Input, Output};
use hcddl_domain::OptionError;
use hcddl_domain::behaviour::Legacy;
use hcddl_tables::cell::labels::NotClasses;
use hcddl_tables::cell::vocabulary::normalised;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// A few symbols are unknown in any text.
const UNKNOWN_PERCENT: usize = 5;

/// Documents that were read, but not tokenised yet.
pub struct Corpus {
    pub(super) train: Vec<Document>,
    test: Vec<Document>,
    options: Options,
    files: Files,
    /// What was skipped within the files.
    skipped: Vec<String>,
    fields: FieldLog,
    account: Account,
}

impl Corpus {
    pub(super) fn open(train: &Path, test: Option<&Path>, options: &Options) -> Result<Self, OptionError> {
        let files = Files::find(train, test, options)?;
        let account = of_files(train, test, &files);
        let mut fields = FieldLog::default();
        let mut skipped = Vec::new();
        let mut read = |files: &[PathBuf]| -> Result<Vec<Document>, OptionError> {
            let mut documents = Vec::new();
            for file in files {
                documents.extend(read::file(file, &options.fields(), &mut skipped, &mut fields)?);
            }
            Ok(documents)
        };
        let (train_documents, test) = (read(&files.train)?, read(&files.test)?);
        skipped.dedup();
        let mut corpus =
            Self { train: train_documents, test, options: options.clone(), files, skipped, fields, account };
        corpus.check_labels()?;
        corpus.check_owners_and_times()?;
        if !options.behaviour.has(Legacy::UncheckedLabels) {
            corpus.check_classes(train)?;
            corpus.remove_rejected();
        }
        if options.isolates_records
            && matches!(corpus.train[..], [Document { content: Content::Plain(_), .. }])
        {
            let message = format!(
                "`{}` is one plain text, which is a single record to differential privacy",
                train.display()
            );
            return Err(refusal(
                "train",
                message,
                "write one record per line as JSON Lines, or one per file in a folder",
            ));
        }
        Ok(corpus)
    }

    pub(crate) fn of_site(
        folder: &Path,
        options: &Options,
        limits: Option<&Limits>,
    ) -> Result<Self, OptionError> {
        let mut options = Options { is_confined: limits.is_some(), ..options.clone() };
        if let Some(limits) = limits {
            options.group = limits
                .group_for(options.group, options.isolates_records)
                .map_err(Refusal::into_option_error)?;
        }
        let inside = |path: &Option<PathBuf>| path.as_ref().map(|path| folder.join(path));
        Self::open(
            inside(&options.train).as_deref().unwrap_or(folder),
            inside(&options.test).as_deref(),
            &options,
        )
    }

    fn documents(&self) -> impl Iterator<Item = &Document> {
        self.train.iter().chain(&self.test)
    }

    fn check_labels(&self) -> Result<(), OptionError> {
        let Options { label, classes, assistant_only, .. } = &self.options;
        match (label, self.documents().find(|document| document.label.is_none())) {
            (None, _) if classes.is_some() => {
                Err(refusal("classes", "classes need labelled text", "set `label`"))
            }
            (Some(_), _) if *assistant_only => {
                Err(refusal("assistant_only", "a classifier has no loss per token", "remove it"))
            }
            (Some(field), Some(document)) => Err(document.place.error(
                &format!("has no class in a field `{field}`"),
                "classification needs records with one label each; name its field in `dataset.label`",
            )),
            _ => Ok(()),
        }
    }

    fn check_owners_and_times(&self) -> Result<(), OptionError> {
        for Document { owner, time, place, .. } in &self.train {
            if let (Some(field), None) = (&self.options.owner, owner) {
                return Err(place.error(
                    &format!("has no site in a field `{field}`"),
                    "add it, or correct `dataset.owner`",
                ));
            }
            if let (Some(field), None) = (&self.options.time, time) {
                return Err(place.error(
                    &format!("has no date or number in a field `{field}`"),
                    "write it like 2024-12-31, or correct `dataset.time`",
                ));
            }
        }
        Ok(())
    }

    fn check_classes(&self, path: &Path) -> Result<(), OptionError> {
        let (Some(field), None) = (&self.options.label, &self.options.classes) else { return Ok(()) };
        let labels = BTreeSet::from_iter(self.train.iter().filter_map(|document| document.label.as_ref()));
        let (problem, hint) = match NotClasses::of(labels.iter().copied(), self.train.len()) {
            None => return Ok(()),
            Some(NotClasses::Lists) => (NotClasses::LISTS.to_owned(), NotClasses::LISTS_HINT),
            Some(NotClasses::Measurements) => (
                format!(
                    "has {} different labels in the field `{field}`, which do not look like classes",
                    labels.len()
                ),
                "regression on text is not supported; name another field, round its values, or list the `classes`",
            ),
        };
        Err(refusal("label", format!("`{}` {problem}", path.display()), hint))
    }

    /// Unpaired preference data, as for KTO, marks each answer as good or bad.
    fn remove_rejected(&mut self) {
        let is_good = |document: &Document| match &*document.label.as_ref()?.to_lowercase() {
            _ if !matches!(document.content, Content::Chat(_)) => None,
            "true" | "1" => Some(true),
            "false" | "0" => Some(false),
            _ => None,
        };
        if self.options.label.is_some()
            || self.documents().any(|own| own.label.is_some() && is_good(own).is_none())
        {
            return;
        }
        let reason = Reason::unasked(
            "with an answer that its label marks as rejected",
            "list that field under `dataset.skip` to learn them too",
        );
        for documents in [&mut self.train, &mut self.test] {
            for rejected in documents.extract_if(.., |document| is_good(document) == Some(false)) {
                self.account.count(Unit::Chats, 1, 0);
                self.account.leave_out(Unit::Chats, 1, reason, || rejected.place.short());
            }
            documents.iter_mut().for_each(|document| document.label = None);
        }
    }

    pub(crate) fn classes(&self) -> impl Iterator<Item = Statistic<String>> {
        let mut classes = BTreeMap::<&String, (usize, BTreeSet<&String>)>::new();
        for document in self.documents() {
            if let Some(label) = self.options.label.as_ref().and(document.label.as_ref()) {
                let (documents, people) = classes.entry(label).or_default();
                *documents += 1;
                people.extend(&document.group);
            }
        }
        let Options { group, is_confined, behaviour, .. } = &self.options;
        let counts_people = group.is_some() && (*is_confined || !behaviour.has(Legacy::FloorsCountRows));
        classes.into_iter().map(move |(name, (documents, people))| {
            Statistic::new(name.clone(), if counts_people { people.len() } else { documents } as u64)
        })
    }

    pub(crate) fn load(
        &self,
        encoder: &Encoder,
        classes: &[String],
        seed: u64,
    ) -> Result<DataSet, OptionError> {
        let is_labelled = self.options.label.is_some();
        let (train, test) =
            (self.rows(&self.train, encoder, classes)?, self.rows(&self.test, encoder, classes)?);
        if is_labelled && !(2..=1 << 16).contains(&classes.len()) {
            let message = format!("the number of classes is {}", classes.len());
            return Err(OptionError::new("label", message, "2 to 65536"));
        }
        let mut account = self.account([&train, &test], encoder)?;
        account.example = train.example(encoder, classes);
        let mut notes = self.notes([&train, &test], encoder);
        notes.extend(similar_classes(classes));
        let (train, test) = match self.test.is_empty() {
            true => self.hold_out(train, seed),
            false => (train.into_samples(is_labelled), test.into_samples(is_labelled)),
        };
        let output =
            if is_labelled { Output::Classes(classes.len()) } else { Output::Tags(encoder.vocabulary) };
        let shape =
            DataShape { input: Input::Token { vocabulary: encoder.vocabulary + 1 }, sequence: true, output };
        Ok(DataSet { train, test, notes, ..super::empty_set(shape, classes) }.with_account(Some(account)))
    }

    fn account(&self, splits: [&Rows; 2], encoder: &Encoder) -> Result<Account, OptionError> {
        let (mut account, mut fields) = (self.account.clone(), self.fields.clone());
        for document in self.documents().filter(|_| !self.options.behaviour.has(Legacy::LossyReaders)) {
            if let Content::Chat(chat) = &document.content {
                encoder.check_rendering(chat, &document.place, &mut fields)?;
            }
        }
        fields.enter(&mut account, &self.options);
        for rows in splits {
            account.add(&rows.account, None);
            account.count(Unit::Tokens, 0, rows.token_count() as u64);
        }
        Ok(account)
    }

    /// The system prompt that all training chats have.
    pub(super) fn shared_system(&self) -> Option<&str> {
        let mut prompts = self.train.iter().map(|document| match &document.content {
            Content::Chat(chat) if chat.messages[0]["role"] == "system" => {
                chat.messages[0]["content"].as_str()
            }
            _ => None,
        });
        prompts.next()?.filter(|first| self.train.len() > 1 && prompts.all(|other| other == Some(first)))
    }

    fn rows(
        &self,
        documents: &[Document],
        encoder: &Encoder,
        classes: &[String],
    ) -> Result<Rows, OptionError> {
        let numbers: BTreeMap<&String, usize> = classes.iter().zip(0..).collect();
        let why = if self.options.classes.is_some() {
            "is not listed"
        } else {
            "is too rare for any site to reveal"
        };
        let (mut rows, mut records, group) =
            (Rows::default(), RecordKeys::default(), self.options.group.as_deref());
        let owners = Vec::from_iter(BTreeSet::from_iter(
            self.documents().filter_map(|document| document.owner.clone()),
        ));
        if self.options.owner.is_some() && documents.iter().all(|document| document.owner.is_some()) {
            rows.owners = Some(Owners { of: Vec::new(), names: owners });
        }
        let has_times = documents.iter().all(|document| document.time.is_some());
        for document in documents {
            let unknown = || {
                document
                    .place
                    .error(&format!("has a label that {why}"), "list all classes in `dataset.classes`")
            };
            match self.options.label.as_ref().and(document.label.as_ref()) {
                Some(label) => {
                    let class = *numbers.get(label).ok_or_else(unknown)? as u16;
                    rows.add_labelled(document, class, encoder, self.options.length())?;
                }
                None => rows.add(document, encoder, &self.options)?,
            }
            if let (Some(owners), Some(name)) = (&mut rows.owners, &document.owner) {
                owners
                    .of
                    .resize(rows.records.len(), owners.names.partition_point(|other| other < name) as u32);
            }
            if let Some(time) = document.time.filter(|_| has_times) {
                rows.times.resize(rows.records.len(), time);
            }
            if self.options.isolates_records || group.is_some() {
                rows.units.resize(rows.records.len(), document.unit(group, &mut records)?);
            }
        }
        Ok(rows)
    }

    /// Splits by record, so that no chat is on both sides.
    fn hold_out(&self, mut rows: Rows, seed: u64) -> (Samples, Samples) {
        let (total, records) = (rows.record_count() as usize, std::mem::take(&mut rows.records));
        let (fraction, purpose) = (self.options.test_fraction.unwrap_or(TEST_FRACTION), "test documents");
        let all = rows.into_samples(self.options.label.is_some());
        let (test, train) = all.hold_out(&all.indexes(), fraction, seed, purpose).unwrap_or_else(|| {
            let wanted = (fraction * total as f64 - 1e-9).ceil() as usize;
            let held: BTreeSet<u32> =
                shuffled(total, seed, purpose).into_iter().skip(1).take(wanted).collect();
            all.keeping_owners(
                (0..records.len() as u32).partition(|row| held.contains(&records[*row as usize])),
            )
        });
        (all.select(&train), all.select(&test))
    }

    fn notes(&self, [train, test]: [&Rows; 2], encoder: &Encoder) -> Vec<String> {
        let (options, unread, left_out) = (&self.options, self.files.unread.len(), self.files.left_out);
        let (truncated, split, skipped) =
            (train.truncated + test.truncated, train.split + test.split, train.skipped + test.skipped);
        let (all, longest) = (self.documents().count(), train.longest.max(test.longest));
        let is_labelled = options.label.is_some();
        let has_unused_labels =
            options.label.is_none() && self.documents().any(|document| document.label.is_some());
        let unknown =
            encoder.unknown_token.map_or(0, |id| 100 * train.count_of(id) / train.token_count().max(1));
        let has_chats = self.documents().any(|document| matches!(document.content, Content::Chat(_)));
        let notes = [
            (unknown >= UNKNOWN_PERCENT).then(|| format!("{unknown} % of the tokens are unknown to the model; choose one that was trained on this language")),
            (options.system.is_none() && self.shared_system().is_some()).then(|| "all chats have the same system prompt; write it as `dataset.system`, so that `predict` uses it too".to_owned()),
            (options.system.is_some() && !has_chats).then(|| "`dataset.system` has no effect on training: there are no chats".to_owned()),
            (truncated > 0 && !is_labelled).then(|| {
                let length = options.length.unwrap_or(encoder.positions);
                format!("{truncated} of {all} chats are truncated to {length} tokens (`dataset.length`); the longest has {longest}")
            }),
            (split > 0).then(|| format!("{split} of {all} records are longer than `dataset.length`, and are cut into rows that do not see each other; the longest has {longest} tokens")),
            (left_out > 0).then(|| format!("{left_out} files are not trained on, because they are named as a README, a licence, or test or validation data")),
            (truncated > 0 && is_labelled).then(|| format!("{truncated} texts are truncated to {} tokens (`dataset.length`)", options.length())),
            (skipped > 0).then(|| format!("{skipped} documents have no token to predict and are skipped")),
            (unread > 0).then(|| format!("{unread} files or subfolders are not read: text must be in {EXTENSIONS} files")),
            has_unused_labels.then(|| "the model learns to predict the next token and ignores the field `label`; to classify, set `dataset.label: label`".to_owned()),
        ];
        notes.into_iter().flatten().chain(self.skipped.iter().cloned()).collect()
    }
}

/// Such classes are not merged: a trained classifier or another site may tell them apart.
fn similar_classes(classes: &[String]) -> Option<String> {
    let mut seen = BTreeMap::new();
    let (first, second) =
        classes.iter().find_map(|name| Some((seen.insert(normalised(name), name)?, name)))?;
    Some(format!(
        "the labels `{first}` and `{second}` differ only in case, spacing or Unicode form, and count as two classes; if they are one, spell them alike"
    ))
}
