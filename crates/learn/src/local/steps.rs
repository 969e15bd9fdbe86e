//! The arithmetic of a job: from gradients to the tensor that it returns.

use super::{Buffers, Fault, LocalRule, Site, Statistic, Steps, rate};
use crate::optimizer::Step;
use hcddl_domain::Params;
use hcddl_domain::work::{LossTerms, OptState, Train, UpdateKind};
use hcddl_kernels::{Isa, elementwise};
use std::ops::Range;

/// The tensor that a job asks for, and the optimiser's state.
pub(super) fn compute(
    site: Site<'_>,
    job: &Train,
    rule: &LocalRule,
    start: &[f32],
    steps: Steps<'_>,
    buffers: &mut Buffers,
    gradient: Counted,
) -> Result<(Params, Option<OptState>), Fault> {
    let (tensor, opt) = if job.output == UpdateKind::Gradient {
        let mut mean = mean_gradient(site.isa, start, steps, buffers, gradient)?;
        clip(site, rule, &mut mean);
        add_terms(site, job, start, &mut mean)?;
        (mean, job.opt.clone())
    } else if is_one_plain_step(site, job, rule) {
        (one_plain_step(site, job, rule, start, steps, &mut buffers.gradient, gradient)?, None)
    } else {
        let opt = descend(site, job, rule, start, steps, buffers, gradient)?;
        let mut tensor = std::mem::take(&mut buffers.x);
        if job.output == UpdateKind::Delta {
            // Statistics stay values: a server averages them, it does not add up their changes.
            for range in trained(site) {
                elementwise::subtract(site.isa, &mut tensor[range.clone()], &start[range]);
            }
        }
        (tensor, opt)
    };
    let tensor = Params::new(tensor);
    if tensor.largest().is_finite() {
        return Ok((tensor, opt));
    }
    Err(Fault::NotFinite { what: "the update is not finite".to_owned(), step: steps.asked })
}

/// A batch's gradient at a place, as [`super::run`] counts it; returns the number of samples.
type Counted<'a> = &'a mut dyn FnMut(&[f32], u64, &mut [f32]) -> Result<u64, Fault>;

/// The mean over all samples of the batches, at fixed parameters; of one batch exactly its mean.
fn mean_gradient(
    isa: Isa,
    at: &[f32],
    steps: Steps<'_>,
    buffers: &mut Buffers,
    gradient: Counted,
) -> Result<Vec<f32>, Fault> {
    let mut mean = vec![0.0; at.len()];
    let mut left = steps.each().peekable();
    let Some(i) = left.next() else { return Ok(mean) };
    let first = gradient(at, i, &mut mean)?;
    if left.peek().is_some() {
        elementwise::scale(isa, &mut mean, first as f32);
        let mut samples = first;
        buffers.gradient.resize(at.len(), 0.0);
        for i in left {
            let count = gradient(at, i, &mut buffers.gradient)?;
            elementwise::add_scaled(isa, &mut mean, count as f32, &buffers.gradient);
            samples += count;
        }
        elementwise::scale(isa, &mut mean, 1.0 / samples as f32);
    }
    Ok(mean)
}

fn is_one_plain_step(site: Site<'_>, job: &Train, rule: &LocalRule) -> bool {
    let is_plain = rule.optimizer.is_plain() && rule.proximal == 0.0 && job.terms.is_none();
    is_plain && job.steps <= 1 && site.statistics.is_empty()
}

/// What [`descend`] makes of such a job, in one pass over the parameters instead of three: for a client with a few samples these take as long
/// as its gradient.
fn one_plain_step(
    site: Site<'_>,
    job: &Train,
    rule: &LocalRule,
    start: &[f32],
    steps: Steps<'_>,
    buffer: &mut Vec<f32>,
    gradient: Counted,
) -> Result<Vec<f32>, Fault> {
    buffer.resize(start.len(), 0.0);
    match steps.each().next() {
        Some(i) => drop(gradient(start, i, buffer)?),
        None => buffer.fill(0.0),
    }
    clip(site, rule, buffer);
    let lr = rate(site, job, rule, 0) as f32;
    Ok(elementwise::stepped(site.isa, start, -lr, buffer, job.output == UpdateKind::Delta))
}

/// Leaves the parameters after the steps of the optimiser in `buffers.x`, and returns its state.
fn descend(
    site: Site<'_>,
    job: &Train,
    rule: &LocalRule,
    start: &[f32],
    steps: Steps<'_>,
    buffers: &mut Buffers,
    gradient: Counted,
) -> Result<Option<OptState>, Fault> {
    let optimizer = rule.optimizer.as_ref();
    let kept = job.opt.as_ref().filter(|_| optimizer.persistent());
    let taken = kept.map_or(0, |state| state.step);
    let Buffers { x, gradient: g, moments } = buffers;
    elementwise::replace(x, start);
    g.resize(start.len(), 0.0);
    remember(kept, optimizer.moments(), start.len(), moments)?;
    let mut anchored = Vec::new();
    let mut done = 0;
    for i in steps.each() {
        gradient(x, i, g)?;
        done += 1;
        clip(site, rule, g);
        subtract_at_anchor(site, job, rule, i, &mut anchored, g, gradient)?;
        add_terms(site, job, x, g)?;
        let lr = rate(site, job, rule, i);
        for range in trained(site) {
            let [first, second, third] = moments;
            let step = Step {
                isa: site.isa,
                lr,
                number: taken + i + 1,
                proximal: rule.proximal as f32,
                x: &mut x[range.clone()],
                gradient: &g[range.clone()],
                start: &start[range.clone()],
                moments: [
                    first.get_mut(range.clone()).unwrap_or_default(),
                    second.get_mut(range.clone()).unwrap_or_default(),
                ],
            };
            step.take_with(third.get_mut(range).unwrap_or_default(), optimizer, site.threads);
        }
        for Statistic { range, momentum } in site.statistics {
            elementwise::average(site.isa, &mut x[range.clone()], *momentum, &g[range.clone()]);
        }
    }
    let opt = (optimizer.persistent() && optimizer.moments() > 0).then(|| OptState {
        step: taken + done,
        slots: moments[..optimizer.moments()].iter().map(|moment| Params::new(moment.clone())).collect(),
    });
    Ok(opt)
}

/// Where the algorithm has each batch's gradient taken once more.
pub(super) fn anchor(job: &Train) -> Option<&[f32]> {
    job.terms.as_ref()?.anchor.as_ref()?.values()
}

/// Takes the gradient of the same batch at the algorithm's anchor away.
fn subtract_at_anchor(
    site: Site<'_>,
    job: &Train,
    rule: &LocalRule,
    batch: u64,
    buffer: &mut Vec<f32>,
    to: &mut [f32],
    gradient: Counted,
) -> Result<(), Fault> {
    let Some(anchor) = anchor(job).filter(|anchor| anchor.len() == to.len()) else { return Ok(()) };
    buffer.resize(to.len(), 0.0);
    gradient(anchor, batch, buffer)?;
    clip(site, rule, buffer);
    for range in trained(site) {
        elementwise::subtract(site.isa, &mut to[range.clone()], &buffer[range]);
    }
    Ok(())
}

/// Fills the optimiser's moments with what it remembers, or zeros; those it does not have become empty.
fn remember(
    kept: Option<&OptState>,
    count: usize,
    len: usize,
    moments: &mut [Vec<f32>; 3],
) -> Result<(), String> {
    for (i, moment) in moments.iter_mut().enumerate() {
        match kept.and_then(|state| state.slots.get(i)).and_then(Params::values) {
            _ if i >= count => moment.clear(),
            Some(values) if values.len() == len => elementwise::replace(moment, values),
            Some(values) => {
                return Err(format!("{} values of momentum for {len} parameters", values.len()));
            }
            None => {
                moment.clear();
                moment.resize(len, 0.0);
            }
        }
    }
    Ok(())
}

/// The ranges between the running statistics, ascending.
fn trained(site: Site<'_>) -> impl Iterator<Item = Range<usize>> {
    let starts = std::iter::once(0).chain(site.statistics.iter().map(|s| s.range.end));
    let ends = site.statistics.iter().map(|s| s.range.start).chain(std::iter::once(site.params_len));
    starts.zip(ends).map(|(start, end)| start..end).filter(|range| !range.is_empty())
}

/// Shortens a gradient to the rule's norm, as PyTorch's `clip_grad_norm_`: times norm / (length + 1e-6) if that is
/// below 1.
fn clip(site: Site<'_>, rule: &LocalRule, gradient: &mut [f32]) {
    let Some(norm) = rule.clip_norm else { return };
    let squares: f64 = trained(site).map(|r| elementwise::sum_squares(site.isa, &gradient[r])).sum();
    let factor = norm / (squares.sqrt() + 1e-6);
    if factor < 1.0 {
        for range in trained(site) {
            elementwise::scale(site.isa, &mut gradient[range], factor as f32);
        }
    }
}

/// Adds the gradient of what the algorithm adds to the loss: linear + pull (x - centre).
fn add_terms(site: Site<'_>, job: &Train, x: &[f32], gradient: &mut [f32]) -> Result<(), String> {
    let Some(LossTerms { linear, pull, centre, anchor }) = job.terms.as_deref() else { return Ok(()) };
    for term in [linear, centre, anchor].into_iter().flatten() {
        if term.len() != x.len() {
            return Err(format!("a term of the loss has {} values, expected {}", term.len(), x.len()));
        }
    }
    let (linear, centre) =
        (linear.as_ref().and_then(Params::values), centre.as_ref().and_then(Params::values));
    for range in trained(site) {
        let to = &mut gradient[range.clone()];
        if let Some(linear) = linear {
            elementwise::add_scaled(site.isa, to, 1.0, &linear[range.clone()]);
        }
        if let Some(centre) = centre {
            elementwise::add_scaled(site.isa, to, *pull, &x[range.clone()]);
            elementwise::add_scaled(site.isa, to, -pull, &centre[range]);
        }
    }
    Ok(())
}
