//! Evaluation jobs. Like training jobs they are pure functions, so a simulation and a device give the same bits.

use super::baselines::Baseline;
use super::disclosure::SiteGate;
use hcddl_domain::noise::NoiseSource;
use hcddl_domain::{Coded, NodeId, Params, Stream, Version};
use hcddl_learn::tally::{Statistics, Tally};
use hcddl_learn::{Learner, Split};
use hcddl_plan::measure::evaluation::{
    DETAILED_SAMPLES_MIN, EvaluationSummary, Scorer, SiteReport, Tested, clients,
};
use hcddl_plan::measure::metrics::Values;
use hcddl_plan::plan::Plan;
use hcddl_protocol::node::evaluation::{self, Evaluate};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Collects the statistics that a plan's metrics need, on any thread.
#[derive(Clone)]
pub struct Evaluator {
    pub learner: Arc<dyn Learner>,
    pub(super) wanted: Statistics,
    for_validation: Statistics,
    /// The metrics of the user's code that may leave a site; `None` without sites.
    own_metrics: Option<Arc<[String]>>,
    /// The built-in metrics that a deployed site can compare with its baseline's.
    pub(super) paired: Arc<[&'static str]>,
    /// The noise multiplier of private sites.
    multiplier: Option<f64>,
    seed: u64,
    on_validation: bool,
    is_peer: bool,
    /// The work of one commit at each site, if the scenario asks for baselines.
    baselines: Arc<BTreeMap<NodeId, Baseline>>,
    pub noise: NoiseSource,
    pub(super) gate: Option<Arc<SiteGate>>,
    /// Once raised, the remaining parts of a split are left out. Whoever sets it discards such results.
    pub abandon: Option<Arc<AtomicBool>>,
}

impl Evaluator {
    pub fn new(plan: &Plan, learner: &Arc<dyn Learner>) -> Self {
        Self {
            wanted: Scorer::new(plan, learner.as_ref()).statistics(),
            for_validation: Scorer::new(plan, learner.as_ref()).validation_statistics(),
            own_metrics: plan.learning.sites.as_ref().map(|_| plan.own_metrics_of_sites().into()),
            paired: super::baselines::paired_metrics(plan, learner.as_ref()).into(),
            learner: Arc::clone(learner),
            multiplier: plan.privacy().site_scores.multiplier(),
            seed: plan.seeds.data,
            on_validation: plan.evaluation.on_validation,
            is_peer: plan.peers.is_some(),
            baselines: Arc::new(Baseline::of_sites(plan, learner.as_ref())),
            noise: NoiseSource::default(),
            gate: None,
            abandon: None,
        }
    }

    fn released(&self, split: Split, tally: Tally) -> Tally {
        let mut own = tally.own_metrics().clone();
        own.retain(|name, _| self.own_metrics.as_ref().is_none_or(|named| named.contains(name)));
        let tally = tally.with_own_metrics(own);
        match &self.gate {
            Some(gate) => gate.scores(split, tally),
            None => tally,
        }
    }

    pub(super) fn has_validation(&self) -> bool {
        self.learner.has_validation() && self.gate.as_ref().is_none_or(|gate| !gate.withholds_validation())
    }

    fn validate(&self, node: NodeId, model: &Params, wanted: Statistics) -> Tally {
        let own = self.learner.capabilities().scoring.zip(model.values());
        self.released(
            Split::Validation,
            own.map(|(scoring, model)| scoring.validate(model, node, wanted)).unwrap_or_default(),
        )
    }

    pub(super) fn part(&self, model: &Params, split: Split, part: usize) -> Tally {
        let Some(model) = model.values() else { return Tally::default() };
        let wanted =
            if split == Split::Validation && !self.on_validation { self.for_validation } else { self.wanted };
        let capabilities = self.learner.capabilities();
        let tally = match (
            capabilities.user_code,
            capabilities.scoring.filter(|_| wanted != Statistics::default()),
        ) {
            (Some(code), _) => code.measure(model, split, wanted),
            (None, Some(scoring)) => scoring.tally(model, split, part, wanted),
            (None, None) => self.learner.evaluate(model, split, part).into(),
        };
        self.released(split, tally)
    }

    pub(super) fn split(&self, model: &Params, split: Split) -> Tally {
        let go_on = |_: &usize| self.abandon.as_ref().is_none_or(|flag| !flag.load(Ordering::Relaxed));
        (0..self.learner.eval_parts(split)).take_while(go_on).map(|part| self.part(model, split, part)).sum()
    }

    /// Evaluates on a site's test samples. Training samples never stand in for them.
    pub(super) fn site(&self, node: NodeId, model: &Params) -> SiteReport {
        let samples = self.learner.capabilities().scoring.map_or(0, |scoring| scoring.test_len(node)) as u64;
        let test = match samples {
            0 => Tally::default(),
            1..DETAILED_SAMPLES_MIN => self.split(model, Split::Shard(node)).sums().into(),
            _ => self.split(model, Split::Shard(node)).closed(),
        };
        SiteReport { samples, test, ..SiteReport::default() }
    }

    /// Exact scores of a model on all test samples, which this process must hold.
    pub fn score(
        &self,
        plan: &Plan,
        version: Version,
        model: &Params,
    ) -> (Values, Option<EvaluationSummary>) {
        let scorer = Scorer::new(plan, self.learner.as_ref());
        let validation = self.calibration(None, model);
        let tested = match plan.learning.sites {
            None => Tested::Centrally(&self.split(model, Split::Test)),
            Some(_) => Tested::AtSites(&clients(plan).map(|node| (node, self.site(node, model))).collect()),
        };
        let mut values = self.custom_metrics(model);
        let details = scorer.score(version, Some(tested), &validation, &mut values);
        (values, details)
    }

    /// What a user's learner measured when it evaluated this model.
    pub(super) fn custom_metrics(&self, model: &Params) -> Values {
        let custom = self.learner.capabilities().custom_metrics.zip(model.values());
        custom.into_iter().flat_map(|(custom, model)| custom.of_evaluated(model)).collect()
    }

    /// The validation tally of a site, or of all, if the model of a log needs one for its threshold.
    pub(super) fn calibration(&self, site: Option<NodeId>, model: &Params) -> Tally {
        let scoring = self.learner.capabilities().scoring.filter(|scoring| scoring.quantile().is_some());
        let tally = scoring.map(|_| match site {
            Some(site) => self.validate(site, model, self.for_validation),
            None => self.split(model, Split::Validation),
        });
        tally.filter(|tally| tally.sums().count >= DETAILED_SAMPLES_MIN).unwrap_or_default()
    }

    pub fn is_noisy(&self) -> bool {
        self.multiplier.is_some()
    }

    fn noisy_site(
        &self,
        node: NodeId,
        version: Version,
        model: &Params,
        multiplier: f64,
    ) -> Option<SiteReport> {
        let (scoring, model) = (self.learner.capabilities().scoring?, model.values()?);
        let mut generator =
            self.noise.fresh(Stream::new(self.seed, "evaluation noise", node.0.into(), version.0));
        // A record may be in the test file and among the validation samples.
        let multiplier =
            multiplier * if self.learner.has_validation() { std::f64::consts::SQRT_2 } else { 1.0 };
        let [test, validation] = [(Split::Test, self.wanted), (Split::Validation, Statistics::default())]
            .map(|(split, wanted)| {
                let sums = scoring.clipped_sums(model, node, split, wanted);
                self.released(
                    split,
                    sums.map(|sums| sums.release(multiplier, &mut generator)).unwrap_or_default(),
                )
            });
        Some(SiteReport { samples: scoring.test_len(node) as u64, test, validation, ..SiteReport::default() })
    }

    /// What a site sends about its test and validation samples.
    pub(super) fn own_site(&self, node: NodeId, version: Version, model: &Params) -> SiteReport {
        let validate = |wanted| self.validate(node, model, wanted);
        if self.on_validation {
            let test = validate(self.wanted);
            return SiteReport { samples: test.sums().count, test, ..SiteReport::default() };
        }
        if let Some(multiplier) = self.multiplier {
            return self.noisy_site(node, version, model, multiplier).unwrap_or_default();
        }
        let validation = match self.is_peer && self.learner.has_validation() {
            true => self.split(model, Split::Validation),
            false => validate(self.for_validation),
        };
        let validation = if validation.sums().count < DETAILED_SAMPLES_MIN {
            validation.sums().into()
        } else {
            validation
        };
        SiteReport { validation, ..self.site(node, model) }
    }

    /// Runs a site's job. Its own scenario decides what it computes and reveals; the request cannot ask for more.
    pub(super) fn answer(&self, node: NodeId, job: &Evaluate) -> Coded {
        let margins = self.paired.iter().copied().filter(|_| job.is_baseline && job.model.is_some());
        let own = self.own_metrics.iter().flat_map(|names| names.iter()).flat_map(|name| [name.as_str(); 2]);
        // Each entry of the appendix has a name, its length and a number, and may begin a map.
        let size = self.report_bytes(node)
            + own.chain(margins.map(|name| -> &str { name })).map(|name| name.len() + 12).sum::<usize>();
        let report = match &job.model {
            Some(model) if model.len() != self.learner.params_len() => None,
            Some(model) if model.values().is_none() => return evaluation::report(size as u64, None),
            Some(model) if !job.is_baseline => Some(self.own_site(node, job.version, model)),
            saved => self
                .baselines
                .get(&node)
                .and_then(|one| one.times(job.version.0).at_site(self, node, saved.as_ref())),
        };
        let Some(report) = report else { return evaluation::report(0, None) };
        let mut payload = hcddl_files::bytes::to_compact(&report).expect("plain data");
        let appendix = report.appendix();
        if appendix.iter().any(|values| !values.is_empty()) {
            payload.extend(hcddl_files::bytes::to_compact(&appendix).expect("plain data"));
        }
        payload.resize(payload.len().max(size), 0);
        // A search times the report that the real run would send.
        evaluation::report(if self.on_validation { size } else { payload.len() } as u64, Some(payload))
    }

    /// Reports are padded to this, so that neither the scores nor their noise change the traffic.
    fn report_bytes(&self, node: NodeId) -> usize {
        let Some(scoring) = self.learner.capabilities().scoring else { return 0 };
        let (task, predictions) = (scoring.task(), scoring.predictions(node));
        task.compact_bytes(self.wanted, predictions, self.is_noisy())
            + task.compact_bytes(
                self.for_validation,
                scoring.evaluated_len(Some(node)) - scoring.test_len(node),
                false,
            )
    }
}
