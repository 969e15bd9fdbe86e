//! Sentences to tag, and lines whose next character is predicted.

use super::{Inputs, Signature, has_extension, unlabelled};
use crate::dataset::files::{read_text, wrong};
use crate::dataset::{Features, Samples};
use hcddl_domain::OptionError;
use std::collections::BTreeMap;
use std::path::Path;

/// Words with their tags, which are empty if unknown.
type Sentence<'a> = Vec<(&'a str, &'a str)>;

/// CoNLL-U, whose tags may be `_`, or one sentence per line with spaces between its tokens.
pub(super) fn words(signature: &Signature, path: &Path) -> Result<Inputs, OptionError> {
    let text = read_text(path)?;
    let is_treebank = has_extension(path, &[".conllu"]) || text.lines().any(|line| line.starts_with("1\t"));
    let mut sentences: Vec<Sentence<'_>> = match is_treebank {
        true => treebank(&text, path)?,
        false => text.lines().map(|line| line.split_whitespace().map(|word| (word, "")).collect()).collect(),
    };
    sentences.retain(|sentence| !sentence.is_empty());
    let lowered = sentences.iter().map(|sentence| sentence.iter().map(|(word, _)| word.to_lowercase()));
    let numbers =
        sentences.iter().zip(1u64..).flat_map(|(sentence, number)| vec![number.to_string(); sentence.len()]);
    let words = sentences.iter().flatten().map(|(word, _)| (*word).to_owned());
    let class =
        |tag: &str| signature.names.classes.iter().position(|class| class == tag).map(|class| class as u16);
    Ok(Inputs {
        keys: vec![("sentence".to_owned(), numbers.collect()), ("word".to_owned(), words.collect())],
        labels: sentences.iter().flatten().map(|(_, tag)| class(tag)).collect(),
        ..sequences(signature, lowered)
    })
}

fn treebank<'a>(text: &'a str, path: &Path) -> Result<Vec<Sentence<'a>>, OptionError> {
    let (mut sentences, mut sentence) = (Vec::new(), Vec::new());
    for (line, number) in text.lines().chain([""]).zip(1u64..).filter(|(line, _)| !line.starts_with('#')) {
        match line.split('\t').collect::<Vec<_>>()[..] {
            _ if line.trim().is_empty() => sentences.push(std::mem::take(&mut sentence)),
            // Multiword ranges and empty nodes have no tags.
            [id, _, _, _, ..] if id.contains(['-', '.']) => {}
            [_, word, _, tag, ..] => sentence.push((word, tag)),
            _ => {
                return Err(wrong(
                    path,
                    &format!("is not CoNLL-U in line {number}"),
                    "10 columns separated by tabs",
                ));
            }
        }
    }
    Ok(sentences)
}

/// One sample for each line that is not empty.
pub(super) fn characters(
    signature: &Signature,
    path: &Path,
    window: Option<usize>,
) -> Result<Inputs, OptionError> {
    let text = read_text(path)?;
    let lines = || text.lines().filter(|line| !line.is_empty());
    let ends = lines().map(|line| {
        let excess = window.map_or(0, |window| line.chars().count().saturating_sub(window));
        line.chars().skip(excess).map(String::from)
    });
    let keys = vec![("text".to_owned(), lines().map(str::to_owned).collect())];
    Ok(Inputs { keys, ..sequences(signature, ends) })
}

fn sequences(signature: &Signature, all: impl Iterator<Item = impl Iterator<Item = String>>) -> Inputs {
    let vocabulary: BTreeMap<&String, u32> = signature.names.tokens.iter().zip(0..).collect();
    let (mut tokens, mut starts, unknown) = (Vec::new(), vec![0], signature.unknown_token());
    for sequence in all {
        tokens.extend(sequence.map(|token| vocabulary.get(&token).copied().unwrap_or(unknown)));
        starts.push(tokens.len() as u32);
    }
    let missed = tokens.iter().filter(|token| **token == unknown).count();
    let warning = (missed > 0)
        .then(|| format!("{missed} of {} tokens are not in the model's vocabulary", tokens.len()));
    let samples = Samples::sequences(Features::Tokens(tokens), unlabelled(starts.len() - 1), 1, starts);
    Inputs { warnings: warning.into_iter().collect(), ..Inputs::new(samples) }
}
