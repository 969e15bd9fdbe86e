//! A commit's arithmetic: what liars agree on, who is refused, the rule, the optimiser, and the server's part of a method.

use super::linear::distance;
use super::side::SideInputs;
use super::{Fold, Origin, Served, Slice, collude, judge};
use crate::policy::local::Round;
use hcddl_domain::behaviour::Behaviour;
use hcddl_domain::work::{Folded, UpdateKind};
use hcddl_domain::{Params, Strange};
use std::ops::Range;

/// Does a fold: combines the inputs, then lets the optimiser apply the aggregate.
///
/// A model that a worker sends counts as its distance from the server's current model. The optimiser gets
/// the aggregate as a gradient: a delta with its sign turned. In a timing-only run only lengths and weights
/// are passed on.
///
/// Running statistics of the model, which lie at `statistics`, are values in every input, whatever its kind, and are
/// averaged, never stepped: the aggregate's are the mean of the inputs with weights above 0, by these; the model's move
/// there by the sum of these weights, all the way at most. So a variance stays within what was measured (a sum of
/// deltas of stale workers would overshoot, and Adam would step it below 0). Under a robust rule or `max_norm`, their
/// median replaces the mean.
///
/// Of a fragment of the model only that part and its part of the optimiser's state change.
#[must_use]
pub fn run(fold: Fold, statistics: &[Range<usize>]) -> Folded {
    run_with(fold, statistics, Admission::Due(Behaviour::default()))
}

/// Whether attacks and bounds have yet to be applied to the inputs.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub enum Admission {
    Due(Behaviour),
    Done,
}

#[doc(hidden)]
#[must_use]
pub fn run_with(mut fold: Fold, statistics: &[Range<usize>], admission: Admission) -> Folded {
    let commit = fold.opt.step + 1;
    let Some(fragment) = fold.fragment.take() else { return run_whole(fold, statistics, commit, admission) };
    let within = |range: &Range<usize>| {
        let (start, end) = (range.start.max(fragment.start), range.end.min(fragment.end));
        (start < end).then(|| start - fragment.start..end - fragment.start)
    };
    let statistics: Vec<Range<usize>> = statistics.iter().filter_map(within).collect();
    let (base, opt) = (fold.base.clone(), fold.opt.clone());
    fold.base = base.part(&fragment);
    fold.opt.slots = opt.slots.iter().map(|slot| slot.part(&fragment)).collect();
    // Fragments have their turns one after the other: this one has had that many.
    let fragments = (base.len() as f64 / fragment.len().max(1) as f64).round().max(1.0) as u64;
    fold.opt.step = opt.step / fragments;
    let mut folded = run_whole(fold, &statistics, commit, admission);
    folded.opt.step = commit;
    folded.model = base.with(&fragment, &folded.model);
    let slots = folded.opt.slots.iter().enumerate();
    let whole = |(i, slot): (usize, &Params)| match opt.slots.get(i) {
        Some(before) => before.with(&fragment, slot),
        None => base.zeros().with(&fragment, slot),
    };
    folded.opt.slots = slots.map(whole).collect();
    folded
}

/// Leaves the inputs that the server takes, and their places.
pub(super) fn admit(
    fold: &mut Fold,
    statistics: &[Range<usize>],
    behaviour: Behaviour,
) -> Vec<(usize, Strange)> {
    let Fold { inputs, base, kind, demands, liars, places, .. } = fold;
    if let Some(base) = base.values().filter(|_| !liars.is_empty()) {
        collude::apply(liars, inputs, base, *kind, statistics);
    }
    let strange = demands
        .map(|demands| judge::admit(demands, inputs, base, *kind, statistics, behaviour))
        .unwrap_or_default();
    let mut is_refused = (0..).map(|place| strange.contains(&(place, Strange::NotFinite)));
    places.retain(|_| is_refused.next() == Some(false));
    strange
}

fn run_whole(mut fold: Fold, statistics: &[Range<usize>], commit: u64, admission: Admission) -> Folded {
    let strange = match admission {
        Admission::Due(behaviour) => admit(&mut fold, statistics, behaviour),
        Admission::Done => Vec::new(),
    };
    let Fold {
        rule,
        mut inputs,
        base,
        apply,
        mut opt,
        kind,
        keep_aggregate,
        demands,
        local,
        fragment: _,
        liars: _,
        senders: _,
        by,
        mut places,
    } = fold;
    let mut weights = rule.weights(&inputs);
    opt.step += 1;
    let served = || local.as_ref().map(|local| local.vectors.clone()).unwrap_or_default();
    // Under privacy, an unchanged model would reveal that all inputs were refused.
    if inputs.is_empty() && !strange.is_empty() && rule.privacy().is_none() {
        let aggregate = keep_aggregate.then(|| Params::new(vec![0.0; base.len()]));
        return Folded { model: base, opt, served: served(), aggregate, weights, strange };
    }
    let Some(base_values) = base.values().filter(|_| inputs.iter().all(|i| i.tensor.values().is_some()))
    else {
        let len = inputs.first().map_or(base.len(), |i| i.tensor.len());
        let aggregate = keep_aggregate.then(|| Params::absent(len));
        return Folded { model: base, opt, served: served(), aggregate, weights, strange };
    };
    if places.is_empty() {
        places = (0..inputs.len()).collect();
    }
    let turned = kind != UpdateKind::Gradient && rule.is_about_gradients();
    let mut deltas: Vec<Vec<f32>> = match kind {
        UpdateKind::Model => {
            inputs.iter().map(|i| distance(i.tensor.values().unwrap_or(&[]), base_values)).collect()
        }
        UpdateKind::Delta if turned => {
            inputs.iter().map(|i| i.tensor.values().unwrap_or(&[]).to_vec()).collect()
        }
        UpdateKind::Gradient | UpdateKind::Delta => Vec::new(),
    };
    if turned {
        deltas.iter_mut().for_each(|delta| turn(delta));
    }
    if !statistics.is_empty() && !rule.is_by_value() {
        // Who judges whole updates judges changes: what was measured lies there as it is, and would outweigh them.
        if deltas.is_empty() {
            deltas = inputs.iter().map(|i| i.tensor.values().unwrap_or(&[]).to_vec()).collect();
        }
        for range in statistics {
            deltas.iter_mut().for_each(|delta| delta[range.clone()].fill(0.0));
        }
    }
    let slices: Vec<Slice<'_>> = inputs
        .iter()
        .enumerate()
        .map(|(i, input)| Slice {
            values: deltas.get(i).map_or_else(|| input.tensor.values().unwrap_or(&[]), Vec::as_slice),
            weight: weights[i],
            snapshot: input.snapshot.as_ref().and_then(Params::values),
        })
        .collect();
    let len = slices.first().map_or(base_values.len(), |s| s.values.len());
    let slots = rule.slots() + apply.as_ref().map_or(0, |a| a.slots());
    let mut state: Vec<Vec<f32>> = opt.slots.drain(..).filter_map(Params::into_values).collect();
    while state.len() < rule.slots() {
        state.push(rule.first(state.len(), base_values));
    }
    state.resize_with(slots, || vec![0.0; len]);
    let mut aggregate = vec![0.0; len];
    let rejected = rule.fold_judging(
        &Origin { places: &places, by },
        &slices,
        base_values,
        &mut state[..rule.slots()],
        &mut aggregate,
    );
    drop(slices);
    drop(deltas);
    if turned {
        turn(&mut aggregate);
    }
    let max_norm = demands.and_then(|demands| demands.max_norm);
    let side = SideInputs { rule: &*rule, inputs: &inputs, weights: &weights, places: &places, max_norm };
    let measured = side.statistics(statistics, base_values, &aggregate);
    measured.write(&mut aggregate, statistics, |_, mean| mean);
    let kept = keep_aggregate.then(|| Params::new(aggregate.clone()));
    let towards = local.as_ref().map(|_| aggregate.clone());
    // The new model can take their memory.
    if local.is_none() {
        inputs.clear();
    }
    let mut model = match apply {
        Some(apply) => {
            if kind != UpdateKind::Gradient {
                turn(&mut aggregate);
            }
            let mut model = base.into_values().expect("a model with values");
            // No gradient, so no moment either.
            statistics.iter().for_each(|range| aggregate[range.clone()].fill(0.0));
            let before: Vec<f32> =
                statistics.iter().flat_map(|range| &model[range.clone()]).copied().collect();
            apply.step_in_commit(&mut model, &aggregate, &mut state[rule.slots()..], opt.step, commit);
            let share = measured.share;
            measured.write(&mut model, statistics, |i, mean| before[i] + share * (mean - before[i]));
            Params::new(model)
        }
        None => base,
    };
    opt.slots = state.into_iter().map(Params::new).collect();
    let mut served = Vec::new();
    if let (Some(local), Some(aggregate)) = (local, towards) {
        let side = SideInputs { rule: &*rule, inputs: &inputs, weights: &weights, places: &places, max_norm };
        (model, served) = serve(local, &side, &aggregate, model, statistics);
    }
    rejected.into_iter().for_each(|index| weights[index] = 0.0);
    Folded { model, opt, served, aggregate: kept, weights, strange }
}

/// A change as the gradient of a step of 1, or the other way round.
fn turn(values: &mut [f32]) {
    hcddl_kernels::combine::negate(values);
}

/// The server's part of a method; returns the model and what the server keeps beside it. Running statistics stay what they
/// are.
fn serve(
    local: Served,
    side: &SideInputs<'_>,
    aggregate: &[f32],
    model: Params,
    statistics: &[Range<usize>],
) -> (Params, Vec<Params>) {
    let Served { method, vectors, children } = local;
    let beside: Vec<Vec<f32>> =
        (0..method.vectors().up).map(|index| side.vector(index, aggregate.len())).collect();
    let share = side.inputs.len() as f32 / children.max(1) as f32;
    let round = Round { aggregate, beside: &beside, share };
    let mut served: Vec<Vec<f32>> = vectors.into_iter().filter_map(Params::into_values).collect();
    let before = model.clone();
    let mut values = model.into_values().expect("a model with values");
    method.serve(&round, &mut served, &mut values);
    for range in statistics {
        values[range.clone()].copy_from_slice(&before.values().expect("a model with values")[range.clone()]);
    }
    (Params::new(values), served.into_iter().map(Params::new).collect())
}
