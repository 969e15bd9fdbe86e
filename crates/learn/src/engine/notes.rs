//! What is unlikely about data, shards and model together, each a sentence.

use super::Engine;
use crate::layer::Layer;
use crate::model::mlp;

/// What the user should know of an engine.
pub(super) fn of(engine: &Engine) -> Vec<String> {
    let mut notes = engine.data().notes.clone();
    notes.extend(engine.start.note.clone());
    notes.extend(engine.start.warnings.clone());
    if !engine.network.class_weights.is_empty() && (engine.halves.is_some() || engine.slices.is_some()) {
        notes.push(
            "`dataset.class_weights` has no effect with `training.split` or `training.overlap`".to_owned(),
        );
    }
    let wants_embeddings = engine.description.as_ref().is_some_and(|it| mlp::embedding(&it.model).is_some());
    if wants_embeddings && engine.data.table_schema().is_none_or(|schema| schema.embedded().next().is_none())
    {
        notes.push("`model.embedding` has no effect: the data has no embedded column".to_owned());
    }
    notes.extend(short_shards(engine));
    notes.extend(small_batches(engine));
    notes
}

/// `drop_last` where there is no other batch.
fn short_shards(engine: &Engine) -> Option<String> {
    let short = engine.batches().filter(|(len, batch)| len < batch);
    let (count, (smallest, batch)) =
        short.fold((0, (usize::MAX, 0)), |(count, least), one| (count + 1, least.min(one)));
    (engine.drops_last() && count > 0).then(|| {
        let all = engine.shards().len();
        format!(
            "`training.drop_last` has no effect on {count} of {all} shards: they hold fewer samples (the smallest \
             {smallest}) than a batch of {batch}, and their only batch is kept"
        )
    })
}

/// Batches that a layer cannot normalise.
fn small_batches(engine: &Engine) -> Option<String> {
    let least = engine.network().layers().map(Layer::batch_min).max().unwrap_or(1);
    let last = |(len, batch): (usize, usize)| match len % batch {
        _ if len <= batch => len,
        0 => batch,
        _ if engine.drops_last() => batch,
        rest => rest,
    };
    let batches = || engine.batches().map(last);
    let count = batches().filter(|samples| *samples < least).count();
    let smallest = batches().min().unwrap_or(least);
    (count > 0).then(|| {
        format!(
            "batch normalisation needs {least} samples or more in a batch, and {count} of {} shards end \
             with a batch of {smallest}: its normalised values are 0 for any input, and earlier layers get \
             no gradient; use `drop_last: true`, another `batch_size`, larger shards, or group_norm",
            engine.shards().len()
        )
    })
}
