//! Moves a saved model's weights to where another run has the same inputs, tokens and classes.

use crate::data::raw::Preprocessing;
use crate::data::readers::listed;
use crate::data::table::TableSchema;
use crate::description::Description;
use crate::model::mlp;
use crate::safetensors::Tensors;
use hcddl_domain::behaviour::{Behaviour, Legacy};
use std::collections::{BTreeMap, BTreeSet};

/// A new class starts this far below the mean logit of the known ones, so it is never predicted before it is trained.
const NEW_CLASS_LOGIT: f32 = -6.0;

/// One axis of a tensor whose entries have names.
#[derive(Clone, Debug)]
struct Move {
    tensor: String,
    axis: usize,
    old_len: usize,
    /// The old position of each new entry.
    sources: Vec<Option<usize>>,
    /// New entries are the mean of the others plus this; without it, zero.
    offset: Option<f32>,
}

#[derive(Debug, Default)]
pub(crate) struct Alignment {
    moves: Vec<Move>,
    /// Each follows the name of the file.
    pub warnings: Vec<String>,
}

/// The names along an axis, before and after.
struct Names<T>(Vec<T>, Vec<T>);

impl<T: Ord> Names<T> {
    fn lost(&self) -> impl Iterator<Item = &T> {
        let kept: BTreeSet<&T> = self.1.iter().collect();
        self.0.iter().filter(move |name| !kept.contains(name))
    }

    /// Without a name in common, the file is only a start for another task.
    fn are_related(&self) -> bool {
        self.lost().count() < self.0.len()
    }
}

impl Alignment {
    /// `tensors` are those of the new model.
    pub fn new(old: &Description, new: &Description, tensors: &Tensors, behaviour: Behaviour) -> Self {
        let (mut all, mut first) = (Self::default(), tensors.iter());
        let (was, is) = (&old.signature, &new.signature);
        if let (Preprocessing::Table(was), Preprocessing::Table(is)) = (&was.preprocessing, &is.preprocessing)
        {
            let rows = |schema: &TableSchema| {
                let each = schema.embedded().flat_map(|(_, feature)| {
                    feature.categories.iter().map(|name| (feature.name.clone(), name.clone()))
                });
                each.collect()
            };
            if is.embedded().next().is_some() {
                all.add(&Names(rows(was), rows(is)), first.next(), |_| 0, None, "categories");
            }
            let [before, after] = [(was, old), (is, new)]
                .map(|(schema, of)| schema.input_names(mlp::embedding(&of.model).unwrap_or(0)));
            let inputs = Names(before, after);
            let lost = Vec::from_iter(inputs.lost().map(|input| &input.column).collect::<BTreeSet<_>>());
            all.warn_of("reads columns that are absent here or encoded otherwise", &lost);
            all.add(
                &inputs,
                first.next().filter(|(_, shape)| shape.len() == 2),
                |is_built_in| usize::from(!is_built_in),
                None,
                "columns",
            );
        }
        all.add(
            &Names(was.names.tokens.clone(), is.names.tokens.clone()),
            tensors.first(),
            |_| 0,
            None,
            "tokens",
        );
        let classes = Names(was.names.classes.clone(), is.names.classes.clone());
        all.warn_of("knows classes that this run lacks", &classes.lost().collect::<Vec<_>>());
        let has_classes = |shape: &[usize]| shape.contains(&classes.1.len());
        let head = tensors
            .iter()
            .rposition(|(_, shape)| shape.len() == 2 && has_classes(shape))
            .unwrap_or(tensors.len());
        all.add(&classes, tensors.get(head), usize::from, Some(0.0), "classes");
        if let Some(bias) = tensors.get(head + 1).filter(|(_, shape)| shape.len() == 1) {
            // The small steps of fine-tuning would never make that up. The mean logit is not the largest either.
            let is_tuned =
                crate::model::pretrained::is_named(&new.model) && !behaviour.has(Legacy::DistantNewClasses);
            all.add(
                &classes,
                Some(bias),
                |_| 0,
                Some(if is_tuned { 0.0 } else { NEW_CLASS_LOGIT }),
                "classes",
            );
        }
        all
    }

    fn warn_of(&mut self, what: &str, names: &[&String]) {
        self.warnings.extend(
            (!names.is_empty())
                .then(|| format!("{what} ({}); what it learned of them is lost", listed(names, 10))),
        );
    }

    /// `axis` is told whether the tensor is `[inputs, outputs]`, as those of the built-in layers are.
    fn add<T: Ord>(
        &mut self,
        names: &Names<T>,
        tensor: Option<&(String, Vec<usize>)>,
        axis: fn(bool) -> usize,
        offset: Option<f32>,
        what: &str,
    ) {
        if names.0 == names.1 || !names.are_related() {
            return;
        }
        let found = tensor.map(|(name, shape)| (name, shape, axis(name.starts_with("linear"))));
        let Some((name, _, axis)) = found.filter(|(_, shape, axis)| shape.get(*axis) == Some(&names.1.len()))
        else {
            return self.warnings.push(format!(
                "has other {what}, and this model has no layer whose weights can follow them"
            ));
        };
        let positions: BTreeMap<&T, usize> = names.0.iter().zip(0..).collect();
        let sources = names.1.iter().map(|name| positions.get(name).copied()).collect();
        self.moves.push(Move { tensor: name.clone(), axis, old_len: names.0.len(), sources, offset });
    }

    fn moves_of(&self, tensor: &str) -> impl Iterator<Item = &Move> {
        self.moves.iter().filter(move |own| own.tensor == tensor)
    }

    /// The shape that a tensor of the new model must have in the file.
    pub fn stored_shape(&self, tensor: &str, shape: &[usize]) -> Vec<usize> {
        let mut shape = shape.to_vec();
        self.moves_of(tensor).for_each(|own| shape[own.axis] = own.old_len);
        shape
    }

    pub fn apply(&self, tensor: &str, mut shape: Vec<usize>, mut values: Vec<f32>) -> Vec<f32> {
        for Move { axis, old_len, sources, offset, .. } in self.moves_of(tensor) {
            let (inner, mut moved): (usize, _) = (shape[axis + 1..].iter().product(), Vec::new());
            let kept = sources.iter().flatten();
            for outer in values.chunks_exact(old_len * inner) {
                let mean = |at: usize| {
                    kept.clone().map(|source| outer[source * inner + at]).sum::<f32>()
                        / kept.clone().count() as f32
                };
                let new: Vec<f32> =
                    (0..inner).map(|at| offset.map_or(0.0, |offset| mean(at) + offset)).collect();
                sources.iter().for_each(|source| {
                    moved.extend(source.map_or(&new[..], |source| &outer[source * inner..][..inner]))
                });
            }
            (shape[*axis], values) = (sources.len(), moved);
        }
        values
    }
}
