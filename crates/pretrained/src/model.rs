//! A base with a task and a flat vector of trainable weights.

use crate::batch::{self, MicroBatch};
use crate::cost::Survey;
use crate::models::Architecture;
use crate::ops::product;
use crate::pass::Pass;
use crate::{Base, BatchLoss, Compute, Error, Extent, IGNORE, Input, Options, Pooling, Tuning};
use hcddl_domain::rng::Stream;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// A tensor, named as in transformers or timm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// Such as `model.layers.0.self_attn.q_proj.lora_A.weight`.
    pub name: String,
    /// Its dimensions.
    pub shape: Vec<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Pretrained,
    Statistics,
    LoraA,
    LoraB,
    Head,
    /// A dense layer before the head that the base may lack.
    Pooler,
}

impl Role {
    pub fn is_stored(self) -> bool {
        matches!(self, Self::Pretrained | Self::Statistics)
    }
}

/// A trainable model. It holds no state, so any number of nodes and threads can share it. It applies no dropout.
pub struct Model {
    pub(crate) base: Arc<Base>,
    pub(crate) options: Options,
    pub(crate) pooling: Pooling,
    pub(crate) survey: Survey,
    /// Where each parameter lies in the flat vector.
    pub(crate) ranges: BTreeMap<String, Range<usize>>,
    parameters: Vec<Parameter>,
    size: usize,
}

impl Model {
    /// Lays out the trainable weights and checks every tensor of the base that the model reads.
    ///
    /// # Errors
    /// The options do not fit the architecture, or a tensor is missing or has another shape or type.
    pub fn new(base: Arc<Base>, options: Options) -> Result<Self, Error> {
        Self::with_pooling(base, options, Pooling::Mean)
    }

    /// As [`Self::new`], with a choice of what a head on frozen text features reads.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn with_pooling(base: Arc<Base>, options: Options, pooling: Pooling) -> Result<Self, Error> {
        let has_choice = options.tuning == Tuning::Head && base.config().image().is_none();
        let options = options.resolve(base.config())?;
        let mut model = Self {
            base,
            options,
            pooling: if has_choice { pooling } else { Pooling::Model },
            survey: Survey::default(),
            ranges: BTreeMap::new(),
            parameters: Vec::new(),
            size: 0,
        };
        let mut survey = Survey::of(&model, Extent::Tokens { rows: 1, length: 1 });
        if let Some(lora) = model.options.lora() {
            lora.check_targets(&survey.adaptable)?;
        }
        // Tied embeddings are used twice.
        let mut seen = BTreeSet::new();
        survey.tensors.retain(|tensor| seen.insert(tensor.name.clone()));
        for tensor in &survey.tensors {
            if model.base.has_weights() && model.is_loaded(&tensor.name) {
                model.base.tensor(&tensor.name, &tensor.shape)?;
            }
            if model.is_trained(&tensor.name) {
                model.add_parameter(tensor)?;
            }
        }
        Ok(Self { survey, ..model })
    }

    fn add_parameter(&mut self, tensor: &Parameter) -> Result<(), Error> {
        let end = usize::try_from(product(&tensor.shape) + self.size as u64).map_err(|_| {
            Error::Options("the trainable weights exceed this machine's address space; use LoRA".into())
        })?;
        self.ranges.insert(tensor.name.clone(), self.size..end);
        self.parameters.push(tensor.clone());
        self.size = end;
        Ok(())
    }

    /// The trainable tensors, in the order of the flat vector.
    #[must_use]
    pub fn parameters(&self) -> &[Parameter] {
        &self.parameters
    }

    /// The length of the flat vector.
    #[must_use]
    pub fn size(&self) -> usize {
        self.size
    }

    /// The trainable weights before training.
    ///
    /// # Errors
    /// All weights are trained, and the base has none.
    pub fn initial(&self) -> Result<Vec<f32>, Error> {
        let mut weights = Vec::with_capacity(self.size);
        for Parameter { name, shape } in &self.parameters {
            weights.extend(self.initial_values(name, shape)?);
        }
        Ok(weights)
    }

    /// Overwrites `gradient` with that of the mean loss. See [`Self::loss`] for the targets.
    ///
    /// # Errors
    /// An argument does not fit the model, or the base has no weights.
    pub fn gradient(
        &self,
        weights: &[f32],
        input: Input,
        targets: &[u32],
        gradient: &mut [f32],
        compute: Compute,
    ) -> Result<BatchLoss, Error> {
        self.check_size(weights)?;
        self.check_size(gradient)?;
        gradient.fill(0.0);
        let scale = 1.0 / targets.iter().filter(|target| **target != IGNORE).count().max(1) as f32;
        let mut total = BatchLoss::default();
        for batch in self.split(input, Some(targets))? {
            Pass::new(self, weights, &batch, compute).train(scale, &mut total, gradient)?;
        }
        Ok(total)
    }

    /// The cross-entropy in nats. The targets are a class for each sample, or the token to predict at each position of each
    /// row. A target of [`IGNORE`] does not count.
    ///
    /// # Errors
    /// As [`Self::gradient`].
    pub fn loss(
        &self,
        weights: &[f32],
        input: Input,
        targets: &[u32],
        compute: Compute,
    ) -> Result<BatchLoss, Error> {
        self.check_size(weights)?;
        let mut total = BatchLoss::default();
        for batch in self.split(input, Some(targets))? {
            let pass = Pass::new(self, weights, &batch, compute);
            pass.score(&mut pass.outputs()?, 1.0, &mut total);
        }
        Ok(total)
    }

    /// Each sample's logits: of the classes, or of the token after its last.
    ///
    /// # Errors
    /// As [`Self::gradient`].
    pub fn logits(&self, weights: &[f32], input: Input, compute: Compute) -> Result<Vec<f32>, Error> {
        self.check_size(weights)?;
        let mut logits = Vec::new();
        for batch in self.split(input, None)? {
            logits.extend(Pass::new(self, weights, &batch, compute).outputs()?);
        }
        Ok(logits)
    }

    /// The frozen encoder's pooled output for each sample. It does not depend on the other samples, so it can be cached.
    ///
    /// # Errors
    /// More than the head is trained, or as [`Self::gradient`].
    pub fn features(&self, input: Input, compute: Compute) -> Result<Vec<f32>, Error> {
        if self.options.tuning != Tuning::Head {
            return Err(Error::Options(
                "features are fixed only if the encoder is frozen; train only the head".into(),
            ));
        }
        let mut features = Vec::new();
        for batch in self.split(input, None)? {
            features.extend(Pass::new(self, &[], &batch, compute).features()?);
        }
        Ok(features)
    }

    pub(crate) fn split(&self, input: Input, targets: Option<&[u32]>) -> Result<Vec<MicroBatch>, Error> {
        if !self.base.has_weights() && !matches!(input, Input::Features(_)) {
            return Err(Error::NoWeights);
        }
        batch::split(self, input, targets)
    }

    pub(crate) fn check_size(&self, vector: &[f32]) -> Result<(), Error> {
        if vector.len() == self.size {
            return Ok(());
        }
        Err(Error::Input(format!(
            "got {} weights, but the model trains {}; use the options that they were trained with",
            vector.len(),
            self.size
        )))
    }

    pub(crate) fn architecture(&self) -> &dyn Architecture {
        &*self.base.config().architecture
    }

    /// The name of the classification head, and whether it has a bias.
    pub(crate) fn classifier(&self) -> (&'static str, bool) {
        let (name, has_bias) = self.architecture().classifier();
        (name, has_bias || self.pooling == Pooling::Mean)
    }

    pub(crate) fn role(&self, name: &str) -> Role {
        let pooler = self.architecture().pooler();
        match name.rsplit_once('.') {
            Some((_, "running_mean" | "running_var")) => Role::Statistics,
            Some((module, _)) if module.ends_with(".lora_A") => Role::LoraA,
            Some((module, _)) if module.ends_with(".lora_B") => Role::LoraB,
            Some((module, _)) if module == self.classifier().0 => Role::Head,
            Some((module, _))
                if pooler.is_some_and(|it| it.name == module && (it.is_in_head || self.lacks(name))) =>
            {
                Role::Pooler
            }
            _ => Role::Pretrained,
        }
    }

    fn lacks(&self, name: &str) -> bool {
        self.base.has_weights() && !self.base.contains(name)
    }

    /// Whether a tensor starts from the base's values.
    fn is_loaded(&self, name: &str) -> bool {
        match self.role(name) {
            Role::Pooler => self.base.contains(name) && !self.base.config().labels().is_empty(),
            role => role.is_stored(),
        }
    }

    /// What its classifier reads.
    #[must_use]
    pub fn pooling(&self) -> Pooling {
        self.pooling
    }

    /// Whether a dense layer before the classifier is random and is not trained, because the base lacks it.
    #[must_use]
    pub fn has_random_pooler(&self) -> bool {
        self.survey.tensors.iter().any(|Parameter { name, .. }| {
            self.role(name) == Role::Pooler && self.lacks(name) && !self.is_trained(name)
        })
    }

    /// Copies the base's trained classifier into `weights`. Each class names its place in [`crate::Config::labels`], if it has one.
    ///
    /// # Errors
    /// The base has no classifier of those labels, or the weights are not this model's.
    pub fn load_classifier(&self, weights: &mut [f32], places: &[Option<usize>]) -> Result<(), Error> {
        self.check_size(weights)?;
        for Parameter { name, shape } in
            self.parameters.iter().filter(|tensor| self.role(&tensor.name) == Role::Head)
        {
            let stored = self
                .base
                .tensor(name, &[&[self.base.config().labels().len()], &shape[1..]].concat())?
                .to_vec();
            let width = shape[1..].iter().product();
            for (row, place) in weights[self.ranges[name].clone()].chunks_mut(width).zip(places) {
                place
                    .and_then(|place| stored.chunks(width).nth(place))
                    .inspect(|trained| row.copy_from_slice(trained));
            }
        }
        Ok(())
    }

    pub(crate) fn is_trained(&self, name: &str) -> bool {
        match self.role(name) {
            Role::Pretrained => self.options.tuning == Tuning::All,
            Role::Statistics => false,
            Role::Pooler => match self.options.tuning {
                Tuning::Lora(_) => self.architecture().pooler().is_some_and(|pooler| pooler.is_in_head),
                ref tuning => *tuning == Tuning::All,
            },
            Role::LoraA => self.options.lora().is_some_and(|lora| !lora.freeze_a),
            Role::LoraB | Role::Head => true,
        }
    }

    /// A tensor's current values, whether it is trained or not.
    pub(crate) fn values(&self, weights: &[f32], name: &str, shape: &[usize]) -> Result<Vec<f32>, Error> {
        match self.ranges.get(name) {
            Some(range) => Ok(weights[range.clone()].to_vec()),
            None => self.initial_values(name, shape),
        }
    }

    /// New matrices are uniform within 1 / sqrt(inputs), as in PyTorch and peft. Stored runs with a frozen A rely on these draws.
    fn initial_values(&self, name: &str, shape: &[usize]) -> Result<Vec<f32>, Error> {
        let (role, len) = (self.role(name), shape.iter().product());
        if self.is_loaded(name) {
            return Ok(self.base.tensor(name, shape)?.to_vec());
        }
        if role == Role::LoraB || shape.len() == 1 {
            return Ok(vec![0.0; len]);
        }
        let (mut stream, bound) =
            (Stream::new(self.options.seed, name, 0, 0), 1.0 / ((len / shape[0]) as f64).sqrt());
        Ok((0..len).map(|_| ((2.0 * stream.uniform() - 1.0) * bound) as f32).collect())
    }
}

impl fmt::Debug for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Model")
            .field("base", &self.base)
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}
