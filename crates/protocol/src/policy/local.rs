//! What children do around their training jobs, for algorithms that need more than a model down and an update up.
//!
//! FedAvg's children take a model, make steps and send what has changed. SCAFFOLD's also correct every step, remember a
//! vector of their own, and exchange a second one with their server. What such an algorithm adds on both sides is one
//! [`LocalMethod`], beside the policy that decides when and who. It is pure arithmetic over vectors as long as the model,
//! and runs inside the training job of a child and the fold of a server, so that it costs time there and nodes only keep
//! and carry vectors that they never look into.

use hcddl_domain::work::{Around, Extra, LossTerms, Train, Trained, UpdateKind};
use hcddl_domain::{Choice, OptionError, Params};
use std::ops::Range;
use std::sync::Arc;
use thin_vec::thin_vec;

/// What a policy wants of its children beyond the usual; by default nothing.
#[derive(Clone, Debug, Default)]
pub struct Local {
    /// What they do around their training jobs.
    pub method: Option<Arc<dyn LocalMethod>>,
    /// Their local optimiser, where the scenario names none.
    pub optimizer: Option<Choice>,
    /// Whether they ask after each job whether to go on from where they are, or to send what they have.
    pub asks: bool,
}

impl Local {
    /// With this method.
    #[must_use]
    pub fn of(method: impl LocalMethod + 'static) -> Self {
        Self { method: Some(Arc::new(method)), ..Self::default() }
    }
}

/// The vectors of a method, each as long as the model.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Vectors {
    /// A child keeps so many from job to job.
    pub kept: usize,
    /// So many travel beside each update.
    pub up: usize,
    /// The server keeps so many beside its model; zeros at the start.
    pub served: usize,
    /// The first so many of these travel beside each model.
    pub down: usize,
}

/// What an algorithm adds to training at its children and to the commits of their server. Pure.
pub trait LocalMethod: Send + Sync + std::fmt::Debug {
    /// What runs the whole job, in the place of the methods below.
    #[doc(hidden)]
    fn client(&self) -> Option<&dyn super::algorithm::Client> {
        None
    }
    /// The vectors that it keeps and exchanges.
    fn vectors(&self) -> Vectors {
        Vectors::default()
    }
    /// Gradients that a child takes besides those of its steps, if `epoch` batches are one pass over its shard.
    fn extra(&self, epoch: u64) -> Extra {
        let _ = epoch;
        Extra::default()
    }
    /// The part of a model of so many values that is exchanged in the round of this version.
    fn fragment(&self, round: u64, len: usize) -> Range<usize> {
        let _ = round;
        0..len
    }
    /// After how many rounds it is the turn of the same part again.
    fn period(&self, len: usize) -> u64 {
        let _ = len;
        1
    }
    /// Whether it works out gradients from how far plain steps went: those of an optimiser that scales them say nothing.
    fn measures_steps(&self) -> bool {
        false
    }
    /// Whether its steps have a momentum already, so that one of the children's optimiser comes on top.
    fn brings_momentum(&self) -> bool {
        false
    }
    /// Whether a child goes on with its own model while its last update is on its way and is answered.
    fn streams(&self) -> bool {
        false
    }
    /// What a child that streams keeps after a whole model has come in place of a fragment. A local server sends all of its
    /// model, which its parent may have changed anywhere. With `None`, the child begins anew from that model.
    #[doc(hidden)]
    fn merge_whole(&self, given: &Given<'_>) -> Option<Vec<Vec<f32>>> {
        let _ = given;
        None
    }
    /// Before a child's steps: how they differ from plain ones.
    fn before(&self, given: &Given<'_>) -> Steps {
        let _ = given;
        Steps::default()
    }
    /// Steps that a child makes for itself after those for its server, on the same batches.
    fn aside(&self, given: &Given<'_>) -> Option<Steps> {
        let _ = given;
        None
    }
    /// Whether each child has a model of its own, beside its server's.
    fn personal(&self) -> bool {
        false
    }
    /// Where the values lie that only its clients need, ascending, once it is fitted. `None` if it never has any.
    #[doc(hidden)]
    fn local_ranges(&self) -> Option<&[Range<usize>]> {
        None
    }

    /// That model, made of the server's and what the child keeps.
    fn own(&self, model: &[f32], kept: &[&[f32]]) -> Option<Vec<f32>> {
        let _ = (model, kept);
        None
    }
    /// The same method for a model of these tensors, if it treats some of them differently.
    ///
    /// # Errors
    /// When there is no such tensor.
    fn fitted(&self, tensors: &[(String, Vec<usize>)]) -> Result<Option<Arc<dyn LocalMethod>>, OptionError> {
        let _ = tensors;
        Ok(None)
    }
    /// As [`LocalMethod::fitted`], knowing where the model's running statistics lie.
    #[doc(hidden)]
    fn fitted_to_roles(
        &self,
        tensors: &[(String, Vec<usize>)],
        _statistics: &[Range<usize>],
    ) -> Result<Option<Arc<dyn LocalMethod>>, OptionError> {
        self.fitted(tensors)
    }
    /// The variant to use where the server filters or clips what it receives, if it needs one.
    ///
    /// A server that tracks the mean of its clients' state by adding up their changes needs exact means. The errors of a median or
    /// of clipping would add up until training diverges, so the variant's clients send their whole state.
    fn robust_variant(&self) -> Option<Arc<dyn LocalMethod>> {
        None
    }
    /// After a child's steps: what it keeps and sends.
    fn after(&self, given: &Given<'_>, made: &Made<'_>) -> Leaves {
        let _ = (given, made);
        Leaves::default()
    }
    /// After the server's optimiser has made its step: changes what the server keeps, and perhaps the model.
    fn serve(&self, round: &Round<'_>, served: &mut [Vec<f32>], model: &mut [f32]) {
        let _ = (round, served, model);
    }
}

/// What a child has before its steps.
#[derive(Clone, Copy, Debug)]
pub struct Given<'a> {
    /// The server's model; of a child that streams its last fragment, or nothing if that is still on its way.
    pub model: &'a [f32],
    /// What came beside it.
    pub beside: &'a [&'a [f32]],
    /// What the child has kept since its last job: nothing at its first one, or if it has lost its memory.
    pub kept: &'a [&'a [f32]],
    /// The server's version of the model that came.
    pub version: u64,
    /// The gradient at the server's model over the batches that the method asks for in [`LocalMethod::extra`].
    pub gradient: Option<&'a [f32]>,
}

/// How a child's steps differ from plain ones.
#[derive(Clone, Debug, Default)]
pub struct Steps {
    /// Where they begin, if not at the server's model.
    pub start: Option<Vec<f32>>,
    /// What is added to the loss of every batch.
    pub terms: Option<LossTerms>,
    /// Factor on the learning rate, if not 1.
    pub lr_scale: Option<f32>,
}

/// What a child has made of it.
#[derive(Clone, Copy, Debug)]
pub struct Made<'a> {
    /// Parameters after the steps.
    pub end: &'a [f32],
    /// How far the steps would go along a gradient of 1: K eta with a constant learning rate, more with momentum.
    pub rates: f32,
    /// Parameters after the steps that it made for itself.
    pub aside: Option<&'a [f32]>,
}

/// What stays and what goes after a child's steps: as many as [`Vectors`] says.
#[derive(Clone, Debug, Default)]
pub struct Leaves {
    /// Kept until the next job.
    pub kept: Vec<Vec<f32>>,
    /// Sent beside the update.
    pub beside: Vec<Vec<f32>>,
    /// What the update is the change of, if not of the server's model that came.
    pub since: Option<Vec<f32>>,
}

/// What a server has folded.
#[derive(Clone, Copy, Debug)]
pub struct Round<'a> {
    /// The aggregate: a gradient, or the mean or sum of changes.
    pub aggregate: &'a [f32],
    /// For each vector that travels beside the updates, its plain mean over them; under a robust aggregator, its median.
    pub beside: &'a [Vec<f32>],
    /// Updates that were folded, as a share of all children.
    pub share: f32,
}

/// Whether a method changes or observes single steps on a model of `len` values. It is asked as for a client's second
/// job, so a user's method needs no declaration.
#[doc(hidden)]
#[must_use]
pub fn needs_single_steps(method: &dyn LocalMethod, len: usize) -> bool {
    if let Some(client) = method.client() {
        return client.corrects_steps();
    }
    if method.measures_steps() || method.extra(1) != Extra::default() {
        return true;
    }
    let (model, vectors) = (vec![0.0; len], method.vectors());
    let (beside, kept) = (vec![&model[..]; vectors.down], vec![&model[..]; vectors.kept]);
    let given = Given { model: &model, beside: &beside, kept: &kept, version: 1, gradient: None };
    let mut all = std::iter::once(method.before(&given)).chain(method.aside(&given));
    all.any(|steps| steps.terms.is_some() || steps.lr_scale.is_some())
}

/// A training job with what its method does around it. `train` makes steps; the model has `len` values, and its running
/// statistics lie at `statistics`.
///
/// # Errors
/// Those of `train`, and vectors that are as long as another model.
pub fn practise(
    method: &dyn LocalMethod,
    job: &Train,
    len: usize,
    statistics: &[Range<usize>],
    mut train: impl FnMut(&Train) -> Result<Trained, String>,
) -> Result<Trained, String> {
    let model = job.model.values().ok_or("a timing-only run has no parameters to train")?;
    let vectors = method.vectors();
    let beside = slices(&job.around.beside, vectors.down, len, "beside the model")?;
    let kept = match job.around.kept.is_empty() {
        true => Vec::new(),
        false => slices(&job.around.kept, vectors.kept, len, "from the last job")?,
    };
    let measured = match job.extra.first {
        0 => None,
        batches => Some(train(&Train::new(job.model.clone(), batches, UpdateKind::Gradient))?),
    };
    let passes = measured.as_ref().map_or(0, |measured| measured.forward_passes);
    let gradient = measured.as_ref().and_then(|measured| measured.tensor.values());
    let given = Given { model, beside: &beside, kept: &kept, version: job.version, gradient };
    let is_ahead = job.round != job.version && model.len() == len;
    let merged = is_ahead.then(|| method.merge_whole(&given)).flatten();
    let merged: Option<Vec<&[f32]>> = merged.as_ref().map(|kept| kept.iter().map(Vec::as_slice).collect());
    let given = merged.as_deref().map_or(given, |kept| Given { model: &[], kept, ..given });
    let Steps { start, terms, lr_scale } = method.before(&given);
    let steps = Train {
        model: start.map_or_else(|| job.model.clone(), Params::new),
        output: UpdateKind::Model,
        terms: terms.map(Box::new),
        extra: Extra::default(),
        lr_scale: lr_scale.unwrap_or(1.0) * job.lr_scale,
        ..job.clone()
    };
    let mut trained = train(&steps)?;
    trained.forward_passes += passes;
    if trained.skipped.is_some() || trained.steps == 0 {
        // Nothing came of it: as before, and nothing to tell.
        let nothing = |len| Params::new(vec![0.0; len]);
        let update = method.fragment(job.round, len).len();
        trained.tensor = if job.output == UpdateKind::Delta { nothing(update) } else { job.model.clone() };
        let kept = match steps.model.values().filter(|_| method.streams()) {
            // Who goes on by itself must know from where.
            Some(end) => {
                let leaves = method.after(&given, &Made { end, rates: 0.0, aside: None });
                leaves.kept.into_iter().map(Params::new).collect()
            }
            None => job.around.kept.clone(),
        };
        trained.around = Around { kept, beside: thin_vec![nothing(len); vectors.up] };
        return Ok(trained);
    }
    let aside = match method.aside(&given) {
        Some(Steps { start, terms, lr_scale }) => {
            let start = start.map_or_else(|| job.model.clone(), Params::new);
            let own = train(&Train {
                model: start,
                opt: None,
                terms: terms.map(Box::new),
                lr_scale: lr_scale.unwrap_or(1.0) * job.lr_scale,
                ..steps
            })?;
            trained.forward_passes += own.forward_passes;
            Some(own.tensor)
        }
        None => None,
    };
    let end = trained.tensor.values().ok_or("the steps have no result")?;
    let made = Made { end, rates: trained.rates, aside: aside.as_ref().and_then(Params::values) };
    let Leaves { kept, beside, since } = method.after(&given, &made);
    let params = |vectors: Vec<Vec<f32>>| vectors.into_iter().map(Params::new).collect();
    trained.around = Around { kept: params(kept), beside: params(beside) };
    if job.output == UpdateKind::Delta {
        let change = change(end, since.as_deref().unwrap_or(model), statistics);
        trained.tensor = Params::new(change).part(&method.fragment(job.round, len));
    }
    Ok(trained)
}

fn slices<'a>(vectors: &'a [Params], count: usize, len: usize, what: &str) -> Result<Vec<&'a [f32]>, String> {
    let found: Vec<&[f32]> = vectors.iter().filter_map(Params::values).filter(|v| v.len() == len).collect();
    match found.len() == count && vectors.len() == count {
        true => Ok(found),
        false => Err(format!("expected {count} vectors of {len} values {what}, found {vectors:?}")),
    }
}

/// end - model, but statistics as they are: servers average them.
pub(super) fn change(end: &[f32], model: &[f32], statistics: &[Range<usize>]) -> Vec<f32> {
    let mut change: Vec<f32> = end.iter().zip(model).map(|(end, model)| end - model).collect();
    for range in statistics {
        change[range.clone()].copy_from_slice(&end[range.clone()]);
    }
    change
}

/// One child with one parameter, for cases that are worked out by hand.
#[cfg(test)]
pub(super) mod trial {
    use super::*;
    use thin_vec::ThinVec;

    /// A child that makes steps of SGD with the learning rate .1 on the same gradient of w again and again.
    pub struct Child<'a> {
        method: &'a dyn LocalMethod,
        steps: u64,
        gradient: fn(f32) -> f32,
        kept: ThinVec<Params>,
    }

    /// What it has sent.
    #[derive(Debug, PartialEq)]
    pub struct Sent {
        pub change: f32,
        pub beside: Vec<f32>,
    }

    pub const LR: f32 = 0.1;

    fn one(value: f32) -> Params {
        Params::new(vec![value])
    }

    impl<'a> Child<'a> {
        pub fn new(method: &'a dyn LocalMethod, steps: u64, gradient: fn(f32) -> f32) -> Self {
            Self { method, steps, gradient, kept: ThinVec::new() }
        }

        /// What it keeps.
        pub fn kept(&self) -> Vec<f32> {
            self.kept.iter().map(|vector| vector.values().unwrap()[0]).collect()
        }

        /// Trains on this model and what came beside it.
        pub fn train(&mut self, model: f32, beside: &[f32]) -> Sent {
            let beside = beside.iter().copied().map(one).collect();
            let around = Around { kept: self.kept.clone(), beside };
            let extra = self.method.extra(1);
            let job = Train { around, extra, ..Train::new(one(model), self.steps, UpdateKind::Delta) };
            let trained = practise(self.method, &job, 1, &[], |job| Ok(self.steps_of(job))).unwrap();
            self.kept = trained.around.kept;
            let value = |vector: &Params| vector.values().unwrap()[0];
            Sent { change: value(&trained.tensor), beside: trained.around.beside.iter().map(value).collect() }
        }

        fn steps_of(&self, job: &Train) -> Trained {
            let start = job.model.values().unwrap()[0];
            let value = |vector: &Option<Params>| vector.as_ref().map(|vector| vector.values().unwrap()[0]);
            let terms = job.terms.as_deref().cloned().unwrap_or_default();
            let lr = LR * job.lr_scale;
            let mut w = start;
            for _ in 0..job.steps {
                let pull = value(&terms.centre).map_or(0.0, |centre| terms.pull * (w - centre));
                let anchor = value(&terms.anchor).map_or(0.0, self.gradient);
                w -= lr * ((self.gradient)(w) - anchor + value(&terms.linear).unwrap_or(0.0) + pull);
            }
            let tensor = match job.output {
                UpdateKind::Gradient => (self.gradient)(start),
                UpdateKind::Delta => w - start,
                UpdateKind::Model => w,
            };
            let rates = lr * job.steps as f32;
            Trained { rates, ..Trained::new(one(tensor), job.steps, job.steps) }
        }
    }

    /// A server with one parameter: the mean of the changes, then its part of the method.
    pub struct Server<'a> {
        pub method: &'a dyn LocalMethod,
        pub children: usize,
        pub model: f32,
        pub served: Vec<f32>,
    }

    impl<'a> Server<'a> {
        pub fn new(method: &'a dyn LocalMethod, children: usize, model: f32) -> Self {
            Self { method, children, model, served: vec![0.0; method.vectors().served] }
        }

        pub fn fold(&mut self, sent: &[Sent]) {
            let count = sent.len() as f32;
            let aggregate = [sent.iter().map(|one| one.change).sum::<f32>() / count];
            let mean = |place: usize| vec![sent.iter().map(|one| one.beside[place]).sum::<f32>() / count];
            let beside: Vec<Vec<f32>> = (0..self.method.vectors().up).map(mean).collect();
            let share = count / self.children as f32;
            let mut served: Vec<Vec<f32>> = self.served.iter().map(|value| vec![*value]).collect();
            let mut model = [self.model + aggregate[0]];
            let round = Round { aggregate: &aggregate, beside: &beside, share };
            self.method.serve(&round, &mut served, &mut model);
            self.served = served.concat();
            self.model = model[0];
        }
    }
}
