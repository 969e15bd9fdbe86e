//! Cuts documents into rows of tokens.

use super::read::{Content, Document};
use super::{Encoder, Options};
use hcddl_data::dataset::Owners;
use hcddl_data::dataset::account::{Account, Reason, Unit};
use hcddl_data::dataset::holdout::align_times;
use hcddl_data::dataset::{Features, Labels, Samples};
use hcddl_domain::OptionError;
use hcddl_domain::behaviour::Legacy;

/// Rows in the order of their documents.
#[derive(Default)]
pub(super) struct Rows {
    tokens: Vec<u32>,
    /// A class for each row, or a tag for each token.
    labels: Vec<u16>,
    ends: Vec<u32>,
    /// For each row, the number of its record. A row of plain text is a record of its own.
    pub records: Vec<u32>,
    /// For each row, the key of its unit; empty if records have no units.
    pub units: Vec<u64>,
    /// Likewise.
    pub owners: Option<Owners>,
    pub times: Vec<f64>,
    /// Documents that lost their end, and the tokens of the longest document that was cut.
    pub truncated: usize,
    pub longest: usize,
    /// Records that fill several rows.
    pub split: usize,
    /// Documents that gave no row.
    pub skipped: usize,
    pub account: Account,
}

const TRUNCATED: Reason = Reason::known("beyond `dataset.length`");
const UNPREDICTED: Reason = Reason::known("with nothing to predict within `dataset.length`");

impl Rows {
    pub fn record_count(&self) -> u32 {
        self.records.last().map_or(0, |last| last + 1)
    }

    pub fn token_count(&self) -> usize {
        self.tokens.len()
    }

    pub fn count_of(&self, id: u32) -> usize {
        self.tokens.iter().filter(|token| **token == id + 1).count()
    }

    /// The first row, with its learned part marked.
    pub fn example(&self, encoder: &Encoder, classes: &[String]) -> Option<String> {
        let ids = Vec::from_iter(self.tokens[..*self.ends.first()? as usize].iter().map(|token| token - 1));
        if let Some(class) = classes.get(usize::from(self.labels[0])) {
            return Some(format!("{} «{}»", encoder.excerpt(&ids), hcddl_domain::text::in_line(class)));
        }
        let mut rest = &ids[..];
        let runs = self.labels[..ids.len()].chunk_by(|a, b| a == b).take(4).map(|tags| {
            let text = encoder.excerpt(rest.split_off(..tags.len()).unwrap_or_default());
            if tags[0] == 1 { format!("«{text}»") } else { text }
        });
        let text: String = runs.collect();
        Some(text + if rest.is_empty() { "" } else { " .." })
    }

    fn lose(&mut self, tokens: usize, reason: Reason, document: &Document) {
        self.account.leave_out(Unit::Tokens, tokens as u64, reason, || document.place.short());
    }

    /// Enters a document with so many tokens, once its rows were added.
    fn enter(&mut self, document: &Document, tokens: usize, has_rows: bool) {
        let unit = if matches!(document.content, Content::Chat(_)) { Unit::Chats } else { Unit::Records };
        self.account.count(Unit::Tokens, tokens as u64, 0);
        self.account.count(unit, 1, has_rows.into());
        self.account.leave_out(unit, (!has_rows).into(), UNPREDICTED, || document.place.short());
    }

    fn push(&mut self, ids: impl Iterator<Item = u32>, record: u32) {
        self.tokens.extend(ids.map(|id| id + 1));
        self.ends.push(self.tokens.len() as u32);
        self.records.push(record);
    }

    /// Adds a document as one row.
    pub fn add_labelled(
        &mut self,
        document: &Document,
        class: u16,
        encoder: &Encoder,
        length: usize,
    ) -> Result<(), OptionError> {
        let (mut ids, is_truncated) = match &document.content {
            Content::Text(text) if text.trim().is_empty() => (Vec::new(), false),
            Content::Plain(text) | Content::Text(text) => encoder.truncated(text, length)?,
            Content::Chat(chat) => (encoder.chat(chat, false, &document.place)?, false),
        };
        if ids.is_empty() {
            return Err(document.place.error("has no text to classify", "remove the line"));
        }
        self.truncated += usize::from(is_truncated || ids.len() > length);
        let found = match &document.content {
            Content::Plain(text) | Content::Text(text) if is_truncated => encoder.ids(text, true)?.len(),
            _ => ids.len(),
        };
        self.lose(found.saturating_sub(length), TRUNCATED, document);
        self.enter(document, found, true);
        ids.truncate(length);
        self.push(ids.into_iter(), self.record_count());
        self.labels.push(class);
        Ok(())
    }

    /// Adds a chat as one row for next-token prediction, and a text as consecutive rows.
    pub fn add(
        &mut self,
        document: &Document,
        encoder: &Encoder,
        options: &Options,
    ) -> Result<(), OptionError> {
        let (first, is_plain) = (self.record_count(), matches!(document.content, Content::Plain(_)));
        let (mut tokens, length) =
            (tokens(document, encoder, options)?, options.length_of(&document.content, encoder));
        let found = tokens.len();
        if is_plain && options.behaviour.has(Legacy::LossyReaders) {
            tokens.truncate((found / length).max(1) * length);
        }
        if tokens.len() > length && !is_plain {
            self.longest = self.longest.max(tokens.len());
            // The rest of a chat would be an answer without its question.
            if matches!(document.content, Content::Chat(_))
                && !options.behaviour.has(Legacy::ChatsCutIntoRows)
            {
                tokens.truncate(length);
                self.truncated += 1;
            } else {
                self.split += 1;
            }
        }
        self.lose(found - tokens.len(), TRUNCATED, document);
        for row in tokens.chunks(length) {
            // Nothing precedes a row's first token, so it is never predicted.
            let tags = row[1..].iter().map(|(_, counts)| u16::from(*counts));
            if tags.clone().any(|tag| tag == 1) {
                self.push(row.iter().map(|(id, _)| *id), if is_plain { self.record_count() } else { first });
                self.labels.extend([0].into_iter().chain(tags));
            } else {
                self.lose(row.len(), UNPREDICTED, document);
            }
        }
        self.enter(document, found, self.record_count() > first);
        self.skipped += usize::from(self.record_count() == first);
        Ok(())
    }

    pub fn into_samples(mut self, is_labelled: bool) -> Samples {
        let labels = if is_labelled { Labels::Classes(self.labels) } else { Labels::Tags(self.labels) };
        align_times(&mut self.times, &self.units);
        let mut samples =
            Samples::sequences(Features::Tokens(self.tokens), labels, 1, [vec![0], self.ends].concat())
                .with_keys(self.units);
        samples.times = self.times;
        match self.owners {
            Some(owners) => samples.owned_by(owners),
            None => samples,
        }
    }
}

/// A document's ids, each with whether the loss counts it.
fn tokens(
    document: &Document,
    encoder: &Encoder,
    options: &Options,
) -> Result<Vec<(u32, bool)>, OptionError> {
    let place = &document.place;
    let ids = match &document.content {
        Content::Chat(chat) if options.assistant_only => return encoder.attributed(chat, place),
        Content::Chat(chat) => encoder.chat(chat, false, place)?,
        _ if options.assistant_only => return Err(place.error("is not a chat", "remove `assistant_only`")),
        Content::Text(text) if text.trim().is_empty() => Vec::new(),
        Content::Text(text) => {
            let mut ids = encoder.ids(text, true)?;
            ids.extend(encoder.end_token().filter(|end| ids.last() != Some(end)));
            ids
        }
        Content::Plain(text) => encoder.long(text)?,
    };
    Ok(ids.into_iter().map(|id| (id, true)).collect())
}
