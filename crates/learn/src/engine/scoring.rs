//! The engine's detailed evaluation, and training on all shards together.

use super::{EVAL_BATCH_SAMPLES, Engine};
use crate::batch::{IGNORE, Targets};
use crate::capability::{Excerpt, PooledTrainer, Scoring};
use crate::data::Samples;
use crate::data::table::log::LogTask;
use crate::model::Output;
use crate::privacy::Noise;
use crate::tally::{ClippedSums, GROUPS, Statistics, Tally, Task};
use crate::{Learner, Operations, Split};
use hcddl_data::DataSource;
use hcddl_data::sites::Support;
use hcddl_domain::NodeId;
use std::collections::BTreeMap;

impl Engine {
    fn validation_of(&self, node: NodeId) -> Option<(&Samples, Vec<u32>)> {
        let samples = self.data.validation.as_ref()?;
        Some((
            samples,
            samples.of_sites(&[self.shard(node)?.0]).unwrap_or_else(|| (0..samples.len() as u32).collect()),
        ))
    }

    fn tally_of(
        &self,
        model: &[f32],
        samples: (&Samples, Option<&[u32]>),
        part: usize,
        wanted: Statistics,
    ) -> Tally {
        if let Some(tally) = self.tally_of_windows(model, samples, part, wanted) {
            return tally;
        }
        let mut tally = Tally::default();
        let block =
            |at: usize| samples.0.block(samples.1.map_or(Some(at), |own| Some(*own.get(at)? as usize))?);
        let mut blocks = (part * self.eval_part()..).map(block);
        let sums = self.evaluated_on(model, samples, part, |outputs, targets| {
            self.count_batch(&mut tally, wanted, outputs, targets);
            if wanted != Statistics::default() {
                self.errors(outputs, targets)
                    .into_iter()
                    .zip(&mut blocks)
                    .for_each(|(error, block)| tally.add_error(error, block));
            }
        });
        tally.merge(&sums.into());
        tally
    }

    /// The error of each sample; none if a sample has several predictions.
    fn errors(&self, outputs: &[f32], targets: &Targets) -> Vec<f64> {
        let rows = outputs.chunks_exact(self.data.shape.output_len());
        match (self.data.shape.output, targets) {
            (Output::Classes(_), Targets::Classes(classes)) => rows
                .zip(classes)
                .map(|(row, class)| f64::from(super::outputs::largest(row) != *class))
                .collect(),
            (Output::Numbers(width), Targets::Values(values)) if !self.data.shape.sequence => {
                let squared = |(row, own): (&[f32], &[f32])| {
                    row.iter().zip(own).map(|(a, b)| f64::from(a - b).powi(2)).sum()
                };
                rows.zip(values.chunks_exact(width)).map(squared).collect()
            }
            _ => Vec::new(),
        }
    }

    fn count_batch(&self, tally: &mut Tally, wanted: Statistics, outputs: &[f32], targets: &Targets) {
        let width = self.data.shape.output_len();
        match (targets, self.task()) {
            (Targets::Classes(classes), _) => {
                for (logits, class) in outputs.chunks_exact(width).zip(classes).filter(|(_, c)| **c != IGNORE)
                {
                    tally.add_shifted_logits(wanted, logits, &self.network.class_shifts, *class as usize);
                }
            }
            (Targets::Values(values), Task::Classification(_)) => {
                for (output, value) in outputs.iter().zip(values) {
                    tally.add_probability(wanted, *output, *value >= 0.5);
                }
            }
            (Targets::Values(values), Task::Regression(_)) if wanted.residuals => {
                let scaled = self.data.table_schema().map_or(&[][..], |schema| &schema.targets);
                for ((output, value), target) in outputs.iter().zip(values).zip((0..width).cycle()) {
                    // Errors are reported in the user's units. The offset cancels in every metric.
                    let unit = scaled.get(target).map_or(1.0, |target| target.std);
                    tally.add_number(target, f64::from(*output) * unit, f64::from(*value) * unit);
                }
            }
            (Targets::Values(_), _) => {}
        }
    }
}

impl Scoring for Engine {
    fn task(&self) -> Task {
        match self.data.shape.output {
            _ if self.network.is_generative() => Task::NextToken,
            Output::Classes(classes) | Output::Tags(classes) => Task::Classification(classes),
            Output::Probabilities(_) => Task::Classification(2),
            Output::Numbers(targets) => match self.log_task() {
                Some(LogTask::Anomalies { label, .. }) => Task::Anomalies { is_labelled: label.is_some() },
                Some(_) => Task::Forecast(targets),
                None => Task::Regression(targets),
            },
        }
    }

    fn quantile(&self) -> Option<f64> {
        match self.log_task()? {
            LogTask::Forecast { coverage, .. } => Some(*coverage),
            LogTask::Anomalies { false_alarm_rate, .. } => Some(1.0 - false_alarm_rate),
            LogTask::Classes => None,
        }
    }

    fn excerpts(&self, model: &[f32], threshold: f64) -> Vec<Excerpt> {
        self.log_excerpts(model, threshold)
    }

    fn trial(&self, model: &[f32], threshold: f64) -> Option<crate::trial::Trial> {
        self.try_detector(model, threshold)
    }

    fn tally(&self, model: &[f32], split: Split, part: usize, wanted: Statistics) -> Tally {
        self.tally_of(model, self.split(split), part, wanted)
    }

    fn validate(&self, model: &[f32], node: NodeId, wanted: Statistics) -> Tally {
        let Some((samples, own)) = self.validation_of(node) else { return Tally::default() };
        let parts = 0..own.len().div_ceil(self.eval_part());
        parts.map(|part| self.tally_of(model, (samples, Some(&own)), part, wanted)).sum()
    }

    fn grouped(&self, model: &[f32], node: NodeId, wanted: Statistics) -> Vec<Tally> {
        let (samples, mut groups) = (&self.data.test, BTreeMap::<usize, Vec<u32>>::new());
        for (at, index) in self.shard(node).iter().flat_map(|(_, source)| source.test_indexes()).enumerate() {
            groups
                .entry(samples.block(*index as usize).map_or(at % GROUPS, usize::from))
                .or_default()
                .push(*index);
        }
        let tally = |own: &Vec<u32>| {
            let parts = 0..own.len().div_ceil(self.eval_part());
            parts.map(|part| self.tally_of(model, (samples, Some(own)), part, wanted)).sum()
        };
        groups.values().map(tally).collect()
    }

    fn evaluated_len(&self, site: Option<NodeId>) -> usize {
        match site {
            Some(site) => self.test_len(site) + self.validation_of(site).map_or(0, |(_, own)| own.len()),
            None => self.data.test.len() + self.data.validation.as_ref().map_or(0, Samples::len),
        }
    }

    fn predictions(&self, site: NodeId) -> usize {
        let own = self.shard(site).map_or(&[][..], |(_, source)| source.test_indexes());
        match self.data.shape.output {
            Output::Tags(_) => own.iter().map(|index| self.data.test.steps(*index as usize)).sum(),
            Output::Probabilities(each) => each * own.len(),
            Output::Classes(_) | Output::Numbers(_) => own.len(),
        }
    }

    /// Layers count whole steps, of which this takes the forward pass's share.
    fn evaluation(&self, is_batched: bool) -> Operations {
        let batch = if is_batched { EVAL_BATCH_SAMPLES.min(self.eval_part()) } else { 1 };
        let mut all = self.network.operations(batch, self.data.train.mean_steps().round() as usize);
        let share = (self.cost().forward_flops / self.copies as f64 / all.flops().max(1.0))
            .clamp(1.0 / (3 * batch) as f64, 1.0 / batch as f64);
        for operation in &mut all.step {
            operation.times *= share;
            operation.far_bytes *= share;
            operation.near_bytes *= share;
            operation.shared = false;
        }
        all
    }

    fn clipped_sums(
        &self,
        model: &[f32],
        node: NodeId,
        split: Split,
        wanted: Statistics,
    ) -> Option<ClippedSums> {
        let (samples, indexes) = match split {
            Split::Validation => self.validation_of(node)?,
            _ => (&self.data.test, self.shard(node)?.1.test_indexes().to_vec()),
        };
        let scales = self
            .data
            .table_schema()
            .iter()
            .flat_map(|schema| &schema.targets)
            .map(|target| target.std)
            .collect();
        let mut sums = ClippedSums::new(self.task(), wanted, scales);
        for unit in samples.by_unit(&indexes) {
            let own: Vec<u32> = unit.iter().map(|at| indexes[*at as usize]).collect();
            let parts = 0..own.len().div_ceil(self.eval_part());
            sums.add_unit(&parts.map(|part| self.tally_of(model, (samples, Some(&own)), part, wanted)).sum());
        }
        Some(sums)
    }

    fn test_len(&self, node: NodeId) -> usize {
        self.shard(node).map_or(0, |(_, source)| source.test_indexes().len())
    }

    fn site_name(&self, node: NodeId) -> Option<&str> {
        let (shard, source) = self.shard(node)?;
        if self.has_sites {
            return self.site_names().get(shard as usize).map(String::as_str);
        }
        // A client with the rows of one owner of a table is that owner. A deployed root knows only the test rows.
        let owners = self.data.table_schema().and(self.data.test.owners())?;
        let mut own = source.test_indexes().iter().map(|index| owners.of[*index as usize]);
        own.next()
            .filter(|first| own.all(|owner| owner == *first))
            .map(|owner| owners.names[owner as usize].as_str())
    }

    fn support(&self) -> Support {
        Support::of(&self.data)
    }

    fn initial_threshold(&self) -> Option<f64> {
        self.start.threshold.filter(|_| self.log_task().is_none())
    }

    fn pooled(&self) -> Option<PooledTrainer<'_>> {
        let source = DataSource::pooled(&self.sources)?;
        Some(Box::new(move |job| self.fit_on((0, &source), job, &|| true, None, &Noise::default())))
    }
}
