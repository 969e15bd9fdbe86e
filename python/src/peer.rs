//! Peer algorithms in Python.

use crate::failure::Failure;
use crate::fold::write;
use crate::{rows, state};
use hcddl::domain::{Choice, NodeId, OptionError, Params, Tables};
use hcddl::peer::custom::{Custom, Peer, Rule, VECTORS_MAX};
use hcddl::peer::{PeerAlgorithm, Training};
use numpy::PyArray1;
use pyo3::prelude::*;
use std::sync::Arc;

struct InPython {
    name: String,
    object: Py<PyAny>,
    failure: Arc<Failure>,
    vectors: usize,
}

/// Builds the algorithm of a class that derives from `hcddl.PeerAlgorithm`.
pub fn build(choice: &Choice, _: &dyn Tables) -> Result<Arc<dyn PeerAlgorithm>, OptionError> {
    let object = rows::make("peers", choice)?;
    let attributes = Python::attach(|py| -> PyResult<(String, usize)> {
        Ok((object.bind(py).getattr("update")?.extract()?, object.bind(py).getattr("vectors")?.extract()?))
    });
    let invalid = |problem: String| {
        let allowed = format!(
            "a `hcddl.PeerAlgorithm` with `update` \"model\" or \"gradient\", and 1 to {VECTORS_MAX} `vectors`"
        );
        OptionError::new("", format!("`{}` has invalid attributes: {problem}", choice.name), allowed)
    };
    let (update, vectors) = attributes.map_err(|error| invalid(error.to_string()))?;
    let training = match (update.as_str(), vectors) {
        ("model", 1..=VECTORS_MAX) => Training::Steps,
        ("gradient", 1..=VECTORS_MAX) => Training::Gradients,
        _ => return Err(invalid(format!("update = {update:?}, vectors = {vectors}"))),
    };
    let rule = Arc::new(InPython { name: choice.name.clone(), object, failure: Failure::here(), vectors });
    Ok(Arc::new(Custom { rule, vectors, training }))
}

impl InPython {
    /// Calls `mix`, or `send` if nothing has been received.
    fn call(&self, peer: &mut Peer, received: &[(NodeId, f64, Vec<Params>)], count: usize) -> Vec<Params> {
        let (id, round) = (peer.id.0, peer.round);
        let doing = || format!("the peer algorithm `{}` ran round {round} of peer {id}", self.name);
        let mut vectors = vec![vec![0.0; peer.model.len()]; count];
        self.failure.call(doing, |py| {
            let array = |params: &Params| PyArray1::from_slice(py, params.values().unwrap_or_default());
            let received: Vec<(u32, f64, Vec<_>)> = received
                .iter()
                .map(|(node, weight, sent)| (node.0, *weight, sent.iter().map(array).collect()))
                .collect();
            let fields = (id, round, array(&peer.model), array(&peer.trained));
            let arguments = (self.object.bind(py), fields, peer.state.as_ref().map(array), received);
            let answer = py.import("hcddl._peers")?.call_method1("advance", arguments)?;
            for (index, vector) in vectors.iter_mut().enumerate() {
                write(&answer.get_item(0)?.get_item(index)?, vector, "a peer's vector")?;
            }
            peer.state = state::from_python(&answer.get_item(1)?)?;
            Ok(())
        });
        vectors.into_iter().map(Params::new).collect()
    }
}

impl Rule for InPython {
    fn send(&self, peer: &mut Peer) -> Vec<Params> {
        self.call(peer, &[], self.vectors)
    }

    fn mix(&self, peer: &mut Peer, received: &[(NodeId, f64, Vec<Params>)]) -> Params {
        self.call(peer, received, 1).remove(0)
    }
}
