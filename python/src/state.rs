//! The state of clients and aggregators in Python, which `hcddl._state` encodes as floats.
//!
//! It is stored behind the optimiser's moments. Nodes already keep those from job to job and in checkpoints, and discard them
//! with a cancelled job, so a job remains a pure function of its description.

use hcddl::domain::Params;
use hcddl::domain::work::OptState;
use numpy::PyReadonlyArray1;
use pyo3::prelude::*;

/// An encoded state, which is `None` if it is empty.
pub fn from_python(encoded: &Bound<'_, PyAny>) -> PyResult<Option<Params>> {
    let encoded: Option<PyReadonlyArray1<'_, f32>> = encoded.extract()?;
    encoded.map(|array| Ok(Params::new(array.as_slice()?.to_vec()))).transpose()
}

/// Stores a state. An empty slot marks it, since no moment is empty.
pub fn push(opt: &mut OptState, state: Params) {
    opt.slots.extend([Params::new(Vec::new()), state]);
}

/// Undoes [`push`].
pub fn pop(opt: &mut OptState) -> Option<Params> {
    let is_marked = matches!(&opt.slots[..], [.., mark, _] if mark.is_empty());
    let state = is_marked.then(|| opt.slots.pop())?;
    opt.slots.pop();
    state
}

/// Stores a client's state.
pub fn attach(opt: &mut Option<OptState>, state: Params) {
    let opt = opt.get_or_insert_default();
    // Peers take a step of 0 for no state at all.
    opt.step += 1;
    push(opt, state);
}

/// Undoes [`attach`].
pub fn detach(opt: &mut Option<OptState>) -> Option<Params> {
    let held = opt.as_mut()?;
    let state = pop(held)?;
    held.step = held.step.saturating_sub(1);
    opt.take_if(|held| held.slots.is_empty());
    Some(state)
}
