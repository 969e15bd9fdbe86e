//! A batch, checked and cut into micro-batches, so that memory does not grow with its size.

use crate::graph::Values;
use crate::{Error, IGNORE, Model, Task, Tuning};
use std::ops::Range;

/// The most tokens and pixels of a micro-batch, unless one sample has more. They fix the order in which gradients are summed,
/// so changing them changes results.
pub(crate) const TOKENS: usize = 256;
pub(crate) const PIXELS: usize = 2 * 224 * 224;
pub(crate) const CHANNELS: usize = 3;

/// A batch of samples.
#[derive(Clone, Copy, Debug)]
pub enum Input<'a> {
    /// Text.
    Tokens {
        /// Rows of token ids, padded on the right with [`IGNORE`]. Padding takes no time.
        ids: &'a [u32],
        /// The length of a padded row.
        length: usize,
    },
    /// Normalised RGB images.
    Images {
        /// `[images, 3, height, width]`.
        pixels: &'a [f32],
        /// Pixels from top to bottom.
        height: usize,
        /// Pixels from left to right.
        width: usize,
    },
    /// Results of [`Model::features`].
    Features(&'a [f32]),
}

/// Samples that pass through the model together.
#[derive(Default)]
pub(crate) struct MicroBatch {
    /// The rows' tokens, without padding.
    pub ids: Vec<u32>,
    /// Where each row lies in `ids`.
    pub spans: Vec<Range<usize>>,
    /// The position of a row's first token; generation has cached the earlier ones.
    pub start: usize,
    /// Images as `[images, height, width, channels]`, or features.
    pub values: Option<Values>,
    pub is_encoded: bool,
    /// The indexes in `ids` at which a decoder predicts.
    pub predicted: Vec<u32>,
    /// One for each prediction, or none.
    pub targets: Vec<u32>,
}

impl MicroBatch {
    /// Adds a row. Without targets for its tokens, a decoder predicts at the last one.
    pub fn push(&mut self, row: &[u32], token_targets: Option<&[u32]>) {
        let span = self.ids.len()..self.ids.len() + row.len();
        self.ids.extend(row);
        if let Some(targets) = token_targets {
            for (index, target) in span.clone().zip(targets).filter(|(_, target)| **target != IGNORE) {
                self.predicted.push(index as u32);
                self.targets.push(*target);
            }
        } else {
            self.predicted.push(span.end as u32 - 1);
        }
        self.spans.push(span);
    }

    pub fn positions(&self) -> Vec<u32> {
        self.spans.iter().flat_map(|span| self.start as u32..(self.start + span.len()) as u32).collect()
    }
}

pub(crate) fn split(model: &Model, input: Input, targets: Option<&[u32]>) -> Result<Vec<MicroBatch>, Error> {
    let config = model.base.config();
    let reads_images = config.image().is_some();
    match input {
        Input::Tokens { ids, length } if !reads_images => {
            check_sizes(model, ids.len(), length, targets)?;
            split_tokens(model, ids, length, targets)
        }
        Input::Images { pixels, height, width } if reads_images => {
            if let Some(size) = config.fixed_size().filter(|size| *size != [height, width]) {
                return Err(Error::Input(format!(
                    "the images have {height} x {width} pixels; resize them to {size:?}"
                )));
            }
            check_sizes(model, pixels.len(), CHANNELS * height * width, targets)?;
            Ok(split_images(pixels, height, width, targets.unwrap_or_default()))
        }
        Input::Features(features) if model.options.tuning == Tuning::Head => {
            let width = config.features();
            check_sizes(model, features.len(), width, targets)?;
            let values = Some(Values::new(features.to_vec(), &[features.len() / width, width]));
            let targets = targets.unwrap_or_default().to_vec();
            let batch = MicroBatch { values, targets, is_encoded: true, ..MicroBatch::default() };
            Ok(if features.is_empty() { Vec::new() } else { vec![batch] })
        }
        _ => {
            let kind = if reads_images { "images" } else { "text" };
            Err(Error::Input(format!(
                "this {} model reads {kind}; use other data or another model",
                config.name()
            )))
        }
    }
}

fn check_sizes(model: &Model, values: usize, row: usize, targets: Option<&[u32]>) -> Result<(), Error> {
    if row == 0 || !values.is_multiple_of(row) {
        return Err(Error::Input(format!(
            "the batch has {values} values, which are not whole rows of {row}"
        )));
    }
    let Some(targets) = targets else { return Ok(()) };
    let (expected, outputs) = match model.options.task {
        Task::NextToken => (values, model.base.config().vocabulary()),
        Task::Classify { classes } => (values / row, classes),
    };
    if targets.len() != expected {
        return Err(Error::Input(format!("the batch has {} targets, but needs {expected}", targets.len())));
    }
    match targets.iter().find(|target| **target != IGNORE && **target as usize >= outputs) {
        Some(target) => Err(Error::Input(format!("target {target} is beyond the model's {outputs} outputs"))),
        None => Ok(()),
    }
}

pub(crate) fn check_row(model: &Model, row: &[u32]) -> Result<(), Error> {
    let (vocabulary, positions) = (model.base.config().vocabulary(), model.base.config().positions());
    let problem = match row.iter().find(|id| **id as usize >= vocabulary) {
        Some(&IGNORE) => "a row has padding before a token or under a target; pad on the right".to_owned(),
        Some(id) => format!(
            "token {id} is beyond the model's vocabulary of {vocabulary}; use the model's own tokenizer"
        ),
        None if row.is_empty() => "a text has no tokens; give it at least one".to_owned(),
        None if row.len() > positions => {
            format!("a text has {} tokens; shorten it to the model's {positions}", row.len())
        }
        None => return Ok(()),
    };
    Err(Error::Input(problem))
}

fn split_tokens(
    model: &Model,
    ids: &[u32],
    length: usize,
    targets: Option<&[u32]>,
) -> Result<Vec<MicroBatch>, Error> {
    let (per_token, labels) =
        if model.options.task == Task::NextToken { (targets, None) } else { (None, targets) };
    let (mut batches, mut batch) = (Vec::new(), MicroBatch::default());
    for (number, row) in ids.chunks_exact(length).enumerate() {
        let token_targets = per_token.map(|targets| &targets[number * length..][..length]);
        // Tokens after the last target cannot affect a decoder's loss.
        let used =
            token_targets.unwrap_or(row).iter().rposition(|id| *id != IGNORE).map_or(0, |last| last + 1);
        if used == 0 && token_targets.is_some() {
            continue;
        }
        check_row(model, &row[..used])?;
        if !batch.ids.is_empty() && batch.ids.len() + used > TOKENS {
            batches.push(std::mem::take(&mut batch));
        }
        batch.push(&row[..used], token_targets);
        batch.targets.extend(labels.map(|labels| labels[number]));
    }
    batches.extend((!batch.ids.is_empty()).then_some(batch));
    Ok(batches)
}

fn split_images(pixels: &[f32], height: usize, width: usize, labels: &[u32]) -> Vec<MicroBatch> {
    let (plane, image) = (height * width, CHANNELS * height * width);
    let count = (PIXELS / plane).max(1);
    let mut labels = labels.chunks(count);
    let batch = |images: &[f32]| {
        let mut data = Vec::with_capacity(images.len());
        for image in images.chunks_exact(image) {
            (0..plane).for_each(|pixel| {
                data.extend([image[pixel], image[plane + pixel], image[2 * plane + pixel]])
            });
        }
        let values = Some(Values::new(data, &[images.len() / image, height, width, CHANNELS]));
        MicroBatch { values, targets: labels.next().unwrap_or_default().to_vec(), ..MicroBatch::default() }
    };
    pixels.chunks(count * image).map(batch).collect()
}
