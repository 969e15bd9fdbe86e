//! Layers that each child keeps for itself, while the others are averaged: the last ones, where children want other answers to the
//! same features (Arivazhagan et al.: Federated Learning with Personalization Layers, arXiv 1912.00818), or the batch norms, where
//! what they see looks different (Li et al.: FedBN, arXiv 2102.07623).
//!
//! The server has values for these layers too, those of the start: they do not travel (`compress/shared.rs`), and mean nothing.

use super::fedavg::averaging;
use super::local::{Given, Leaves, Made, Steps, Vectors};
use super::synchronous::SyncOptions;
use super::{Claims, Composition, Local, LocalMethod, PolicyRow};
use hcddl_domain::{Choice, OptionError, Row, Tables, both};
use serde::Deserialize;
use std::ops::Range;
use std::sync::Arc;

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "fedper",
        summary: "personalisation: FedAvg in which some layers stay local to each client (FedPer, FedBN)",
        example: "{name: fedper, own: [linear2], clients: null, fraction: null, backup: 0, wait_for: null, \
                  cancel: false, timeout: null}",
        positional: &["own"],
        options: both::<SyncOptions, Options>,
        build,
    },
    trials: &["fedper", "{name: fedper, clients: 2}"],
};

#[derive(Clone, Debug, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// The parameters that stay local: layers (`linear2`), all layers of a type (`batch_norm`) or tensors (`linear2.bias`).
    /// Default: the last layer, or the last tensor of a single-layer model.
    own: Vec<String>,
}

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let (sync, Options { own }) = SyncOptions::and(written)?;
    let averaging = averaging(sync);
    Ok(Composition {
        local: Local::of(FedPer { names: own, own: Vec::new() }),
        // The server's values for the layers of the children stay what they were.
        claims: Claims { sequential: false, ..averaging.claims },
        ..averaging
    })
}

#[derive(Debug)]
struct FedPer {
    names: Vec<String>,
    /// Where their values lie in the flat vector.
    own: Vec<Range<usize>>,
}

/// The layer of a tensor.
fn layer(tensor: &str) -> &str {
    tensor.rsplit_once('.').map_or(tensor, |(layer, _)| layer)
}

fn is_called(tensor: &str, name: &str) -> bool {
    let layer = layer(tensor);
    tensor == name || layer == name || layer.trim_end_matches(|c: char| c.is_ascii_digit()) == name
}

/// The last layer or tensor that is not all of the model; nothing where there is a single tensor.
fn usual(tensors: &[(String, Vec<usize>)]) -> Vec<String> {
    let Some((last, _)) = tensors.last() else { return Vec::new() };
    // A plain list of arrays names no layers. A vector after a matrix is its bias.
    if let [_, .., (weight, matrix), (_, bias)] = tensors
        && last.trim_start_matches("array").parse::<usize>().is_ok()
        && (matrix.len() > 1 && bias.len() == 1)
    {
        return vec![weight.clone(), last.clone()];
    }
    let is_part = |name: &&str| tensors.iter().any(|(tensor, _)| !is_called(tensor, name));
    [layer(last), last].into_iter().find(is_part).map(str::to_owned).into_iter().collect()
}

impl FedPer {
    /// A model with this child's own layers.
    fn with_own(&self, model: &[f32], kept: &[&[f32]]) -> Option<Vec<f32>> {
        let kept = kept.first()?;
        let mut model = model.to_vec();
        for range in self.own.iter().cloned() {
            model[range.clone()].copy_from_slice(&kept[range]);
        }
        Some(model)
    }
}

impl LocalMethod for FedPer {
    fn vectors(&self) -> Vectors {
        Vectors { kept: 1, ..Vectors::default() }
    }

    fn fitted(&self, tensors: &[(String, Vec<usize>)]) -> Result<Option<Arc<dyn LocalMethod>>, OptionError> {
        let names = if self.names.is_empty() { usual(tensors) } else { self.names.clone() };
        if let Some(unknown) =
            names.iter().find(|name| !tensors.iter().any(|(tensor, _)| is_called(tensor, name)))
        {
            let mut layers: Vec<&str> = tensors.iter().map(|(tensor, _)| layer(tensor)).collect();
            layers.dedup();
            return Err(OptionError::new("own", format!("this model has no `{unknown}`"), layers.join(", ")));
        }
        let is_own = |tensor: &str| names.iter().any(|name| is_called(tensor, name));
        if !names.is_empty() && tensors.iter().all(|(tensor, _)| is_own(tensor)) {
            let message = "all parameters would stay local, leaving nothing to average";
            return Err(OptionError::new("own", message, "some of its layers"));
        }
        let (mut own, mut start) = (Vec::new(), 0);
        for (tensor, shape) in tensors {
            let end = start + shape.iter().product::<usize>();
            if is_own(tensor) {
                own.push(start..end);
            }
            start = end;
        }
        Ok(Some(Arc::new(Self { names, own })))
    }

    fn fitted_to_roles(
        &self,
        tensors: &[(String, Vec<usize>)],
        statistics: &[Range<usize>],
    ) -> Result<Option<Arc<dyn LocalMethod>>, OptionError> {
        let mut end = 0;
        let (running, trained): (Vec<_>, Vec<_>) = tensors.iter().cloned().partition(|(_, shape)| {
            let start = end;
            end += shape.iter().product::<usize>();
            statistics.iter().any(|range| range.contains(&start))
        });
        let mut names = if self.names.is_empty() { usual(&trained) } else { self.names.clone() };
        // The layers of a PyTorch module are not named after their type.
        let norms: Vec<_> =
            running.iter().filter_map(|(name, _)| name.strip_suffix(".running_mean")).collect();
        if let Some(place) = names.iter().position(|name| name == "batch_norm" && !norms.is_empty()) {
            names.splice(place..=place, norms.into_iter().map(str::to_owned));
        }
        Self { names, own: Vec::new() }.fitted(tensors)
    }

    fn before(&self, given: &Given<'_>) -> Steps {
        Steps { start: self.with_own(given.model, given.kept), ..Steps::default() }
    }

    fn after(&self, given: &Given<'_>, made: &Made<'_>) -> Leaves {
        // What is the child's own has not changed for the server.
        let since = self.with_own(given.model, &[made.end]);
        Leaves { kept: vec![made.end.to_vec()], since, ..Leaves::default() }
    }

    fn local_ranges(&self) -> Option<&[Range<usize>]> {
        Some(&self.own)
    }

    fn personal(&self) -> bool {
        true
    }

    fn own(&self, model: &[f32], kept: &[&[f32]]) -> Option<Vec<f32>> {
        self.with_own(model, kept)
    }
}

#[cfg(test)]
mod tests {
    use super::super::local::trial::Child;
    use super::*;

    fn tensors() -> Vec<(String, Vec<usize>)> {
        let of = |name: &str, len: usize| (name.to_owned(), vec![len]);
        vec![
            of("linear1.weight", 3),
            of("batch_norm1.scale", 2),
            of("linear2.weight", 4),
            of("linear2.bias", 1),
        ]
    }

    fn ranges(names: &[&str]) -> Result<String, OptionError> {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        let fitted = FedPer { names, own: Vec::new() }.fitted(&tensors())?.unwrap();
        let kept: Vec<f32> = vec![1.0; 10];
        let own = fitted.own(&[0.0; 10], &[&kept]).unwrap();
        Ok(own.iter().map(|value| if *value == 1.0 { 'x' } else { '.' }).collect())
    }

    #[test]
    fn layers_are_found_by_their_names() {
        assert_eq!(ranges(&[]).unwrap(), ".....xxxxx");
        assert_eq!(ranges(&["batch_norm"]).unwrap(), "...xx.....");
        assert_eq!(ranges(&["linear"]).unwrap(), "xxx..xxxxx");
        assert_eq!(ranges(&["linear2.bias"]).unwrap(), ".........x");
        assert_eq!(usual(&tensors()[2..]), ["linear2.bias"]);
        assert!(usual(&tensors()[3..]).is_empty());
        assert!(ranges(&["linear", "batch_norm1"]).unwrap_err().message.contains("nothing"));
        let error = ranges(&["linear3"]).unwrap_err();
        assert!(error.allowed.contains("linear1, batch_norm1, linear2"), "{error:?}");
    }

    /// Its only parameter is the child's own: nothing is sent, and it goes on from where it was, whatever the server has.
    #[test]
    fn what_is_kept_is_not_sent() {
        let method = FedPer { names: Vec::new(), own: std::iter::once(0..1).collect() };
        let mut child = Child::new(&method, 2, |_| 1.0);
        for (model, own) in [(0.0, -0.2), (7.0, -0.4)] {
            assert_eq!(child.train(model, &[]).change, 0.0);
            assert!((child.kept()[0] - own).abs() < 1e-6, "{:?}, expected {own}", child.kept());
        }
    }
}
