//! What samples look like to a person, and what is unlikely about them.

use super::{DataSet, Features, Labels, Samples};
use crate::batch::Batch;
use crate::dataset::account::Account;
use crate::shape::{Input, Output};
use hcddl_kernels::Isa;
use std::collections::BTreeSet;
use std::fmt::Write;
use twox_hash::XxHash3_64;

/// Classes that are counted one by one.
const CLASSES_SHOWN: usize = 12;
/// Test samples of a hundred that may be training samples too before that is said.
const REPEATED_PERCENT: usize = 1;
const VALUES_SHOWN: usize = 8;
/// Names of classes that are shown.
const NAMES_SHOWN: usize = 20;
/// Numbers beyond this in images were not brought to a range that networks learn from.
const PIXEL_MAX: f32 = 20.0;

/// What data look like to a person.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Look {
    /// A part of the data and a sentence about its samples.
    pub lines: Vec<(String, String)>,
    /// What is unlikely about them, each a sentence.
    pub doubts: Vec<String>,
}

impl DataSet {
    /// Shape, kind and range of the samples of each part, and what is unlikely about them, if these samples are trained on.
    #[must_use]
    pub fn look(&self, dealt: &[&[u32]]) -> Look {
        if self.is_blank() {
            let text = format!("{} of {}, for {}", self.train.len(), self.shape.input, self.shape.output);
            return Look { lines: vec![("training samples".to_owned(), text)], doubts: Vec::new() };
        }
        let parts =
            [("training samples", Some(&self.train)), ("validation samples", self.validation.as_ref())];
        let parts = parts.into_iter().chain([("test samples", Some(&self.test))]);
        let line = |(name, samples): (&str, Option<&Samples>)| {
            Some((name.to_owned(), self.in_words(samples.filter(|samples| !samples.is_empty())?)))
        };
        let named = Some(&self.names.classes).filter(|classes| !classes.is_empty()).map(|classes| {
            let shown = classes
                .iter()
                .take(NAMES_SHOWN)
                .enumerate()
                .map(|(class, name)| format!("{class} {}", name.escape_debug()));
            let more = if classes.len() > NAMES_SHOWN {
                format!(", .. ({} in all)", classes.len())
            } else {
                String::new()
            };
            ("classes".to_owned(), shown.collect::<Vec<_>>().join(", ") + &more)
        });
        let decisions =
            self.decisions().iter().map(|decision| (decision.subject.clone(), decision.text.clone()));
        Look {
            lines: decisions
                .chain(self.account().into_iter().flat_map(Account::lines))
                .chain(parts.filter_map(line))
                .chain(named)
                .chain(
                    self.example()
                        .map(|text| ("one sample".to_owned(), text + "; the part in «» is learned")),
                )
                .collect(),
            doubts: self.doubts(dealt),
        }
    }

    /// The first sample from the user's files, as the model gets it.
    fn example(&self) -> Option<String> {
        let account = self.account().filter(|_| !self.train.is_empty())?;
        if account.example.is_some() {
            return account.example.clone();
        }
        if matches!(self.shape.input, Input::Token { .. }) {
            return None;
        }
        let mut batch = Batch::default();
        self.train.gather(Isa::best(), 0..1, &mut batch);
        let some = |values: &[f32]| {
            let more = (values.len() > VALUES_SHOWN).then(|| format!(".. ({} in all)", values.len()));
            Vec::from_iter(values.iter().take(VALUES_SHOWN).map(|value| format!("{value:.2}")).chain(more))
                .join(" ")
        };
        let learned = match self.train.classes() {
            Some(classes) => hcddl_domain::text::in_line(self.names.classes.get(usize::from(classes[0]))?),
            None => some(batch.targets.values_mut()),
        };
        Some(format!("{} «{learned}»", some(&batch.x)))
    }

    fn in_words(&self, samples: &Samples) -> String {
        if let (Input::Token { vocabulary }, Labels::Tags(counted)) = (self.shape.input, samples.targets())
            && vocabulary == self.classes() + 1
            && self.names.is_empty()
            && samples.largest_label() == Some(1)
        {
            // These are `documents`, whose tags only mark the tokens that the loss counts.
            let predicted = counted.iter().filter(|tag| **tag == 1).count();
            return format!(
                "{} rows with {} tokens, of which {predicted} are predicted",
                samples.len(),
                counted.len()
            );
        }
        if samples.windows.is_some() {
            let classes =
                samples.classes().map(|classes| format!("; {}", counted(&counts(classes, self.classes()))));
            return format!(
                "{} windows as {}{}",
                samples.len(),
                self.shape.input,
                classes.unwrap_or_default()
            );
        }
        let mut text = format!("{} of {}", samples.len(), self.shape.input);
        if self.shape.sequence {
            let steps = || (0..samples.len()).map(|i| samples.steps(i));
            let (least, most) = (steps().min().unwrap_or(0), steps().max().unwrap_or(0));
            let _ = write!(text, " in sequences of {least} to {most}");
        }
        let _ = match samples.features() {
            Features::Bytes { pixels, .. } => {
                let ends = [pixels.iter().copied().min(), pixels.iter().copied().max()];
                write!(text, ", bytes {}", range(ends.into_iter().flatten().map(f32::from)))
            }
            Features::Floats(values) => write!(text, ", numbers {}", range(values.iter().copied())),
            Features::Tokens(tokens) => write!(text, ", tokens {}", range(tokens.iter().map(|v| *v as f32))),
        };
        let _ = match samples.targets() {
            Labels::Classes(classes) => write!(text, "; {}", counted(&counts(classes, self.classes()))),
            Labels::Tags(tags) => write!(text, "; tags {}", range(tags.iter().map(|v| f32::from(*v)))),
            Labels::Values { values, .. } => write!(text, "; targets {}", range(values.iter().copied())),
        };
        text
    }

    fn classes(&self) -> usize {
        match self.shape.output {
            Output::Classes(classes) | Output::Tags(classes) => classes,
            Output::Probabilities(_) | Output::Numbers(_) => 0,
        }
    }

    fn doubts(&self, dealt: &[&[u32]]) -> Vec<String> {
        let mut doubts = Vec::new();
        // Letters of a text need not all be there.
        if let Labels::Classes(classes) = self.train.targets()
            && !matches!(self.train.features(), Features::Tokens(_))
        {
            doubts.extend(class_doubts(&counts(classes, self.classes())));
        }
        if let (Input::Values { channels, height, .. }, Features::Floats(values)) =
            (self.shape.input, self.train.features())
        {
            let most = values.iter().fold(0f32, |most, value| most.max(value.abs()));
            if (channels > 1 || height > 1) && most > PIXEL_MAX {
                doubts.push(format!(
                    "pixel values go up to {most}, which can hinder training; scale them to the range 0 to \
                     1, or store them as bytes"
                ));
            }
            if values.first().is_some_and(|first| values.iter().all(|value| value == first)) {
                doubts.push(format!("every value of every training sample is {}", values[0]));
            }
        }
        let (repeated, all) = (self.repeated(dealt), self.test.len());
        if repeated * 100 > all * REPEATED_PERCENT {
            doubts.push(format!(
                "{repeated} of {all} test samples are also in the training set, so test accuracy may be too optimistic"
            ));
        }
        doubts
    }

    /// Test samples that are among those that are trained on. Sequences other than documents are cut out of one text, so they may well be alike.
    fn repeated(&self, dealt: &[&[u32]]) -> usize {
        let has_documents = self.account().is_some_and(|account| account.example.is_some());
        if self.shape.sequence && !has_documents || self.test.windows.is_some() {
            return 0;
        }
        let mut tested: Vec<u64> = (0..self.test.len()).map(|i| mark(&self.test, i)).collect();
        tested.sort_unstable();
        let trained = dealt.iter().copied().flatten().map(|i| mark(&self.train, *i as usize));
        let known: BTreeSet<u64> = trained.filter(|mark| tested.binary_search(mark).is_ok()).collect();
        tested.iter().filter(|mark| known.contains(mark)).count()
    }
}

/// A hash of the values of a sample.
#[inline]
fn mark(samples: &Samples, index: usize) -> u64 {
    let range = samples.place(index);
    match samples.features() {
        Features::Bytes { pixels, .. } => XxHash3_64::oneshot(&pixels[range]),
        Features::Floats(values) => {
            let bytes: Vec<u8> =
                values[range].iter().flat_map(|value| value.to_bits().to_le_bytes()).collect();
            XxHash3_64::oneshot(&bytes)
        }
        Features::Tokens(tokens) => {
            let bytes: Vec<u8> = tokens[range].iter().flat_map(|token| token.to_le_bytes()).collect();
            XxHash3_64::oneshot(&bytes)
        }
    }
}

/// `from 0 to 255`.
fn range(values: impl Iterator<Item = f32>) -> String {
    let (least, most) =
        values.fold((f32::INFINITY, f32::NEG_INFINITY), |(least, most), v| (least.min(v), most.max(v)));
    format!("from {least} to {most}")
}

/// Samples of each class.
pub(crate) fn counts(labels: &[u16], classes: usize) -> Vec<usize> {
    let mut counts = vec![0; classes];
    for label in labels {
        if let Some(count) = counts.get_mut(usize::from(*label)) {
            *count += 1;
        }
    }
    counts
}

fn counted(counts: &[usize]) -> String {
    if counts.len() <= CLASSES_SHOWN {
        let each: Vec<String> = counts.iter().enumerate().map(|(class, n)| format!("{class}: {n}")).collect();
        return format!("samples of each class: {}", each.join(", "));
    }
    let (least, most) = (counts.iter().min().unwrap_or(&0), counts.iter().max().unwrap_or(&0));
    format!("{} classes of {least} to {most} samples", counts.len())
}

fn class_doubts(counts: &[usize]) -> Option<String> {
    let without: Vec<usize> = (0..counts.len()).filter(|class| counts[*class] == 0).collect();
    if counts.len() - without.len() < 2 {
        return Some("all training samples are of one class".to_owned());
    }
    match without[..] {
        [] => None,
        [0] => Some(
            "no training sample is of class 0: labels that begin with 1 add an empty class; number them from 0"
                .to_owned(),
        ),
        [first, ..] => Some(format!(
            "no training sample is of class {first}{}; classes are numbered from 0 without a gap",
            if without.len() > 1 { format!(", nor of {} others", without.len() - 1) } else { String::new() }
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::super::Scale;
    use super::*;
    use crate::shape::DataShape;

    fn set(train: &[f32], classes: &[u16], test: &[f32], shape: DataShape) -> DataSet {
        let width = shape.row_len();
        let tested = vec![0; test.len() / width];
        let samples =
            |values: &[f32], classes: &[u16]| Samples::from_floats(values.to_vec(), classes.to_vec(), width);
        DataSet::new(shape, samples(train, classes), samples(test, &tested))
    }

    #[test]
    fn parts_are_told_with_shape_kind_range_and_classes() {
        let look =
            set(&[0.5, 1.0, -2.0, 4.0], &[0, 1], &[9.0, 9.0], DataShape::features(2, 2)).look(&[&[0, 1]]);
        let lines: Vec<(&str, &str)> = look.lines.iter().map(|(a, b)| (a.as_str(), b.as_str())).collect();
        assert_eq!(
            lines,
            [
                (
                    "training samples",
                    "2 of 2 values, numbers from -2 to 4; samples of each class: 0: 1, 1: 1"
                ),
                ("test samples", "1 of 2 values, numbers from 9 to 9; samples of each class: 0: 1, 1: 0"),
            ]
        );
        assert_eq!(look.doubts, [""; 0]);
        let scale = Scale::Same { divisor: 255.0, mean: 0.0, deviation: 1.0 };
        let samples = || Samples::from_bytes(vec![0, 7, 255, 3], (0..4).collect(), 1, scale.clone());
        let many = DataSet::new(DataShape::images(1, 1, 1, 40), samples(), samples()).look(&[]);
        assert_eq!(many.lines[0].1, "4 of 1 values, bytes from 0 to 255; 40 classes of 0 to 1 samples");
    }

    #[test]
    fn what_is_unlikely_is_said() {
        let doubt = |set: DataSet| set.look(&[&[0], &[set.train.len() as u32 - 1]]).doubts.join("; ");
        let features = DataShape::features(1, 3);
        assert!(
            doubt(set(&[1.0, 2.0, 3.0], &[1, 2, 1], &[9.0], features)).contains("labels that begin with 1")
        );
        assert!(
            doubt(set(&[1.0, 2.0, 3.0], &[0, 2, 0], &[9.0], features))
                .contains("no training sample is of class 1")
        );
        assert!(doubt(set(&[1.0, 2.0, 3.0], &[2, 2, 2], &[9.0], features)).contains("of one class"));
        assert!(
            doubt(set(&[1.0; 3], &[0, 1, 2], &[9.0], features))
                .contains("every value of every training sample is 1")
        );
        let twice = doubt(set(&[1.0, 2.0, 3.0], &[0, 1, 2], &[3.0, 9.0], features));
        assert!(twice.contains("1 of 2 test samples are also in the training set"), "{twice}");
        let copies = doubt(set(&[3.0, 2.0, 3.0], &[0, 1, 2], &[9.0, 3.0, 8.0, 3.0], features));
        assert!(copies.contains("2 of 4 test samples"), "{copies}");
        let held_out = set(&[1.0, 2.0, 3.0], &[0, 1, 2], &[2.0], features);
        assert_eq!(doubt(held_out), "");
        let image = DataShape::images(1, 2, 1, 2);
        let raw = doubt(set(&[0.0, 255.0, 17.0, 3.0], &[0, 1], &[9.0, 8.0], image));
        assert!(raw.contains("values go up to 255"), "{raw}");
    }
}
