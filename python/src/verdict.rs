//! What a policy in Python answers.

use crate::weights::values_of;
use hcddl::domain::{NodeId, Span, UpdateId};
use hcddl::policy::algorithm::{Decision, Values};
use hcddl::policy::{Assignment, TimerRequest, Verdict as Answer, Why};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyDict, PyMapping};

/// What a client gets with the model: its number of steps, unless the scenario decides, and named values for `job.extra`.
#[pyclass(frozen, module = "hcddl")]
pub struct Job {
    steps: u64,
    extra: Values,
}

#[pymethods]
impl Job {
    #[new]
    #[pyo3(signature = (steps = None, **extra))]
    fn new(steps: Option<i64>, extra: Option<&Bound<'_, PyDict>>) -> PyResult<Self> {
        if let Some(steps) = steps.filter(|steps| *steps < 1) {
            return Err(PyValueError::new_err(format!("a job needs at least 1 step, found {steps}")));
        }
        Ok(Self {
            steps: steps.unwrap_or(0) as u64,
            extra: extra.map(values_of).transpose()?.unwrap_or_default(),
        })
    }
}

/// A policy's decision. `fold`: pending updates to aggregate now, as IDs or with weights (`{update: weight}`); `drop`: those
/// to discard, as IDs or with reasons (`{update: "stale"}`); `reply`: clients that get the current model, or
/// `{child: steps}` or `{child: Job(...)}`; `cancel`: clients whose jobs are cancelled; `timer`: seconds until the event `timer`, `False`
/// stops it; `collect`: running clients that send their work so far; `push`: `True` or named values, with which a local
/// server pushes to its parent.
#[pyclass(frozen, module = "hcddl")]
pub struct Verdict {
    pub decision: Decision,
}

#[pymethods]
impl Verdict {
    #[new]
    #[pyo3(signature = (*, fold = None, drop = None, reply = None, cancel = None, timer = None, collect = None, push = None))]
    fn new(
        fold: Option<&Bound<'_, PyAny>>,
        drop: Option<&Bound<'_, PyAny>>,
        reply: Option<&Bound<'_, PyAny>>,
        cancel: Option<&Bound<'_, PyAny>>,
        timer: Option<&Bound<'_, PyAny>>,
        collect: Option<&Bound<'_, PyAny>>,
        push: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Self> {
        let mut decision = Decision::default();
        let answer = &mut decision.verdict;
        for (update, weight) in pairs::<u64, f32>(fold, 1.0)? {
            if !weight.is_finite() {
                let message = format!("fold: expected a finite weight for update {update}, found {weight}");
                return Err(PyValueError::new_err(message));
            }
            answer.fold.push((UpdateId(update), weight));
        }
        for (update, why) in pairs::<u64, String>(drop, "late".to_owned())? {
            let why = match why.as_str() {
                "late" => Why::Late,
                "stale" => Why::Stale,
                _ => {
                    let message = format!("drop: expected the reason \"late\" or \"stale\", found {why:?}");
                    return Err(PyValueError::new_err(message));
                }
            };
            answer.dropped.push((UpdateId(update), why));
        }
        for (child, job) in pairs::<u32, Option<Bound<'_, PyAny>>>(reply, None)? {
            let steps = match job.as_ref().map(|job| (job, job.cast::<Job>())) {
                None => 0,
                Some((_, Ok(job))) => {
                    decision.extra.insert(NodeId(child), job.get().extra.clone());
                    job.get().steps
                }
                Some((steps, Err(_))) => steps.extract()?,
            };
            answer.replies.insert(NodeId(child), Assignment { steps, part: 0 });
        }
        answer.cancel =
            pairs::<u32, bool>(cancel, true)?.into_iter().map(|(child, _)| NodeId(child)).collect();
        answer.timer = timer.map(request).transpose()?;
        decision.collect =
            pairs::<u32, bool>(collect, true)?.into_iter().map(|(child, _)| NodeId(child)).collect();
        decision.push = match push.map(|push| (push, push.cast::<PyDict>())) {
            None => None,
            Some((_, Ok(values))) => Some(values_of(values)?),
            Some((flag, Err(_))) => flag.extract::<bool>()?.then(Values::new),
        };
        Ok(Self { decision })
    }

    fn __repr__(&self) -> String {
        let Answer { fold, dropped, replies, cancel, .. } = &self.decision.verdict;
        let fold: Vec<u64> = fold.iter().map(|(update, _)| update.0).collect();
        let reply: Vec<u32> = replies.keys().map(|child| child.0).collect();
        format!("Verdict(fold={fold:?}, drop={}, reply={reply:?}, cancel={})", dropped.len(), cancel.len())
    }
}

/// A timer in seconds; `False` stops it.
fn request(value: &Bound<'_, PyAny>) -> PyResult<TimerRequest> {
    if value.is_instance_of::<PyBool>() {
        return match value.extract()? {
            false => Ok(TimerRequest::Clear),
            true => Err(PyValueError::new_err("timer: expected seconds, or False to stop it, found True")),
        };
    }
    let seconds: f64 = value.extract()?;
    if !(0.0..1e9).contains(&seconds) {
        return Err(PyValueError::new_err(format!("timer: expected 0 to 10^9 seconds, found {seconds}")));
    }
    Ok(TimerRequest::After(Span((seconds * 1e9).round() as u64)))
}

/// The pairs of a dictionary; members of anything else with a value that they all get.
fn pairs<'py, K, V>(given: Option<&Bound<'py, PyAny>>, usual: V) -> PyResult<Vec<(K, V)>>
where
    K: for<'a> FromPyObject<'a, 'py, Error = PyErr>,
    V: for<'a> FromPyObject<'a, 'py, Error: Into<PyErr>> + Clone,
{
    let Some(given) = given else { return Ok(Vec::new()) };
    if let Ok(map) = given.cast::<PyMapping>() {
        let pair = |pair: Bound<'py, PyAny>| {
            Ok((pair.get_item(0)?.extract()?, pair.get_item(1)?.extract().map_err(Into::into)?))
        };
        return map.items()?.iter().map(pair).collect();
    }
    given.try_iter()?.map(|member| Ok((member?.extract()?, usual.clone()))).collect()
}
