//! Looks for a node's samples in its update, and at how like them is what was found.

use super::{Engine, WORK, Work};
use crate::Learner;
use crate::batch::{Batch, Targets};
use crate::invert::{Effort, Inversion, Known, Seen, classes, invert, pairs};
use crate::model::{Input, Output};
use hcddl_domain::NodeId;
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::work::UpdateKind;

/// More samples than these are not looked for: each adds its values to what one gradient must explain.
const SAMPLES_MAX: u64 = 64;
/// Test samples that tell which values samples have.
const LOOKED_AT: usize = 100;

impl Engine {
    /// See [`Learner::invert`].
    pub(super) fn inverted(&self, node: NodeId, seen: &Seen, effort: &Effort) -> Result<Inversion, String> {
        if self.network.pretrained().is_some() {
            return Err(
                "gradient inversion does not support pretrained models; use a built-in model".to_owned()
            );
        }
        if self.frozen.is_some() {
            return Err(
                "gradient inversion needs the gradient of every layer; remove `training.freeze`".to_owned()
            );
        }
        let (shape, network) = (self.data.shape, &self.network);
        let (Input::Values { channels, height, width }, Output::Classes(_), false) =
            (shape.input, shape.output, shape.sequence)
        else {
            return Err(format!("expected numeric samples with one class label each, found {}", shape.input));
        };
        if !(1..=SAMPLES_MAX).contains(&seen.samples) {
            return Err(format!(
                "the update comes from {} samples, expected 1 to {SAMPLES_MAX}; use a smaller \
                 `training.batch_size` or fewer local steps",
                seen.samples
            ));
        }
        let (Some(model), Some(update)) = (seen.model.values(), seen.update.values()) else {
            return Err("a timing-only run has no gradients".to_owned());
        };
        if (model.len(), update.len()) != (self.params_len(), self.params_len()) {
            return Err(format!("the update covers {} of {} values", update.len(), self.params_len()));
        }
        let mut gradient: Vec<f32> = match seen.kind {
            UpdateKind::Gradient => update.to_vec(),
            UpdateKind::Delta => update.iter().map(|change| -change).collect(),
            UpdateKind::Model => update.iter().zip(model).map(|(after, before)| before - after).collect(),
        };
        for statistic in network.statistics() {
            gradient[statistic.range.clone()].fill(0.0);
        }
        let found_classes = classes(network, &gradient, seen.samples as usize)
            .ok_or("the model's last layer has no bias, which is needed to recover the labels")?;
        let (trained_on, range) = self.trained_on(node, seen)?;
        if trained_on.samples == 0 {
            let why = "this update comes from an empty batch, because `training.privacy` samples batches at random; try another `--commit`";
            return Err(why.to_owned());
        }
        let known = Known { network, model, gradient: &gradient, classes: &found_classes, range };
        let (found, distance) = invert(&known, effort);
        let pairs = pairs(&trained_on, &found, &found_classes, range);
        Ok(Inversion { shape: [channels, height, width], range, distance, pairs })
    }

    /// The samples that a node has trained on, and the smallest and largest value that samples have.
    fn trained_on(&self, node: NodeId, seen: &Seen) -> Result<(Batch, [f32; 2]), String> {
        let (index, shard) = self.shard(node).ok_or_else(|| format!("{node} holds no training samples"))?;
        let mut work = WORK.take();
        let Work { network, batch, image, .. } = &mut work;
        let mut all = Batch { steps: 1, ..Batch::default() };
        for cursor in seen.cursor..seen.cursor + seen.steps {
            self.prepare(
                network.isa,
                (index, shard),
                (cursor, seen.version),
                &NoiseSource::default(),
                batch,
                image,
            );
            all.x.extend_from_slice(&batch.x);
            if let Targets::Classes(classes) = &batch.targets {
                all.targets.classes_mut().extend_from_slice(classes);
            }
            all.samples += batch.samples;
        }
        self.data.test.gather(network.isa, 0..self.data.test.len().min(LOOKED_AT), batch);
        let least = batch.x.iter().copied().fold(f32::INFINITY, f32::min);
        let most = batch.x.iter().copied().fold(f32::NEG_INFINITY, f32::max);
        WORK.set(work);
        Ok((all, [least, most]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::LearningPlan;
    use crate::tables::LearnTables;
    use hcddl_domain::work::Train;
    use hcddl_domain::{Choice, Params, Seeds};

    /// One sample and four together, from the update alone.
    #[test]
    #[ignore = "gate: takes many seconds"]
    fn samples_come_out_of_updates() {
        let (whole, part) = (UpdateKind::Gradient, UpdateKind::Delta);
        for (batch, kind, least) in [(1, whole, 25.0), (1, UpdateKind::Model, 25.0), (4, part, 12.0)] {
            let plan = LearningPlan {
                batch,
                ..LearningPlan::new(Choice::named("mlp"), Choice::named("digits"), 10)
            };
            let engine = Engine::new(&plan, Seeds::all(1), &LearnTables::default(), &[Some(0)]).unwrap();
            let model = Params::new(engine.init(1));
            let trained = engine.train(NodeId(0), &Train::new(model.clone(), 1, kind)).unwrap();
            let (update, samples) = (trained.tensor, trained.samples);
            let seen = Seen { model, version: 0, update, kind, samples, cursor: 0, steps: 1 };
            let found = engine.invert(NodeId(0), &seen, &Effort::default()).unwrap();
            assert_eq!(found.pairs.len(), batch);
            let quality: Vec<f64> = found.pairs.iter().map(|pair| pair.psnr).collect();
            let classes = found.pairs.iter().all(|pair| pair.class == pair.found_class);
            assert!(classes && quality.iter().all(|psnr| *psnr > least), "{batch} {kind:?}: {quality:?}");
            let seen = Seen { samples: 600, ..seen };
            assert!(engine.invert(NodeId(0), &seen, &Effort::default()).unwrap_err().contains("600 samples"));
        }
    }
}
