//! Samples that a liar has changed before it trains on them (see `hcddl_protocol::attack`), and how often a backdoor opens.

use super::augment::ImageShape;
use super::batch::{Batch, IGNORE, Targets};
use super::model::{DataShape, Output};
use hcddl_domain::poison::{Poison, Trigger};
use hcddl_domain::{OptionError, Stream};
use std::ops::Range;

/// Who trains on changed samples.
#[derive(Clone, Debug, PartialEq)]
pub struct Poisoned {
    /// Their shards.
    pub shards: Vec<u32>,
    /// On which versions of their server's model.
    pub versions: Range<u64>,
    /// What they do to their samples.
    pub poison: Poison,
    /// Where the scenario says so, for errors.
    pub key: String,
}

/// Refuses what cannot be done to samples like these.
pub(super) fn check(poison: Poison, shape: &DataShape) -> Result<(), OptionError> {
    let (Output::Classes(classes) | Output::Tags(classes)) = shape.output else {
        let message = format!("this attack changes class labels, but the dataset has {}", shape.output);
        return Err(OptionError::new("", message, "data with classes, or an attack on updates"));
    };
    let known = |key: &str, class: u32| {
        OptionError::check(
            (class as usize) < classes,
            key,
            class,
            &format!("a class from 0 to {}", classes - 1),
        )
    };
    match poison {
        Poison::Reversed => Ok(()),
        Poison::Renamed { from, to } => known("from", from).and_then(|()| known("to", to)),
        Poison::Marked(trigger) => {
            known("target", trigger.target)?;
            let Some(image) = ImageShape::of(shape) else {
                let message = "a backdoor trigger needs images, and this dataset has none";
                return Err(OptionError::new("", message, "images, or `label_flip`"));
            };
            let side = image.height.min(image.width);
            OptionError::check(trigger.size <= side, "size", trigger.size, &format!("1 to {side} pixels"))
        }
    }
}

/// Changes a batch.
pub(super) fn spoil(poison: Poison, shape: &DataShape, batch: &mut Batch, stream: &mut Stream) {
    let (Output::Classes(classes) | Output::Tags(classes)) = shape.output else { return };
    let Targets::Classes(targets) = &mut batch.targets else { return };
    let real = targets.iter_mut().filter(|target| **target != IGNORE);
    match poison {
        Poison::Reversed => real.for_each(|target| *target = classes as u32 - 1 - *target),
        Poison::Renamed { from, to } => {
            real.filter(|target| **target == from).for_each(|target| *target = to)
        }
        Poison::Marked(trigger) => {
            let Some(image) = ImageShape::of(shape) else { return };
            for (picture, target) in batch.x.chunks_exact_mut(image.len()).zip(targets) {
                if stream.uniform() < trigger.share {
                    mark(trigger, image, picture);
                    *target = trigger.target;
                }
            }
        }
    }
}

/// Puts the mark of a backdoor on a picture.
pub(super) fn mark(trigger: Trigger, image: ImageShape, picture: &mut [f32]) {
    let brightest = picture.iter().copied().fold(f32::NEG_INFINITY, f32::max);
    for channel in picture.chunks_exact_mut(image.height * image.width) {
        for row in channel.chunks_exact_mut(image.width).rev().take(trigger.size) {
            row[image.width - trigger.size..].fill(brightest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHAPE: fn() -> DataShape = || DataShape::images(1, 3, 3, 10);

    fn spoilt(poison: Poison) -> Batch {
        let x = (1..=18u8).map(f32::from).collect();
        let mut batch = Batch::of_classes(x, vec![1, 9]);
        spoil(poison, &SHAPE(), &mut batch, &mut Stream::new(1, "attack", 0, 0));
        batch
    }

    #[test]
    fn classes_are_changed_and_pictures_marked() {
        let classes = |poison| match spoilt(poison).targets {
            Targets::Classes(classes) => classes,
            Targets::Values(_) => unreachable!(),
        };
        assert_eq!(classes(Poison::Reversed), [8, 0]);
        assert_eq!(classes(Poison::Renamed { from: 1, to: 7 }), [7, 9]);
        let marked = Poison::Marked(Trigger { target: 4, share: 1.0, size: 2 });
        assert_eq!(classes(marked), [4, 4]);
        assert_eq!(spoilt(marked).x[..9], [1.0, 2.0, 3.0, 4.0, 9.0, 9.0, 7.0, 9.0, 9.0]);
    }

    #[test]
    fn what_cannot_be_done_is_refused() {
        let marked = |target, size| Poison::Marked(Trigger { target, share: 1.0, size });
        let numbers = DataShape { output: Output::Numbers(1), ..SHAPE() };
        for (poison, shape, part) in [
            (Poison::Reversed, numbers, "changes class labels"),
            (Poison::Renamed { from: 10, to: 0 }, SHAPE(), "from"),
            (marked(10, 1), SHAPE(), "target"),
            (marked(1, 4), SHAPE(), "size"),
            (marked(1, 1), DataShape::features(9, 10), "needs images"),
        ] {
            let error = check(poison, &shape).unwrap_err();
            assert!(format!("{} {}", error.key, error.message).contains(part), "{error:?}");
        }
        assert!(check(marked(9, 3), &SHAPE()).is_ok());
    }
}
