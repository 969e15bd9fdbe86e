//! A training job: alone, with a team of threads, or in a group of jobs.

use super::{Engine, WORK, Work};
use crate::batch::Batch;
use crate::group::{Asked, Groups, Joint, Member};
use crate::local::{Site, StepLoss, run};
use crate::privacy::Noise;
use crate::team::{self, Sharing};
use crate::{GoOn, Learner};
use hcddl_data::DataSource;
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::rng::derived;
use hcddl_domain::work::{Train, Trained};
use hcddl_domain::{NodeId, Stream};
use hcddl_kernels::Isa;
use std::sync::{MutexGuard, PoisonError};

impl Engine {
    pub(super) fn sharing(&self) -> MutexGuard<'_, Sharing> {
        self.sharing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a job, on this thread and its team.
    pub(super) fn fit(
        &self,
        node: NodeId,
        job: &Train,
        go_on: GoOn<'_>,
        member: Option<&Member>,
        noise: &Noise,
    ) -> Result<Trained, String> {
        let Some(shard) = self.shard(node).filter(|(_, shard)| shard.local_size() > 0) else {
            return Err(format!("{node} holds no training samples"));
        };
        self.fit_on(shard, job, go_on, member, noise)
    }

    /// Runs a job on a source's samples, with the settings and random streams of shard `index`.
    pub(super) fn fit_on(
        &self,
        (index, shard): (u32, &DataSource),
        job: &Train,
        go_on: GoOn<'_>,
        member: Option<&Member>,
        noise: &Noise,
    ) -> Result<Trained, String> {
        let (mut work, mut sharing) = (WORK.take(), *self.sharing());
        let source = &noise.source;
        let threads = sharing.threads();
        let Work { network, buffers, batch, image, alone, members } = &mut work;
        let isa = network.isa;
        let (statistics, epoch) = (self.network.statistics(), self.epoch_batches(index, shard.size()));
        let site = Site { isa, params_len: self.params_len(), statistics, epoch, threads };
        let rule = self.own_rules.get(&index).unwrap_or(&self.rule);
        let trained = run(site, job, rule, buffers, go_on, |at, cursor, out| {
            let pass = |asked: &[Asked]| self.joint(isa, at, asked, members, image);
            if let Some((joint, place)) = member.and_then(|member| member.joint(pass)) {
                let (loss, samples) = joint.gradient(isa, &self.dense, place, out);
                return Ok(StepLoss { loss: loss.mean(), samples: samples as u64, empty: false });
            }
            let units = self.prepare(isa, (index, shard), (cursor, job.version), source, batch, image);
            let key = source.fresh(Stream::new(self.data_seed, "batch", u64::from(index), cursor)).word();
            let (at, refitted) = at.split_at(at.len() / self.copies);
            let (out, of_refitted) = out.split_at_mut(at.len());
            if !refitted.is_empty() {
                members.resize_with(members.len().max(1), Batch::default);
                shard.gather_refit(self.positions(index, shard, cursor), &mut members[0]);
                network.threads = 1;
                self.network.gradient(network, refitted, &members[0], key, of_refitted);
            }
            let mut gradient = |batch: &Batch, key: u64, out: &mut [f32]| {
                sharing.step(batch.rows(), |threads| {
                    network.threads = threads;
                    self.network.gradient(network, at, batch, key, out)
                })
            };
            if let Some(privacy) = self.rule.privacy.map(|written| noise.settings(written)) {
                let mut noise =
                    source.fresh(Stream::new(self.data_seed, "privacy", u64::from(index), cursor));
                let expected = self.batches[index as usize].min(shard.size());
                // Each sample has draws of its own, as rows of a batch have.
                let mut keys = (0..).map(|i| derived(key, i));
                let of_one = |one: &Batch, out: &mut [f32]| {
                    gradient(one, keys.next().expect("numbers do not end"), out)
                };
                let drawn = (&*batch, &units, expected, &self.network.class_weights[..]);
                let loss = privacy.gradient(isa, drawn, alone, &mut noise, out, of_one);
                // How many there really were is private too.
                return Ok(StepLoss { loss: loss.mean(), samples: expected as u64, empty: loss.count == 0 });
            }
            let loss = gradient(batch, key, out);
            Ok(StepLoss { loss: loss.mean(), samples: batch.samples as u64, empty: batch.samples == 0 })
        });
        WORK.set(work);
        if sharing.team() > 1 {
            team::dismiss();
            // Unless other threads were offered meanwhile, as to a learner that several runs use.
            let mut kept = self.sharing();
            if kept.team() == sharing.team() {
                *kept = sharing;
            }
        }
        trained
    }

    /// See [`Learner::join`]. Other layers than fully connected ones have many rows for each sample, or draws of their own; private steps
    /// go sample by sample; and an algorithm's terms may ask for a second gradient.
    pub(super) fn joined(&self, groups: &mut Groups, node: NodeId, job: &Train) -> Option<Member> {
        if self.dense.is_empty()
            || self.rule.privacy.is_some()
            || job.terms.is_some()
            || !self.network.class_weights.is_empty()
        {
            return None;
        }
        groups.join(node, job, self.batch_of(node).min(self.shard_len(node)))
    }

    /// The joint pass of a group; none if a member has no plain batch, and then each one goes alone.
    fn joint(
        &self,
        isa: Isa,
        at: &[f32],
        asked: &[Asked],
        batches: &mut Vec<Batch>,
        image: &mut Vec<f32>,
    ) -> Option<Joint> {
        batches.resize_with(asked.len().max(batches.len()), Batch::default);
        let batches = &mut batches[..asked.len()];
        for (Asked { node, cursor, version }, batch) in asked.iter().zip(&mut *batches) {
            let shard = self.shard(*node).filter(|(_, shard)| shard.local_size() > 0)?;
            self.prepare(isa, shard, (*cursor, *version), &NoiseSource::default(), batch, image);
        }
        let is_plain = batches.iter().all(|batch| batch.steps == 1 && batch.samples > 0);
        is_plain.then(|| Joint::new(isa, (&self.dense, self.network.loss()), at, batches))
    }
}
